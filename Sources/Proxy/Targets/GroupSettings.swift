// SPDX-License-Identifier: Apache-2.0

internal import NIOCore
import NIOSSL
import ProxyCore

/// A group's configuration and the values derived from it, computed once for all loops. Replaced as a whole on reload.
struct GroupSettings: Sendable {
    let configuration: ProxyConfiguration.Group
    let authenticator: FileAuthenticator
    let targetTLS: NIOSSLContext?

    init(_ configuration: ProxyConfiguration.Group) throws {
        self.configuration = configuration
        authenticator = FileAuthenticator(users: configuration.users, iam: configuration.iam)
        targetTLS = try Self.targetTLS(of: configuration)
    }

    /// Builds the TLS context for the targets, rereading the CA certificate.
    static func targetTLS(of configuration: ProxyConfiguration.Group) throws -> NIOSSLContext? {
        guard configuration.targetTLS != .disable else { return nil }
        var tls = TLSConfiguration.makeClientConfiguration()
        // A frozen server never acknowledges the close, and its clients and pool slots would wait for that.
        tls.shutdownTimeout = .milliseconds(100)
        if let authority = configuration.targetCA {
            tls.trustRoots = .certificates(try ListenerContext.certificates(authority))
            // Endpoints and instances may move between addresses.
            tls.certificateVerification =
                configuration.targetTLS == .verifyFull ? .fullVerification : .noHostnameVerification
        } else {
            // Like libpq's sslmode=require: encrypted, but the certificate is not checked against a CA.
            tls.certificateVerification = .none
        }
        return try NIOSSLContext(configuration: tls)
    }
}
