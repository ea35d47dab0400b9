// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import ClientText
import ControlPlane
import Crypto
import Foundation
import Logging
import Testing

/// Signed requests to a region without clusters.
@Suite final class APIEndpointTests {
    private let keys: AccessKeys
    private let directory: URL
    private let audit: AuditTrail
    private let endpoint: APIEndpoint

    init() async throws {
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let keys = AccessKeys.make(endpoint: "http://127.0.0.1")
        let directory = FileManager.default.temporaryDirectory.appending(path: "\(UUID())")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        let file = directory.appending(path: "access.json")
        try JSONEncoder().encode(keys).write(to: file)
        let audit = AuditTrail(directory: directory.appending(path: "audit").path, hasReads: false, logger: logger)
        let service = try await ControlService(
            store: ServiceFixture.MemoryStore(), plane: ScriptedPlane(), offers: [],
            keyFile: try AccessKeyFile(path: file.path),
            authority: CertificateFacts(thumbprint: "", validFrom: 0, validTill: 0), authorityFile: "",
            topics: try TopicFile(path: nil), instances: "/none", audit: audit,
            metrics: try MetricStore(path: nil, logger: logger),
            streams: StreamStore(directory: directory.appending(path: "streams").path, logger: logger),
            peers: directory.appending(path: "regions.json").path,
            host: "127.0.0.1", port: 0,
            crash: CrashPoint(environment: [:]), logger: logger)
        self.keys = keys
        self.directory = directory
        self.audit = audit
        endpoint = service.endpoint
    }

    deinit {
        // Refused calls are logged in the background, so flush them before removing the directory.
        try? audit.flush()
        try? FileManager.default.removeItem(at: directory)
    }

    /// What CloudWatch answers.
    private func answer(
        _ headers: [(name: String, value: String)], path: String = "/", _ body: [UInt8]
    ) async -> HTTPResponseMessage {
        var request = HTTPRequestMessage(
            method: "POST", path: path, query: "", headers: headers + [("host", "127.0.0.1")], body: body)
        SignatureV4.sign(
            &request, bodyHash: SHA256.hash(data: body).hexadecimal, accessKey: keys.accessKeyId,
            secretKey: keys.secretAccessKey, region: keys.region, service: "monitoring",
            at: Timestamp(seconds: Int64(Date().timeIntervalSince1970)))
        return await endpoint.answer(request, from: CallOrigin(address: "127.0.0.1"))
    }

    @Test func `JSON is answered with JSON`() async {
        func answer(_ operation: String, _ body: String) async -> HTTPResponseMessage {
            await self.answer([("x-amz-target", "GraniteServiceVersion20100801.\(operation)")], Array(body.utf8))
        }
        let found = await answer("DescribeAlarms", "{}")
        #expect(found.status == 200 && found.contentType == "application/x-amz-json-1.0")
        #expect(found.body == Array(#"{"CompositeAlarms":[],"MetricAlarms":[]}"#.utf8))
        let refused = await answer("DeleteAlarms", #"{"AlarmNames":["x"]}"#)
        #expect(refused.status == 404 && refused.contentType == "application/x-amz-json-1.0")
        #expect(refused.headers["x-amzn-query-error"] == "ResourceNotFound;Sender")
    }

    @Test func `a form is answered with XML`() async {
        let found = await answer([], Array("Action=DescribeAlarms&Version=2010-08-01".utf8))
        #expect(found.status == 200 && found.contentType == "text/xml")
        let refused = await answer([], Array("Action=DeleteAlarms&Version=2010-08-01&AlarmNames.member.1=x".utf8))
        #expect(refused.status == 404 && refused.contentType == "text/xml")
    }

    /// A map in CBOR with a few lists of short texts.
    private static func map(_ lists: (name: String, texts: [String])...) -> [UInt8] {
        func text(_ text: String) -> [UInt8] { [0x60 | UInt8(text.utf8.count)] + Array(text.utf8) }
        var bytes = [0xa0 | UInt8(lists.count)]
        for list in lists {
            bytes += text(list.name)
            bytes.append(0x80 | UInt8(list.texts.count))
            for item in list.texts { bytes += text(item) }
        }
        return bytes
    }

    @Test func `CBOR is answered with CBOR`() async {
        func answer(_ operation: String, _ body: [UInt8]) async -> HTTPResponseMessage {
            let path = "/service/GraniteServiceVersion20100801/operation/\(operation)"
            let answer = await self.answer([("smithy-protocol", "rpc-v2-cbor")], path: path, body)
            #expect(answer.contentType == "application/cbor" && answer.headers["smithy-protocol"] == "rpc-v2-cbor")
            return answer
        }
        let found = await answer("DescribeAlarms", Self.map())
        #expect(found.status == 200 && found.body == Self.map(("CompositeAlarms", []), ("MetricAlarms", [])))
        let refused = await answer("DeleteAlarms", Self.map(("AlarmNames", ["x"])))
        #expect(refused.status == 404 && refused.headers["x-amzn-query-error"] == "ResourceNotFound;Sender")
        let malformed = await answer("DeleteAlarms", [0xa1])
        #expect(malformed.status == 400 && malformed.headers["x-amzn-query-error"] == "SerializationException;Sender")
        let unknown = await answer("Nothing", Self.map())
        #expect(unknown.status == 404 && unknown.headers["x-amzn-query-error"] == "UnknownOperationException;Sender")
    }
}
