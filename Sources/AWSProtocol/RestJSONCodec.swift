// SPDX-License-Identifier: Apache-2.0

/// AWS's REST-JSON protocol, as far as the Data API uses it: the method and the path name the operation, and all
/// members are in a JSON body (smithy.io, "AWS restJson1 protocol").
enum RestJSONCodec {
    static func operation(of request: HTTPRequestMessage, model: ServiceModel) -> Operation? {
        let path = request.path.split(separator: "/")
        return model.operations.values.first { $0.method == request.method && $0.path?.split(separator: "/") == path }
    }

    /// - Precondition: the value has the operation's output shape
    static func answer(_ value: AWSValue, to operation: Operation, model: ServiceModel) -> HTTPResponseMessage {
        HTTPResponseMessage(
            status: operation.status, contentType: "application/json",
            body: JSONCodec.answer(value, to: operation, model: model))
    }

    /// An error's code is in a header as well as in the body.
    static func error(_ error: AWSError) -> HTTPResponseMessage {
        HTTPResponseMessage(
            status: error.status, contentType: "application/json", headers: ["x-amzn-errortype": error.code],
            body: JSONCodec.error(error))
    }
}
