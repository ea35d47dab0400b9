// SPDX-License-Identifier: Apache-2.0

package import Keyring
package import NIOCore
internal import Synchronization
package import VolumeModel

/// Converts between a part's records and the payload that six nodes store: compressed if that saves space, then sealed.
///
/// A page whose tuples have moved yields a large but redundant diff; a bulk load is mostly padding. One LZ4 pass at the
/// driver is paid back in six journals, unless the part is short: the pass would then cost a single client's commit
/// more time than the journals save.
///
/// Before sealing, compressed records are
///
/// | offset | size | field |
/// | --- | --- | --- |
/// | 0 | 4 | magic `BXZ4`; records begin with their length, which is never that large |
/// | 4 | 4 | bytes of the records |
/// | 8 | | an LZ4 block |
///
/// and other records are unchanged. Little-endian. An attacker who can write to the database and observe part sizes can
/// learn whether the written data resembles other data of the same batch, as with any compression below encryption.
///
/// A payload is the salt that its key was made with, then ciphertext and tag. Older versions sealed with the group's
/// own key and without a salt; their journaled payloads can still be opened.
package final class PartSealer: Sendable {
    private static let magic: UInt32 = 0x345a_5842
    private static let headBytes = 8
    /// Records shorter than this many bytes are not compressed.
    static let least = 4096

    private let unsalted: Sealer
    /// Generated once, so that no commit waits for it: as long as a driver lives, its epochs and LSNs only rise.
    private let salt: UInt64
    private let sealer: Sealer
    /// The sealer that opened the last payload. Consecutive payloads usually come from the same writer.
    private let opener: Mutex<(salt: UInt64, sealer: Sealer)>

    /// - Parameter dataKey: the volume's
    package init(group: GroupID, dataKey: DataKey) {
        let unsalted = Sealer(dataKey: dataKey, purpose: "log \(group)")
        let salt = UInt64.random(in: 0...UInt64.max)
        let sealer = unsalted.salted(salt)
        self.unsalted = unsalted
        self.salt = salt
        self.sealer = sealer
        opener = Mutex((salt: salt, sealer: sealer))
    }

    /// - Parameter header: the part's position in the log; its payload fields are ignored
    package func seal(_ records: ByteBuffer, _ header: BatchHeader) -> ByteBuffer {
        let plain = Self.compressed(records) ?? records
        var payload = ByteBuffer()
        payload.reserveCapacity(Sealer.saltBytes + plain.readableBytes + Sealer.tagBytes)
        payload.writeInteger(salt, endianness: .little)
        header.withSealingContext { sealer.seal(plain, nonce: .init(of: header), context: $0, into: &payload) }
        return payload
    }

    /// The records, or nil if the payload fails authentication or is malformed.
    package func open(_ payload: ByteBuffer, _ header: BatchHeader) -> ByteBuffer? {
        guard var plain = unseal(payload, header) else { return nil }
        guard let length = Self.readHead(&plain) else { return plain }
        return length <= JournalEntry.payloadMax ? LZ4Block.expand(plain, to: length) : nil
    }

    /// How long the result of `open` would be. Decrypts the payload, but does not expand it.
    func openedBytes(of payload: ByteBuffer, _ header: BatchHeader) -> Int? {
        guard var plain = unseal(payload, header) else { return nil }
        return Self.readHead(&plain) ?? plain.readableBytes
    }

    /// The expanded length of compressed records. For uncompressed ones, returns nil and consumes nothing.
    private static func readHead(_ plain: inout ByteBuffer) -> Int? {
        guard plain.getInteger(at: plain.readerIndex, endianness: .little, as: UInt32.self) == magic else { return nil }
        return plain.readMultipleIntegers(endianness: .little, as: (UInt32, UInt32).self).map { Int($0.1) }
    }

    private func unseal(_ payload: ByteBuffer, _ header: BatchHeader) -> ByteBuffer? {
        var sealed = payload
        guard let salt = sealed.readInteger(endianness: .little, as: UInt64.self) else { return nil }
        let salted = opener.withLock { last -> Sealer in
            if last.salt != salt { last = (salt: salt, sealer: unsalted.salted(salt)) }
            return last.sealer
        }
        return header.withSealingContext { context -> ByteBuffer? in
            let nonce = Sealer.Nonce(of: header)
            return salted.open(sealed, nonce: nonce, context: context)
                ?? unsalted.open(payload, nonce: nonce, context: context)
        }
    }

    private static func compressed(_ records: ByteBuffer) -> ByteBuffer? {
        guard records.readableBytes >= least else { return nil }
        var output = ByteBuffer()
        output.reserveCapacity(headBytes + records.readableBytes)
        output.writeMultipleIntegers(magic, UInt32(records.readableBytes), endianness: .little)
        return LZ4Block.compress(records, into: &output) ? output : nil
    }
}

extension BatchHeader {
    /// The associated data that a payload is authenticated with: 32 bytes, without padding.
    fileprivate func withSealingContext<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result {
        let context = (
            volume.value.littleEndian, group.value.littleEndian, epoch.value.littleEndian, start.value.littleEndian,
            end.value.littleEndian
        )
        return withUnsafeBytes(of: context, body)
    }
}

extension Sealer.Nonce {
    /// Unique for a driver's key: it writes under an epoch of its own, and seals each end once.
    fileprivate init(of header: BatchHeader) { self.init(header.epoch.value, header.end.value) }
}
