// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Authorizes a call. Evaluates the action on each resource involved against the caller's policies, the resource's
/// policy and the policy of the VPC endpoint that the call came through.
struct Authorization: Sendable {
    /// Any key may look up its own identity and request a temporary key with the same permissions, if the VPC
    /// endpoint allows it.
    private static let free = ["sts:GetCallerIdentity", "sts:GetSessionToken"]
    /// Maps request parameters to the condition keys that take their values.
    private static let parameters = [
        "DBInstanceClass": "rds:databaseclass", "ManageMasterUserPassword": "rds:managemasteruserpassword",
        "PolicyArn": "iam:policyarn", "ExternalId": "sts:externalid", "RoleSessionName": "sts:rolesessionname",
    ]

    /// Matching takes time proportional to the product of two such lengths. No valid ARN or value is longer.
    private static let valueBytesMax = 8192
    /// Enough for fifty tags of full length.
    private static let contextBytesMax = 256 << 10

    let callers: Callers
    let account: Account

    /// - Parameters:
    ///   - model: the service's model for the request's protocol
    ///   - isSecure: whether the call came over TLS
    func check(
        _ operation: String, _ input: Input, of service: any AWSService, _ model: ServiceModel,
        by signer: SignatureV4.Signer, from origin: CallOrigin, isSecure: Bool
    ) async throws {
        // The key may have been revoked since the signature was verified.
        guard let principal = callers.principal(of: signer) else { throw AWSError.unknownAccessKey }
        // A service's name in botocore's models is also its IAM action prefix.
        let call = "\(model.name):\(operation)"
        // Otherwise a leaked temporary key could be used to create a permanent one.
        if principal.isTemporary, [.user, .account].contains(principal.kind), model.name == "iam" {
            throw AWSError.unknownAccessKey
        }
        if let endpoint = origin.endpoint, endpoint.service != model.signingName {
            let message =
                "The VPC endpoint \(endpoint.id) serves only \(endpoint.service), not \(model.signingName)."
            throw AWSError(Self.refusalCode(of: model), message, status: 403)
        }
        // The first key bypasses resource policies other than a role's, so no key or topic policy can lock everyone
        // out.
        let isLimited = (!principal.isUnlimited || call == STSService.assumption) && !Self.free.contains(call)
        let way = origin.endpoint.map { ResourcePolicy(of: .endpoint, $0.policy) }
        guard isLimited || way != nil else { return }
        var context = context(of: principal, input, from: origin)
        context["aws:securetransport"] = ["\(isSecure)"]
        let tagged = context.merging(Self.tagContext(of: input, to: model)) { $1 }
        var resources = try await service.resources(of: operation, input, by: signer)
        if resources.isEmpty { resources = [CallResource(arn: "*")] }
        guard (tagged.values.joined() + resources.map(\.arn)).allSatisfy({ $0.utf8.count <= Self.valueBytesMax })
        else {
            throw AWSError.invalidValue("A name or value in the request is longer than \(Self.valueBytesMax) bytes.")
        }
        guard tagged.values.joined().reduce(0, { $0 + 1 + $1.utf8.count }) <= Self.contextBytesMax else {
            throw AWSError.invalidValue("The request has too many tags or context values.")
        }
        for resource in resources {
            let action = resource.action ?? call
            let known = action == call && resource.takesTags ? tagged : context
            let request = IAMPolicy.Request(action, on: resource.arn, context: known.merging(resource.context) { $1 })
            // Calls to another service on the caller's behalf do not pass through the VPC endpoint.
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

    /// Evaluates the caller's policies together with the resource's policy, if any. Nil if the request is allowed.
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

    /// The condition key values for a call, except `aws:securetransport` and those of its tags.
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
        // Choosing a password opts out of a managed one, even without the flag.
        if input.nonEmpty("MasterUserPassword") != nil { context["rds:managemasteruserpassword"] = ["false"] }
        // RDS accepts an engine's name in any case.
        context["rds:databaseengine"] = input.string("Engine").map { [$0.lowercased()] }
        let encryption = input.texts("EncryptionContext")
        // Condition key names are case-insensitive, so two entries may map to the same key.
        for (key, value) in encryption {
            context["kms:encryptioncontext:\(key.lowercased())", default: []].append(value)
        }
        context["kms:encryptioncontextkeys"] = Array(encryption.keys)
        return context
    }

    /// The condition key values for the tags that a call sets or removes.
    private static func tagContext(of input: Input, to model: ServiceModel) -> [String: [String]] {
        var context: [String: [String]] = [:]
        // EC2 nests tags by resource type, KMS uses `TagKey` and `TagValue`, and some services use maps.
        // RDS does not apply its `TagSpecifications`, so they must not satisfy a condition.
        let specifications = model.name == "ec2" ? input.structures("TagSpecifications") : nil
        let specified = (specifications ?? []).flatMap { $0.structures("Tags") ?? [] }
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
