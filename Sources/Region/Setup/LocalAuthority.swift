// SPDX-License-Identifier: Apache-2.0

internal import ClientText
internal import Crypto
internal import Files
package import Foundation
internal import SwiftASN1
internal import Synchronization
internal import X509

/// The certificate authority of one region. Every process gets a certificate and trusts only this authority.
///
/// ECDSA P-256 throughout. Files are PEM, keys 0600. Certificates expire with the authority. Any in its last year is
/// reissued at the next start, so a region can stay up for at least a year. A renewed authority keeps its name and key,
/// so copies of its old certificate work until they expire.
///
/// A process's certificate is also reissued if it is unreadable. The authority's is not, because clients and hosts have
/// copies of it. Certificates are backdated by years, to tolerate a clock that is behind.
package struct LocalAuthority {
    private static let authorityDays = 3650
    private static let renewalDays = 365

    /// Where the files of one process's identity are.
    package struct Identity: Codable, Hashable, Sendable {
        package var certificate: String
        package var key: String
        package var authority: String
    }

    private let directory: String
    private let certificate: Certificate
    private let key: Certificate.PrivateKey
    private let now: @Sendable () -> Date
    private let served = Served()

    /// The identities requested since this start. Processes use them, so they do not change. The lock is held while
    /// issuing, because two threads that issue the same identity could leave a mismatched certificate and key.
    private final class Served: Sendable { let identities = Mutex<[String: Identity]>([:]) }

    /// Opens the authority in `directory`, creating it if there is none and renewing it in its last year.
    ///
    /// The key is written first and never replaced, so a crash cannot leave a certificate with the wrong key.
    package init(directory: String, now: @escaping @Sendable () -> Date = { Date() }) throws {
        let base = "\(directory)/authority"
        let names = try Directory.names(in: directory)
        let isUsed = names.contains(where: Self.isCertificate)
        let hasKey = names.contains { $0.hasSuffix(".key") }
        if !isUsed, !hasKey { try Self.save(P256.Signing.PrivateKey(), to: base) }
        let old = isUsed ? try Self.load(base).certificate : nil
        if old.map({ Self.isDue($0, now: now()) }) ?? true {
            let name = try old?.subject ?? Self.newName()
            try Self.save(
                Self.makeAuthority(name, key: Self.loadKey(base), from: old?.notValidBefore, now: now()), to: base)
        }
        try self.init(existingIn: directory, now: now)
    }

    /// Opens the authority that the region's other machines trust, without creating or renewing it.
    package init(existingIn directory: String, now: @escaping @Sendable () -> Date = { Date() }) throws {
        let found = try Self.load("\(directory)/authority")
        guard found.certificate.notValidBefore <= now() else {
            throw RegionError("\(directory)/authority.pem is not valid yet", remedy: "set this machine's clock")
        }
        self.directory = directory
        self.now = now
        certificate = found.certificate
        key = found.key
    }

    /// Whether `directory` holds any certificate. A key alone is left from an interrupted creation.
    static func isUsed(in directory: String) throws -> Bool {
        try Directory.namesIfPresent(in: directory).contains(where: isCertificate)
    }

    private static func isCertificate(_ name: String) -> Bool { name.hasSuffix(".pem") }

    /// The identity of a process, made or renewed if it has to be.
    ///
    /// - Parameters:
    ///   - role: the process's name, which becomes the subject and a DNS name
    ///   - hosts: further names and IPv4 addresses under which it is reached
    package func identity(role: String, hosts: [String]) throws -> Identity {
        try identity(role, hosts: hosts, usages: [.serverAuth, .clientAuth])
    }

    /// The identity of a server that database clients connect to. It grants no access to the region's own processes.
    ///
    /// Each set of hosts gets its own certificate.
    package func serverIdentity(role: String, hosts: [String]) throws -> Identity {
        let name = "\(role)-\(String(hosts.joined(separator: ",").stableHash, radix: 16))"
        return try identity(name, hosts: hosts, usages: [.serverAuth])
    }

    /// The result is cached.
    private func identity(_ name: String, hosts: [String], usages: [ExtendedKeyUsage.Usage]) throws -> Identity {
        try served.identities.withLock { known in
            if let identity = known[name] { return identity }
            let base = "\(directory)/\(name)"
            if !isIssued(base) {
                let fresh = P256.Signing.PrivateKey()
                try Self.save(fresh, to: base)
                try Self.save(issue(role: name, hosts: hosts, usages: usages, key: fresh), to: base)
            }
            let made = Identity(
                certificate: "\(base).pem", key: "\(base).key", authority: "\(directory)/authority.pem")
            known[name] = made
            return made
        }
    }

    /// Whether there is a usable certificate of this authority.
    private func isIssued(_ base: String) -> Bool {
        guard let found = try? Self.load(base).certificate, found.notValidBefore <= now(),
            !Self.isDue(found, now: now())
        else { return false }
        return found.issuer == certificate.subject && key.publicKey.isValidSignature(found.signature, for: found)
    }

    static func isDue(_ certificate: Certificate, now: Date) -> Bool {
        certificate.notValidAfter <= now.addingTimeInterval(Double(renewalDays) * 86400)
    }

    /// SHA-1 of the authority's certificate, hexadecimal, as clients compare it.
    func thumbprint() throws -> String {
        var serializer = DER.Serializer()
        try serializer.serialize(certificate)
        return Insecure.SHA1.hash(data: serializer.serializedBytes).hexadecimal
    }

    var validFrom: Date { certificate.notValidBefore }
    var validTill: Date { certificate.notValidAfter }

    /// When the authority expires, once a start would renew it.
    package var nearExpiry: Date? { Self.isDue(certificate, now: now()) ? validTill : nil }

    private static func newName() throws -> DistinguishedName {
        try DistinguishedName {
            OrganizationName("Borealis")
            // A name of its own for each authority, so that a stale certificate never seems to chain to a new one.
            CommonName("local authority \(UUID().uuidString.prefix(8))")
        }
    }

    /// - Parameter start: that of the certificate being renewed, which may only be due because the clock is far ahead
    private static func makeAuthority(
        _ name: DistinguishedName, key: Certificate.PrivateKey, from start: Date?, now: Date
    ) throws -> Certificate {
        try Certificate(
            version: .v3, serialNumber: Certificate.SerialNumber(), publicKey: key.publicKey,
            notValidBefore: start ?? now.addingTimeInterval(-Double(authorityDays) * 86400),
            notValidAfter: now.addingTimeInterval(Double(authorityDays) * 86400), issuer: name, subject: name,
            signatureAlgorithm: .ecdsaWithSHA256,
            extensions: try Certificate.Extensions {
                Critical(BasicConstraints.isCertificateAuthority(maxPathLength: 0))
                Critical(KeyUsage(keyCertSign: true, cRLSign: true))
                SubjectKeyIdentifier(hash: key.publicKey)
            }, issuerPrivateKey: key)
    }

    private func issue(
        role: String, hosts: [String], usages: [ExtendedKeyUsage.Usage], key fresh: P256.Signing.PrivateKey
    ) throws -> Certificate {
        let subject = try DistinguishedName {
            OrganizationName("Borealis")
            CommonName(role)
        }
        let publicKey = Certificate.PublicKey(fresh.publicKey)
        let names = [GeneralName.dnsName(role)] + hosts.map(Self.generalName)
        return try Certificate(
            version: .v3, serialNumber: Certificate.SerialNumber(), publicKey: publicKey,
            notValidBefore: certificate.notValidBefore, notValidAfter: certificate.notValidAfter,
            issuer: certificate.subject, subject: subject, signatureAlgorithm: .ecdsaWithSHA256,
            extensions: try Certificate.Extensions {
                Critical(BasicConstraints.notCertificateAuthority)
                Critical(KeyUsage(digitalSignature: true))
                try ExtendedKeyUsage(usages)
                SubjectAlternativeNames(names)
                SubjectKeyIdentifier(hash: publicKey)
                AuthorityKeyIdentifier(keyIdentifier: SubjectKeyIdentifier(hash: certificate.publicKey).keyIdentifier)
            }, issuerPrivateKey: key)
    }

    private static func generalName(_ host: String) -> GeneralName {
        let parts = host.split(separator: ".").compactMap { UInt8($0) }
        return parts.count == 4 ? .ipAddress(ASN1OctetString(contentBytes: parts[...])) : .dnsName(host)
    }

    // MARK: - Files

    private static func load(_ base: String) throws -> (certificate: Certificate, key: Certificate.PrivateKey) {
        let certificate = try parse("\(base).pem") { try Certificate(pemEncoded: $0) }
        let key = try loadKey(base)
        guard certificate.publicKey == key.publicKey else { throw unusable("\(base).key does not match \(base).pem") }
        return (certificate, key)
    }

    private static func loadKey(_ base: String) throws -> Certificate.PrivateKey {
        try parse("\(base).key") { Certificate.PrivateKey(try P256.Signing.PrivateKey(pemRepresentation: $0)) }
    }

    private static func parse<Value>(_ path: String, _ decode: (String) throws -> Value) throws -> Value {
        guard let data = try PrivateFile.read(path) else { throw unusable("\(path) is missing") }
        guard let value = try? decode(String(decoding: data, as: UTF8.self)) else {
            throw unusable("\(path) is damaged")
        }
        return value
    }

    private static func unusable(_ problem: String) -> RegionError {
        RegionError(
            problem,
            remedy: """
                restore it from a backup or another machine of the region; or delete the supervisor's tls directory \
                to create a new certificate authority, which all clients and hosts must then be given
                """)
    }

    private static func save(_ key: P256.Signing.PrivateKey, to base: String) throws {
        try PrivateFile.write(Data(key.pemRepresentation.utf8), to: "\(base).key")
    }

    private static func save(_ certificate: Certificate, to base: String) throws {
        try PrivateFile.write(Data(try certificate.serializeAsPEM().pemString.utf8), to: "\(base).pem", mode: 0o644)
    }
}
