// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol

/// The policy of a role, key, topic or VPC endpoint, and how it combines with the caller's policies.
///
/// An explicit deny in either one wins. What it takes to allow a request depends on the resource type:
/// <https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_evaluation-logic_policy-eval-denyallow.html>
package struct ResourcePolicy: Sendable {
    package enum Owner: Sendable {
        /// Both the trust policy and the caller's policies must allow the request.
        case role
        /// The key policy must allow either the caller, which is sufficient, or the account, which defers to the
        /// caller's policies.
        case key
        /// The caller's policies are sufficient, and so is a topic policy that allows the caller directly.
        case topic
        /// The endpoint policy must allow the caller or the account. It never grants additional permissions.
        case endpoint
    }

    private let owner: Owner
    /// Nil if the policy is absent or cannot be parsed, in which case it allows nothing.
    private let document: IAMPolicy?

    package init(of owner: Owner, _ text: String?) {
        self.owner = owner
        document = text.flatMap { try? IAMPolicy($0, kind: owner == .role ? .trust : .resource) }
    }

    /// Why a request is denied; nil if it is allowed.
    package func refusal(of request: IAMPolicy.Request, to principal: Principal, in account: Account) -> Refusal? {
        let own = principal.decide(request)
        let toAccount = decide(request, principal.names.union([account.id, account.iamARN("root")]))
        // Some calls need no permission of the caller's own, but still that of the endpoint.
        if own == .forbidden, owner != .endpoint { return .forbiddenByIdentity }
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

    /// Converts the decision of the caller's own policies; nil if they allow the request.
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
        case .notTrusted: "because the caller's policies or the role's trust policy do not allow it"
        }
    }
}
