// SPDX-License-Identifier: Apache-2.0

import NIOCore
import NIOSSL
import NetworkModel
import ProxyCore

/// What connections of one listener need to know; shared by all loops.
final class ListenerContext: Sendable {
    let name: String
    let role: ProxyConfiguration.Role
    let splitsReads: Bool
    private let allowed: [AddressRange]?
    let tls: NIOSSLContext?
    let policy: PostgresClientLogin.Policy
    let mysqlPolicy: MySQLClientLogin.Policy
    let state: ProxyState
    let router: ClientRouter

    init(
        _ listener: ProxyConfiguration.Listener, state: ProxyState, allowsLocalFiles: Bool, router: ClientRouter
    ) throws {
        // Client certificates can only be requested over TLS.
        let requiresTLS = listener.requireTLS || listener.tls?.clientCA != nil
        var mysqlPolicy = MySQLClientLogin.Policy()
        mysqlPolicy.offersTLS = listener.tls != nil
        mysqlPolicy.requiresTLS = requiresTLS
        mysqlPolicy.allowsLocalFiles = allowsLocalFiles
        self.mysqlPolicy = mysqlPolicy
        name = listener.name
        role = listener.role
        splitsReads = listener.role == .readWrite && listener.readWriteSplit
        allowed = listener.allowed
        self.state = state
        self.router = router
        tls = try Self.tls(of: listener)
        policy = PostgresClientLogin.Policy(offersTLS: tls != nil, requiresTLS: requiresTLS)
    }

    /// Whether a client of this address may connect.
    func admits(_ client: SocketAddress?) -> Bool { AddressRange.admits(client?.ipAddress, to: allowed) }

    /// Builds the listener's TLS context, rereading its certificates.
    static func tls(of listener: ProxyConfiguration.Listener) throws -> NIOSSLContext? {
        guard let files = listener.tls else { return nil }
        do {
            return try NIOSSLContext(configuration: tls(files))
        } catch {
            throw ProxyError("the listener \(listener.name) cannot use its certificate", error)
        }
    }

    private static func tls(_ files: ProxyConfiguration.TLSFiles) throws -> TLSConfiguration {
        let own = ProxyConfiguration.CertificateFiles(certificate: files.certificate, key: files.key)
        let (chain, key) = try identity(own)
        var configuration = TLSConfiguration.makeServerConfiguration(certificateChain: chain, privateKey: key)
        configuration.minimumTLSVersion = .tlsv12
        // libpq requires this after a direct handshake. Clients that offer other protocols or none are not refused.
        configuration.applicationProtocols = ["postgresql"]
        if let authority = files.clientCA {
            configuration.trustRoots = .certificates(try certificates(authority))
            configuration.certificateVerification = .noHostnameVerification
        }
        guard let hosts = try files.hosts?.mapValues(identity), !hosts.isEmpty else { return configuration }
        configuration.sslContextCallback = { client, promise in
            var wanted = NIOSSLContextConfigurationOverride.noChanges
            let name = client.serverHostname?.lowercased() ?? ""
            if let (chain, key) = hosts[name] ?? hosts["*" + name.drop { $0 != "." }] {
                wanted.certificateChain = chain
                wanted.privateKey = key
            }
            promise.succeed(wanted)
        }
        return configuration
    }

    private static func identity(
        _ files: ProxyConfiguration.CertificateFiles
    ) throws -> ([NIOSSLCertificateSource], NIOSSLPrivateKeySource) {
        (
            try certificates(files.certificate).map { .certificate($0) },
            .privateKey(try read(files.key) { try NIOSSLPrivateKey(file: $0, format: .pem) })
        )
    }

    static func certificates(_ path: String) throws -> [NIOSSLCertificate] {
        try read(path) { try NIOSSLCertificate.fromPEMFile($0) }
    }

    private static func read<Content>(_ path: String, _ content: (String) throws -> Content) throws -> Content {
        do {
            return try content(path)
        } catch {
            throw ProxyError("cannot read \(path) as a PEM file", error)
        }
    }
}
