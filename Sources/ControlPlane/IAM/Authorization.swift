// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Decides whether a caller may do what he asks for: what his policies say of the action and everything that it is about,
/// what the policies of those things say of him, and that of the VPC endpoint which he has come through.
struct Authorization: Sendable {
    /// Who has a key may always ask whose it is, and for a temporary one that may do the same.
    private static let free = ["sts:GetCallerIdentity", "sts:GetSessionToken"]
    /// Condition keys that have the value of a parameter.
    private static let parameters = [
        "Engine": "rds:databaseengine", "DBInstanceClass": "rds:databaseclass",
        "ManageMasterUserPassword": "rds:managemasteruserpassword", "PolicyArn": "iam:policyarn",
        "ExternalId": "sts:externalid", "RoleSessionName": "sts:rolesessionname",
    ]

    let callers: Callers
    let account: Account

    /// - Parameters:
    ///   - model: the service's, in the request's protocol
    ///   - isSecure: whether the call came through TLS
    func check(
        _ operation: String, _ input: Input, of service: any AWSService, _ model: ServiceModel,
        by signer: SignatureV4.Signer, from origin: CallOrigin, isSecure: Bool
    ) async throws {
        // The key may have been taken away since the signature was verified.
        guard let principal = callers.principal(of: signer) else { throw AWSError.unknownAccessKey }
        // A service's name in botocore's models is the one that IAM has for it.
        let call = "\(model.name):\(operation)"
        // Otherwise a key that somebody got hold of for an hour would be good for making one that stays.
        if principal.isTemporary, [.user, .account].contains(principal.kind), model.name == "iam" {
            throw AWSError.unknownAccessKey
        }
        if let endpoint = origin.endpoint, endpoint.service != model.signingName {
            let message =
                "The VPC endpoint \(endpoint.id) leads to \(endpoint.service) alone, not to \(model.signingName)."
            throw AWSError(Self.refusalCode(of: model), message, status: 403)
        }
        // Of resources' policies the first key is held to roles' alone: so no key's or topic's locks everybody out.
        let isLimited = !principal.isUnlimited || call == STSService.assumption
        let way = origin.endpoint.map { ResourcePolicy(of: .endpoint, $0.policy) }
        guard isLimited || way != nil, !Self.free.contains(call) else { return }
        var context = context(of: principal, input, from: origin)
        context["aws:securetransport"] = ["\(isSecure)"]
        var resources = try await service.resources(of: operation, input, by: signer)
        if resources.isEmpty { resources = [CallResource(arn: "*")] }
        for resource in resources {
            let action = resource.action ?? call
            let request = IAMPolicy.Request(action, on: resource.arn, context: context.merging(resource.context) { $1 })
            // What a service does with another one for the caller does not come his way.
            let onTheWay =
                action.hasPrefix("\(model.name):") ? way?.refusal(of: request, to: principal, in: account) : nil
            guard let refusal = onTheWay ?? (isLimited ? refusal(of: request, resource, to: principal) : nil) else {
                continue
            }
            let message =
                "User: \(principal.arn) is not authorized to perform: \(action) on resource: \(resource.arn) "
                + refusal.reason(action)
            if let fault = resource.fault { throw AWSError(model, fault, message) }
            throw AWSError(Self.refusalCode(of: model), message, status: 403)
        }
    }

    /// What a caller's policies say together with that of the resource, if it has one; nil: he may.
    private func refusal(of request: IAMPolicy.Request, _ resource: CallResource, to principal: Principal) -> Refusal? {
        guard let policy = resource.policy else { return Refusal(principal.decide(request)) }
        return policy.refusal(of: request, to: principal, in: account)
    }

    private static func refusalCode(of model: ServiceModel) -> String {
        switch model.wireProtocol {
        case .query: model.name == "sns" ? "AuthorizationError" : "AccessDenied"
        case .ec2: "UnauthorizedOperation"
        case .json, .restJSON, .cbor: "AccessDeniedException"
        }
    }

    /// What condition keys say of a call, but for whether it came through TLS.
    private func context(of principal: Principal, _ input: Input, from origin: CallOrigin) -> [String: [String]] {
        let now = Timestamp.now
        var context = principal.context(in: account).merging(origin.context) { $1 }
        context["aws:currenttime"] = [now.iso8601]
        context["aws:epochtime"] = ["\(now.seconds)"]
        context["aws:requestedregion"] = [account.region]
        context["aws:viaawsservice"] = ["false"]
        for (parameter, key) in Self.parameters {
            let flag = input.boolean(parameter).map { "\($0)" }
            if let value = input.string(parameter) ?? flag { context[key] = [value] }
        }
        let encryption = input.texts("EncryptionContext")
        // Names of condition keys have no case, so two of these may be one.
        for (key, value) in encryption {
            context["kms:encryptioncontext:\(key.lowercased())", default: []].append(value)
        }
        context["kms:encryptioncontextkeys"] = Array(encryption.keys)
        // EC2 has them with the type of what is to have them, KMS has names of its own for the two, and some have maps.
        let specified = (input.structures("TagSpecifications") ?? []).flatMap { $0.structures("Tags") ?? [] }
        let listed = ((input.structures("Tags") ?? []) + specified).compactMap { tag in
            (tag.string("Key") ?? tag.string("TagKey")).map {
                ($0, tag.string("Value") ?? tag.string("TagValue") ?? "")
            }
        }
        var tagKeys = input.strings("TagKeys") ?? input.strings("tagKeys") ?? []
        for (key, value) in listed + ["Tags", "tags"].flatMap({ input.texts($0).map { ($0.key, $0.value) } }) {
            tagKeys.append(key)
            for prefix in ["aws:requesttag/", "rds:req-tag/"] {
                context[prefix + key.lowercased(), default: []].append(value)
            }
        }
        context["aws:tagkeys"] = tagKeys
        return context
    }
}
