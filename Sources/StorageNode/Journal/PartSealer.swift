// SPDX-License-Identifier: Apache-2.0

package import Keyring
package import NIOCore
internal import Synchronization
package import VolumeModel

/// Makes a log part's records the payload that six nodes keep, and back: compressed if that makes them smaller, then sealed.
///
/// A page whose tuples have moved differs in much of its length and yet says little that is new; a bulk load is mostly
/// padding. One LZ4 pass at the driver is paid back in six journals, unless the part is short: a lone client's commit would
/// wait longer for the pass than six journals do for what it saves.
///
/// Before sealing, compressed records are
///
/// | offset | size | field |
/// | --- | --- | --- |
/// | 0 | 4 | magic `BXZ4`; records begin with their length, which is never that large |
/// | 4 | 4 | bytes of the records |
/// | 8 | | an LZ4 block |
///
/// and others are as they are. Little-endian. Whoever may write to the database and can watch the sizes of parts can learn whether
/// what it writes resembles other data of the same batch, as with any compression below encryption.
///
/// A payload is the salt that its key was made with, then ciphertext and tag. Older versions sealed with the group's own key and
/// without a salt; what they left in journals opens still.
package final class PartSealer: Sendable {
    private static let magic: UInt32 = 0x345a_5842
    private static let headBytes = 8
    /// Shorter records stay as they are, bytes.
    static let least = 4096

    private let unsalted: Sealer
    /// Drawn once, so that no commit waits for it: as long as a driver lives, its epochs and LSNs only rise.
    private let salt: UInt64
    private let sealer: Sealer
    /// What the last payload was opened with: those that come one after the other are one writer's, as a rule.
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

    /// - Parameter header: says where the part lies; payload fields are not looked at
    package func seal(_ records: ByteBuffer, _ header: BatchHeader) -> ByteBuffer {
        let plain = Self.compressed(records) ?? records
        var payload = ByteBuffer()
        payload.reserveCapacity(Sealer.saltBytes + plain.readableBytes + Sealer.tagBytes)
        payload.writeInteger(salt, endianness: .little)
        header.withSealingContext { sealer.seal(plain, nonce: .init(of: header), context: $0, into: &payload) }
        return payload
    }

    /// The records, or nil if the payload is not what was sealed.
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

    /// The length that compressed records expand to; nil for others, of which nothing is read.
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
    /// What a part's payload is bound to besides its key: 32 bytes without gaps.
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
