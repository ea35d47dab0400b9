// SPDX-License-Identifier: Apache-2.0

/// Decides which supervisor a host follows, which candidate it votes for, and when it tries to become the supervisor
/// itself. Uses no clock, file or network.
///
/// - *One supervisor per term.* A host follows only one holder of a term number, and never an older term. A new
///   supervisor needs a majority of zones, counting its own. Any two majorities share a zone, so each number has one
///   supervisor, and a majority refuses the previous supervisor.
/// - *A failed attempt changes nothing* for the candidate, which adopts its own term last. A host that is cut off only
///   from the supervisor therefore does not depose it.
/// - *A live supervisor is never replaced* unless it resigns. A host that has heard from it recently grants no vote.
/// - *Candidates take turns*, in the order set by the supervisor. If two still try at once, at most one wins, and the
///   order separates their next attempts.
package struct Succession: Sendable {
    /// A supervisor that has been silent for this long may be replaced. It sends a heartbeat at least once a second.
    package static let presenceMilliseconds = 5000
    /// The delay between the attempts of successive hosts.
    package static let turnMilliseconds = 5000
    /// Extra waiting time after the host's own start, as after a power failure, and after it votes for a new
    /// supervisor.
    package static let graceMilliseconds = 30_000

    /// A candidate's request for a vote.
    package struct Claim: Codable, Sendable {
        package var term: Term
        /// The version of the candidate's newest metadata copy.
        package var knowledge: Knowledge
        /// Whether an operator ordered the takeover, which is then allowed even if the region was shut down.
        package var isManual: Bool
        /// Whether that operator accepts the vote of a host that cannot tell whether the candidate is up to date.
        package var allowsDataLoss: Bool
        /// The `start` of the candidate's last heartbeat.
        package var start: Knowledge?

        package init(
            _ term: Term, knowledge: Knowledge, isManual: Bool, allowsDataLoss: Bool = false, start: Knowledge? = nil
        ) {
            self.term = term
            self.knowledge = knowledge
            self.isManual = isManual
            self.allowsDataLoss = allowsDataLoss
            self.start = start
        }
    }

    package enum Refusal: Error, Equatable {
        case supervisorIsHeard
        case knowsMore
        case knowsNothing
        case regionIsShutDown
    }

    private let zone: String
    /// This machine's address, which identifies it as the holder of a term.
    private let address: String
    /// The supervisor's last heartbeat.
    package var heartbeat: Heartbeat
    /// The newest term that this host follows. Peers rely on it, so it must be on disk before the host replies.
    package private(set) var term: Term?
    /// The highest term number seen, including terms that this host does not follow.
    private var highest: Int
    private var sinceHeard = 0
    /// How much longer the supervisor's resignation holds, unless it is repeated.
    private var resignation = 0
    /// How long this host has been waiting for a supervisor.
    private var waited = -Self.graceMilliseconds

    package init(zone: String, address: String, term: Term?, heartbeat: Heartbeat = Heartbeat()) {
        self.zone = zone
        self.address = address
        self.term = term
        self.heartbeat = heartbeat
        highest = term?.number ?? 0
    }

    /// Records a command from the supervisor of `term`.
    package mutating func hear(_ term: Term) throws(Superseded) {
        try follow(term)
        if resignation == 0 { (sinceHeard, waited) = (0, 0) }
    }

    /// Treats the current supervisor as silent for the next `presenceMilliseconds`, although its commands still arrive.
    package mutating func hearResignation() { resignation = Self.presenceMilliseconds }

    /// Records a term, without counting that as a sign of its supervisor's life.
    package mutating func follow(_ new: Term) throws(Superseded) {
        if let term, term != new, term.number >= new.number { throw Superseded(term: term) }
        if term != new { resignation = 0 }
        term = new
        highest = max(highest, new.number)
    }

    /// Grants this host's vote, or throws the reason for refusing. Idempotent.
    ///
    /// - Parameter own: the version of the newest local metadata copy
    /// - Throws: a `Refusal`, or `Superseded` if the host follows another holder in that term or a newer one
    package mutating func grant(_ claim: Claim, knowing own: Knowledge) throws {
        if claim.term == term { return }
        guard sinceHeard >= Self.presenceMilliseconds else { throw Refusal.supervisorIsHeard }
        // This machine may have been off when the region was started again.
        let isShutDown = heartbeat.isLast && claim.start ?? .none <= heartbeat.start ?? .none
        guard claim.isManual || !isShutDown else { throw Refusal.regionIsShutDown }
        try Self.checkLosesNothing(claim, knowing: own)
        try follow(claim.term)
        waited = -Self.graceMilliseconds
    }

    /// - Parameter own: as for `grant`; `none` also if the copy cannot be read
    /// - Throws: a `Refusal`, if this host may have acknowledged metadata that the claimant lacks
    package static func checkLosesNothing(_ claim: Claim, knowing own: Knowledge) throws {
        // A wiped machine has forgotten the changes that only it and the supervisor had.
        guard claim.allowsDataLoss || own != Knowledge.none else { throw Refusal.knowsNothing }
        guard own <= claim.knowledge else { throw Refusal.knowsMore }
    }

    /// Advances the time during which this host could have heard from a supervisor.
    ///
    /// - Returns: the term to request votes for, if an attempt is due
    package mutating func pass(milliseconds: Int) -> Term? {
        sinceHeard += milliseconds
        waited += milliseconds
        resignation = max(0, resignation - milliseconds)
        guard !heartbeat.isLast, heartbeat.patienceSeconds > 0, let turn = heartbeat.successors.firstIndex(of: zone),
            waited >= heartbeat.patienceSeconds * 1000 + turn * Self.turnMilliseconds
        else { return nil }
        // Leave time for the other hosts' turns before the next attempt.
        waited -= RegionDefaults.zones.count * Self.turnMilliseconds
        return nextTerm
    }

    /// The term that this machine would claim.
    package var nextTerm: Term { Term(number: highest + 1, holder: address) }

    /// Records a term that another machine follows.
    package mutating func learn(of other: Term) { highest = max(highest, other.number) }

    /// - Parameter votes: how many other zones voted for the term
    /// - Returns: whether this machine won. If so, the term must be on disk before it is announced.
    package mutating func conclude(_ attempt: Term, votes: Int) -> Bool {
        guard Self.isEnough(votes) else { return false }
        // This host may have voted for another candidate meanwhile.
        return (try? follow(attempt)) != nil
    }

    /// Whether the votes, plus the machine's own zone, form a majority of zones.
    package static func isEnough(_ votes: Int) -> Bool { 2 * (1 + votes) > RegionDefaults.zones.count }
}

extension Succession.Refusal: CustomStringConvertible {
    package var description: String {
        switch self {
        case .supervisorIsHeard: "it heard from the region's supervisor within the last few seconds"
        case .knowsMore: "it has newer region metadata"
        case .knowsNothing:
            "it has no region metadata that it can read, so a takeover may lose clusters and commits, and needs "
                + "`borealis up --take-over --allow-data-loss`"
        case .regionIsShutDown: "the region was shut down"
        }
    }
}
