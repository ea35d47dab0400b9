// SPDX-License-Identifier: Apache-2.0

import ClientText
import PostgresWire
import ProxyCore

extension ProxyConfiguration {
    /// Checks the settings in combination. Throws if they contradict each other or could never be used.
    func validate() throws(Invalid) {
        guard !groups.isEmpty else { throw Invalid("groups", "is empty") }
        var taken: Set<Address> = []
        for (index, group) in groups.enumerated() {
            let path = "groups[\(index)]"
            try group.validate(path)
            for (index, listener) in group.listeners.enumerated() {
                let path = "\(path).listeners[\(index)]"
                guard listener.port == 0 || taken.insert(listener.address).inserted else {
                    throw Invalid(path, "has the same address as another listener")
                }
                guard listener.tls != nil || !listener.requireTLS else {
                    throw Invalid("\(path).require_tls", "needs tls, with a certificate and its key")
                }
            }
        }
    }
}

extension ProxyConfiguration.Group {
    fileprivate func validate(_ path: String) throws(ProxyConfiguration.Invalid) {
        guard targetsFile != nil || !targets.isEmpty else {
            throw .init("\(path).targets", "is empty, and there is no targets_file")
        }
        guard targetCA == nil || targetTLS != .disable else {
            throw .init("\(path).target_ca", "needs target_tls, which is set to disable")
        }
        guard targetCA != nil || targetTLS != .verifyFull else {
            throw .init("\(path).target_ca", "is missing, but target_tls is verify-full")
        }
        guard !listeners.isEmpty else { throw .init("\(path).listeners", "is empty") }
        // A region's proxy may temporarily have no users; it still monitors its targets.
        guard !users.isEmpty || healthPassword != nil else { throw .init("\(path).users", "is empty") }
        var names: Set<String> = []
        var passwords: [String: Secret] = [:]
        for (index, user) in users.enumerated() {
            let path = "\(path).users[\(index)]"
            guard names.insert(user.name).inserted else { throw .init(path, "duplicates the user \(user.name)") }
            try user.validate(path, engine)
            // Users with the same backend account share pools.
            let account = user.backendUser ?? user.name
            if let password = user.backendPassword ?? user.password,
                passwords.updateValue(password, forKey: account) ?? password != password
            {
                throw .init(path, "conflicts with an earlier user's backend password for \(account)")
            }
            guard user.method != .iam || listeners.contains(where: { $0.tls != nil }) else {
                throw .init("\(path).method", "IAM needs a listener with tls, as tokens are accepted only over TLS")
            }
        }
        guard healthPassword != nil || healthUser.map(names.contains) ?? true else {
            throw .init("\(path).health", "has no password, and its user is not one of the group's users")
        }
    }
}

extension ProxyConfiguration.User {
    fileprivate func validate(_ path: String, _ engine: ProxyConfiguration.Engine) throws(ProxyConfiguration.Invalid) {
        switch (method, engine) {
        case (.native, .postgresql), (.cachingSHA2, .postgresql), (.scram, .mysql), (.md5, .mysql):
            throw .init("\(path).method", "is not supported by this group's engine")
        case (nil, _), (.scram, _), (.md5, _), (.native, _), (.cachingSHA2, _), (.cleartext, _), (.trust, _), (.iam, _):
            break
        }
        guard password != nil || method == .trust || method == .iam else {
            throw .init("\(path).password", "is missing; use the method TRUST for a user without a password")
        }
        let hashed = method == .trust ? nil : hashMethod(engine)
        // The hash itself would be the password. One that the servers take too only looks like a hash.
        if let hashed, method != .iam, password?.bytes != backendPassword?.bytes,
            hashed != method ?? (engine == .postgresql ? .scram : .native)
        {
            throw .init("\(path).method", "must be \(hashed.rawValue) for this password hash")
        }
        guard backendPassword != nil || method != .iam && hashed == nil else {
            throw .init(
                "\(path).backend_password",
                "is missing: the proxy cannot log in to a server with the token or password hash of \(name)")
        }
    }

    /// The method that `password` is a verifier for, if it is one. That can check a password, but not be used to log
    /// in.
    private func hashMethod(_ engine: ProxyConfiguration.Engine) -> Method? {
        guard let text = password?.reveal() else { return nil }
        return switch engine {
        case .postgresql: SCRAMVerifier(parsing: text) != nil ? .scram : PasswordDigests.isMD5(text) ? .md5 : nil
        case .mysql: FileAuthenticator.nativeDigest(text) != nil ? .native : nil
        }
    }
}
