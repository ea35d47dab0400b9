// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol

/// A caller's identity and current permissions.
package struct Principal: Sendable {
    package enum Kind: Sendable, Equatable {
        /// The first key.
        case account
        case user
        /// A role session, with its name.
        case session(String)
    }

    package let kind: Kind
    package let arn: String
    /// As returned by `GetCallerIdentity`.
    package let userID: String
    /// The user, or the role of the session.
    let identity: IdentityRecord?
    /// The names that match the caller in a resource policy: its own ARN, its role's ARN and `*`.
    let names: Set<String>
    /// Whether the caller's key expires.
    let isTemporary: Bool
    /// When a temporary key was issued.
    private let issued: Timestamp?
    /// The user's or role's policies; nil means full access.
    private let policies: [IAMPolicy]?
    /// The session policies, which must also allow each request; nil if there are none.
    private let limits: [IAMPolicy]?

    var isUnlimited: Bool { policies == nil && limits == nil }

    init(_ identity: IdentityRecord?, _ token: SessionToken? = nil, in state: DesiredState, of account: Account) {
        self.identity = identity
        isTemporary = token != nil
        issued = token?.issued
        limits = token?.limits(in: state, account)
        policies = identity.map { state.policies(of: $0, account) }
        guard let identity else {
            (kind, arn, userID) = (.account, account.iamARN("root"), account.id)
            names = [arn, "*"]
            return
        }
        if identity.type == .role {
            // Without a token, the principal stands for any session of the role.
            let session = token?.sessionName ?? ""
            kind = .session(session)
            arn = "arn:aws:sts::\(account.id):assumed-role/\(identity.name)/\(session)"
            userID = "\(identity.uniqueID):\(session)"
        } else {
            (kind, arn, userID) = (.user, identity.arn(account), identity.uniqueID)
        }
        names = [arn, identity.arn(account), "*"]
    }

    /// The holder of the first key.
    package static func owner(of account: Account) -> Principal { Principal(nil, in: DesiredState(), of: account) }

    package func decide(_ request: IAMPolicy.Request) -> IAMPolicy.Decision {
        let decisions = [policies, limits].compactMap { $0?.decide(request) }
        if decisions.contains(.forbidden) { return .forbidden }
        return decisions.allSatisfy { $0 == .allowed } ? .allowed : .notAllowed
    }

    /// Whether the session policies allow a request. They also limit what a resource policy grants.
    func isWithinLimits(_ request: IAMPolicy.Request) -> Bool { limits?.decide(request) ?? .allowed == .allowed }

    /// The condition key values that describe the caller, independent of the request.
    func context(in account: Account) -> [String: [String]] {
        var context = [
            "aws:principalarn": [identity?.arn(account) ?? arn], "aws:principalaccount": [account.id],
            "aws:userid": [userID],
        ]
        switch kind {
        case .account: context["aws:principaltype"] = ["Account"]
        case .session: context["aws:principaltype"] = ["AssumedRole"]
        case .user:
            context["aws:principaltype"] = ["User"]
            context["aws:username"] = identity.map { [$0.name] }
        }
        context["aws:tokenissuetime"] = issued.map { [$0.iso8601] }
        // There is no MFA. As on AWS, only temporary keys have this condition key.
        if isTemporary { context["aws:multifactorauthpresent"] = ["false"] }
        for tag in identity?.tags ?? [] { context["aws:principaltag/\(tag.key.lowercased())"] = [tag.value] }
        return context
    }

    /// Which of a proxy's database users the principal may log in as with a token. The proxy gets this list in advance.
    package func databaseUsers(_ names: [String], of proxy: String, in account: Account) -> [String] {
        let context = context(in: account)
        return names.filter { name in
            let arn = account.arn(in: "rds-db", "dbuser:\(proxy)/\(name)")
            return decide(IAMPolicy.Request("rds-db:connect", on: arn, context: context, isAhead: true)) == .allowed
        }
    }
}
