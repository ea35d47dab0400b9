// SPDX-License-Identifier: Apache-2.0

import AWSProtocol
import Testing

/// CloudWatch clients use one of three protocols. All reach the same operations, and responses use the request's
/// protocol.
@Suite struct CloudWatchProtocolTests {
    private static let input: AWSValue = ["AlarmNames": ["slow", "full"]]

    /// The response to a `DeleteAlarms` request.
    private static func answer(
        _ headers: [(name: String, value: String)], path: String = "/", _ body: [UInt8]
    ) throws -> HTTPResponseMessage {
        let request = HTTPRequestMessage(method: "POST", path: path, query: "", headers: headers, body: body)
        let model = ServiceModel.cloudWatch.answering(request)
        let (operation, input) = try WireCodec.read(request, model)
        #expect(operation.name == "DeleteAlarms" && input == Self.input)
        return WireCodec.answer([:], to: operation, model: model, requestID: "r")
    }

    @Test func `JSON names the operation in a header`() throws {
        let answer = try Self.answer(
            [("x-amz-target", "GraniteServiceVersion20100801.DeleteAlarms")],
            Array(#"{"AlarmNames": ["slow", "full"]}"#.utf8))
        #expect(answer.contentType == "application/x-amz-json-1.0" && answer.body == Array("{}".utf8))
    }

    @Test func `a form names the operation in the body`() throws {
        let answer = try Self.answer(
            [], Array("Action=DeleteAlarms&Version=2010-08-01&AlarmNames.member.1=slow&AlarmNames.member.2=full".utf8))
        #expect(answer.contentType == "text/xml")
        #expect(String(decoding: answer.body, as: UTF8.self).contains("<DeleteAlarmsResponse "))
    }

    /// A short text in CBOR.
    private static func text(_ text: String) -> [UInt8] { [0x60 | UInt8(text.utf8.count)] + Array(text.utf8) }

    private static func joined(_ parts: [UInt8]...) -> [UInt8] { Array(parts.joined()) }

    @Test func `CBOR names the operation in the path`() throws {
        let answer = try Self.answer(
            [("smithy-protocol", "rpc-v2-cbor")],
            path: "/service/GraniteServiceVersion20100801/operation/DeleteAlarms",
            Self.joined([0xa1], Self.text("AlarmNames"), [0x82], Self.text("slow"), Self.text("full")))
        #expect(answer.contentType == "application/cbor" && answer.body == [0xa0])
        #expect(answer.headers == ["smithy-protocol": "rpc-v2-cbor", "x-amzn-requestid": "r"])
    }

    @Test func `a CBOR error has its shape name in the body and its query code in a header`() {
        for (shape, code, side) in [
            ("ResourceNotFound", "ResourceNotFound", "Sender"), ("LimitExceededFault", "LimitExceeded", "Sender"),
            ("InternalServiceFault", "InternalServiceError", "Receiver"), ("Unheard", "Unheard", "Sender"),
        ] {
            let answer = WireCodec.error(AWSError(.cloudWatch, shape, "no"), model: .cloudWatch, requestID: "1")
            let body = Self.joined(
                [0xa2], Self.text("__type"), Self.text(shape), Self.text("message"), Self.text("no"))
            #expect(answer.body == body)
            #expect(answer.headers["x-amzn-query-error"] == "\(code);\(side)")
        }
    }
}
