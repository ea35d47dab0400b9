// SPDX-License-Identifier: Apache-2.0

package import AWSProtocol
internal import Engines
internal import Foundation

/// Knows callers by their access keys: the first one, which is in a file, those of users, and temporary ones.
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

    /// What a key signs with; nil for one that is not known, or not with this token.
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

    /// Who has signed, once the signature is right; nil: his key, or he himself, has just been taken away.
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

    /// What the temporary keys of a user or a role are derived from. Nobody is told its secret but engines and proxies.
    ///
    /// - Parameter identity: his unique ID; nil: they are the first key's, and derived from that
    func parentKey(of identity: String?) -> (id: String, secret: String) {
        guard let identity else { return (keys.current.accessKeyId, keys.current.secretAccessKey) }
        return (identity, box.derive(for: "sessions of \(identity)"))
    }

    /// All lasting keys but the first, each with whose it is: those of users that sign, and the parents of temporary ones that have
    /// any policy.
    private func lastingKeys(in state: DesiredState) -> [(holder: IdentityRecord, id: String, secret: String)] {
        (state.identities(.user) + state.identities(.role)).flatMap { holder in
            var found = holder.keys.filter(\.isActive).compactMap { key in
                (try? box.open(key.secret, context: key.id)).map { (id: key.id, secret: $0) }
            }
            if !state.policies(of: holder, account).isEmpty { found.append(parentKey(of: holder.uniqueID)) }
            return found.map { (holder, $0.id, $0.secret) }
        }
    }

    /// The keys whose tokens log in through a proxy, with the database users that each is good for; nil: all of them.
    func proxyKeys(_ names: [String], of proxy: String) -> [ProxySettings.IAM.Key] {
        let (first, state) = (keys.current, keeper.state)
        let others = lastingKeys(in: state).map { holder, id, secret in
            let allowed = Principal(holder, in: state, of: account).databaseUsers(names, of: proxy, in: account)
            return ProxySettings.IAM.Key(id: id, secret: secret, users: allowed)
        }
        return [ProxySettings.IAM.Key(id: first.accessKeyId, secret: first.secretAccessKey)] + others
    }

    /// Who logs in with tokens at a cluster's engines, whose users nobody knows beforehand.
    ///
    /// - Parameter cluster: its resource ID
    func logins(at cluster: String) -> TokenLogins {
        let (first, state) = (keys.current, keeper.state)
        let others = lastingKeys(in: state).map { holder, id, secret in
            TokenLogins.Key(
                id: id, secret: secret, policies: state.policies(of: holder, account).map(\.text),
                context: Principal(holder, in: state, of: account).context(in: account))
        }
        return TokenLogins(
            region: account.region, resource: "arn:aws:rds-db:\(account.region):\(account.id):dbuser:\(cluster)",
            keys: [TokenLogins.Key(id: first.accessKeyId, secret: first.secretAccessKey)] + others)
    }
}
