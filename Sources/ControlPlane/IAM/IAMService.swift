// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Foundation

/// AWS Identity and Access Management: users and their access keys, groups, roles and policies.
///
/// The calls are those of <https://docs.aws.amazon.com/IAM/latest/APIReference/API_Operations.html>. `Authorization`
/// enforces the policies. Users, groups and roles share one record type, so most handlers serve all three.
package struct IAMService: HandlerService {
    typealias Kind = IdentityRecord.Kind

    private static let pages = Page.Style(size: "MaxItems", sizes: 1...1000, truncation: "IsTruncated")

    let model = ServiceModel.iam
    let callers: Callers

    var keeper: StateKeeper { callers.keeper }
    var account: Account { callers.account }

    static let handlers = joined(
        identityHandlers, userHandlers, groupHandlers, roleHandlers, policyHandlers, managedPolicyHandlers,
        simulationHandlers, unsupportedHandlers)

    package init(callers: Callers) { self.callers = callers }

    func perform(_ operation: String, _ input: Input, caller: SignatureV4.Signer) async throws -> AWSValue {
        try await handle(operation, try named(input, operation, by: caller))
    }

    /// Performs a call without a caller identity. Authorization happens earlier.
    package func perform(_ operation: String, _ input: AWSValue) async throws -> AWSValue {
        try await handle(operation, Input(input))
    }

    // MARK: - Resources of a call

    /// Calls that apply to the caller if they name no user.
    private static let ownCalls: Set = [
        "GetUser", "CreateAccessKey", "ListAccessKeys", "UpdateAccessKey", "DeleteAccessKey", "ListMFADevices",
        "ListSSHPublicKeys", "ListSigningCertificates", "ListServiceSpecificCredentials",
    ]

    private func named(_ input: Input, _ operation: String, by signer: SignatureV4.Signer) throws(AWSError) -> Input {
        guard Self.ownCalls.contains(operation), !input.has("UserName"),
            let principal = callers.principal(of: signer), let identity = principal.identity
        else { return input }
        guard principal.kind == .user else {
            throw Self.invalid("Must specify userName when calling with non-User credentials")
        }
        return input.with("UserName", .string(identity.name))
    }

    func resources(
        of operation: String, _ input: Input, by signer: SignatureV4.Signer
    ) async throws -> [CallResource] {
        let (input, state) = (try named(input, operation, by: signer), keeper.state)
        if let arn = input.string("PolicyArn"), !operation.hasPrefix("Attach"), !operation.hasPrefix("Detach") {
            return [CallResource(arn: arn, tags: state.managedPolicy(arn, account)?.tags ?? [])]
        }
        if let kind = Kind.allCases.first(where: { operation == "List\($0.noun)s" }) {
            return [CallResource(arn: account.iamARN(kind.rawValue + (input.nonEmpty("PathPrefix") ?? "/")))]
        }
        if operation == "CreatePolicy" { return [CallResource(arn: newARN("policy", input, "PolicyName"))] }
        if let arn = input.string("PolicySourceArn") {
            let identity = state.identities.values.first { $0.arn(account) == arn }
            return [CallResource(arn: arn, tags: identity?.tags ?? [])]
        }
        // As on AWS, membership changes are authorized against the group only.
        let isMembership = ["AddUserToGroup", "RemoveUserFromGroup"].contains(operation)
        var found: [CallResource] = []
        for kind in isMembership ? [.group] : Kind.allCases {
            guard let name = input.string("\(kind.noun)Name") else { continue }
            if let identity = state.identity(kind, name) {
                found.append(CallResource(arn: identity.arn(account), tags: identity.tags))
            } else {
                found.append(CallResource(arn: newARN(kind.rawValue, input, "\(kind.noun)Name")))
            }
            // A rename also requires permission on the new ARN.
            if input.has("New\(kind.noun)Name") || input.has("NewPath") {
                let path = input.string("NewPath") ?? state.identity(kind, name)?.path ?? "/"
                let name = input.string("New\(kind.noun)Name") ?? name
                found.append(CallResource(arn: account.iamARN("\(kind.rawValue)\(path)\(name)")))
            }
        }
        return found
    }

    private func newARN(_ type: String, _ input: Input, _ member: String) -> String {
        account.iamARN("\(type)\(input.string("Path") ?? "/")\(input.string(member) ?? "")")
    }

    // MARK: - Shared by handlers

    func missing(_ what: String, _ name: String) -> AWSError {
        fault("NoSuchEntityException", "The \(what) with name \(name.prefix(200)) cannot be found.")
    }

    /// Validates the name of a new entity.
    func name(_ input: Input, _ member: String, lengthMax: Int = 128) throws(AWSError) -> String {
        let name = try input.required(member)
        guard name.count <= lengthMax, name.wholeMatch(of: /[A-Za-z0-9+=,.@_\-]+/) != nil else {
            throw Self.invalid(
                "The specified value for \(member) is invalid. "
                    + "It must contain 1 to \(lengthMax) alphanumeric characters or +=,.@_-"
            )
        }
        return name
    }

    func path(_ input: Input, _ member: String = "Path") throws(AWSError) -> String? {
        guard let path = input.string(member) else { return nil }
        guard path.count <= 512, path.wholeMatch(of: /\/|\/[!-~]+\//) != nil, !path.contains("*") else {
            throw Self.invalid("The specified value for \(member) is invalid. It must begin and end with /.")
        }
        return path
    }

    static func invalid(_ message: String) -> AWSError { AWSError("ValidationError", message) }

    /// Documents are percent-encoded in answers.
    static func encoded(_ document: String) -> AWSValue { .string(PercentEncoding.encode(document.utf8)) }

    /// One page of a list.
    func page<Item>(
        _ items: [Item], as name: String, _ input: Input, key: (Item) -> String, _ value: (Item) -> AWSValue
    ) throws(AWSError) -> AWSValue {
        try Page(input, Self.pages).answer(items, as: name, key: key, value)
    }

    /// Merges a call's tags into `old`, keeping one value per key.
    func tags(_ old: [Tag], with input: Input) throws(AWSError) -> [Tag] {
        try TagChange(added: input.tags()).applied(to: old) { _ in
            overQuota("TagsPerResource", Quota.tagsPerResource)
        }
    }

    func overQuota(_ name: String, _ most: Int) -> AWSError {
        fault("LimitExceededException", "Cannot exceed quota for \(name): \(most)")
    }
}

extension AWSService {
    /// Validates a policy document before it is stored.
    func policy(_ text: String, kind: IAMPolicy.Kind = .identity) throws(AWSError) -> IAMPolicy {
        do throws(IAMPolicy.Invalid) { return try IAMPolicy(text, kind: kind) } catch {
            throw fault("MalformedPolicyDocumentException", "The policy is not valid: \(error).")
        }
    }
}
