// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
package import ClientText
package import Engines
internal import ProxyCore

extension TokenLogins {
    /// Why a password is rejected, for the log; nil if it is a valid token.
    ///
    /// - Parameter now: seconds since 1970
    package func refusal(of user: String, _ password: Secret, now: Int64) -> String? {
        do throws(IAMToken.Refusal) {
            let token = try IAMToken(parsing: password.reveal())
            try token.check(user: user, region: region, hosts: Set(hosts), now: now)
            guard let key = keys.first(where: { $0.id == token.lastingKeyID }) else { throw .unknownKey }
            try token.check(signedWith: Secret(key.secret))
            return allows(key, user) ? nil : "no policy allows its key rds-db:connect for \(resource)/\(user)"
        } catch {
            switch error {
            case .malformed: return "the password is not a token"
            case .misdirected: return "the token is for another user, address or region"
            case .expired: return "the token has expired"
            case .unknownKey: return "the access key is unknown or no longer valid"
            case .badSignature: return "the token was signed with a different key"
            }
        }
    }

    /// A policy that cannot be parsed counts as a denial, because it may contain one.
    private func allows(_ key: Key, _ user: String) -> Bool {
        guard let texts = key.policies else { return true }
        // Evaluated ahead of any login, as for proxies: conditions count as unmet, except in statements that deny.
        let request = IAMPolicy.Request(
            "rds-db:connect", on: "\(resource)/\(user)", context: key.context, isAhead: true)
        let decisions = texts.map { text in (try? IAMPolicy(text))?.decide(request) ?? .forbidden }
        return decisions.contains(.allowed) && !decisions.contains(.forbidden)
    }
}
