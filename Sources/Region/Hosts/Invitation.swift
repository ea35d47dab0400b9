// SPDX-License-Identifier: Apache-2.0

internal import Foundation
package import StorageNode
internal import SwiftASN1
internal import X509

/// The credentials that make a machine a host of a region. `borealis up` writes the file, an operator copies it to the
/// machine, and `borealis host` reads it.
///
/// Anyone with the file can impersonate that host and receive the region's keys.
package struct Invitation: Codable, Hashable, Sendable {
    package static let format = 1

    package var format = Self.format
    package var zone: String
    /// Where the host listens.
    package var address: MachineAddress
    /// The trusted authority and the host's certificate and key, in PEM.
    package var authority: String
    package var certificate: String
    package var key: String

    package init(zone: String, address: MachineAddress, _ authority: LocalAuthority) throws {
        let identity = try authority.identity(role: Self.name(ofZone: zone), hosts: [address.host])
        func text(_ path: String) throws -> String { try String(contentsOfFile: path, encoding: .utf8) }
        self.zone = zone
        self.address = address
        self.authority = try text(identity.authority)
        certificate = try text(identity.certificate)
        key = try text(identity.key)
    }

    package static func load(_ path: String) throws -> Invitation {
        let invitation: Invitation = try ConfigurationFile.load(path)
        guard invitation.format == format else {
            throw RegionError(
                "the invitation \(path) has format \(invitation.format), but this version supports \(format)",
                remedy: "use the same borealis version as the region")
        }
        return invitation
    }

    /// The day on which the invitation stops working, once that is less than a year away.
    var nearExpiry: Date? {
        guard let own = try? Certificate(pemEncoded: certificate) else { return nil }
        return LocalAuthority.isDue(own, now: Date()) ? own.notValidAfter : nil
    }

    /// The name in the certificate of a zone's host.
    package static func name(ofZone zone: String) -> String { "host-\(zone)" }

    /// Whether this invitation comes from the region that the directory belongs to.
    func isOfRegion(in directory: DataDirectory) -> Bool {
        guard let known = Self.trusted(in: directory) else { return false }
        // A renewed authority has another certificate, but the same key.
        return (try? Certificate(pemEncoded: authority))?.publicKey == known.publicKey
    }

    /// Throws if installing this invitation would cut the directory off from the region whose data it holds.
    package func checkRegion(of directory: DataDirectory) throws {
        guard Self.trusted(in: directory) != nil, !isOfRegion(in: directory) else { return }
        throw RegionError(
            "\(directory.path) belongs to another region than the invitation",
            remedy: "choose another directory with --data; only if its own region has a new certificate authority, "
                + "move \(directory.tls) away and try again: another region would take over the directory's data")
    }

    /// Throws if this machine cannot listen at the invitation's address. Call it before replacing a role that works.
    func checkAddress() throws {
        guard !Ports.isFree(address.port, host: address.host) else { return }
        throw RegionError(
            "cannot listen at \(address), for which the invitation was written",
            remedy: "check that the port is free; if this machine has another address, run "
                + "`borealis up --host \(zone)=ADDRESS` on the supervisor's machine, and use its new invitation")
    }

    /// Nil if the directory has no readable certificate of an authority.
    private static func trusted(in directory: DataDirectory) -> Certificate? {
        try? Certificate(pemEncoded: String(contentsOfFile: directory.authorityFile, encoding: .utf8))
    }

    /// Writes the PEM files that TLS connections load.
    package func install(in directory: DataDirectory) throws -> TransportSecurity {
        let base = "\(directory.tls)/\(Self.name(ofZone: zone))"
        for (path, text) in [(directory.authorityFile, authority), ("\(base).pem", certificate), ("\(base).key", key)] {
            try ConfigurationFile.write(Data(text.utf8), to: path)
        }
        return .mutual(
            certificateFile: "\(base).pem", keyFile: "\(base).key", authorityFile: directory.authorityFile)
    }
}
