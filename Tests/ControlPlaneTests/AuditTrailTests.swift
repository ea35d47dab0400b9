// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ControlPlane
import Foundation
import Logging
import Testing

@Suite struct AuditTrailTests {
    /// A trail in a directory of its own.
    private final class Trail {
        let log = AuditLog(directory: FileManager.default.temporaryDirectory.appending(path: "\(UUID())").path)
        var writer: AuditWriter

        init(fileBytesMax: Int = 16 << 20, bytesMax: Int? = nil) {
            writer = AuditWriter(log, fileBytesMax: fileBytesMax, bytesMax: bytesMax)
        }

        deinit { try? FileManager.default.removeItem(atPath: log.directory) }

        @discardableResult
        func add(_ record: AuditRecord = AuditTrailTests.call(), at time: String) throws -> Bool {
            var queue = AuditQueue()
            _ = queue.add(record, at: try #require(Timestamp(iso8601: time)))
            return try writer.append(try #require(queue.next))
        }

        func files() throws -> [String] {
            try FileManager.default.contentsOfDirectory(atPath: log.directory).sorted()
        }

        /// Tampers with a file, bypassing the writer.
        func edit(_ file: String, _ change: (inout [Substring]) -> Void) throws {
            let url = URL(fileURLWithPath: "\(log.directory)/\(file)")
            let text = try String(contentsOf: url, encoding: .utf8)
            var lines = text.split(separator: "\n", omittingEmptySubsequences: false)
            change(&lines)
            try Data(lines.joined(separator: "\n").utf8).write(to: url)
        }
    }

    private static let noon = Timestamp(seconds: 1_797_768_000)

    private static func call(
        _ operation: String = "DescribeDBClusters", about id: String = "shop", of model: ServiceModel = .rds
    ) -> AuditRecord {
        var record = stranger()
        record.identify(.owner(of: Account()), accessKey: "AKIA", in: Account())
        record.begin(operation, ["DBClusterIdentifier": .string(id)], of: model)
        return record
    }

    private static func stranger() -> AuditRecord {
        let request = HTTPRequestMessage(method: "POST", path: "/", query: "", headers: [], body: [])
        return AuditRecord(request, from: CallOrigin(address: "127.0.0.1"), to: .rds, in: Account())
    }

    private static func json(_ value: some Encodable) throws -> String {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return String(decoding: try encoder.encode(value), as: UTF8.self)
    }

    // MARK: - Record contents

    @Test func `secrets are hidden the way each service does it`() throws {
        let cluster: AWSValue = [
            "DBClusterIdentifier": "shop", "ManageMasterUserPassword": false, "MasterUserPassword": "correct-horse",
            "Tags": [["Key": "team", "Value": "web"]],
        ]
        #expect(
            try Self.json(AuditValue(cluster, as: "CreateDBClusterMessage", of: .rds)) == """
                {"dBClusterIdentifier":"shop","manageMasterUserPassword":false,"masterUserPassword":"****",\
                "tags":[{"key":"team","value":"web"}]}
                """)
        let secret: AWSValue = ["Name": "a", "SecretBinary": .blob([1]), "SecretString": "s"]
        #expect(
            try Self.json(AuditValue(secret, as: "CreateSecretRequest", of: .secretsManager)) == """
                {"name":"a","secretBinary":"HIDDEN_DUE_TO_SECURITY_REASONS",\
                "secretString":"HIDDEN_DUE_TO_SECURITY_REASONS"}
                """)
    }

    @Test func `a number that JSON cannot represent is recorded as a string`() throws {
        let value = AuditValue(["MinCapacity": .double(.infinity)], as: "ServerlessV2ScalingConfiguration", of: .rds)
        #expect(try Self.json(value) == #"{"minCapacity":"inf"}"#)
    }

