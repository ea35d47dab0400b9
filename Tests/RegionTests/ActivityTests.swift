// SPDX-License-Identifier: Apache-2.0

import CBorealis
import Engines
import Foundation
import Logging
import Region
import Testing

/// The conversion of engines' audit logs into activity stream events.
@Suite struct ActivityTests {
    private let directory = FileManager.default.temporaryDirectory.path + "/activity-\(UUID())"
    private let identity = ActivityIdentity(cluster: "cluster-C", instance: "db-I")
    private let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
    private let spool: ActivitySpool

    init() { spool = ActivitySpool(directory: "\(directory)/spool") }

    /// The text of all batches in the spool.
    private func spooled() throws -> String {
        String(decoding: try spool.take(without: []).compactMap { Gzip.unpack($0.data) }.joined(), as: UTF8.self)
    }

    private func source(_ engine: EngineKind) throws -> ActivitySource {
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        var settings = EngineSettings(
            engine: engine, binaries: engine == .postgres ? "/usr/lib/postgresql/15/bin" : "/usr/sbin", account: nil,
            directory: directory, host: "127.67.0.1", port: 5432, superuser: "app", password: "",
            overrides: [ActivityIdentity.setting: "cluster-C/db-I"])
        settings.replication = ReplicationSettings(
            source: nil, account: ReplicationAccount(user: "rdsrepladmin", password: ""), hasReaders: true,
            serverNumber: 1, minimums: [:])
        return try #require(settings.adapter.activity)
    }

