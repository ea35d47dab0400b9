// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
internal import Glibc
internal import LogWire
package import Logging
internal import NIOCore
internal import StorageWire

/// The file `journal-end`, which has the number and length of the journal's newest file. ARCHITECTURE.md has its
/// layout.
///
/// A journal that has lost its newest files looks sound from the inside, so this is kept outside its directory. It is
/// only a lower bound: a journal file is recorded once it is durable, and an outdated, missing or damaged record
/// accuses nobody.
package struct JournalEnd: Sendable {
    /// "BXJEND01".
    private static let magic: UInt64 = 0x3130_444E_454A_5842

    private let path: String
    private let logger: Logger

    package init(path: String, logger: Logger) {
        self.path = path
        self.logger = logger
    }

    /// Nil if the file is missing or damaged.
    func read() throws(StorageFailure) -> (sequence: UInt64, bytes: UInt64)? {
        let content = try DeviceRead.retryingAfterPause(patching: .all) { patching throws(StorageFailure) in
            try DeviceRead.fresh(path, count: JournalFile.alignment, patching: patching)
        }
        guard var block = content, block.readLittle() == Self.magic, let checksum: UInt32 = block.readLittle(),
            var body = block.readSlice(length: 16), checksum == body.checksum,
            let sequence: UInt64 = body.readLittle(), let bytes: UInt64 = body.readLittle()
        else { return nil }
        return (sequence, bytes)
    }

    /// Overwrites the file in place, which takes one flush, and on ext4 and XFS no free space.
    /// - Returns: whether the record is durable
    func record(_ sequence: UInt64, bytes: UInt64) -> Bool {
        var body = ByteBuffer()
        body.writeMultipleIntegers(sequence, bytes, endianness: .little)
        var block = ByteBuffer()
        block.writeMultipleIntegers(Self.magic, body.checksum, endianness: .little)
        block.writeBuffer(&body)
        block.writeRepeatingByte(0, count: JournalFile.alignment - block.readableBytes)
        do {
            if PrivateFile.isAbsent(path) {
                try PrivateFile.write(Data(block.readableBytesView), to: path)
            } else {
                try JournalFile.overwrite(path, at: 0, with: block)
            }
            return true
        } catch {
            logger.warning("cannot record the journal's newest file", metadata: ["error": "\(error)"])
            return false
        }
    }

    /// - Returns: whether the record is durably gone
    func remove() -> Bool {
        guard unlink(path) == 0 || errno == ENOENT else { return false }
        return (try? Directory.sync((path as NSString).deletingLastPathComponent)) != nil
    }
}

/// Why a storage process does not start when its journal has lost its end.
package struct LostJournal: Error, CustomStringConvertible {
    let file: String
    /// What to do if the file is gone for good.
    let remedy: String

    package var description: String {
        "\(file) is missing, truncated or blank, and may have held commits "
            + "(put it back or mount its disk; if it is lost, \(remedy))"
    }
}
