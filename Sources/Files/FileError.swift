// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// A failed system call on a file, described in one line with what to do.
package struct FileError: Error, CustomStringConvertible {
    package let action: String
    package let path: String
    package let errno: Int32

    /// Takes the reason from `errno`, so create it right after the call.
    init(_ action: String, _ path: String) {
        errno = Glibc.errno
        self.action = action
        self.path = path
    }

    package var description: String { "cannot \(action) \(path): \(Errno.text(errno)) (\(remedy))" }

    private var remedy: String {
        switch errno {
        case ENOSPC, EDQUOT: "make room on its disk"
        case EIO, EROFS: "check its disk"
        case EMFILE, ENFILE: "raise the limit on open files"
        default: "check the owner and mode of its directory"
        }
    }
}
