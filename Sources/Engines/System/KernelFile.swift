// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation

/// Files in `/proc` and `/sys`.
///
/// `String(contentsOfFile:)` returns only their first 4 KiB, and leaks 4 KiB whenever one is empty (Swift 6.3).
package enum KernelFile {
    /// Empty if the file cannot be read, as when its process has exited.
    package static func text(_ path: String) -> String {
        String(decoding: (try? PrivateFile.read(path)) ?? Data(), as: UTF8.self)
    }
}
