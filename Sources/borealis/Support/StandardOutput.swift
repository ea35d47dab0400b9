// SPDX-License-Identifier: Apache-2.0

internal import Files
@preconcurrency internal import Glibc
internal import Region

enum StandardOutput {
    /// Fails if output was lost, unless its reader has gone, as `head` does.
    static func check() throws {
        // Only the stream's error flag remembers an earlier failure, since libc discards what it could not write.
        let cause = fflush(nil) == 0 ? "" : ": \(Errno.text(errno))"
        var file = stat()
        guard ferror(stdout) != 0, fstat(STDOUT_FILENO, &file) == 0,
            ![S_IFIFO, S_IFSOCK].contains(file.st_mode & S_IFMT)
        else { return }
        throw RegionError("cannot write the output\(cause)", remedy: "send it elsewhere")
    }
}
