// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Engines
internal import Foundation

/// Identifies callers by access key: the first key, which is stored in a file, users' keys and temporary keys.
package struct Callers: Sendable {
    let keeper: StateKeeper
    let keys: AccessKeyFile
    let account: Account
    let box: SecretBox

    package init(keeper: StateKeeper, keys: AccessKeyFile, account: Account, box: SecretBox) {
        self.keeper = keeper
        self.keys = keys
        self.account = account
        self.box = box
    }

    /// An access key's secret; nil if the key is unknown or does not match the token.
    package func secret(of key: String, token: String?) throws(AWSError) -> String? {
        if let token {
            guard let session = SessionToken(token, box), session.accessKeyId == key else { return nil }
            guard Timestamp.now < session.expires else {
                throw AWSError("ExpiredToken", "The security token included in the request is expired", status: 403)
            }
            return session.secretAccessKey
        }
        let first = keys.current
        if key == first.accessKeyId { return first.secretAccessKey }
        return keeper.state.user(ofKey: key).flatMap { try? box.open($0.key.secret, context: key) }
    }

    /// The principal behind a verified signature; nil if its key or identity has just been removed.
    package func principal(of signer: SignatureV4.Signer) -> Principal? {
        let state = keeper.state
        if let text = signer.sessionToken {
            guard let token = SessionToken(text, box) else { return nil }
            guard let id = token.identity else { return Principal(nil, token, in: state, of: account) }
            return state.identity(withID: id).map { Principal($0, token, in: state, of: account) }
        }
        if signer.accessKey == keys.current.accessKeyId { return .owner(of: account) }
        return state.user(ofKey: signer.accessKey).map { Principal($0.user, in: state, of: account) }
    }

    /// The key from which a user's or role's temporary keys are derived. Only engines and proxies receive its secret.
    ///
    /// - Parameter identity: the user's or role's unique ID; nil for the first key, which is itself the parent
    func parentKey(of identity: String?) -> (id: String, secret: String) {
        guard let identity else { return (keys.current.accessKeyId, keys.current.secretAccessKey) }
        return (identity, box.derive(for: "sessions of \(identity)"))
    }

    /// All long-term keys except the first, with their holders: users' active keys, and the parent keys of the users
    /// and roles that have at least one policy.
    private func lastingKeys(in state: DesiredState) -> [(holder: IdentityRecord, id: String, secret: String)] {
        (state.identities(.user) + state.identities(.role)).flatMap { holder in
            var found = holder.keys.filter(\.isActive).compactMap { key in
                (try? box.open(key.secret, context: key.id)).map { (id: key.id, secret: $0) }
            }
            if !state.policies(of: holder, account).isEmpty { found.append(parentKey(of: holder.uniqueID)) }
            return found.map { (holder, $0.id, $0.secret) }
        }
    }

    /// The keys whose tokens a proxy accepts, each with the database users that it may log in as (nil means all).
    func proxyKeys(_ names: [String], of proxy: String) -> [ProxySettings.IAM.Key] {
        let (first, state) = (keys.current, keeper.state)
        let others = lastingKeys(in: state).map { holder, id, secret in
            let allowed = Principal(holder, in: state, of: account).databaseUsers(names, of: proxy, in: account)
            return ProxySettings.IAM.Key(id: id, secret: secret, users: allowed)
        }
        return [ProxySettings.IAM.Key(id: first.accessKeyId, secret: first.secretAccessKey)] + others
    }

    /// The keys and policies for token logins to a cluster's engines, whose database users are not known in advance.
    ///
    /// - Parameter cluster: the cluster's resource ID
    func logins(at cluster: String) -> TokenLogins {
        let (first, state) = (keys.current, keeper.state)
        let others = lastingKeys(in: state).map { holder, id, secret in
            TokenLogins.Key(
                id: id, secret: secret, policies: state.policies(of: holder, account).map(\.text),
                context: Principal(holder, in: state, of: account).context(in: account))
        }
        return TokenLogins(
            region: account.region, resource: account.arn(in: "rds-db", "dbuser:\(cluster)"),
            keys: [TokenLogins.Key(id: first.accessKeyId, secret: first.secretAccessKey)] + others)
    }
}