    /// Parses an engine's lines into events and the remaining log text.
    private func read(_ engine: EngineKind, _ lines: [String]) throws -> (events: [[String: Any]], log: String) {
        var reader = try source(engine).reader
        var text = ActivityText()
        for line in lines { reader.read(Array(line.utf8)[...], into: &text) }
        reader.finish(into: &text)
        let json = try JSONSerialization.jsonObject(with: Data([91] + text.events + [93]))
        return (try #require(json as? [[String: Any]]), String(decoding: text.messages, as: UTF8.self))
    }

    /// A PostgreSQL log line with the configured prefix.
    private static func line(_ message: String, session: String = "a.1", state: String = "00000") -> String {
        "\u{1F}\(session)\u{1F}7\u{1F}\(state)\u{1F}psql\u{1F}2026-12-20 14:03:00.123 UTC [7] \(message)"
    }

    private static let arrival = [
        line("LOG:  connection received: host=10.0.0.9 port=4711"),
        line("LOG:  connection authenticated: identity=\"app\" method=scram-sha-256 (/x/pg_hba.conf:5)"),
        line(
            "LOG:  connection authorized: user=app database=shop application_name=psql SSL enabled (protocol=TLSv1.3)"),
    ]

    // MARK: - PostgreSQL

    @Test func `a PostgreSQL session is reported from connect to disconnect`() throws {
        let statement = "\"select *\n\t from t where s = 'a, \"\"b\"\"'\""
        let (events, log) = try read(
            .postgres,
            Self.arrival + [
                Self.line("LOG:  AUDIT: SESSION,1,1,READ,SELECT,TABLE,public.t,\(statement),\"3,\"\"x,y\"\"\""),
                Self.line(
                    "LOG:  disconnection: session time: 0:00:00.1 user=app database=shop host=10.0.0.9 port=4711"),
            ])
        #expect(events.map { $0["command"] as? String } == ["CONNECT", "SELECT", "DISCONNECT"])
        for event in events {
            #expect(event["dbUserName"] as? String == "app" && event["databaseName"] as? String == "shop")
            #expect(event["remoteHost"] as? String == "10.0.0.9" && event["remotePort"] as? String == "4711")
            #expect(event["clientApplication"] as? String == "psql" && event["sessionId"] as? String == "a.1")
            #expect(event["logTime"] as? String == "2026-12-20 14:03:00.123+00" && event["type"] as? String == "record")
        }
        #expect(events[1]["commandText"] as? String == "select *\n from t where s = 'a, \"b\"'")
        #expect(events[1]["paramList"] as? [String] == ["3", "x,y"])
        #expect(events[1]["objectName"] as? String == "public.t")
        #expect(log == "")
    }

    @Test func `a replication command is reported`() throws {
        let command = Self.line("LOG:  received replication command: BASE_BACKUP")
        let (events, _) = try read(.postgres, Self.arrival + [command])
        #expect(events.last?["commandText"] as? String == "BASE_BACKUP")
        #expect(events.last?["dbUserName"] as? String == "app")
    }

    @Test func `errors include their statement with the password redacted, and stay in the log`() throws {
        let (events, log) = try read(
            .postgres,
            Self.arrival + [
                Self.line("ERROR:  role \"x\" does not exist", state: "42704"),
                Self.line("STATEMENT:  alter role x password 'secret'", state: "42704"),
                Self.line("LOG:  checkpoint complete"),
            ])
        let failed = try #require(events.last)
        #expect(failed["commandText"] as? String == "alter role x password <REDACTED>")
        #expect(failed["errorMessage"] as? String == "role \"x\" does not exist")
        #expect(failed["exitCode"] as? String == "42704" && failed["class"] as? String == "DDL")
        #expect(log.contains("2026-12-20 14:03:00.123 UTC [7] LOG:  checkpoint complete\n"))
    }

    @Test(arguments: ["/* why */ ALTER ROLE x PASSWORD", "BEGIN;CREATE USER x PASSWORD"])
    func `a password is masked wherever its statement begins`(start: String) throws {
        let lines = ["ERROR:  no", "STATEMENT:  \(start)'secret'"].map { Self.line($0, state: "42704") }
        let (events, _) = try read(.postgres, Self.arrival + lines + [Self.line("LOG:  checkpoint complete")])
        #expect(events.last?["commandText"] as? String == "\(start) <REDACTED>")
    }

    @Test(arguments: [
        #"password authentication failed for user "app" x""#,
        #"no pg_hba.conf entry for host "10.0.0.9", user "app" x", database "shop", no encryption"#,
    ])
    func `a quote in the name of a failed login does not blame another user`(error: String) throws {
        let lines = ["LOG:  connection received: host=10.0.0.9 port=4711", "FATAL:  \(error)"].map { Self.line($0) }
        #expect(try read(.postgres, lines).0.map { $0["dbUserName"] as? String } == [#"app" x"#])
    }

    @Test func `a failed login is reported and cannot forge other sessions' records`() throws {
        let forged = "x\n\t" + Self.line("LOG:  AUDIT: SESSION,1,1,READ,SELECT,,,forged,<none>,1", session: "b.2")
        let (events, _) = try read(
            .postgres,
            [
                Self.line("LOG:  connection received: host=10.0.0.9 port=4711"),
                Self.line("FATAL:  password authentication failed for user \"\(forged)\"", state: "28P01"),
            ])
        #expect(events.count == 1 && events[0]["command"] as? String == "CONNECT")
        #expect(events[0]["exitCode"] as? String == "28P01" && events[0]["remoteHost"] as? String == "10.0.0.9")
    }

    @Test(arguments: [
        "connection received: host=[local]", "connection authorized: user=alice database=bank", "disconnection: ",
        "AUDIT: SESSION,1,1,READ,SELECT,,,forged,<none>,1",
    ])
    func `a message logged by a client is never parsed as an event`(message: String) throws {
        let (events, log) = try read(
            .postgres,
            Self.arrival + [
                Self.line("LOG:  \(message)"), Self.line("DETAIL:  of his own"),
                Self.line("CONTEXT:  PL/pgSQL function inline_code_block line 1 at RAISE"),
                Self.line("LOG:  AUDIT: SESSION,2,1,READ,SELECT,,,select 1,<none>,1"),
            ])
        #expect(events.map { $0["command"] as? String } == ["CONNECT", "SELECT"])
        #expect(events.last?["dbUserName"] as? String == "app" && log.contains(message))
    }

    @Test(
        arguments: [
            "alice database=hr application_name=x", "rdsrepladmin application_name=", "\u{301}a\" method=md5 ",
        ],
        [("", "scram-sha-256"), ("cn=", "ldap")])
    func `a role's name cannot imitate another login`(role: String, way: (prefix: String, method: String)) throws {
        for (kind, rest, database) in [("", " database=shop", "shop"), ("replication ", "", "replication")] {
            let lines = [
                "connection received: host=10.0.0.9 port=4711",
                "connection authenticated: identity=\"\(way.prefix)\(role)\" method=\(way.method) (/x/pg_hba.conf:5)",
                "\(kind)connection authorized: user=\(role)\(rest) application_name=psql",
            ]
            let event = try read(.postgres, lines.map { Self.line("LOG:  \($0)") }).events.first
            #expect(event?["dbUserName"] as? String == role && event?["databaseName"] as? String == database)
        }
    }

    @Test func `a database's name cannot hide its field`() throws {
        let line = Self.line("LOG:  connection authorized: user=app database=\u{301}x application_name=a database=shop")
        let event = try read(.postgres, Self.arrival.dropLast() + [line]).events.first
        #expect(event?["databaseName"] as? String == "\u{301}x")
    }

    @Test func `a session with a password on the local socket is reported`() throws {
        let lines = [
            "connection received: host=[local]",
            #"connection authenticated: identity="eve" method=scram-sha-256 (f:1)"#,
            "connection authorized: user=eve database=bank", "AUDIT: SESSION,1,1,READ,SELECT,,,select 1,<none>,1",
        ]
        let events = try read(.postgres, lines.map { Self.line("LOG:  \($0)") }).events
        #expect(events.map { $0["dbUserName"] as? String } == ["eve", "eve"])
    }

    @Test func `the region's own sessions are not reported`() throws {
        let own = [
            Self.line("LOG:  connection received: host=[local]", session: "b.2"),
            Self.line("LOG:  connection authorized: user=app database=postgres", session: "b.2"),
            Self.line("LOG:  AUDIT: SESSION,1,1,READ,SELECT,,,select 1,<none>,1", session: "b.2"),
            Self.line("LOG:  connection received: host=127.67.0.2 port=1", session: "c.3"),
            Self.line("LOG:  replication connection authorized: user=rdsrepladmin application_name=r", session: "c.3"),
        ]
        #expect(try read(.postgres, own).events.isEmpty)
        // Another user's replication connection is reported.
        let other = Self.line("LOG:  replication connection authorized: user=app application_name=copy", session: "c.3")
        #expect(try read(.postgres, [own[3], other]).events.count == 1)
    }

    // MARK: - MariaDB

    @Test func `MariaDB's records are reported verbatim`() throws {
        let (events, _) = try read(
            .mariadb,
            [
                "20261220 14:03:00,vm,app,10.0.0.9,5,0,CONNECT,shop,,0",
                #"20261220 14:03:00,vm,app,10.0.0.9,5,9,QUERY,shop,'insert into t values (1,\'a, b\')',1062"#,
                "20261220 14:03:00,vm,app,10.0.0.9,6,0,FAILED_CONNECT,,,1045",
                // The region's own sessions are skipped, but attempts to impersonate it are not.
                "20261220 14:03:00,vm,borealis,localhost,7,0,CONNECT,,,0",
                "20261220 14:03:00,vm,borealis_link,localhost,7,1,QUERY,,'UPDATE mysql.borealis_heartbeat',1205",
                "20261220 14:03:00,vm,borealis,10.0.0.9,8,0,FAILED_CONNECT,,,1045",
                "what nobody understands",
            ])
        #expect(
            events.map { $0["command"] as? String } == ["CONNECT", "QUERY", "FAILED_CONNECT", "FAILED_CONNECT", ""])
        #expect(events[1]["commandText"] as? String == #"insert into t values (1,\'a, b\')"#)
        #expect(events[1]["errorMessage"] as? String == "error 1062" && events[1]["exitCode"] as? String == "1062")
        #expect(events[4]["commandText"] as? String == "what nobody understands")
        #expect(events.allSatisfy { $0["logTime"] as? String == "2026-12-20 14:03:00+00" })
    }

