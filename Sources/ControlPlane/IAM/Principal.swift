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
    /// Whether his key goes by itself.
    let isTemporary: Bool
    /// Each of these has to allow what he asks for; none: he may do everything. Behind the policies of the identity are those that a
    /// session was limited to.
    private let permissions: [[IAMPolicy]]

    var isUnlimited: Bool { permissions.isEmpty }

    init(_ identity: IdentityRecord?, _ token: SessionToken? = nil, in state: DesiredState, of account: Account) {
        self.identity = identity
        isTemporary = token != nil
        let limits = token?.limits(in: state, account)
        guard let identity else {
            (kind, arn, userID) = (.account, account.iamARN("root"), account.id)
            permissions = limits.map { [$0] } ?? []
            return
        }
        if let session = token?.sessionName {
            kind = .session(session)
            arn = "arn:aws:sts::\(account.id):assumed-role/\(identity.name)/\(session)"
            userID = "\(identity.uniqueID):\(session)"
        } else {
            (kind, arn, userID) = (.user, identity.arn(account), identity.uniqueID)
        }
        permissions = [state.policies(of: identity, account)] + (limits.map { [$0] } ?? [])
    }

    /// Whoever has the first key.
    package static func owner(of account: Account) -> Principal { Principal(nil, in: DesiredState(), of: account) }

    package func decide(_ request: IAMPolicy.Request) -> IAMPolicy.Decision {
        let decisions = permissions.map { $0.decide(request) }
        if decisions.contains(.forbidden) { return .forbidden }
        return decisions.allSatisfy { $0 == .allowed } ? .allowed : .notAllowed
    }

    /// The names under which a trust policy may have him: his own, those of his account, and everybody's.
    func names(in account: Account) -> Set<String> {
        let own = identity.map { [$0.arn(account)] } ?? []
        return Set([arn, account.iamARN("root"), account.id, "*"] + own)
    }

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
