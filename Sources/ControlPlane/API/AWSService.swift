// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// A service of the endpoint: a table of shapes and what to do for its operations.
protocol AWSService: Sendable {
    var model: ServiceModel { get }
    /// Throws `AWSError` for what the client is told; anything else is an internal failure.
    func perform(_ operation: String, _ input: Input, caller: SignatureV4.Signer) async throws -> AWSValue
    /// What a call is about, for whoever decides whether it is allowed; none: nothing in particular.
    func resources(of operation: String, _ input: Input) async throws -> [CallResource]
    /// The same where that depends on the caller.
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

/// A service that has a handler for each of its operations, whoever calls.
protocol HandlerService: AWSService {
    typealias Handler = @Sendable (Self, Input) async throws -> AWSValue

    /// By the names of their operations.
    static var handlers: [String: Handler] { get }
    /// Its one code for parameters that are missing or wrong; nil: it has RDS's three.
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

    /// Of an operation that AWS has and a region does not.
    static func unavailable(_ operation: String) -> AWSError {
        .notImplemented("The operation \(operation) is not available in this region yet.")
    }
}