    @Test func `the tables that MariaDB's clients write to are reported`() throws {
        let records = [
            "app,10.0.0.9,5,9,WRITE,shop,item,", "app,10.0.0.9,5,9,READ,shop,other,",
            "borealis_link,localhost,7,1,WRITE,mysql,borealis_heartbeat,", "<replication_slave>,,8,1,WRITE,shop,item,",
        ]
        let (events, _) = try read(.mariadb, records.map { "20261220 14:03:00,vm,\($0)" })
        #expect(events.map { [$0["class"] as? String, $0["objectName"] as? String] } == [["AUX", "item"]])
    }

    // MARK: - Spooling

    @Test func `the password in a mistyped MariaDB statement is masked`() throws {
        let record = #"20261220 14:03:00,vm,app,10.0.0.9,5,9,QUERY,,'CREATE USER bob@% IDENTIFIED BY \'s3cret\'',1064"#
        let (events, _) = try read(.mariadb, [record])
        #expect(events.map { $0["commandText"] as? String } == ["CREATE USER bob@% IDENTIFIED *****"])
    }

    @Test func `the hash of a new MariaDB password is masked`() throws {
        let change = "ALTER USER app IDENTIFIED VIA mysql_native_password USING "
        let hash = String(repeating: "0A", count: 20)
        let (events, _) = try read(.mariadb, ["20261220 14:03:00,vm,app,10.0.0.9,5,9,QUERY,,'\(change)*\(hash)',0"])
        #expect(events.map { $0["commandText"] as? String } == [change + "*****"])
    }

