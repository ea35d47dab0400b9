// SPDX-License-Identifier: Apache-2.0

internal import NamespaceCore
package import VolumeDriver
internal import VolumeModel

/// The files of a volume as they were at one LSN, as a tar archive that is read from the storage nodes piece by piece.
///
/// Unpacked, it is what the engine's directory would be after a crash at that moment.
package struct VolumeArchive: Sendable {
    /// A whole number of blocks.
    private static let pieceBytes: UInt64 = 4 << 20

    private var view: VolumeView
    private let time: UInt64
    /// The remaining items in reverse order; nil once the archive has ended.
    private var items: [Namespace.Item]?
    /// The file that is being read.
    private var open: (id: FileID, offset: UInt64, size: UInt64)?
    /// The first name of each file so far.
    private var names: [FileID: String] = [:]

    /// Root usually unpacks it, so it has no set-user-ID bits and nothing outside `directory`.
    ///
    /// - Parameters:
    ///   - directory: the name in the volume's root to archive
    ///   - time: the modification time of all members, in seconds since 1970
    package init(_ view: VolumeView, directory: String, time: UInt64) {
        self.view = view
        self.time = time
        items = view.namespace.items.filter { ($0.path + "/").utf8.starts(with: "\(directory)/".utf8) }.reversed()
    }

    /// Whether no member is left. From the start, if the volume did not have the directory yet.
    package var isEmpty: Bool { open == nil && items?.isEmpty != false }

    /// The next piece, a few megabytes at most; nil at the end. Blocks on reads from the storage nodes.
    package mutating func next() throws -> [UInt8]? {
        var piece: [UInt8] = []
        while piece.count < Self.pieceBytes, items != nil {
            if let (id, offset, size) = open {
                let content = try view.read(id, offset..<min(size, offset + Self.pieceBytes))
                let end = offset + UInt64(content.count)
                piece += content
                if end == size { piece += TarHeader.padding(after: size) }
                open = end == size ? nil : (id, end, size)
            } else if let item = items?.popLast() {
                piece += begin(item).bytes(time: time)
            } else {
                piece += TarHeader.end
                items = nil
            }
        }
        return piece.isEmpty ? nil : piece
    }

    private mutating func begin(_ item: Namespace.Item) -> TarHeader {
        switch item.entry {
        case .directory(let mode): return TarHeader(.directory, item.path + "/", mode: mode)
        case .symlink(let target): return TarHeader(.symlink, item.path, target: target)
        case .file(let id):
            if let first = names[id] { return TarHeader(.hardLink, item.path, target: first) }
            names[id] = item.path
            let file = view.namespace.file(id)
            let header = TarHeader(.file, item.path, mode: file?.mode ?? 0o600, size: file?.size ?? 0)
            if header.size > 0 { open = (id, 0, header.size) }
            return header
        }
    }
}
