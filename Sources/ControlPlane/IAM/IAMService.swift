// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Foundation

/// AWS's Identity and Access Management: users with their access keys, groups, roles, and the policies that say what they may do.
///
/// The calls are those of <https://docs.aws.amazon.com/IAM/latest/APIReference/API_Operations.html>. What policies mean is in
/// `Authorization`. Users, groups and roles are one kind of record, so that most handlers are made for each of the three.
package struct IAMService: HandlerService {
    typealias Kind = IdentityRecord.Kind

    private static let pages = Page.Style(size: "MaxItems", sizes: 1...1000, truncation: "IsTruncated")

    let model = ServiceModel.iam
    let callers: Callers

    var keeper: StateKeeper { callers.keeper }
    var account: Account { callers.account }

    static let handlers = joined(
        identityHandlers, userHandlers, groupHandlers, roleHandlers, policyHandlers, managedPolicyHandlers,
        simulationHandlers, absentHandlers)

    package init(callers: Callers) { self.callers = callers }

    func perform(_ operation: String, _ input: Input, caller: SignatureV4.Signer) async throws -> AWSValue {
        try await handle(operation, try named(input, operation, by: caller))
    }

    /// A call without a caller: whether he may is decided before.
    package func perform(_ operation: String, _ input: AWSValue) async throws -> AWSValue {
        try await handle(operation, Input(input))
    }

    // MARK: - What a call is about

    /// Calls about a user that name none are about the caller himself.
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
        if operation == "CreatePolicy" { return [CallResource(arn: newARN("policy", input, "PolicyName"))] }
        if let arn = input.string("PolicySourceArn") { return [CallResource(arn: arn)] }
        // A group's members are the group's matter, as at AWS.
        let isMembership = ["AddUserToGroup", "RemoveUserFromGroup"].contains(operation)
        var found: [CallResource] = []
        for kind in isMembership ? [.group] : Kind.allCases {
            guard let name = input.string("\(kind.noun)Name") else { continue }
            if let identity = state.identity(kind, name) {
                found.append(CallResource(arn: identity.arn(account), tags: identity.tags))
            } else {
                found.append(CallResource(arn: newARN(kind.rawValue, input, "\(kind.noun)Name")))
            }
            // Whoever gives a user another name has to be allowed to change the one that he becomes.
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

    /// A document that is to be stored.
    func policy(_ text: String, kind: IAMPolicy.Kind = .identity) throws(AWSError) -> IAMPolicy {
        do throws(IAMPolicy.Invalid) { return try IAMPolicy(text, kind: kind) } catch {
            throw fault("MalformedPolicyDocumentException", "The policy is not valid: \(error).")
        }
    }

    /// A name of something new.
    func name(_ input: Input, _ member: String, lengthMax: Int = 128) throws(AWSError) -> String {
        let name = try input.required(member)
        guard name.count <= lengthMax, name.wholeMatch(of: /[A-Za-z0-9+=,.@_\-]+/) != nil else {
            throw Self.invalid(
                "The specified value for \(member) is invalid. It has 1 to \(lengthMax) alphanumeric characters or +=,.@_-"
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
        try Page(input, Self.pages).answer(items.sorted { key($0) < key($1) }, as: name, key: key, value)
    }

    /// Tags with those of a call; each key has one value.
    func tags(_ old: [Tag], with input: Input) throws(AWSError) -> [Tag] {
        guard let tags = TagChange(added: try input.tags()).applied(to: old) else {
            throw fault("LimitExceededException", "Cannot exceed quota for TagsPerResource: \(Quota.tagsPerResource)")
        }
        return tags
    }
}
