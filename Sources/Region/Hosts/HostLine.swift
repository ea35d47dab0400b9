// SPDX-License-Identifier: Apache-2.0

internal import Engines
package import StorageNode
internal import Synchronization

/// The supervisor's channel to one host, over mutually authenticated TLS.
///
/// Every process of a region has a certificate that the storage processes trust. A host accepts commands only from the
/// certificate named `supervisor`, and the supervisor sends them only to the one that names the zone's host.
package final class HostLine: Sendable {
    /// Whether the host was found to have no metadata that the supervisor lacks.
    private enum Check { case pending, passed, passedBeforeLoss }

    /// The name in the supervisor's certificate.
    package static let supervisor = "supervisor"
    private static let connectMilliseconds = 2000
    private static let reportSeconds = 3

    let host: HostRecord
    /// The supervisor's data directory.
    private let directory: DataDirectory
    private let context: TLSContext
    private let term: Term?
    private let metadata: MetadataStore?
    /// The version of the metadata that the supervisor started with.
    let start: Knowledge
    /// The other hosts, which must answer for this one if it has no metadata.
    private let witnesses: [HostLine]
    /// Whether its first check needs no witness.
    private let isTrusted: Bool
    private let check = Mutex(Check.pending)
    /// How many parcels have been packed.
    private let parcels = Atomic(0)

    /// - Parameters:
    ///   - term: the supervisor's term, or nil if it has not begun one yet
    ///   - metadata: the supervisor's, with its present version; nil for a line that carries no parcels
    package init(
        _ host: HostRecord, _ context: TLSContext, from directory: DataDirectory, in term: Term?,
        metadata: (store: MetadataStore, start: Knowledge)? = nil, witnesses: [HostLine] = [], isTrusted: Bool = false
    ) {
        self.host = host
        self.directory = directory
        self.context = context
        self.term = term
        self.metadata = metadata?.store
        start = metadata?.start ?? .none
        self.witnesses = witnesses
        self.isTrusted = isTrusted
    }

    /// The lines of a supervisor that is starting.
    ///
    /// - Parameter trustsEmptyHosts: whether a host without metadata needs no witness until contact with it is lost
    static func all(
        to hosts: [HostRecord], from directory: DataDirectory, _ metadata: MetadataStore, _ authority: LocalAuthority,
        trustsEmptyHosts: Bool
    ) throws -> [HostLine] {
        let (context, term) = (try context(authority), try RegionSetup.term(metadata))
        let start = try metadata.knowledge()
        func line(to host: HostRecord, witnesses: [HostLine] = []) -> HostLine {
            HostLine(
                host, context, from: directory, in: term, metadata: (metadata, start), witnesses: witnesses,
                isTrusted: trustsEmptyHosts)
        }
        return hosts.map { host in
            let others = hosts.filter { $0.zone != host.zone }
            return line(to: host, witnesses: others.map { line(to: $0) })
        }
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
        let invitation = directory.invitation(host.zone)
        guard let descriptor else {
            throw RegionError(
                "\(name) does not answer at \(address)",
                remedy:
                    "run `borealis host` there; the first time, copy \(invitation) there and pass it as the argument")
        }
        guard
            let socket = LineSocket(
                securing: descriptor, context, isServer: false, peer: Invitation.name(ofZone: host.zone),
                patienceSeconds: timeoutSeconds)
        else {
            throw RegionError(
                "\(name) does not answer at \(address): the TLS handshake failed",
                remedy: "check that the machine is responsive, that its clock is right, and that it was given "
                    + invitation)
        }
        return socket
    }

    /// Whether the host has passed the check of its metadata at any time in this run.
    var isConfirmed: Bool { check.withLock { $0 != .pending } }

    /// Whether it has since contact was last lost.
    var isCurrent: Bool { check.withLock { $0 == .passed } }

    /// Call when contact is lost: the host may come back wiped.
    func doubt() { check.withLock { if $0 == .passed { $0 = .passedBeforeLoss } } }

    /// Whether the host's metadata has changes that the supervisor's lacks, as after that was restored from a copy.
    /// - Throws: `Superseded` if the host follows another supervisor, or an error if it does not answer or cannot tell
    func isAhead() throws -> Bool {
        let before = check.withLock { $0 }
        guard before != .passed else { return false }
        let (isAhead, isEmpty) = try compare()
        if isAhead { return true }
        if isEmpty, before == .passedBeforeLoss || !isTrusted { try witnesses.forEach(hear) }
        check.withLock { $0 = .passed }
        return false
    }

    /// Asks the host for the version of its metadata.
    private func compare() throws -> (isAhead: Bool, isEmpty: Bool) {
        let request = AdminRequest(.host, order: .report)
        let copy = try AdminClient(self).send(request, timeoutSeconds: Self.reportSeconds).copy
        return (try copy.flatMap { try metadata?.supersedes($0) } == false, copy == nil)
    }

    /// A wiped machine has forgotten the terms and changes that only it and one other machine knew of.
    private func hear(_ witness: HostLine) throws {
        guard let isAhead = try? witness.compare().isAhead else {
            throw RegionError(
                "\(name) has no metadata, so \(witness.name) must confirm that this machine's is current",
                remedy: "start that host; if it is lost for good, restart with `borealis up --allow-data-loss`")
        }
        if isAhead { throw RegionError.isBehind(witness.host) }
    }

    /// - Parameter paths: of files in the supervisor's data directory
    /// - Throws: if they would replace newer state, which may be the only copy of a volume's key
    func parcel(of paths: [String]) throws -> Parcel {
        guard try !isAhead() else { throw RegionError.isBehind(host) }
        let number = parcels.add(1, ordering: .acquiringAndReleasing).newValue
        return try Parcel(paths, in: directory, stamp: Parcel.Stamp(start: start, number: number))
    }

    /// Adds the term, role and files that a host needs to a request.
    func addressed(_ request: AdminRequest, to role: String?) throws -> AdminRequest {
        var request = request
        request.term = term
        request.role = role
        if let adoption = request.adoption {
            let files = adoption.instance?.engine.identity?.files ?? []
            request.parcel = try parcel(of: [directory.keyring] + files)
        }
        return request
    }
}

extension RegionError {
    static func isBehind(_ host: HostRecord) -> RegionError {
        let role = RegionSetup.storageRole(ofZone: host.zone)
        return RegionError(
            "the host of zone \(host.zone) has newer metadata than this machine",
            remedy:
                "run `borealis down`; here, move metadata.sqlite, control.sqlite*, storage/*/*.sqlite, keys and "
                + "topics.json out of the data directory and keep them; then copy that host's "
                + "storage/\(role)/*.sqlite, keys and topics.json, if any, into the data directory. This gives up the "
                + "clusters, backtracks, keys and API changes that the host lacks, so take snapshots first if the "
                + "region is running")
    }
}
