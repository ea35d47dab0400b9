// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol

/// Who calls, and what he may do at this moment.
package struct Principal: Sendable {
    package enum Kind: Sendable, Equatable {
        /// The first key.
        case account
        case user
        /// The session of a role, by its name.
        case session(String)
    }

    package let kind: Kind
    package let arn: String
    /// `GetCallerIdentity`'s.
    package let userID: String
    /// The user, or the role of the session.
    let identity: IdentityRecord?
    /// Under which a resource's policy may have him: his own, his role's, and everybody's.
    let names: Set<String>
    /// Whether his key goes by itself.
    let isTemporary: Bool
    /// When a temporary key was given out.
    private let issued: Timestamp?
    /// His own, or his role's; nil: he may do everything.
    private let policies: [IAMPolicy]?
    /// What a session was limited to: these have to allow what he asks for as well. Nil: it is not limited.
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
            // Without a token it is any of its sessions.
            let session = token?.sessionName ?? ""
            kind = .session(session)
            arn = "arn:aws:sts::\(account.id):assumed-role/\(identity.name)/\(session)"
            userID = "\(identity.uniqueID):\(session)"
        } else {
            (kind, arn, userID) = (.user, identity.arn(account), identity.uniqueID)
        }
        names = [arn, identity.arn(account), "*"]
    }

    /// Whoever has the first key.
    package static func owner(of account: Account) -> Principal { Principal(nil, in: DesiredState(), of: account) }

    package func decide(_ request: IAMPolicy.Request) -> IAMPolicy.Decision {
        let decisions = [policies, limits].compactMap { $0?.decide(request) }
        if decisions.contains(.forbidden) { return .forbidden }
        return decisions.allSatisfy { $0 == .allowed } ? .allowed : .notAllowed
    }

    /// Whether his session lets him do something that is allowed to him by another policy than his own.
    func isWithinLimits(_ request: IAMPolicy.Request) -> Bool { limits?.decide(request) ?? .allowed == .allowed }

    /// What condition keys say of him, whatever he does.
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
        for tag in identity?.tags ?? [] { context["aws:principaltag/\(tag.key.lowercased())"] = [tag.value] }
        return context
    }

    /// Which of a proxy's database users he may log in as with a token. The proxy is told that before he does.
    package func databaseUsers(_ names: [String], of proxy: String, in account: Account) -> [String] {
        let context = context(in: account)
        return names.filter { name in
            let arn = "arn:aws:rds-db:\(account.region):\(account.id):dbuser:\(proxy)/\(name)"
            return decide(IAMPolicy.Request("rds-db:connect", on: arn, context: context, isAhead: true)) == .allowed
        }
    }
}
