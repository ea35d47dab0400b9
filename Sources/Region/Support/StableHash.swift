// SPDX-License-Identifier: Apache-2.0

extension String {
    /// FNV-1a of the UTF-8 bytes: the same in every process and release, unlike `hashValue`. No secret depends on it.
    var stableHash: UInt32 { utf8.reduce(2_166_136_261) { ($0 ^ UInt32($1)) &* 16_777_619 } }
}
