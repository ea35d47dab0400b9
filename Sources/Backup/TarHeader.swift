// SPDX-License-Identifier: Apache-2.0

/// The header of a member of a tar archive: POSIX.1-2017, pax, "ustar Interchange Format" and "pax Extended Header".
package struct TarHeader: Sendable {
    /// The raw value is the `typeflag`.
    package enum Kind: UInt8, Sendable {
        case file = 0x30
        case hardLink = 0x31
        case symlink = 0x32
        case directory = 0x35
        case extended = 0x78
    }

    private static let blockBytes = 512
    private static let nameBytes = 100
    /// Eleven octal digits.
    private static let sizeMax: UInt64 = 1 << 33 - 1

    /// The end-of-archive marker.
    package static let end = [UInt8](repeating: 0, count: 2 * blockBytes)

    package var kind: Kind
    package var path: String
    package var mode: UInt32
    package var size: UInt64
    /// The target of a link.
    package var target: String

    package init(_ kind: Kind, _ path: String, mode: UInt32 = 0o777, size: UInt64 = 0, target: String = "") {
        self.kind = kind
        self.path = path
        self.mode = mode
        self.size = size
        self.target = target
    }

    /// The padding that follows `size` bytes of content.
    package static func padding(after size: UInt64) -> [UInt8] {
        [UInt8](repeating: 0, count: (blockBytes - Int(size % UInt64(blockBytes))) % blockBytes)
    }

    /// One block, preceded by an extended header for any fields that do not fit.
    ///
    /// - Parameter time: seconds since 1970
    package func bytes(time: UInt64) -> [UInt8] {
        var records: [UInt8] = []
        if path.utf8.count > Self.nameBytes { records += Self.record("path", path) }
        if target.utf8.count > Self.nameBytes { records += Self.record("linkpath", target) }
        if size > Self.sizeMax { records += Self.record("size", "\(size)") }
        guard !records.isEmpty else { return block(time: time) }
        let extended = TarHeader(.extended, "PaxHeader", size: UInt64(records.count))
        return extended.block(time: time) + records + Self.padding(after: extended.size) + block(time: time)
    }

    /// A record begins with its length, which includes the digits of the length itself.
    private static func record(_ keyword: String, _ value: String) -> [UInt8] {
        let rest = " \(keyword)=\(value)\n".utf8
        let length = rest.count + "\(rest.count + "\(rest.count)".count)".count
        return Array("\(length)".utf8) + rest
    }

    private func block(time: UInt64) -> [UInt8] {
        var block = [UInt8](repeating: 0, count: Self.blockBytes)
        func put(_ text: String, at offset: Int) {
            for (index, byte) in text.utf8.prefix(Self.nameBytes).enumerated() { block[offset + index] = byte }
        }
        func put(_ number: UInt64, at offset: Int, digits: Int) {
            let text = String(number, radix: 8)
            put(String(repeating: "0", count: digits - text.count) + text + "\0", at: offset)
        }
        put(path, at: 0)
        put(UInt64(mode & 0o777), at: 100, digits: 7)
        // uid and gid.
        for offset in [108, 116] { put(0, at: offset, digits: 7) }
        put(size > Self.sizeMax ? 0 : size, at: 124, digits: 11)
        put(time, at: 136, digits: 11)
        block[156] = kind.rawValue
        put(target, at: 157)
        put("ustar\000", at: 257)
        // The checksum is computed with its own field set to spaces.
        put("        ", at: 148)
        put(block.reduce(0) { $0 + UInt64($1) }, at: 148, digits: 6)
        return block
    }
}
