// SPDX-License-Identifier: Apache-2.0

/// Whose orders a host follows, to whom it gives its word, and when it tries to become the region's supervisor itself. A value without a
/// clock, a file or a network.
///
/// - *One supervisor a term.* A host follows one holder of a term's number, and never an older term. A new supervisor needs most zones to
///   follow its term, its own included. Two such majorities have a zone in common, so one number has one supervisor, and most zones refuse
///   whoever had the region before.
/// - *An attempt in vain changes nothing* for the host that makes it: it follows its own term last. So one that is cut off from the
///   supervisor alone leaves it where it is.
/// - *Nobody takes the region from a supervisor that lives*: a host that has heard it lately gives nobody its word.
/// - *One tries after the other*, in the order that the supervisor has told them. If two try at once all the same, one wins or none, and
///   the order tells them apart the next time.
package struct Succession: Sendable {
    /// A supervisor that has said nothing for so long may be replaced. It speaks at least once a second.
    package static let presenceMilliseconds = 5000
    /// Between the attempts of two hosts.
    package static let turnMilliseconds = 5000
    /// What a host allows on top after its own start, as after a power failure, and to a supervisor that has just been chosen.
    package static let graceMilliseconds = 30_000

    /// What a machine shows that wants to have the region.
    package struct Claim: Codable, Sendable {
        package var term: Term
        /// Its newest copy of the metadata.
        package var knowledge: Knowledge
        /// Whether somebody wants it so, who knows that the region was shut down.
        package var isOrdered: Bool

        package init(_ term: Term, knowledge: Knowledge, isOrdered: Bool) {
            self.term = term
            self.knowledge = knowledge
            self.isOrdered = isOrdered
        }
    }

    package enum Refusal: Error, Equatable {
        case supervisorIsHeard
        case knowsMore
        case regionIsShutDown
    }

    private let zone: String
    /// Of this machine, as the holder of its terms.
    private let address: String
    /// What the supervisor has said last.
    package var word: SupervisorWord
    /// The newest that it follows. Whoever is answered counts on it, so it has to be on disk before.
    package private(set) var term: Term?
    /// The highest number that it knows of, also where it follows nobody in that.
    private var highest: Int
    private var sinceHeard = 0
    /// For how long it has been waiting for a supervisor.
    private var waited = -Self.graceMilliseconds

    package init(zone: String, address: String, term: Term?, word: SupervisorWord = SupervisorWord()) {
        self.zone = zone
        self.address = address
        self.term = term
        self.word = word
        highest = term?.number ?? 0
    }

    /// Somebody gives orders in a term.
    package mutating func hear(_ term: Term) throws(Superseded) {
        try follow(term)
        (sinceHeard, waited) = (0, 0)
    }

    private mutating func follow(_ new: Term) throws(Superseded) {
        if let term, term != new, term.number >= new.number { throw Superseded(term: term) }
        term = new
        highest = max(highest, new.number)
    }

    /// Gives somebody this host's word, or says why not. Repeatable.
    ///
    /// - Parameter own: the newest copy of the metadata here
    /// - Throws: a `Refusal`, or `Superseded` if it follows somebody else in that term or a newer one
    package mutating func grant(_ claim: Claim, knowing own: Knowledge) throws {
        if claim.term == term { return }
        guard sinceHeard >= Self.presenceMilliseconds else { throw Refusal.supervisorIsHeard }
        guard claim.isOrdered || !word.isLast else { throw Refusal.regionIsShutDown }
        guard own <= claim.knowledge else { throw Refusal.knowsMore }
        try follow(claim.term)
        waited = -Self.graceMilliseconds
    }

    /// Time has passed in which this host could have heard a supervisor.
    ///
    /// - Returns: the term to ask the other hosts' words for, if it is time for that
    package mutating func pass(milliseconds: Int) -> Term? {
        sinceHeard += milliseconds
        waited += milliseconds
        guard !word.isLast, word.patienceSeconds > 0, let turn = word.successors.firstIndex(of: zone),
            waited >= word.patienceSeconds * 1000 + turn * Self.turnMilliseconds
        else { return nil }
        // The others have their turns in between.
        waited -= RegionDefaults.zones.count * Self.turnMilliseconds
        return nextTerm
    }

    /// The one that this machine would begin.
    package var nextTerm: Term { Term(number: highest + 1, holder: address) }

    /// Somebody follows a term that this host may not know.
    package mutating func learn(of other: Term) { highest = max(highest, other.number) }

    /// - Parameter words: how many other zones follow the term
    /// - Returns: whether this machine has the region. If so, that has to be on disk before anybody hears of it.
    package mutating func conclude(_ attempt: Term, words: Int) -> Bool {
        guard Self.isEnough(words) else { return false }
        // Another one may have had this host's word meanwhile.
        return (try? follow(attempt)) != nil
    }

    /// Whether a machine has most zones, its own included.
    package static func isEnough(_ words: Int) -> Bool { 2 * (1 + words) > RegionDefaults.zones.count }
}

extension Succession.Refusal: CustomStringConvertible {
    package var description: String {
        switch self {
        case .supervisorIsHeard: "it hears the region's supervisor, or did seconds ago"
        case .knowsMore: "it knows more of the region"
        case .regionIsShutDown: "the region was shut down"
        }
    }
}
