// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Glibc
internal import Logging
internal import Synchronization
internal import Threads

/// Promotes a host to supervisor after the supervisor's machine is lost.
///
/// A host has everything needed: a copy of the region's state, the key ring and the authority's key. The rules in
/// `Succession` prevent two supervisors. Storage needs a majority of zones too, so without one there is nothing to take
/// over.
struct Election: Sendable {
    private static let claimSeconds = 5
    private static let pauseMicroseconds: UInt32 = 250_000

    /// A term that this machine has won with a majority of zones.
    struct Victory: Sendable {
        var attempt: Election
        var term: Term

        func complete(logger: Logger) throws { try attempt.complete(term, logger: logger) }
    }

    /// The votes granted by other machines, and the reasons for the refusals.
    struct Answer {
        var votes = 0
        var refusals: [String] = []
        /// Terms that other machines follow instead.
        var others: [Term] = []
    }

    private let directory: DataDirectory
    private let invitation: Invitation
    private let copies: MetadataCopies
    private let knowledge: Knowledge
    /// All zones except this machine's, including that of the former supervisor.
    private let others: [HostRecord]

    /// - Throws: if this host cannot become the supervisor, regardless of votes
    init(in directory: DataDirectory, logger: Logger) throws {
        self.directory = directory
        invitation = try Invitation.load(directory.ownInvitation)
        copies = MetadataCopies(directory: directory, logger: logger)
        guard let copy = copies.newest(), access("\(directory.tls)/authority.key", F_OK) == 0 else {
            throw RegionError("this host has never received the region's metadata", remedy: "take over on another host")
        }
        knowledge = copy.knowledge
        let metadata = try MetadataStore(path: copy.path, isReadOnly: true)
        let hosts = try metadata.hosts()
        let former = try RegionSetup.address(metadata)
        let zone = invitation.zone
        others = RegionDefaults.zones.filter { $0 != zone }.map { zone in
            hosts.first { $0.zone == zone } ?? HostRecord(zone: zone, address: former)
        }
    }

    /// Requests the other machines' votes in parallel. With a majority, it does not wait for the lost machine.
    ///
    /// - Parameter heartbeat: the last one that this host has received; nil if an operator ordered the takeover
    func claim(_ term: Term, after heartbeat: Heartbeat?, allowsDataLoss: Bool = false) throws -> Answer {
        let context = try HostLine.context(LocalAuthority(existingIn: directory.tls))
        let claim = Succession.Claim(
            term, knowledge: knowledge, isManual: heartbeat == nil, allowsDataLoss: allowsDataLoss,
            start: heartbeat?.start)
        let tally = Tally()
        for host in others {
            let line = HostLine(host, context, from: directory, in: nil)
            startThread("election") { tally.ask(line, for: claim) }
        }
        waitUntil {
            tally.answer.withLock { Succession.isEnough($0.votes) || $0.votes + $0.refusals.count == others.count }
        }
        return tally.answer.withLock { $0 }
    }

    private final class Tally: Sendable {
        let answer = Mutex(Answer())

        func ask(_ line: HostLine, for claim: Succession.Claim) {
            let request = AdminRequest(.host, order: .claim(claim))
            do {
                _ = try AdminClient(line).send(request, timeoutSeconds: claimSeconds)
                answer.withLock { $0.votes += 1 }
            } catch {
                answer.withLock { answer in
                    answer.refusals.append("\(line.name): \(error)")
                    if let error = error as? Superseded { answer.others.append(error.term) }
                }
            }
        }
    }

    /// Installs the copy of the region's state, which turns the host's directory into a supervisor's. Idempotent.
    ///
    /// The former supervisor's machine is expected to come back as a host: see `Retirement`.
    func complete(_ term: Term, logger: Logger) throws {
        _ = try copies.restore(replacesControlState: true)
        let metadata = try MetadataStore(path: directory.metadata)
        let known = Set(try metadata.hosts().map(\.zone))
        try metadata.replace(hosts: others)
        try metadata.set(RegionSetup.absentSetting, to: others.map(\.zone).filter { !known.contains($0) }.joined())
        try RegionSetup.moveNetwork(to: invitation.address, metadata)
        try metadata.set(RegionSetup.addressSetting, to: "\(invitation.address)")
        try metadata.set(RegionSetup.termSetting, to: try MetadataStore.text(term))
        guard unlink(directory.ownInvitation) == 0 else {
            throw RegionError("cannot remove \(directory.ownInvitation)", remedy: "run as its owner, and try again")
        }
        logger.notice("this machine has taken over the region", metadata: ["term": "\(term.number)"])
    }

    /// Takes over on an operator's command, with no host agent running. Can be retried until the directory holds a
    /// region.
    static func run(in directory: DataDirectory, allowsDataLoss: Bool, logger: Logger) throws {
        let attempt = try Election(in: directory, logger: logger)
        let termStore = TermStore(directory)
        let (zone, address) = (attempt.invitation.zone, "\(attempt.invitation.address)")
        var succession = Succession(zone: zone, address: address, term: try termStore.load())
        // Hosts refuse to vote for a few seconds after they last heard from the supervisor.
        let end = ContinuousClock.now + .milliseconds(Succession.presenceMilliseconds + 2000)
        while true {
            let term = succession.nextTerm
            let answer = try attempt.claim(term, after: nil, allowsDataLoss: allowsDataLoss)
            for other in answer.others { succession.learn(of: other) }
            if succession.conclude(term, votes: answer.votes) {
                try termStore.save(term)
                return try attempt.complete(term, logger: logger)
            }
            guard ContinuousClock.now < end else {
                throw RegionError.refused(answer)
            }
            usleep(pauseMicroseconds)
        }
    }
}

extension RegionError {
    static func refused(_ answer: Election.Answer) -> RegionError {
        RegionError(
            "the takeover was refused: \(answer.refusals.sorted().joined(separator: "; "))",
            remedy: "a majority of the region's machines must be reachable, and the old supervisor must not be")
    }
}
