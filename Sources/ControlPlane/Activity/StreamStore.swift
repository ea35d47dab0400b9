// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
package import Foundation
internal import Glibc
package import Logging
internal import Synchronization

/// Records of streams, as Kinesis keeps them: each stream has one shard, a directory here, and what came in the last 24 hours.
///
/// A record is a line: when it came (milliseconds since 1970), its partition key, and its data, which have no line break. Its sequence
/// number says at which byte of all that the stream ever had it begins; a file is named by the number of its first one. Streams begin
/// at the time of their making, microseconds since 1970: one that takes the place of another has higher numbers.
package final class StreamStore: Sendable {
    package struct Record: Sendable, Equatable {
        package var number: Int
        package var time: Timestamp
        package var key: String
        package var data: Data
    }

    package struct Page: Sendable {
        package var records: [Record] = []
        /// Where the next page begins.
        package var next: Int
        /// How much older the last record is than the stream's newest, milliseconds; 0: there is nothing more.
        package var lag: Int64 = 0
    }

    /// A file of a stream.
    private struct Part {
        var path: String
        var start: Int
        var bytes: Int
        var changed: Date
        var end: Int { start + bytes }
    }

    static let hoursKept = 24
    /// Of one answer of `GetRecords`. No record is as long.
    private static let pageBytesMax = 4 << 20
    private static let hour: Duration = .seconds(3600)

    private let directory: String
    private let fileBytesMax: Int
    private let bytesMax: Int?
    private let logger: Logger
    /// The files that this process appends to, by stream, and since when.
    private let current = Mutex<[String: (path: String, since: ContinuousClock.Instant)]>([:])

    /// - Parameter bytesMax: of all streams together; nil: a tenth of their disk
    package init(directory: String, fileBytesMax: Int = 16 << 20, bytesMax: Int? = nil, logger: Logger) {
        self.directory = directory
        self.fileBytesMax = fileBytesMax
        self.bytesMax = bytesMax
        self.logger = logger
    }

    // MARK: - Writing

    /// Appends records and makes them durable.
    package func append(_ records: [(key: String, data: Data)], to stream: String) throws {
        try current.withLock { current in
            let parts = parts(of: stream)
            var path = current[stream]?.path
            if path != parts.last?.path || parts.last.map({ $0.bytes >= fileBytesMax }) ?? true
                || current[stream].map({ $0.since.duration(to: .now) > Self.hour }) ?? true
            {
                path = try begin(stream, after: parts.last)
                current[stream] = path.map { ($0, .now) }
                removeOldest()
            }
            guard let path else { return }
            var lines = Data()
            for record in records {
                lines += Data("\(Timestamp.now.milliseconds) \(record.key) ".utf8) + record.data + [10]
            }
            let file = try FileHandle(forUpdating: URL(fileURLWithPath: path))
            let end = try file.seekToEnd()
            do {
                try file.write(contentsOf: lines)
                try file.synchronize()
            } catch {
                // All of them are written again later.
                try? file.truncate(atOffset: end)
                throw error
            }
        }
    }

    /// Makes a stream's next file. The last one may end within a record, if a crash has left it so.
    private func begin(_ stream: String, after last: Part?) throws -> String {
        let folder = "\(directory)/\(stream)"
        try FileManager.default.createDirectory(
            atPath: folder, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o700])
        let start = last?.end ?? Int(Timestamp.now.milliseconds) * 1000
        let path = "\(folder)/\(start)"
        // An empty one is its own successor.
        guard last?.path != path else { return path }
        guard FileManager.default.createFile(atPath: path, contents: nil, attributes: [.posixPermissions: 0o600]) else {
            throw ControlError(
                "cannot make \(path): \(String(cString: strerror(errno)))", remedy: "make room on its disk")
        }
        return path
    }

    /// Removes files whose newest record is too old, and those for which there is no room.
    private func removeOldest() {
        let oldest = Date(timeIntervalSinceNow: -Double(Self.hoursKept) * 3600)
        var files = streams.flatMap { parts(of: $0).dropLast() }.sorted { $0.changed < $1.changed }
        while let file = files.first, file.changed < oldest {
            unlink(file.path)
            files.removeFirst()
        }
        var room = (bytesMax ?? DiskPart.tenth(of: directory)) - files.reduce(0) { $0 + $1.bytes }
        while room < 0, let file = files.first {
            logger.warning(
                "the oldest records of a stream are gone before their time: streams have a tenth of their disk",
                metadata: ["file": "\(file.path)"])
            unlink(file.path)
            room += file.bytes
            files.removeFirst()
        }
    }

    /// Removes all streams but these.
    package func keep(_ names: Set<String>) {
        current.withLock { current in
            for stream in streams where !names.contains(stream) {
                current[stream] = nil
                try? FileManager.default.removeItem(atPath: "\(directory)/\(stream)")
            }
        }
    }

    // MARK: - Reading

    private var streams: [String] { (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? [] }

    private func parts(of stream: String) -> [Part] {
        let folder = "\(directory)/\(stream)"
        let names = (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []
        return names.compactMap { Int($0) }.sorted().compactMap { start in
            let path = "\(folder)/\(start)"
            // One of them may just have gone.
            guard let facts = try? FileManager.default.attributesOfItem(atPath: path) else { return nil }
            return Part(
                path: path, start: start, bytes: facts[.size] as? Int ?? 0,
                changed: facts[.modificationDate] as? Date ?? .distantPast)
        }
    }

    /// The number of the oldest record that there is, and the one that the next will have.
    package func range(of stream: String) -> Range<Int> {
        let parts = parts(of: stream)
        return (parts.first?.start ?? 0)..<(parts.last?.end ?? 0)
    }

    /// The records from a number on, or from the oldest if that is higher.
    package func read(_ stream: String, from number: Int, count: Int) throws -> Page {
        let parts = parts(of: stream)
        var page = Page(next: max(number, parts.first?.start ?? 0))
        for part in parts where part.end > page.next {
            page.next = max(page.next, part.start)
            let file = try FileHandle(forReadingFrom: URL(fileURLWithPath: part.path))
            try file.seek(toOffset: UInt64(page.next - part.start))
            var rest = try file.read(upToCount: Self.pageBytesMax) ?? Data()
            while page.records.count < count, let end = rest.firstIndex(of: 10) {
                if let record = Self.record(rest[..<end], page.next) { page.records.append(record) }
                page.next += end + 1 - rest.startIndex
                rest = rest[(end + 1)...]
            }
            if !page.records.isEmpty { break }
        }
        if let last = page.records.last, let newest = parts.last, page.next < newest.end {
            page.lag = max(1, Timestamp(newest.changed).milliseconds - last.time.milliseconds)
        }
        return page
    }

    /// Nil for a line that is none.
    private static func record(_ line: Data, _ number: Int) -> Record? {
        let fields = line.split(separator: 32, maxSplits: 2)
        guard fields.count == 3, let time = Int64(String(decoding: fields[0], as: UTF8.self)) else { return nil }
        return Record(
            number: number, time: Timestamp(milliseconds: time), key: String(decoding: fields[1], as: UTF8.self),
            data: fields[2])
    }

    /// The number of the first record that came at a moment or later.
    package func number(at moment: Date, in stream: String) throws -> Int {
        let parts = parts(of: stream)
        guard let part = parts.first(where: { $0.changed >= moment }) else { return parts.last?.end ?? 0 }
        var next = part.start
        while next < part.end {
            let page = try read(stream, from: next, count: .max)
            if let found = page.records.first(where: { $0.time.date >= moment }) { return found.number }
            guard page.next > next else { break }
            next = page.next
        }
        return next
    }
}
