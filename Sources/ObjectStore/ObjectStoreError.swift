// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Glibc

/// An object store problem that an operator can fix, described in one line with its remedy.
package struct ObjectStoreError: Error, CustomStringConvertible {
    package var problem: String
    package var remedy: String
    /// Whether the store works, but returned an object that makes no sense.
    package var isDamage: Bool

    package init(_ problem: String, remedy: String, isDamage: Bool = false) {
        self.problem = problem
        self.remedy = remedy
        self.isDamage = isDamage
    }

    package var description: String { "\(problem) (\(remedy))" }

    /// Builds the error from `errno` after a failed file operation.
    ///
    /// - Parameter remedy: used unless the disk is full
    package static func system(
        _ action: String, _ path: String, remedy: String = "check its owner and its disk"
    ) -> ObjectStoreError {
        let code = errno
        return ObjectStoreError(
            "cannot \(action) \(path): \(Errno.text(code))",
            remedy: code == ENOSPC ? "make room on its disk" : remedy)
    }
}