    @Test func `KMS plaintext is never recorded, but the encryption context is`() throws {
        let input: AWSValue = [
            "KeyId": "alias/shop", "Plaintext": .blob(Array("for nobody".utf8)),
            "EncryptionContext": ["App": "shop", "Password": "none"],
        ]
        #expect(
            try Self.json(AuditValue(input, as: "EncryptRequest", of: .kms)) == """
                {"encryptionContext":{"App":"shop","Password":"none"},"keyId":"alias/shop",\
                "plaintext":"HIDDEN_DUE_TO_SECURITY_REASONS"}
                """)
        for operation in ["Encrypt", "Decrypt", "GenerateDataKey"] {
            var record = Self.call(operation, of: .kms)
            record.complete(["Plaintext": .blob([1]), "KeyId": "k"], of: .kms)
            let text = try Self.json(record)
            #expect(text.contains(#""readOnly":true"#) && text.contains(#""responseElements":null"#))
        }
    }

    /// Using the models avoids maintaining a list of names. It also covers unsupported operations, whose parameters are
    /// recorded too.
    @Test(
        arguments: [
            (.rds, "ConnectionPoolConfiguration", "InitQuery"), (.rds, "OptionSetting", "Value"),
            (.rds, "CopyDBClusterSnapshotMessage", "PreSignedUrl"),
            (.rds, "ModifyDBInstanceMessage", "TdeCredentialPassword"),
            (.kms, "XksProxyAuthenticationCredentialType", "RawSecretAccessKey"), (.sts, "Credentials", "SessionToken"),
        ] as [(ServiceModel, String, String)])
    func `members marked sensitive by Amazon are hidden`(model: ServiceModel, shape: String, member: String) throws {
        let text = try Self.json(AuditValue([member: "for nobody"], as: shape, of: model))
        #expect(text.contains("*") || text.contains("HIDDEN"))
    }

    @Test func `only mutating calls record a response, and RDS responses are unwrapped`() throws {
        let answer: AWSValue = ["DBCluster": ["Status": "creating"]]
        var change = Self.call("CreateDBCluster")
        change.complete(answer, of: .rds)
        #expect(try Self.json(change).contains(#""responseElements":{"status":"creating"}"#))
        var read = Self.call("DescribeDBClusters")
        read.complete(answer, of: .rds)
        #expect(try Self.json(read).contains(#""responseElements":null"#))
    }

    @Test func `a Data API record contains neither the statement nor its result`() throws {
        let request = HTTPRequestMessage(method: "POST", path: "/Execute", query: "", headers: [], body: [])
        var record = AuditRecord(request, from: CallOrigin(address: "127.0.0.1"), to: .rdsData, in: Account())
        let input: AWSValue = [
            "resourceArn": "arn:aws:rds:us-east-1:123456789012:cluster:shop", "secretArn": "shop/web",
            "sql": "SELECT 'private'", "database": "private",
            "parameters": [["name": "private", "value": ["stringValue": "private"]]],
        ]
        record.begin("ExecuteStatement", input, of: .rdsData)
        record.complete(["formattedRecords": "private"], of: .rdsData)
        record.refuse(AWSError(.rdsData, "DatabaseErrorException", "private"), request, to: .rdsData)
        let text = try Self.json(record)
        #expect(text.contains("cluster:shop") && text.contains(#""errorCode":"DatabaseErrorException""#))
        #expect(text.contains(#""eventCategory":"Data""#) && text.contains(#""managementEvent":false"#))
        #expect(!text.contains("private"))
    }

    // MARK: - Files

    @Test func `each day has files of its own, and a full one is followed by another`() throws {
        let trail = Trail(fileBytesMax: 1)
        for time in ["2026-12-20T01:00:00Z", "2026-12-20T02:00:00Z", "2026-12-21T00:00:00Z"] { try trail.add(at: time) }
        let files = try trail.files()
        #expect(files == ["2026-12-20.001.jsonl", "2026-12-20.002.jsonl", "2026-12-21.001.jsonl"])
        for file in files {
            let facts = try FileManager.default.attributesOfItem(atPath: "\(trail.log.directory)/\(file)")
            #expect(facts[.posixPermissions] as? Int == 0o600)
        }
        let check = try trail.log.check()
        #expect(check.records == 3 && check.breaks.isEmpty)
    }

    @Test func `files are removed after 90 days, and the rest still verify`() throws {
        let trail = Trail()
        for day in ["2026-01-01", "2026-03-01", "2026-04-01"] { try trail.add(at: day) }
        #expect(try trail.files().count == 3)
        try trail.add(at: "2026-04-02")
        #expect(try trail.files().first == "2026-03-01.001.jsonl")
        #expect(try trail.log.check().breaks.isEmpty)
    }

    @Test func `the oldest files are removed to make room, and the writer reports it`() throws {
        // Each record has more than 512 bytes, and two have less than 4096.
        let trail = Trail(fileBytesMax: 1, bytesMax: 4096)
        #expect(try !trail.add(at: "2026-12-20T00:00:00Z"))
        let isShortened = try (1..<20).map { try trail.add(at: "2026-12-20T00:00:\(10 + $0)Z") }
        #expect(isShortened.first == false && isShortened.last == true)
        let check = try trail.log.check()
        #expect((3..<10).contains(check.records) && check.breaks.isEmpty)
        #expect(check.last == "2026-12-20T00:00:29Z")
    }

    @Test func `a partial record left by a crash is truncated`() throws {
        let trail = Trail()
        try trail.add(at: "2026-12-20T01:00:00Z")
        try trail.edit("2026-12-20.001.jsonl") { $0[1] = #"{"eventTime":"2026"# }
        trail.writer = AuditWriter(trail.log)
        try trail.add(at: "2026-12-20T02:00:00Z")
        let check = try trail.log.check()
        #expect(check.records == 2 && check.breaks.isEmpty)
    }

    @Test func `a writer continues the trail where another left off`() throws {
        let trail = Trail()
        try trail.add(at: "2026-12-20T01:00:00Z")
        let first = trail.writer
        trail.writer = AuditWriter(trail.log)
        try trail.add(at: "2026-12-20T02:00:00Z")
        trail.writer = first
        try trail.add(at: "2026-12-20T03:00:00Z")
        let check = try trail.log.check()
        #expect(check.records == 3 && check.breaks.isEmpty)
    }

    // MARK: - Verifying

    enum Forgery: CaseIterable { case changed, removed, repeated, swapped }

    @Test(arguments: Forgery.allCases)
    func `a changed, removed, duplicated or reordered record is detected`(forgery: Forgery) throws {
        let trail = Trail()
        for second in 0..<4 { try trail.add(at: "2026-12-20T00:00:0\(second)Z") }
        #expect(try trail.log.check().breaks.isEmpty)
        try trail.edit("2026-12-20.001.jsonl") { lines in
            switch forgery {
            case .changed: lines[1] = lines[1].replacing("shop", with: "shoe")
            case .removed: _ = lines.remove(at: 1)
            case .repeated: lines.insert(lines[1], at: 1)
            case .swapped: lines.swapAt(1, 2)
            }
        }
        #expect(try !trail.log.check().breaks.isEmpty)
    }

    @Test func `a rebuilt trail does not contain a previously saved hash`() throws {
        let trail = Trail()
        try trail.add(at: "2026-12-20T01:00:00Z")
        let hash = try #require(try trail.log.check().hash)
        try trail.add(at: "2026-12-20T02:00:00Z")
        #expect(try trail.log.check(for: hash).hasHash == true)
        let forged = Trail()
        try forged.add(at: "2026-12-20T01:00:00Z")
        let check = try forged.log.check(for: hash)
        #expect(check.hasHash == false && check.breaks.isEmpty)
    }

    // MARK: - Searching

    @Test func `records are found by attribute and time, newest first`() throws {
        let trail = Trail(fileBytesMax: 1)
        try trail.add(Self.call("CreateDBCluster"), at: "2026-12-20T01:00:00Z")
        try trail.add(Self.call(), at: "2026-12-20T02:00:00Z")
        try trail.add(Self.call("DeleteDBCluster"), at: "2026-12-21T03:00:00Z")
        try trail.add(Self.call("DeleteDBCluster", about: "other"), at: "2026-12-22T04:00:00Z")
        var query = AuditQuery()
        query.attributes = [.resourceName: "shop", .readOnly: "false", .user: "root"]
        #expect(try trail.log.newest(9, query).map(\.eventName) == ["DeleteDBCluster", "CreateDBCluster"])
        #expect(try trail.log.newest(1, query).map(\.eventName) == ["DeleteDBCluster"])
        query.end = ISO8601DateFormatter().date(from: "2026-12-20T01:00:00Z")
        #expect(try trail.log.newest(9, query).map(\.eventName) == ["CreateDBCluster"])
        query.start = ISO8601DateFormatter().date(from: "2026-12-20T01:00:01Z")
        #expect(try trail.log.newest(9, query).isEmpty)
    }

    @Test func `a search for a cluster finds it however the caller has named it`() throws {
        let trail = Trail()
        let arn = "arn:aws:rds:us-east-1:123456789012:cluster:shop"
        var byID = Self.call("DeleteDBCluster", about: "cluster-ABC")
        byID.complete(["DBCluster": ["DBClusterIdentifier": "shop"]], of: .rds)
        var (copy, tagging) = (Self.stranger(), Self.stranger())
        copy.begin("RestoreDBClusterToPointInTime", ["SourceDBClusterIdentifier": "shop"], of: .rds)
        tagging.begin("AddTagsToResource", ["ResourceName": .string(arn)], of: .rds)
        let records = [Self.call(about: "SHOP"), Self.call(about: arn), byID, copy, tagging]
        for record in records { try trail.add(record, at: "2026-12-20T01:00:00Z") }
        var (snapshot, topic) = (Self.stranger(), Self.stranger())
        snapshot.begin("DeleteDBClusterSnapshot", ["DBClusterSnapshotIdentifier": "rds:shop"], of: .rds)
        topic.begin("TagResource", ["ResourceArn": "arn:aws:sns:r:1:Shop"], of: .sns)
        for record in [snapshot, topic] { try trail.add(record, at: "2026-12-20T02:00:00Z") }
        for (name, count) in [("shop", 5), ("Shop", 5), (arn, 5), ("rds:shop", 1), ("arn:aws:sns:r:1:Shop", 1)] {
            var query = AuditQuery()
            query.attributes = [.resourceName: name]
            #expect(try trail.log.newest(9, query).count == count, "\(name)")
        }
    }

    @Test func `a search for a master key includes its creation`() throws {
        let trail = Trail()
        var making = Self.call("CreateKey", of: .kms)
        making.complete(["KeyMetadata": ["KeyId": "k1", "Enabled": true]], of: .kms)
        try trail.add(making, at: "2026-12-20T01:00:00Z")
        for (operation, key) in [("DisableKey", "k1"), ("DisableKey", "k2")] {
            var change = Self.stranger()
            change.begin(operation, ["KeyId": .string(key)], of: .kms)
            try trail.add(change, at: "2026-12-20T02:00:00Z")
        }
        var query = AuditQuery()
        query.attributes = [.resourceName: "k1"]
        #expect(try trail.log.newest(9, query).map(\.eventName) == ["DisableKey", "CreateKey"])
    }

    // MARK: - Queueing

    @Test func `records that overflow the queue are replaced by a count`() throws {
        var queue = AuditQueue()
        let call = Self.call()
        for _ in 0..<AuditQueue.recordsMax + 3 { _ = queue.add(call, at: Self.noon) }
        #expect(queue.count == AuditQueue.recordsMax && queue.omitted == 3)
        #expect(queue.next?.count == AuditQueue.batchMax)
        queue.removeFirst(AuditQueue.recordsMax)
        let isFirst = queue.add(call, at: Self.noon)
        #expect(isFirst)
        let records = try #require(queue.next)
        #expect(records.count == 2)
        #expect(try Self.json(records[0]).contains(#""serviceEventDetails":{"omitted":3}"#))
    }

    @Test func `an oversized parameter hides no others, and a denied call's record stays small`() throws {
        var record = Self.stranger()
        let padding = AWSValue.string(String(repeating: "x", count: 1 << 20))
        record.begin("DisableAlarmActions", ["AlarmNames": [padding, "shop-lag"]], of: .cloudWatch)
        #expect(try Self.json(record).contains("shop-lag") && Self.json(record).utf8.count < 128 << 10)
        let request = HTTPRequestMessage(method: "POST", path: "/", query: "", headers: [], body: [])
        record.refuse(AWSError("AccessDenied", "No.", status: 403), request, to: .cloudWatch)
        #expect(try Self.json(record).contains("shop-lag") && Self.json(record).utf8.count < 4 << 10)
    }

    @Test func `unauthenticated callers cannot fill the disk with refused calls`() {
        var queue = AuditQueue()
        for _ in 0...AuditQueue.strangersPerHourMax { _ = queue.add(Self.stranger(), at: Self.noon) }
        #expect(queue.count == AuditQueue.strangersPerHourMax && queue.omitted == 1)
        #expect(queue.untold == AuditQueue.strangersPerHourMax + 1)
        // Authenticated calls are still recorded, along with the count of omitted ones.
        _ = queue.add(Self.call(), at: Self.noon)
        #expect(queue.count == AuditQueue.strangersPerHourMax + 2)
        _ = queue.add(Self.stranger(), at: Timestamp(seconds: Self.noon.seconds + 3600))
        #expect(queue.count == AuditQueue.strangersPerHourMax + 3)
    }

    @Test func `files with similar names are not part of the trail`() throws {
        let trail = Trail()
        try trail.add(at: "2026-12-20T12:00:00Z")
        let strays = ["9999-12-31.1.jsonl", "9999-12-31.+01.jsonl", "9999-12-3x.001.jsonl", "9999-12-31.001.jsonl.gz"]
        for name in strays { try Data().write(to: URL(fileURLWithPath: "\(trail.log.directory)/\(name)")) }
        try trail.add(at: "2026-12-21T12:00:00Z")
        #expect(try trail.files() == ["2026-12-20.001.jsonl", "2026-12-21.001.jsonl"] + strays.sorted())
    }

    @Test func `the count of dropped records is written at the end`() throws {
        let scratch = Trail()
        let trail = AuditTrail(directory: scratch.log.directory, hasReads: true, logger: ServiceFixture.logger)
        // Enough even if another hour begins.
        for _ in 0...2 * AuditQueue.strangersPerHourMax { trail.note(Self.stranger()) }
        trail.close()
        #expect(try scratch.log.newest(2000, AuditQuery()).contains { $0.eventName == "RecordsOmitted" })
    }

    @Test func `refused reads are recorded even when read logging is off`() throws {
        let scratch = Trail()
        let trail = AuditTrail(
            directory: scratch.log.directory, hasReads: false,
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
        var refused = Self.call()
        let request = HTTPRequestMessage(method: "POST", path: "/", query: "", headers: [], body: [])
        refused.refuse(.invalidValue("no"), request, to: .rds)
        for record in [Self.call(), refused, Self.call("DeleteDBCluster")] { trail.note(record) }
        try trail.flush()
        let found = try scratch.log.newest(9, AuditQuery())
        #expect(found.map(\.eventName) == ["DeleteDBCluster", "DescribeDBClusters"])
        #expect(found.last?.errorCode == "InvalidParameterValue")
    }

    @Test func `padding that grows when escaped hides no other parameter`() throws {
        let trail = Trail()
        var record = Self.call()
        let padding = AWSValue.string(String(repeating: "\u{1}", count: 50_000))
        record.begin("DisableAlarmActions", ["AlarmNames": [padding, "shop-lag"]], of: .cloudWatch)
        try trail.add(record, at: "2026-12-20T01:00:00Z")
        #expect(try trail.log.newest(1, AuditQuery()).first?.json.contains("shop-lag") == true)
    }

    @Test func `the record of an invalid call stays small`() throws {
        var record = Self.call()
        record.begin("GetSessionToken", ["SerialNumber": .string(String(repeating: "x", count: 90_000))], of: .sts)
        let request = HTTPRequestMessage(method: "POST", path: "/", query: "", headers: [], body: [])
        record.refuse(.invalidValue("no"), request, to: .sts)
        #expect(try Self.json(record).utf8.count < 4 << 10)
    }

    @Test func `records are found after the clock was ahead`() throws {
        let trail = Trail()
        for time in ["2027-01-20T00:00:00Z", "2026-12-20T01:00:00Z"] { try trail.add(at: time) }
        var query = AuditQuery()
        query.end = ISO8601DateFormatter().date(from: "2026-12-21T00:00:00Z")
        #expect(try trail.log.newest(9, query).count == 1)
    }
}
