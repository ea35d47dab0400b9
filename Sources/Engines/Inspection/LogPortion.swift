// SPDX-License-Identifier: Apache-2.0

internal import Crypto
internal import Foundation

/// The next lines of a log that is being tailed, including across a rotation by `LogFile`.
package struct LogPortion: Codable, Sendable {
    /// How far a log has been read.
    package struct Place: Codable, Equatable, Sendable {
        var offset: UInt64
        /// A hash of the bytes just before `offset`. A mismatch means that this is not the file that was read.
        var mark: String
    }

    /// Also the maximum line length: longer lines are returned in pieces.
    private static let bytesMax = 1 << 20
    private static let markedBytes: UInt64 = 256
    private static let beginning = Place(offset: 0, mark: mark(of: Data()))

    /// Whole lines.
    package var text = ""
    package var end = LogPortion.beginning
    package var isMore = false

    /// A missing log has no lines.
    ///
    /// - Parameter place: nil to start at the beginning
    package init(of path: String, after place: Place?) throws {
        let place = place ?? Self.beginning
        if try read(path, after: place) { return }
        if try read(LogFile.rotated(path), after: place), !text.isEmpty {
            isMore = true
            return
        }
        _ = try read(path, after: Self.beginning)
    }

    /// Returns false if `place` does not match the file.
    private mutating func read(_ path: String, after place: Place) throws -> Bool {
        guard let file = EngineFile.handle(forReadingAtPath: path) else { return false }
        let known = Int(min(place.offset, Self.markedBytes))
        try file.seek(toOffset: place.offset - UInt64(known))
        let data = try file.read(upToCount: known + Self.bytesMax) ?? Data()
        guard data.count >= known, Self.mark(of: data.prefix(known)) == place.mark else { return false }
        var new = data.dropFirst(known)
        isMore = new.count == Self.bytesMax
        if let last = new.lastIndex(of: UInt8(ascii: "\n")) {
            new = new[...last]
        } else if !isMore {
            new = Data()
        }
        text = String(decoding: new, as: UTF8.self)
        let marked = data.prefix(known + new.count).suffix(Int(Self.markedBytes))
        end = Place(offset: place.offset + UInt64(new.count), mark: Self.mark(of: marked))
        return true
    }

    private static func mark(of data: Data) -> String { Data(SHA256.hash(data: data)).base64EncodedString() }
}
