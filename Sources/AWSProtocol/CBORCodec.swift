// SPDX-License-Identifier: Apache-2.0

/// Smithy's RPC v2 protocol with CBOR: a map each way, the operation in the path
/// (<https://smithy.io/2.0/additional-specs/protocols/smithy-rpc-v2.html>).
package enum CBORCodec {
    /// The header that identifies the protocol in requests and responses.
    static let mark = (name: "smithy-protocol", value: "rpc-v2-cbor")

    /// The operation that a path ends with: `/service/SERVICE/operation/NAME`.
    ///
    /// Also nil if the request has the JSON protocols' target header, which could present a different operation to a
    /// filtering intermediary.
    package static func operation(of request: HTTPRequestMessage, model: ServiceModel) -> Operation? {
        let parts = request.path.split(separator: "/").suffix(4).map(String.init)
        guard request.method == "POST", request.header("x-amz-target") == nil, parts.count == 4,
            parts[0] == "service", ".\(parts[1])".hasSuffix(".\(model.targetPrefix)"), parts[2] == "operation"
        else { return nil }
        return model.operations[parts[3]]
    }

    /// Reads an operation's input. An empty body is an empty map. Throws as `JSONCodec.decode` does.
    package static func decode(
        _ body: [UInt8], of operation: Operation, model: ServiceModel
    ) throws(AWSError) -> AWSValue {
        var parser = CBORParser(body)
        let value = body.isEmpty ? nil : try parser.document()
        return try read(value ?? .structure([:]), model.shape(named: operation.input), model, at: "")
    }

    /// Encodes an operation's response, which is a map even if the operation has no output.
    ///
    /// - Precondition: the value has the operation's output shape
    package static func answer(
        _ value: AWSValue, to operation: Operation, model: ServiceModel
    ) -> HTTPResponseMessage {
        var writer = Writer(model: model)
        writer.write(value, as: model.shape(named: operation.output))
        return message(status: 200, writer.bytes)
    }

    /// The body carries the error's shape name. If the service also speaks the query protocol, a header carries its
    /// code.
    package static func error(_ error: AWSError, model: ServiceModel) -> HTTPResponseMessage {
        var writer = Writer(model: model)
        writer.begin(5, 2)
        for text in ["__type", model.errorShape(of: error.code), "message", error.message] { writer.write(text) }
        return message(status: error.status, writer.bytes)
    }

    private static func message(status: Int, _ body: [UInt8]) -> HTTPResponseMessage {
        HTTPResponseMessage(
            status: status, contentType: "application/cbor", headers: [mark.name: mark.value], body: body)
    }

    // MARK: - Reading

    private static func read(
        _ value: AWSValue, _ shape: Shape, _ model: ServiceModel, at path: String
    ) throws(AWSError) -> AWSValue {
        switch (shape, value) {
        case (.structure(let members), .structure(let fields)):
            var found: [String: AWSValue] = [:]
            for member in members {
                let name = path.isEmpty ? member.wireName : "\(path).\(member.wireName)"
                if let field = fields[member.wireName] {
                    found[member.name] = try read(field, model.shape(member.target), model, at: name)
                } else if member.isRequired {
                    throw AWSError(
                        "ValidationException",
                        "Value null at '\(name)' failed to satisfy constraint: Member must not be null")
                }
            }
            return .structure(found)
        case (.list(let item, _, _), .list(let items)):
            var found: [AWSValue] = []
            for element in items { found.append(try read(element, model.shape(item), model, at: path)) }
            return .list(found)
        case (.map(_, let target, _, _, _), .structure(let entries)):
            var found: [String: AWSValue] = [:]
            for (key, entry) in entries {
                found[key] = try read(entry, model.shape(target), model, at: "\(path).\(key)")
            }
            return .structure(found)
        case (.integer, .integer(let number)) where Int32(exactly: number) != nil: return value
        // A number without a fraction may come as an integer.
        case (.double, .integer(let number)), (.float, .integer(let number)): return .double(Double(number))
        case (.string, .string), (.long, .integer), (.boolean, .boolean), (.timestamp, .timestamp), (.blob, .blob),
            (.double, .double), (.float, .double):
            return value
        default:
            throw AWSError("SerializationException", "The member '\(path)' has the wrong type.")
        }
    }

    // MARK: - Writing

    private struct Writer {
        let model: ServiceModel
        var bytes: [UInt8] = []

        mutating func write(_ value: AWSValue, as shape: Shape) {
            switch (shape, value) {
            case (.structure(let members), .structure(let fields)):
                let present = members.compactMap { member in fields[member.name].map { (member, $0) } }
                precondition(present.count == fields.count, "a response member is not in its shape")
                begin(5, UInt64(present.count))
                for (member, field) in present {
                    write(member.wireName)
                    write(field, as: model.shape(member.target))
                }
            case (.map(_, let target, _, _, _), .structure(let entries)):
                begin(5, UInt64(entries.count))
                for (key, entry) in entries.sorted(by: { $0.key < $1.key }) {
                    write(key)
                    write(entry, as: model.shape(target))
                }
            case (.list(let item, _, _), .list(let items)):
                begin(4, UInt64(items.count))
                for element in items { write(element, as: model.shape(item)) }
            case (.string, .string(let text)): write(text)
            case (.blob, .blob(let data)):
                begin(2, UInt64(data.count))
                bytes += data
            case (.boolean, .boolean(let flag)): bytes.append(flag ? 0xf5 : 0xf4)
            case (.integer, .integer(let number)), (.long, .integer(let number)):
                if number < 0 { begin(1, UInt64(-1 - number)) } else { begin(0, UInt64(number)) }
            case (.double, .double(let number)), (.float, .double(let number)): write(number)
            case (.double, .integer(let number)), (.float, .integer(let number)): write(Double(number))
            case (.timestamp, .timestamp(let moment)):
                begin(6, 1)
                write(moment.epochSeconds)
            default: preconditionFailure("the response's type does not match its shape")
            }
        }

        mutating func write(_ text: String) {
            begin(3, UInt64(text.utf8.count))
            bytes += text.utf8
        }

        private mutating func write(_ number: Double) {
            bytes.append(0xfb)
            append(number.bitPattern, bytesCount: 8)
        }

        /// Writes an item's head: its major type and its value or length, in the shortest encoding.
        mutating func begin(_ type: UInt8, _ argument: UInt64) {
            let count =
                switch argument {
                case 0..<24: 0
                case 24..<0x100: 1
                case 0x100..<0x1_0000: 2
                case 0x1_0000..<0x1_0000_0000: 4
                default: 8
                }
            // For arguments of 24 or more, the first byte gives the number of bytes that follow: 1, 2, 4 or 8.
            let detail = count == 0 ? UInt8(argument) : 24 + UInt8(count.trailingZeroBitCount)
            bytes.append(type << 5 | detail)
            append(argument, bytesCount: count)
        }

        /// The most significant byte comes first.
        private mutating func append(_ number: UInt64, bytesCount: Int) {
            for index in (0..<bytesCount).reversed() { bytes.append(UInt8(truncatingIfNeeded: number >> (8 * index))) }
        }
    }
}
