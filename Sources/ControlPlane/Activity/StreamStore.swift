// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Files
package import Foundation
internal import Glibc
package import Logging
internal import Synchronization

/// Stores stream records as Kinesis does. Each stream has one shard, a directory that holds the last 24 hours.
///
/// A record is one line: arrival time (milliseconds since 1970), partition key and data, which contains no newline. Its
/// sequence number is its file's name plus its byte position there. A file's name is at least its creation time in
/// microseconds since 1970. So numbers also grow if a stream replaces another, or has been on another machine
/// meanwhile.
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
        /// Milliseconds by which the page's last record trails the stream's newest; 0 at the end of the stream.
        package var lag: Int64 = 0
    }

    /// A file of a stream.
    private struct Part {
        var path: String
        var start: Int
        var bytes: Int
        var changed: Date
        var end: Int { start + bytes }

        func isExpired(now: Date) -> Bool { now.timeIntervalSince(changed) > Double(StreamStore.hoursKept) * 3600 }
    }

    static let hoursKept = 24
    /// The limit for one `GetRecords` response. Every record is shorter.
    private static let pageBytesMax = 4 << 20
    private static let hour: Duration = .seconds(3600)

    /// The lowest number of a file that is created now.
    static var numberNow: Int { Int(Timestamp.now.milliseconds) * 1000 }

    private let directory: String
    private let fileBytesMax: Int
    private let bytesMax: Int?
    private let logger: Logger
    /// For each stream, the file that this process appends to and when it started that file.
    private let current = Mutex<[String: (path: String, since: ContinuousClock.Instant)]>([:])

    /// - Parameter bytesMax: the limit for all streams together; nil means a tenth of the disk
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
            let parts = try parts(of: stream)
            var path = current[stream]?.path
            if path != parts.last?.path || parts.last.map({ $0.bytes >= fileBytesMax }) ?? true
                || current[stream].map({ $0.since.duration(to: .now) > Self.hour }) ?? true
            {
                path = try begin(stream, after: parts.last, atLeast: Self.numberNow)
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
                // The whole batch is retried later.
                try? file.truncate(atOffset: end)
                throw error
            }
        }
    }

    /// Creates a stream's next file. After a crash, the previous file may end in a partial record.
    private func begin(_ stream: String, after last: Part?, atLeast lowest: Int = 0) throws -> String {
        let folder = "\(directory)/\(stream)"
        try Directory.make(directory)
        try Directory.make(folder)
        let start = max(last?.end ?? 0, lowest)
        let path = "\(folder)/\(start)"
        // An empty last file is reused.
        guard last?.path != path else { return path }
        if last == nil { try Directory.sync(directory) }
        try PrivateFile.write(Data(), to: path)
        return path
    }

    /// Removes expired records, including those of streams that receive no new ones.
    package func expire(now: Date) {
        current.withLock { _ in
            for stream in streams {
                guard let last = try? parts(of: stream).last, last.isExpired(now: now) else { continue }
                // An empty successor keeps the sequence number. If it cannot be created, the next call tries again.
                _ = try? begin(stream, after: last)
            }
            removeOldest(now: now)
        }
    }

    /// Removes files whose newest record is too old, and those for which there is no room.
    private func removeOldest(now: Date = Timestamp.now.forExpiry.date) {
        var files = streams.flatMap { (try? parts(of: $0).dropLast()) ?? [] }.sorted { $0.changed < $1.changed }
        while let file = files.first, file.isExpired(now: now) {
            unlink(file.path)
            files.removeFirst()
        }
        var room = (bytesMax ?? DiskPart.tenth(of: directory)) - files.reduce(0) { $0 + $1.bytes }
        while room < 0, let file = files.first {
            logger.warning(
                "deleting the oldest activity stream records early: streams are limited to 10% of the disk",
                metadata: ["file": "\(file.path)"])
            unlink(file.path)
            room += file.bytes
            files.removeFirst()
        }
    }

    /// Removes all streams except the named ones.
    package func keep(_ names: Set<String>) {
        current.withLock { current in
            for stream in streams where !names.contains(stream) {
                current[stream] = nil
                try? FileManager.default.removeItem(atPath: "\(directory)/\(stream)")
            }
        }
    }

    // MARK: - Reading

    private var streams: [String] { (try? Directory.names(in: directory)) ?? [] }

    /// All files or an error. If one were missed, readers would skip its records, and a new file could replace it.
    private func parts(of stream: String) throws -> [Part] {
        let folder = "\(directory)/\(stream)"
        return try Directory.namesIfPresent(in: folder).compactMap { Int($0) }.sorted().compactMap { start in
            let path = "\(folder)/\(start)"
            do {
                let facts = try FileManager.default.attributesOfItem(atPath: path)
                return Part(
                    path: path, start: start, bytes: facts[.size] as? Int ?? 0,
                    changed: facts[.modificationDate] as? Date ?? .distantPast)
            } catch CocoaError.fileReadNoSuchFile {
                // It has expired since the listing.
                return nil
            }
        }
    }

    /// The sequence numbers from the oldest stored record up to the next one to be written.
    package func range(of stream: String) throws -> Range<Int> {
        let parts = try parts(of: stream)
        return (parts.first?.start ?? 0)..<(parts.last?.end ?? 0)
    }

    /// Reads records starting at `number`, or at the oldest record if that is later.
    package func read(_ stream: String, from number: Int, count: Int) throws -> Page {
        let parts = try parts(of: stream)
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

    /// Nil if the line is not a valid record.
    private static func record(_ line: Data, _ number: Int) -> Record? {
        let fields = line.split(separator: 32, maxSplits: 2)
        guard fields.count == 3, let time = Int64(String(decoding: fields[0], as: UTF8.self)) else { return nil }
        return Record(
            number: number, time: Timestamp(milliseconds: time), key: String(decoding: fields[1], as: UTF8.self),
            data: fields[2])
    }

    /// Where to read on after a record. One that has been trimmed, or is on another machine, need not be skipped.
    func number(after number: Int, in stream: String) throws -> Int {
        let page = try read(stream, from: number, count: 1)
        return page.records.first?.number == number ? page.next : number
    }

    /// The sequence number of the first record that arrived at or after `moment`.
    package func number(at moment: Date, in stream: String) throws -> Int {
        let parts = try parts(of: stream)
        let end = parts.last?.end ?? 0
        // File times come from a coarser clock than the records' times.
        var next = parts.first { $0.changed + 2 >= moment }?.start ?? end
        while next < end {
            let page = try read(stream, from: next, count: .max)
            if let found = page.records.first(where: { $0.time.date >= moment }) { return found.number }
            guard page.next > next else { break }
            next = page.next
        }
        return next
    }
}
