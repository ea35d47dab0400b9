// SPDX-License-Identifier: Apache-2.0

internal import ClientText
internal import Crypto
internal import Files
internal import Foundation

/// A file of a trail: `2026-12-20.001.jsonl`.
package struct AuditFile: Comparable, Sendable {
    /// In UTC.
    var day: String
    /// Starts at 1 each day.
    var number: Int

    init(day: String, number: Int) {
        self.day = day
        self.number = number
    }

    /// Every append parses all names, which is too often for a `Regex`.
    init?(_ name: String) {
        let parts = name.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false).map(Substring.init)
        guard parts.count == 3, let number = UInt32(parts[1]) else { return nil }
        self.init(day: String(parts[0]), number: Int(number))
        let zeroed = day.utf8.lazy.map { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) ? UInt8(ascii: "0") : $0 }
        guard zeroed.elementsEqual("0000-00-00".utf8), self.name == name else { return nil }
    }

    var name: String { "\(day).\(number.zeroPadded(to: 3)).jsonl" }

    package static func < (one: AuditFile, other: AuditFile) -> Bool {
        (one.day, one.number) < (other.day, other.number)
    }
}

/// A trail's files: one record per line, oldest first. Each record holds the SHA-256 of the previous line, so that
/// changes and removals are detectable.
package struct AuditLog: Sendable {
    /// As long as CloudTrail's event history: 90 days.
    static let secondsKept: Int64 = 90 * 86_400

    package let directory: String

    package init(directory: String) { self.directory = directory }

    /// The hexadecimal hash of a line, excluding its newline.
    static func hash(_ line: Data) -> String { SHA256.hash(data: line).hexadecimal }

    func path(of file: AuditFile) -> String { "\(directory)/\(file.name)" }

    /// Oldest first. Empty until the first API call is recorded.
    func files() throws -> [AuditFile] {
        try Directory.namesIfPresent(in: directory).compactMap { AuditFile($0) }.sorted()
    }

    func size(of file: AuditFile) throws -> Int {
        try FileManager.default.attributesOfItem(atPath: path(of: file))[.size] as? Int ?? 0
    }

    /// The file's complete lines. The last record may be partial, because of a write in progress or a machine crash.
    func contents(of file: AuditFile) throws -> Data {
        let data = try Data(contentsOf: URL(fileURLWithPath: path(of: file)))
        return data.lastIndex(of: 10).map { data[...$0] } ?? Data()
    }

    func lines(of file: AuditFile) throws -> [Data] { try contents(of: file).split(separator: 10) }

    // MARK: - Searching

    /// Where a search resumes: with the first `lines` lines of `file`, followed by the older files.
    struct Place: Sendable, CustomStringConvertible {
        var file: AuditFile
        var lines: Int

        init(file: AuditFile, lines: Int) {
            self.file = file
            self.lines = lines
        }

        /// Parses the format of `description`.
        init?(_ text: String) {
            let parts = text.split(separator: ":")
            guard parts.count == 2, let file = AuditFile(String(parts[0])), let lines = Int(parts[1]), lines >= 0 else {
                return nil
            }
            self.init(file: file, lines: lines)
        }

        var description: String { "\(file.name):\(lines)" }
    }

    struct Page: Sendable {
        var events: [AuditEvent] = []
        /// Nil at the trail's beginning.
        var next: Place?
    }

    /// The newest records that match a query, newest first.
    package func newest(_ count: Int, _ query: AuditQuery) throws -> [AuditEvent] {
        try page(query, count: count).events
    }

    /// - Parameters:
    ///   - place: where the previous page ended
    ///   - filesMax: the maximum number of files to search, even if the page is not full
    func page(_ query: AuditQuery, from place: Place? = nil, count: Int, filesMax: Int = .max) throws -> Page {
        var page = Page()
        var read = 0
        let files = try files()
        // If the clock was set back, the next day's files have earlier records too.
        let lastDay = files.first { query.ends(before: $0.day) }?.day
        for file in files.reversed() where place.map({ file <= $0.file }) ?? true {
            if query.begins(after: file.day) { return page }
            if let lastDay, file.day > lastDay { continue }
            guard read < filesMax else {
                page.next = Place(file: file, lines: .max)
                return page
            }
            read += 1
            // The oldest files may have been removed since the listing.
            guard !PrivateFile.isAbsent(path(of: file)) else { return page }
            let lines = try lines(of: file)
            let end = place.map { $0.file == file ? min($0.lines, lines.count) : lines.count } ?? lines.count
            for index in (0..<end).reversed() {
                guard let event = AuditEvent(lines[index]), query.admits(event) else { continue }
                guard page.events.count < count else {
                    page.next = Place(file: file, lines: index + 1)
                    return page
                }
                page.events.append(event)
            }
        }
        return page
    }

    // MARK: - Verifying

    /// The result of verifying the hash chain.
    package struct Check: Encodable, Sendable {
        package var records = 0
        /// When the oldest and the newest call were answered.
        package var first: String?
        package var last: String?
        /// The hash of the newest record.
        package var hash: String?
        /// The records that break the hash chain, as `FILE:LINE`.
        package var breaks: [String] = []
        /// Whether a record has the requested hash.
        package var hasHash: Bool?
    }

    private struct Link: Decodable {
        var eventTime: String
        var previousRecordHash: String?
    }

    /// Verifies the hash chain.
    ///
    /// - Parameters:
    ///   - hash: the hash of a record that must be present
    ///   - filesMax: how many of the newest files to check
    package func check(for hash: String? = nil, filesMax: Int = .max) throws -> Check {
        var check = Check()
        check.hasHash = hash.map { _ in false }
        for file in try files().suffix(filesMax) {
            for (index, line) in try lines(of: file).enumerated() {
                let link = try? JSONDecoder().decode(Link.self, from: line)
                // The oldest record's link is not checked: its predecessor may have expired.
                if link == nil || check.records > 0 && link?.previousRecordHash != check.hash {
                    check.breaks.append("\(file.name):\(index + 1)")
                }
                check.records += 1
                check.first = check.first ?? link?.eventTime
                check.last = link?.eventTime ?? check.last
                check.hash = Self.hash(line)
                if check.hash == hash { check.hasHash = true }
            }
        }
        return check
    }
}
