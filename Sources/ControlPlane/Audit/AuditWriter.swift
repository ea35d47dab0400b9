// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Files
internal import Foundation
internal import Glibc

/// Appends records to a trail, starting a new file each day and whenever the current one is full.
package struct AuditWriter: Sendable {
    /// A record that would be longer has its parameters and response truncated.
    private static let recordBytesMax = 256 << 10

    /// Where a trail ends.
    private struct End {
        var file: AuditFile
        var bytes: Int
        /// The hash of the last record; nil if the trail is empty.
        var hash: String?
    }

    private let log: AuditLog
    private let fileBytesMax: Int
    private let bytesMax: Int?
    /// The end of the trail after this writer's last append.
    private var known: End?

    /// - Parameter bytesMax: the limit for all files except the newest; nil means a tenth of the disk, which storage
    ///   nodes may share
    package init(_ log: AuditLog, fileBytesMax: Int = 16 << 20, bytesMax: Int? = nil) {
        self.log = log
        self.fileBytesMax = fileBytesMax
        self.bytesMax = bytesMax
    }

    /// Appends records from a single day and makes them durable. If it throws, none of them has been appended.
    ///
    /// - Returns: whether records less than 90 days old were removed for lack of space
    @discardableResult
    package mutating func append(_ records: [AuditRecord]) throws -> Bool {
        guard let day = records.first?.day else { return false }
        try Directory.make(log.directory)
        var end = try findEnd() ?? End(file: AuditFile(day: day, number: 1), bytes: 0)
        if end.file.day < day {
            end.file = AuditFile(day: day, number: 1)
            end.bytes = 0
        } else if end.bytes >= fileBytesMax {
            end.file.number += 1
            end.bytes = 0
        }
        var lines = Data()
        for var record in records {
            record.previousRecordHash = end.hash
            let line = try Self.line(record)
            end.hash = AuditLog.hash(line)
            lines.append(line)
            lines.append(10)
        }
        try write(lines, to: end.file, at: end.bytes)
        let isShortened = end.bytes == 0 && removeOldest(on: day)
        end.bytes += lines.count
        known = end
        return isShortened
    }

    private static func line(_ record: AuditRecord) throws -> Data {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        let line = try encoder.encode(record)
        guard line.count > recordBytesMax else { return line }
        var short = record
        // Escaping can make a text six times as long.
        short.requestParameters = record.requestParameters.cut(to: recordBytesMax / 16)
        short.responseElements = record.responseElements.cut(to: recordBytesMax / 16)
        return try encoder.encode(short)
    }

    /// Finds the trail's current end. A control plane that has lost leadership may also have appended to it.
    private func findEnd() throws -> End? {
        let files = try log.files()
        guard let newest = files.last else { return nil }
        let size = try log.size(of: newest)
        if let known, known.file == newest, known.bytes == size { return known }
        let data = try log.contents(of: newest)
        if data.count < size {
            // A crash left a partial record, which would corrupt the next one appended.
            let file = try FileHandle(forWritingTo: URL(fileURLWithPath: log.path(of: newest)))
            try file.truncate(atOffset: UInt64(data.count))
        }
        for file in files.reversed() {
            if let line = try log.lines(of: file).last {
                return End(file: newest, bytes: data.count, hash: AuditLog.hash(line))
            }
        }
        return End(file: newest, bytes: data.count)
    }

    private func write(_ lines: Data, to file: AuditFile, at offset: Int) throws {
        let path = log.path(of: file)
        let fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o600)
        guard fd >= 0 else {
            throw ControlError(
                "cannot open \(path): \(Errno.text(errno))", remedy: "free up space on its disk")
        }
        let handle = FileHandle(fileDescriptor: fd, closeOnDealloc: true)
        do {
            try handle.write(contentsOf: lines)
            try handle.synchronize()
            if offset == 0 { try Directory.sync(log.directory) }
        } catch {
            // The whole batch is retried later.
            try? handle.truncate(atOffset: UInt64(offset))
            throw error
        }
    }

    /// Removes files that are too old or exceed the size limit.
    ///
    /// - Returns: whether any file was removed only because of the size limit
    private func removeOldest(on day: String) -> Bool {
        guard let today = Timestamp(iso8601: day), let files = try? log.files() else { return false }
        let oldest = Timestamp(seconds: today.forExpiry.seconds - AuditLog.secondsKept).day
        var room = bytesMax ?? DiskPart.tenth(of: log.directory)
        var isShortened = false
        for file in files.dropLast().reversed() {
            room -= (try? log.size(of: file)) ?? 0
            guard room < 0 || file.day < oldest else { continue }
            isShortened = isShortened || file.day >= oldest
            unlink(log.path(of: file))
        }
        return isShortened
    }
}
