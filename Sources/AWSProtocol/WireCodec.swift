// SPDX-License-Identifier: Apache-2.0

/// Decodes a service's requests and encodes its responses, in whichever protocol it speaks.
package enum WireCodec {
    /// Decodes a request's operation and input.
    package static func read(
        _ request: HTTPRequestMessage, _ model: ServiceModel
    ) throws(AWSError) -> (Operation, AWSValue) {
        switch model.wireProtocol {
        case .query, .ec2: return try readForm(request, model)
        case .json:
            let target = request.header("x-amz-target") ?? ""
            guard let operation = JSONCodec.operation(target: target, model: model) else {
                throw AWSError("UnknownOperationException", "There is no operation \(target.prefix(100)).")
            }
            return (operation, try JSONCodec.decode(request.body, of: operation, model: model))
        case .restJSON:
            guard let operation = RestJSONCodec.operation(of: request, model: model) else { throw unknownPath(request) }
            return (operation, try JSONCodec.decode(request.body, of: operation, model: model))
        case .cbor:
            guard let operation = CBORCodec.operation(of: request, model: model) else { throw unknownPath(request) }
            return (operation, try CBORCodec.decode(request.body, of: operation, model: model))
        }
    }

    private static func unknownPath(_ request: HTTPRequestMessage) -> AWSError {
        AWSError(
            "UnknownOperationException", "No operation matches \(request.method) \(request.path.prefix(100)).",
            status: 404)
    }

    /// The operation that a request names, even if the request is otherwise invalid. Nil if the operation is unknown.
    package static func operation(of request: HTTPRequestMessage, _ model: ServiceModel) -> Operation? {
        switch model.wireProtocol {
        case .query, .ec2:
            guard let action = try? QueryCodec.Parameters(form: form(of: request))["Action"] else { return nil }
            return model.operations[action]
        case .json: return JSONCodec.operation(target: request.header("x-amz-target") ?? "", model: model)
        case .restJSON: return RestJSONCodec.operation(of: request, model: model)
        case .cbor: return CBORCodec.operation(of: request, model: model)
        }
    }

    private static func form(of request: HTTPRequestMessage) -> [UInt8] {
        request.body.isEmpty ? Array(request.query.utf8) : request.body
    }

    private static func readForm(
        _ request: HTTPRequestMessage, _ model: ServiceModel
    ) throws(AWSError) -> (Operation, AWSValue) {
        let parameters = try QueryCodec.Parameters(form: form(of: request))
        guard let action = parameters["Action"], !action.isEmpty else {
            throw AWSError("MissingAction", "The request is missing an action or a required parameter.")
        }
        let version = parameters["Version"] ?? model.version
        guard version == model.version, let operation = model.operations[action] else {
            throw AWSError(
                "InvalidAction", "Could not find operation \(action.prefix(100)) for version \(version.prefix(20))")
        }
        return (operation, try QueryCodec.decode(parameters, of: operation, model: model))
    }

    /// - Precondition: the value has the operation's output shape
    package static func answer(
        _ value: AWSValue, to operation: Operation, model: ServiceModel, requestID: String
    ) -> HTTPResponseMessage {
        var answer: HTTPResponseMessage
        switch model.wireProtocol {
        case .query, .ec2:
            answer = HTTPResponseMessage(
                status: 200, contentType: "text/xml",
                body: XMLCodec.answer(value, to: operation, model: model, requestID: requestID))
        case .json(let version):
            answer = HTTPResponseMessage(
                status: 200, contentType: "application/x-amz-json-\(version)",
                body: JSONCodec.answer(value, to: operation, model: model))
        case .restJSON: answer = RestJSONCodec.answer(value, to: operation, model: model)
        case .cbor: answer = CBORCodec.answer(value, to: operation, model: model)
        }
        answer.headers["x-amzn-requestid"] = requestID
        return answer
    }

    package static func error(_ error: AWSError, model: ServiceModel, requestID: String) -> HTTPResponseMessage {
        var answer: HTTPResponseMessage
        switch model.wireProtocol {
        case .query, .ec2:
            answer = HTTPResponseMessage(
                status: error.status, contentType: "text/xml",
                body: XMLCodec.error(error, model: model, requestID: requestID))
        case .json(let version):
            answer = HTTPResponseMessage(
                status: error.status, contentType: "application/x-amz-json-\(version)",
                body: JSONCodec.error(error, type: model.isQueryCompatible ? model.errorShape(of: error.code) : nil))
        case .restJSON: answer = RestJSONCodec.error(error)
        case .cbor: answer = CBORCodec.error(error, model: model)
        }
        // For SDKs that have moved on from the query protocol, but report the codes that it had.
        if model.isQueryCompatible, model.wireProtocol != .query {
            answer.headers["x-amzn-query-error"] = "\(error.code);\(error.isSenderFault ? "Sender" : "Receiver")"
        }
        answer.headers["x-amzn-requestid"] = requestID
        return answer
    }
}
