// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// Directory listings that are complete or throw. Foundation mistakes a disk error for the end of the directory.
package enum Directory {
    /// The names in a directory, sorted, without `.` and `..`.
    package static func names(in path: String) throws(FileError) -> [String] {
        guard let stream = opendir(path) else { throw FileError("list", path) }
        defer { closedir(stream) }
        var names: [String] = []
        while true {
            errno = 0
            // An entry is only as long as its name needs, so `d_name` must not be copied whole.
            guard let text = UnsafeRawPointer(readdir(stream)?.pointer(to: \.d_name)) else { break }
            let name = String(cString: text.assumingMemoryBound(to: CChar.self))
            if name != ".", name != ".." { names.append(name) }
        }
        guard errno == 0 else { throw FileError("list", path) }
        return names.sorted()
    }

    /// Like `names(in:)`, but a directory that does not exist counts as empty.
    package static func namesIfPresent(in path: String) throws(FileError) -> [String] {
        do {
            return try names(in: path)
        } catch {
            guard error.errno == ENOENT else { throw error }
            return []
        }
    }
}
