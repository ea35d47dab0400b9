// SPDX-License-Identifier: Apache-2.0

internal import NIOSSL
package import NetworkModel

/// Where other machines reach the API. It uses TLS because calls carry passwords and secrets.
package struct NetworkPlace: Sendable {
    /// All addresses of the region's network.
    package var range: AddressRange
    package var host: String
    /// Paths of PEM files.
    package var certificate: String
    package var key: String

    package init(range: AddressRange, host: String, certificate: String, key: String) {
        self.range = range
        self.host = host
        self.certificate = certificate
        self.key = key
    }

    /// Reads the files. Requires TLS 1.2 or later.
    func tls() throws -> TLSConfiguration {
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: try NIOSSLCertificate.fromPEMFile(certificate).map { .certificate($0) },
            privateKey: .privateKey(try NIOSSLPrivateKey(file: key, format: .pem)))
        configuration.minimumTLSVersion = .tlsv12
        return configuration
    }
}
