// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Engines
import Foundation
import Logging
import Testing

@Suite struct ActivityStreamTests {
    private let fixture: ServiceFixture
    private let plane = ScriptedPlane()
    private let stream: AWSValue

    init() async throws {
        fixture = try await ServiceFixture(binaries: { $0 == .postgres ? "/usr/lib/postgresql/15/bin" : "/usr/sbin" })
        let key = try await fixture.keys.answer(.create(description: "", tags: [:], policy: nil)).keys[0].id
        _ = try await fixture.perform("CreateDBCluster", ServiceFixture.cluster("c"))
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("i", "c"))
        stream = [
            "ResourceArn": "arn:aws:rds:us-east-1:123456789012:cluster:c", "Mode": "async", "KmsKeyId": .string(key),
        ]
        try await settle()
    }

    private var status: String? {
        get async throws {
            let found = try await fixture.perform("DescribeDBClusters", [:])["DBClusters"]?.list?.first
            return found?["ActivityStreamStatus"]?.string
        }
    }

    private func settle() async throws {
        try await fixture.reconcile(plane) { state in
            state.clusters["c"]?.status == .available && state.instances.values.allSatisfy { $0.status == .available }
        }
    }

    @Test func `a stream starts and ends with a restart of each instance`() async throws {
        let before = try #require(fixture.keeper.state.instances["i"]?.generation)
        let answer = try await fixture.perform("StartActivityStream", stream.with(["ApplyImmediately": true]))
        #expect(answer["Status"]?.string == "starting")
        try await fixture.reconcile(plane) { $0.clusters["c"]?.activity?.isStarted == true }
        #expect(try await status == "started")
        let instance = try #require(fixture.keeper.state.instances["i"])
        #expect(instance.generation == before + 1)
        let resource = try #require(fixture.keeper.state.clusters["c"]?.resourceID)
        #expect(instance.applied?.settings[ActivityIdentity.setting] == "\(resource)/\(instance.resourceID)")
        // An instance added later reports activity from its first start.
        _ = try await fixture.perform("CreateDBInstance", ServiceFixture.instance("j", "c"))
        try await settle()
        #expect(fixture.keeper.state.instances["j"]?.generation == 1)
        #expect(try await status == "started")

        _ = try await fixture.perform("StopActivityStream", stream.with(["ApplyImmediately": true]))
        #expect(try await status == "stopping")
        try await fixture.reconcile(plane) { $0.clusters["c"]?.activity == nil }
        #expect(fixture.keeper.state.instances["i"]?.generation == before + 2)
        let events = fixture.keeper.state.events.values.sorted { $0.id < $1.id }.map(\.event)
        #expect(
            events.filter { ["RDS-EVENT-0179", "RDS-EVENT-0180"].contains($0) } == ["RDS-EVENT-0179", "RDS-EVENT-0180"])
    }

    @Test func `without ApplyImmediately a stream waits for the maintenance window`() async throws {
        func setWindow(_ offset: Int64) async throws {
            let window = maintenanceWindow(startingIn: offset)
            try await fixture.keeper.update { $0.instances["i"]?.maintenanceWindow = window }
        }
        try await setWindow(6 * 3600)
        _ = try await fixture.perform("StartActivityStream", stream)
        try await fixture.reconcile(plane, for: .milliseconds(200))
        #expect(try await status == "starting")
        try await setWindow(-3600)
        try await fixture.reconcile(plane) { $0.clusters["c"]?.activity?.isStarted == true }
    }

    @Test(.mustEnd) func `a reader added outside the API joins a started stream at once`() async throws {
        _ = try await fixture.perform("StartActivityStream", stream.with(["ApplyImmediately": true]))
        try await fixture.reconcile(plane) { $0.clusters["c"]?.activity?.isStarted == true }
        // As if the stream had started in a maintenance window.
        try await fixture.keeper.update { $0.clusters["c"]?.activity?.isUrgent = false }
        await plane.addReader("j", to: "c")
        try await fixture.reconcile(plane) { $0.instances["j"]?.applied?.settings[ActivityIdentity.setting] != nil }
        #expect(fixture.keeper.state.instances["j"]?.generation == 1)
    }

    // MARK: - Streams

    /// `test_activity_streams.py` checks compatibility with the public format, using Amazon's own reader.
    @Test func `a message decrypts only if it is unmodified and the key is right`() throws {
        let (plain, key) = (Data("what somebody did".utf8), Data(repeating: 7, count: 32))
        let message = try EncryptedMessage.seal(plain, under: key)
        #expect(try EncryptedMessage.open(message, under: key) == plain)
        #expect(throws: (any Error).self) { try EncryptedMessage.open(message, under: Data(repeating: 8, count: 32)) }
        for index in message.indices {
            var changed = message
            changed[index] ^= 1
            #expect(throws: (any Error).self, "byte \(index)") { try EncryptedMessage.open(changed, under: key) }
            #expect(throws: (any Error).self) { try EncryptedMessage.open(message[..<index], under: key) }
        }
    }

    @Test func `records are read in order by sequence number, until they are trimmed`() throws {
        let directory = FileManager.default.temporaryDirectory.path + "/streams-\(UUID())"
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        func open(bytesMax: Int? = nil) -> StreamStore {
            StreamStore(directory: directory, fileBytesMax: 100, bytesMax: bytesMax, logger: logger)
        }
        let texts = (0..<9).map { "{\"a\": \"record \($0)\"}" }
        var store = open()
        for text in texts { try store.append([(key: "db-I", data: Data(text.utf8))], to: "s") }
        // A crash has left a partial record.
        let files = try FileManager.default.contentsOfDirectory(atPath: "\(directory)/s").sorted()
        #expect(files.count > 2)
        let name = try #require(files.last)
        let last = try FileHandle(forWritingTo: URL(fileURLWithPath: "\(directory)/s/\(name)"))
        try last.seekToEnd()
        try last.write(contentsOf: Data("17 db-I {\"a\":".utf8))
        store = open()
        try store.append([(key: "db-I", data: Data("last".utf8))], to: "s")

        var found: [StreamStore.Record] = []
        var next = 0
        while true {
            let page = try store.read("s", from: next, count: 2)
            #expect(try page.records.count <= 2 && (page.lag > 0 || page.next == store.range(of: "s").upperBound))
            guard !page.records.isEmpty else { break }
            found += page.records
            next = page.next
        }
        #expect(found.map { String(decoding: $0.data, as: UTF8.self) } == texts + ["last"])
        #expect(try found[0].number == store.range(of: "s").lowerBound)
        for record in found { #expect(try store.read("s", from: record.number, count: 1).records == [record]) }
        #expect(try store.number(at: .distantPast, in: "s") == found[0].number)
        let newest = try #require(found.last)
        let moment = Date(timeIntervalSince1970: Double(newest.time.milliseconds) / 1000)
        for file in try FileManager.default.contentsOfDirectory(atPath: "\(directory)/s") {
            try FileManager.default.setAttributes(
                [.modificationDate: moment - 0.004], ofItemAtPath: "\(directory)/s/\(file)")
        }
        #expect(try store.number(at: moment, in: "s") <= newest.number)

        // When space runs out, the newest records are kept.
        store = open(bytesMax: 100)
        try store.append([(key: "db-I", data: Data("new".utf8))], to: "s")
        let rest = try store.read("s", from: 0, count: 100).records
        #expect(try rest.count < 9 && store.range(of: "s").lowerBound > found[0].number)

        // An idle stream's records expire too, and its numbers continue.
        store = open()
        let kept = try store.range(of: "s")
        store.expire(now: Date(timeIntervalSinceNow: 23 * 3600))
        #expect(try store.range(of: "s") == kept)
        store.expire(now: Date(timeIntervalSinceNow: 25 * 3600))
        #expect(try store.range(of: "s") == kept.upperBound..<kept.upperBound)
        store.keep([])
        #expect(try store.range(of: "s") == 0..<0)
    }

    @Test func `a consumer misses nothing when a stream returns to a machine`() throws {
        let directory = FileManager.default.temporaryDirectory.path + "/streams-\(UUID().uuidString)"
        defer { try? FileManager.default.removeItem(atPath: directory) }
        // This machine last wrote in 2023. The consumer's position is from another, a minute ago.
        try FileManager.default.createDirectory(atPath: "\(directory)/s", withIntermediateDirectories: true)
        try Data("1700000000000 db-I old\n".utf8).write(to: URL(fileURLWithPath: "\(directory)/s/1700000000000000"))
        let position = Int(Date().timeIntervalSince1970 - 60) * 1_000_000
        let store = StreamStore(directory: directory, logger: Logger(label: "test"))
        try store.append([(key: "db-I", data: Data("new".utf8))], to: "s")
        #expect(try store.read("s", from: position, count: 9).records.map(\.data) == [Data("new".utf8)])
    }
}
