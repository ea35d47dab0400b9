// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Logging

/// Handles a request: verifies the signature, decodes the operation and its input, authorizes it and runs it.
package struct APIEndpoint: Sendable {
    /// Longer bodies are refused. The Data API's are the longest.
    static let bodyBytesMax = 4 << 20

    private let services: [String: any AWSService]
    private let signatures: SignatureV4
    private let callers: Callers
    private let account: Account
    private let authorization: Authorization
    let audit: AuditTrail
    private let logger: Logger

    init(_ services: [any AWSService], callers: Callers, audit: AuditTrail, logger: Logger) {
        self.services = Dictionary(uniqueKeysWithValues: services.map { ($0.model.signingName, $0) })
        account = callers.account
        signatures = SignatureV4(region: account.region, services: Set(self.services.keys)) {
            key, token throws(AWSError) in
            try callers.secret(of: key, token: token)
        }
        self.callers = callers
        authorization = Authorization(callers: callers, account: account)
        self.audit = audit
        self.logger = logger
    }

    package func answer(_ request: HTTPRequestMessage, from origin: CallOrigin) async -> HTTPResponseMessage {
        if let answer = await confirmSubscription(request, from: origin) { return answer }
        // Until the signature is verified, the service that the client claims determines only the response format.
        var model = claimedModel(request)
        var record = AuditRecord(request, from: origin, to: model, in: account)
        do throws(AWSError) {
            let signer = try signatures.verify(request, now: .now)
            // A key that has just been revoked has no principal.
            if let principal = callers.principal(of: signer) {
                record.identify(principal, accessKey: signer.accessKey, in: account)
            }
            guard let service = services[signer.service] else { throw AWSError.internalFailure }
            model = service.model.answering(request)
            let answer = try await perform(request, service, model, signer, origin, &record)
            audit.note(record)
            return answer
        } catch {
            logger.debug("request refused", metadata: ["code": "\(error.code)", "request": "\(record.requestID)"])
            return refuse(request, error, model, &record)
        }
    }

    /// Handles the only unsigned call: a subscriber visiting its `SubscribeURL`. Returns nil for any other request.
    private func confirmSubscription(
        _ request: HTTPRequestMessage, from origin: CallOrigin
    ) async -> HTTPResponseMessage? {
        guard request.method == "GET", request.body.isEmpty, origin.endpoint == nil,
            request.header("authorization") == nil,
            let sns = services["sns"] as? SNSService,
            let (operation, input) = try? WireCodec.read(request, .sns), operation.name == SNSService.confirmation
        else { return nil }
        var record = AuditRecord(request, from: origin, to: .sns, in: account)
        do {
            let value = try await sns.confirm(Input(input))
            record.begin(operation.name, input, of: .sns)
            record.complete(value, of: .sns)
            audit.note(record)
            return WireCodec.answer(value, to: operation, model: .sns, requestID: record.requestID)
        } catch {
            return refuse(request, error as? AWSError ?? .internalFailure, .sns, &record)
        }
    }

    /// The answer to a request that is refused before it is read.
    func refuse(_ request: HTTPRequestMessage, _ error: AWSError, from origin: CallOrigin) -> HTTPResponseMessage {
        let model = claimedModel(request)
        var record = AuditRecord(request, from: origin, to: model, in: account)
        return refuse(request, error, model, &record)
    }

    private func refuse(
        _ request: HTTPRequestMessage, _ error: AWSError, _ model: ServiceModel, _ record: inout AuditRecord
    ) -> HTTPResponseMessage {
        record.refuse(error, request, to: model)
        audit.note(record)
        return WireCodec.error(error, model: model, requestID: record.requestID)
    }

    /// - Parameter model: the service's model for the request's protocol
    private func perform(
        _ request: HTTPRequestMessage, _ service: any AWSService, _ model: ServiceModel, _ signer: SignatureV4.Signer,
        _ origin: CallOrigin, _ record: inout AuditRecord
    ) async throws(AWSError) -> HTTPResponseMessage {
        let (operation, input) = try WireCodec.read(request, model)
        record.begin(operation.name, input, of: model)
        let value: AWSValue
        do {
            let asked = Input(input)
            // A concurrent call may change which resources this one affects.
            value = try await Precondition.require {
                try await authorization.check(
                    operation.name, asked, of: service, model, by: signer, from: origin, isSecure: request.isSecure)
            } for: {
                try await service.perform(operation.name, asked, caller: signer)
            }
        } catch let error as AWSError {
            throw error
        } catch {
            logger.error(
                "an operation failed",
                metadata: ["operation": "\(operation.name)", "request": "\(record.requestID)", "error": "\(error)"])
            throw .internalFailure
        }
        record.complete(value, of: model)
        return WireCodec.answer(value, to: operation, model: model, requestID: record.requestID)
    }

    private func claimedModel(_ request: HTTPRequestMessage) -> ServiceModel {
        let text = (request.header("authorization") ?? "") + request.query
        let found = services.first {
            text.contains("/\($0.key)/aws4_request") || text.contains("%2F\($0.key)%2Faws4_request")
        }
        return found?.value.model.answering(request) ?? .rds
    }
}
