// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol

/// The policy that a role, a key, a topic or a VPC endpoint has, and how it goes together with those of a caller.
///
/// Whichever of the two forbids something has the last word. They differ in what it takes to allow it:
/// <https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_evaluation-logic_policy-eval-denyallow.html>
package struct ResourcePolicy: Sendable {
    package enum Owner: Sendable {
        /// Both have to allow it.
        case role
        /// The key's has to: to the caller himself, which is enough, or to his account, which leaves it to his own.
        case key
        /// His own are enough, and so is the topic's if it allows it to the caller himself.
        case topic
        /// The endpoint's has to, to the caller or to his account. It gives him nothing that he may not do without it.
        case endpoint
    }

    private let owner: Owner
    /// Nil: there is none, or none that is understood; that allows nothing.
    private let document: IAMPolicy?

    package init(of owner: Owner, _ text: String?) {
        self.owner = owner
        document = text.flatMap { try? IAMPolicy($0, kind: owner == .role ? .trust : .resource) }
    }

    /// Why a caller may not do something; nil: he may.
    package func refusal(of request: IAMPolicy.Request, to principal: Principal, in account: Account) -> Refusal? {
        let own = principal.decide(request)
        let toAccount = decide(request, principal.names.union([account.id, account.iamARN("root")]))
        if own == .forbidden { return .forbiddenByIdentity }
        if toAccount == .forbidden { return owner == .endpoint ? .forbiddenByEndpoint : .forbiddenByResource }
        let isNamed = decide(request, principal.names) == .allowed && principal.isWithinLimits(request)
        switch owner {
        case .role: return own == .allowed && toAccount == .allowed ? nil : .notTrusted
        case .endpoint: return toAccount == .allowed ? nil : .notAllowedByEndpoint
        case .key where toAccount != .allowed: return .notAllowedByResource
        case .key, .topic: return isNamed ? nil : Refusal(own)
        }
    }

    private func decide(_ request: IAMPolicy.Request, _ names: Set<String>) -> IAMPolicy.Decision {
        var named = request
        named.principals = names
        return document?.decide(named) ?? .notAllowed
    }
}

/// Why a call is not allowed.
package enum Refusal: Sendable {
    case notAllowedByIdentity, forbiddenByIdentity, notAllowedByResource, forbiddenByResource, notTrusted
    case notAllowedByEndpoint, forbiddenByEndpoint

    /// What a caller's own policies have decided; nil: he may.
    init?(_ decision: IAMPolicy.Decision) {
        switch decision {
        case .allowed: return nil
        case .notAllowed: self = .notAllowedByIdentity
        case .forbidden: self = .forbiddenByIdentity
        }
    }

    /// How the error's message ends.
    func reason(_ action: String) -> String {
        switch self {
        case .notAllowedByIdentity: "because no identity-based policy allows the \(action) action"
        case .forbiddenByIdentity: "with an explicit deny in an identity-based policy"
        case .notAllowedByResource: "because no resource-based policy allows the \(action) action"
        case .forbiddenByResource: "with an explicit deny in a resource-based policy"
        case .notAllowedByEndpoint: "because no VPC endpoint policy allows the \(action) action"
        case .forbiddenByEndpoint: "with an explicit deny in a VPC endpoint policy"
        case .notTrusted: "because his policies or the role's trust policy do not allow it"
        }
    }
}
