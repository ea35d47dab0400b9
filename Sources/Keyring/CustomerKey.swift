// SPDX-License-Identifier: Apache-2.0

internal import Foundation

/// A customer-managed master key. The operations allowed in each state follow AWS:
/// <https://docs.aws.amazon.com/kms/latest/developerguide/key-state.html>.
struct CustomerKey: Codable, Sendable {
    static let tagsMax = 50
    static let aliasesMax = 50
    private static let rotationsOnDemandMax = 25

    private(set) var key: MasterKey
    var terms: KeyTerms

    init(_ key: MasterKey, _ terms: KeyTerms) {
        self.key = key
        self.terms = terms
    }

    var id: String { key.id }
    var facts: KeyFacts { KeyFacts(key, terms) }

    func hasName(_ name: String) -> Bool { id == name || terms.aliases.contains { $0.name == name } }

    /// Throws unless the key may be used to seal and open.
    func checkUsable() throws {
        try checkStays()
        guard terms.isEnabled else { throw KeyRefusal(.disabled, "\(id) is disabled") }
    }

    func checkStays() throws {
        guard terms.deletion == nil else { throw KeyRefusal(.wrongState, "\(id) is pending deletion") }
    }

    mutating func apply(_ change: KeyChange, now: Date) throws {
        switch change {
        case .enable:
            try checkStays()
            terms.isEnabled = true
        case .disable:
            try checkStays()
            terms.isEnabled = false
        case .delete(let days):
            try checkStays()
            terms.deletion = now + Self.seconds(days)
        case .keep:
            guard terms.deletion != nil else { throw KeyRefusal(.wrongState, "\(id) is not pending deletion") }
            terms.deletion = nil
            terms.isEnabled = false
        case .rotate(let days):
            try checkUsable()
            // Repeating the same setting does not postpone the next rotation.
            guard days != terms.rotationDays else { return }
            terms.rotationDays = days
            terms.nextRotation = days.map { now + Self.seconds($0) }
        case .describe(let text):
            try checkStays()
            terms.description = text
        case .tag(let tags):
            try checkStays()
            terms.tags.merge(tags) { $1 }
            guard terms.tags.count <= Self.tagsMax else {
                throw KeyRefusal(.tooMany, "a key can have at most \(Self.tagsMax) tags")
            }
        case .untag(let names):
            try checkStays()
            for name in names { terms.tags[name] = nil }
        case .setPolicy(let text): terms.policy = text
        }
    }

    mutating func rotateOnDemand(now: Date) throws {
        try checkUsable()
        guard key.versions.count(where: { $0.isOnDemand == true }) < Self.rotationsOnDemandMax else {
            throw KeyRefusal(.tooMany, "a key can be rotated on demand at most \(Self.rotationsOnDemandMax) times")
        }
        key.rotate(isOnDemand: true, now: now)
    }

    /// Creates a new version if one is due. A disabled key rotates once it is enabled again.
    ///
    /// - Returns: whether the key was rotated
    mutating func rotateIfDue(now: Date) -> Bool {
        guard let days = terms.rotationDays, let next = terms.nextRotation, next <= now, facts.state == .enabled else {
            return false
        }
        key.rotate(now: now)
        terms.nextRotation = now + Self.seconds(days)
        return true
    }

    func isExpired(now: Date) -> Bool { terms.deletion.map { $0 <= now } ?? false }

    private static func seconds(_ days: Int) -> TimeInterval { Double(days) * 86400 }
}
