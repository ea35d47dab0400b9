// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import NIOSSL

/// The PEM files for connecting to etcd over TLS.
package struct EtcdSecurity: Codable, Sendable, Equatable {
    /// The CA certificates that verify etcd's certificate; nil for the system's trust store.
    package var authority: String?
    /// The client certificate and its key, if etcd requires them.
    package var certificate: String?
    package var key: String?

    package init(authority: String?, certificate: String?, key: String?) {
        self.authority = authority
        self.certificate = certificate
        self.key = key
    }

    /// Reads the files. Requires TLS 1.2 or later.
    func tls() throws -> TLSConfiguration {
        var configuration = TLSConfiguration.makeClientConfiguration()
        configuration.minimumTLSVersion = .tlsv12
        if let authority {
            configuration.trustRoots = .certificates(
                try Self.read(authority, "--state-ca") { try NIOSSLCertificate.fromPEMFile($0) })
        }
        switch (certificate, key) {
        case (let certificate?, let key?):
            let chain = try Self.read(certificate, "--state-cert") { try NIOSSLCertificate.fromPEMFile($0) }
            configuration.certificateChain = chain.map { .certificate($0) }
            let secret = try Self.read(key, "--state-key") { try NIOSSLPrivateKey(file: $0, format: .pem) }
            configuration.privateKey = .privateKey(secret)
        case (nil, nil): break
        default:
            throw ControlError("--state-cert and --state-key must be used together", remedy: "pass both or neither")
        }
        do { _ = try NIOSSLContext(configuration: configuration) } catch {
            throw ControlError(
                "the TLS files for etcd do not match: \(error)",
                remedy: "check that the key belongs to the certificate")
        }
        return configuration
    }

    private static func read<Value>(_ path: String, _ option: String, _ body: (String) throws -> Value) throws -> Value
    {
        do { return try body(path) } catch {
            throw ControlError("cannot read \(path) as PEM: \(error)", remedy: "check the file passed to \(option)")
        }
    }
}
