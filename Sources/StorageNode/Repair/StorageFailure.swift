// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Glibc
internal import VolumeModel

/// A file operation of the host that failed: what, on what, why.
package struct StorageFailure: Error, CustomStringConvertible, Sendable {
    package var action: String
    package var path: String
    package var errno: Int32
    /// The segment whose files must be restored, if any. `path` is then its directory.
    private(set) var segment: SegmentID?
    /// How far that segment's layers must reach, if known.
    private(set) var floor = LSN.zero

    package init(_ action: String, path: String, errno: Int32) {
        self.action = action
        self.path = path
        self.errno = errno
    }

    init(file error: FileError) { self.init(error.action, path: error.path, errno: error.errno) }

    /// Layers that were there are not there any more.
    static func lostLayers(of id: SegmentID, in path: String, upTo floor: LSN = .zero) -> StorageFailure {
        var failure = StorageFailure("find the layers", path: path, errno: ENOENT)
        failure.segment = id
        failure.floor = floor
        return failure
    }

    /// The list of layers is unreadable.
    static func damagedLayers(of id: SegmentID, in path: String) -> StorageFailure {
        var failure = StorageFailure("read the list of layers", path: path, errno: EBADMSG)
        failure.segment = id
        return failure
    }

    static func timeout(in path: String) -> StorageFailure {
        StorageFailure("wait for the disk", path: path, errno: ETIMEDOUT)
    }

    var isLoss: Bool { errno == ENOENT }
    package var isFull: Bool { errno == ENOSPC || errno == EDQUOT }

    package var description: String {
        // The system's text for a timeout speaks of a connection.
        "\(action): \(path): \(errno == ETIMEDOUT ? "Timed out" : Errno.text(errno))"
    }
}
