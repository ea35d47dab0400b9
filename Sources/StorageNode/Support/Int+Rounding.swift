// SPDX-License-Identifier: Apache-2.0

extension Int {
    package func roundedUp(toMultipleOf unit: Int) -> Int { (self + unit - 1) / unit * unit }
}
