// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Glibc
internal import Logging
internal import StorageNode
internal import Synchronization

/// Making a host's machine that of the region, because the region's own is lost.
///
/// A host has all that this takes: a copy of what the region is, the key ring, the authority's key. What must not be is two supervisors:
/// `Succession` has the rules. Most zones are also what storage takes: without them there is nothing to take over.
struct TakeOver: Sendable {
    private static let claimSeconds = 5
    private static let pauseMicroseconds: UInt32 = 250_000

    /// A term that this machine has begun, with the word of most zones.
    struct Victory: Sendable {
        var attempt: TakeOver
        var term: Term

        func complete(logger: Logger) throws { try attempt.complete(term, logger: logger) }
    }

    /// The words that other machines have given, and why the rest has not.
    struct Answer {
        var words = 0
        var refusals: [String] = []
        /// Terms that somebody follows instead.
        var others: [Term] = []
    }

    private let directory: DataDirectory
    private let invitation: Invitation
    private let copies: MetadataCopies
    private let knowledge: Knowledge
    /// All zones but this machine's own, with the one whose machine has had the region.
    private let others: [HostRecord]

    /// - Throws: if this host cannot have the region, whatever others say
    init(in directory: DataDirectory, logger: Logger) throws {
        self.directory = directory
        invitation = try Invitation.load(directory.ownInvitation)
        copies = MetadataCopies(directory: directory, logger: logger)
        guard let copy = copies.newest(), access("\(directory.tls)/authority.key", F_OK) == 0 else {
            throw RegionError("this host was never told what its region is", remedy: "take over on another host")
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

    /// Asks the other machines for their word, all at once.
    func claim(_ term: Term, isOrdered: Bool) throws -> Answer {
        let context = try HostLine.context(LocalAuthority(directory: directory.tls))
        let claim = Succession.Claim(term, knowledge: knowledge, isOrdered: isOrdered)
        let answer = Mutex(Answer())
        others.forEachAtOnce { host in
            var request = AdminRequest(.host)
            request.order = .claim(claim)
            let line = HostLine(host, context, from: directory, in: nil)
            do {
                _ = try AdminClient(line).send(request, timeoutSeconds: Self.claimSeconds)
                answer.withLock { $0.words += 1 }
            } catch {
                answer.withLock { answer in
                    answer.refusals.append("\(line.name): \(error)")
                    if let error = error as? Superseded { answer.others.append(error.term) }
                }
            }
        }
        return answer.withLock { $0 }
    }

    /// Puts what the region is in its place. Repeatable; once it is done, the directory is the region's and no host's.
    ///
    /// The former supervisor's machine is expected to come back as a host: see `Retirement`.
    func complete(_ term: Term, logger: Logger) throws {
        _ = try copies.restore(hasControlState: true)
        let metadata = try MetadataStore(path: directory.metadata)
        let known = Set(try metadata.hosts().map(\.zone))
        try metadata.replace(hosts: others)
        try metadata.set(RegionSetup.absentSetting, to: others.map(\.zone).filter { !known.contains($0) }.joined())
        try metadata.set(RegionSetup.addressSetting, to: "\(invitation.address)")
        try metadata.set(RegionSetup.termSetting, to: try MetadataStore.text(term))
        guard unlink(directory.ownInvitation) == 0 else {
            throw RegionError("cannot remove \(directory.ownInvitation)", remedy: "run as its owner, and try again")
        }
        logger.notice("the region is taken over", metadata: ["term": "\(term.number)"])
    }

    /// The same on somebody's order, where no host runs. Repeatable, until the directory has a region.
    static func run(in directory: DataDirectory, logger: Logger) throws {
        let attempt = try TakeOver(in: directory, logger: logger)
        let allegiance = Allegiance(directory)
        let (zone, address) = (attempt.invitation.zone, "\(attempt.invitation.address)")
        var succession = Succession(zone: zone, address: address, term: allegiance.term)
        // A machine that has just gone may have been heard until a moment ago.
        let end = ContinuousClock.now + .milliseconds(Succession.presenceMilliseconds + 2000)
        while true {
            let term = succession.nextTerm
            let answer = try attempt.claim(term, isOrdered: true)
            for other in answer.others { succession.learn(of: other) }
            if succession.conclude(term, words: answer.words) {
                try allegiance.save(term)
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
    static func refused(_ answer: TakeOver.Answer) -> RegionError {
        RegionError(
            "the region stays where it is: \(answer.refusals.sorted().joined(separator: "; "))",
            remedy: "most of its machines have to answer, and its old supervisor must not")
    }
}
