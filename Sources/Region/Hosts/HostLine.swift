// SPDX-License-Identifier: Apache-2.0

internal import Engines
package import StorageNode

/// The supervisor's channel to one host, over mutually authenticated TLS.
///
/// Every process of a region has a certificate that the storage processes trust. A host accepts commands only from the
/// certificate named `supervisor`, and the supervisor sends them only to the one that names the zone's host.
package final class HostLine: Sendable {
    /// The name in the supervisor's certificate.
    package static let supervisor = "supervisor"
    private static let connectMilliseconds = 2000

    let host: HostRecord
    /// The supervisor's data directory.
    private let directory: DataDirectory
    private let context: TLSContext
    private let term: Term?

    /// - Parameter term: the supervisor's term, or nil if it has not begun one yet
    package init(_ host: HostRecord, _ context: TLSContext, from directory: DataDirectory, in term: Term?) {
        self.host = host
        self.directory = directory
        self.context = context
        self.term = term
    }

    /// The supervisor's TLS identity and trusted authority.
    static func context(_ authority: LocalAuthority) throws -> TLSContext {
        let identity = try authority.identity(role: supervisor, hosts: [])
        let security = TransportSecurity.mutual(
            certificateFile: identity.certificate, keyFile: identity.key, authorityFile: identity.authority)
        guard let context = try TLSContext(security) else { preconditionFailure("mutual TLS must have a TLS context") }
        return context
    }

    /// For messages.
    var name: String { "the host of zone \(host.zone)" }

    /// - Parameter timeoutSeconds: how long the host may be silent
    func connect(timeoutSeconds: Int) throws -> LineSocket {
        guard let address = host.address else {
            throw RegionError(
                "zone \(host.zone) has lost its machine",
                remedy: "assign another with `borealis up --host \(host.zone)=ADDRESS`")
        }
        let descriptor = LocalSocket.connect(
            host: address.host, port: address.port, timeoutMilliseconds: Self.connectMilliseconds)
        guard let descriptor,
            let socket = LineSocket(
                securing: descriptor, context, isServer: false, peer: Invitation.name(ofZone: host.zone),
                patienceSeconds: timeoutSeconds)
        else {
            throw RegionError(
                "\(name) does not answer at \(address)",
                remedy: "run `borealis host` there; the first time, "
                    + "copy \(directory.invitation(host.zone)) there and pass it as the argument")
        }
        return socket
    }

    /// Adds the term, role and files that a host needs to a request.
    func addressed(_ request: AdminRequest, to role: String?) throws -> AdminRequest {
        var request = request
        request.term = term
        request.role = role
        if let adoption = request.adoption {
            let files = adoption.instance?.engine.identity?.files ?? []
            request.parcel = try Parcel([directory.keyring] + files, in: directory)
        }
        return request
    }
}
