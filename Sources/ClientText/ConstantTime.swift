// SPDX-License-Identifier: Apache-2.0

extension Collection<UInt8> {
    /// Compares without stopping at the first difference, so that the time taken reveals only the length.
    package func equalsInConstantTime(_ other: some Collection<UInt8>) -> Bool {
        count == other.count && zip(self, other).reduce(0) { $0 | ($1.0 ^ $1.1) } == 0
    }
}
