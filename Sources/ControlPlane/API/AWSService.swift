// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// A service behind the API endpoint: a table of shapes and the implementation of its operations.
protocol AWSService: Sendable {
    var model: ServiceModel { get }
    /// An `AWSError` is returned to the client. Any other error becomes an internal failure.
    func perform(_ operation: String, _ input: Input, caller: SignatureV4.Signer) async throws -> AWSValue
    /// The resources that a call is authorized against; empty if it has no specific resource.
    func resources(of operation: String, _ input: Input) async throws -> [CallResource]
    /// The variant for resources that depend on the caller.
    func resources(of operation: String, _ input: Input, by signer: SignatureV4.Signer) async throws -> [CallResource]
}

extension AWSService {
    func resources(of operation: String, _ input: Input) async throws -> [CallResource] { [] }

    func resources(
        of operation: String, _ input: Input, by signer: SignatureV4.Signer
    ) async throws -> [CallResource] {
        try await resources(of: operation, input)
    }

    /// An error that the service's table describes.
    func fault(_ shape: String, _ message: String) -> AWSError { AWSError(model, shape, message) }
}

/// A service with one handler per operation. The handlers do not depend on the caller.
protocol HandlerService: AWSService {
    typealias Handler = @Sendable (Self, Input) async throws -> AWSValue

    /// The handlers by operation name.
    static var handlers: [String: Handler] { get }
    /// The service's single error code for missing or invalid parameters; nil to use RDS's three codes.
    static var badInput: String? { get }
}

extension HandlerService {
    static var badInput: String? { nil }

    static func joined(_ tables: [String: Handler]...) -> [String: Handler] {
        tables.reduce(into: [:]) { all, some in all.merge(some) { $1 } }
    }

    func perform(_ operation: String, _ input: Input, caller: SignatureV4.Signer) async throws -> AWSValue {
        try await handle(operation, input)
    }

    func handle(_ operation: String, _ input: Input) async throws -> AWSValue {
        guard let handler = Self.handlers[operation] else { throw AWSError.unavailable(operation) }
        do {
            return try await handler(self, input)
        } catch var error as AWSError where error.isAboutInput {
            error.code = Self.badInput ?? error.code
            throw error
        }
    }
}

extension AWSError {
    fileprivate var isAboutInput: Bool {
        ["MissingParameter", "InvalidParameterValue", "InvalidParameterCombination"].contains(code)
    }

    /// The error for an AWS operation that is not implemented here.
    static func unavailable(_ operation: String) -> AWSError {
        .notImplemented("The operation \(operation) is not available in this region yet.")
    }
}