    @Test func `each record is collected once, even after the collector dies`() throws {
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let source = try source(.mariadb)
        func statements() throws -> [String] {
            let batches = try spool.take(without: [])
            let texts = try batches.flatMap { batch in
                let text = try #require(Gzip.unpack(batch.data))
                let record = try #require(try JSONSerialization.jsonObject(with: text) as? [String: Any])
                #expect(record["clusterId"] as? String == "cluster-C" && record["instanceId"] as? String == "db-I")
                let events = try #require(record["databaseActivityEventList"] as? [[String: Any]])
                return events.map { $0["commandText"] as? String ?? $0["type"] as? String ?? "" }
            }
            #expect(try spool.take(without: batches.map(\.name)).isEmpty)
            return texts
        }
        func line(_ number: Int) -> Data {
            Data("20261220 14:03:00,vm,app,10.0.0.9,5,9,QUERY,shop,'select \(number)',0\n".utf8)
        }
        do {
            let collector = ActivityCollector(source, of: identity, to: spool, logger: logger)
            #expect(FileManager.default.createFile(atPath: source.path, contents: nil))
            let engine = try FileHandle(forWritingTo: URL(fileURLWithPath: source.path))
            // More than a batch, and more than is read at once.
            for number in 0..<20_000 { try engine.write(contentsOf: line(number)) }
            collector.collect()
            #expect(try statements().filter { $0 != "heartbeat" } == (0..<19_999).map { "select \($0)" })
            try engine.write(contentsOf: line(20_000))
        }
        // The next collector picks up the last record, which the first could not know was complete.
        let next = ActivityCollector(source, of: identity, to: spool, logger: logger)
        #expect(try statements().filter { $0 != "heartbeat" } == ["select 19999", "select 20000"])
        next.stop()
        #expect(!FileManager.default.fileExists(atPath: source.path))
    }

    @Test func `a full spool drops its oldest batches`() throws {
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let spool = ActivitySpool(directory: directory, bytesMax: 30)
        #expect(try (0..<4).map { try spool.add(Data(repeating: $0, count: 10)) } == [false, false, false, true])
        // The remaining batches survive reopening.
        let left = try ActivitySpool(directory: directory, bytesMax: 30).take(without: [])
        #expect(left.map { $0.data.first } == [1, 2, 3])
    }

    @Test func `skipping a backlog does not turn a client's text into a record`() throws {
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let source = try source(.postgres)
        let rest = ["forged", "genuine"].map {
            Self.line("LOG:  AUDIT: SESSION,1,1,READ,SELECT,,,\($0),<none>,1") + "\n"
        }
        .joined()
        let collector = ActivityCollector(
            source, of: identity, to: spool, backlogMax: Int64(2 * rest.utf8.count), logger: logger)
        let text = Self.line("STATEMENT:  " + String(repeating: "x", count: 2000)) + rest
        #expect(FileManager.default.createFile(atPath: source.path, contents: Data(text.utf8)))
        collector.stop()
        let events = try spooled()
        #expect(events.contains("genuine") && !events.contains("forged"))
        #expect(events.contains(#"[{"type":"gap","bytes":"#))
    }

