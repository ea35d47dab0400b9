// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
internal import LogWire
internal import NIOCore
internal import SegmentCore
internal import StorageWire
internal import VolumeModel

/// The file `lineage` of a storage directory. ARCHITECTURE.md has its layout.
struct LineageFile: Equatable {
    /// "BXLINEA1".
    private static let magic: UInt64 = 0x3141_454E_494C_5842

    var lineage = Lineage(owner: .random(in: .min ... .max))
    /// The nodes that the directory had when it was found to be an older copy.
    var rolledBack: Set<NodeID> = []

    /// Nil if the file is missing or damaged. The directory then starts a new lineage, of which no peer knows anything.
    static func read(from path: String, patching: Patching) throws(StorageFailure) -> LineageFile? {
        let content = try DeviceRead.retryingAfterPause(patching: patching) { patching throws(StorageFailure) in
            try DeviceRead.fresh(path, count: .max, patching: patching)
        }
        guard var bytes = content, bytes.readLittle() == magic,
            let checksum: UInt32 = bytes.readLittle(), checksum == bytes.checksum,
            let lineage = Lineage(readingFrom: &bytes), lineage.generation(of: lineage.owner) < .max / 2,
            let nodes = bytes.readList({ $0.readLittle(UInt16.self).map { NodeID($0) } })
        else { return nil }
        return LineageFile(lineage: lineage, rolledBack: Set(nodes))
    }

    /// Replaces the file atomically and durably.
    func write(to path: String) throws {
        var body = ByteBuffer()
        lineage.write(to: &body)
        body.writeList(rolledBack.sorted()) { $1.writeLittle($0.value) }
        var bytes = ByteBuffer()
        bytes.writeMultipleIntegers(Self.magic, body.checksum, endianness: .little)
        bytes.writeBuffer(&body)
        try PrivateFile.write(Data(bytes.readableBytesView), to: path)
    }
}