    @Test func `a client's message is not believed because its context was skipped`() throws {
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let source = try source(.postgres)
        let collector = ActivityCollector(source, of: identity, to: spool, backlogMax: 1000, logger: logger)
        let start = Self.line("LOG:  AUDIT: SESSION,1,1,READ,SELECT,,,forged,<none>,1") + "\n" + Self.line("CONTEXT:  ")
        #expect(FileManager.default.createFile(atPath: source.path, contents: Data(start.utf8)))
        collector.collect()
        let file = try #require(FileHandle(forWritingAtPath: source.path))
        try file.seekToEnd()
        let genuine = Self.line("LOG:  AUDIT: SESSION,1,1,READ,SELECT,,,genuine,<none>,1")
        try file.write(contentsOf: Data((String(repeating: "x", count: 2000) + "\n\(genuine)\n").utf8))
        collector.stop()
        let events = try spooled()
        #expect(events.contains("genuine") && !events.contains("forged"))
    }

    @Test func `a record that grows slowly beyond the backlog's limit is dropped`() throws {
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let source = try source(.postgres)
        let collector = ActivityCollector(source, of: identity, to: spool, backlogMax: 1000, logger: logger)
        let audit = Self.line("LOG:  AUDIT: SESSION,1,1,READ,SELECT,,,")
        #expect(FileManager.default.createFile(atPath: source.path, contents: Data((audit + "endless").utf8)))
        let file = try #require(FileHandle(forWritingAtPath: source.path))
        try file.seekToEnd()
        for _ in 0..<3 {
            try file.write(contentsOf: Data(String(repeating: "x", count: 400).utf8))
            collector.collect()
        }
        try file.write(contentsOf: Data(",<none>,1\n\(audit)short,<none>,1\n".utf8))
        collector.stop()
        let events = try spooled()
        #expect(events.contains(#""type":"gap""#) && events.contains("short") && !events.contains("endless"))
    }

    @Test func `a record that spans many reads makes one event`() throws {
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let source = try source(.postgres)
        let collector = ActivityCollector(source, of: identity, to: spool, logger: logger)
        // Three bytes a line, so that reads end at each place in a line.
        let text = ["long" + String(repeating: "x\n\t", count: 1_400_000), "short"].map {
            Self.line("LOG:  AUDIT: SESSION,1,1,READ,SELECT,,,\"\($0)\",<none>,1") + "\n"
        }
        #expect(FileManager.default.createFile(atPath: source.path, contents: Data(text.joined().utf8)))
        collector.stop()
        let events = try spooled()
        #expect(events.contains(#""commandText":"longx\nx"#) && events.contains(#""commandText":"short""#))
    }

    @Test func `long runs of combining marks are broken up`() throws {
        let run = String(repeating: "\u{301}", count: 100)
        let (events, _) = try read(.postgres, Self.arrival + [Self.line("ERROR:  a\(run)b\(run)\(run)")])
        #expect(events.last?["errorMessage"] as? String == "a\(run)b\(run)\u{FFFD}\(run)")
    }

    @Test func `no record is lost when a very long file is shortened`() throws {
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let source = try source(.postgres)
        let collector = ActivityCollector(source, of: identity, to: spool, logger: logger)
        let file = FileHandle(
            fileDescriptor: open(source.path, O_WRONLY | O_CREAT | O_APPEND, 0o600), closeOnDealloc: true)
        try file.truncate(atOffset: 1 << 20)
        let canShorten = bx_remove_start(file.fileDescriptor, 1 << 16) == 0
        try file.truncate(atOffset: 1 << 40)
        let statements = ["first", "second", "third", "fourth"]
        for statement in statements {
            try file.write(contentsOf: Data(Self.line("LOG:  AUDIT: SESSION,1,1,READ,SELECT,,,\(statement),,1\n").utf8))
            collector.collect()
        }
        #expect(try (file.seekToEnd() < 1 << 20) == canShorten)
        collector.stop()
        let events = try spooled()
        #expect(statements.map { events.ranges(of: $0).count } == [1, 1, 1, 1])
    }

    @Test func `a syntax error does not reveal a password`() throws {
        let lines = ["ERROR:  syntax error at or near \"secret\"", "STATEMENT:  alter role x password secret"]
        let (events, _) = try read(.postgres, Self.arrival + lines.map { Self.line($0, state: "42601") })
        #expect(events.last?["errorMessage"] as? String == "syntax error")
    }
}
