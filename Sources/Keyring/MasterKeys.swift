// SPDX-License-Identifier: Apache-2.0

internal import Crypto
package import Foundation
internal import VolumeModel

/// The master keys of a region: its own, which is always there, and those that customers have made.
///
/// A value type: its owner modifies a copy and then stores it.
package struct MasterKeys: Sendable {
    static let ownPrefix = "mk-"
    /// AWS's name for the default key of RDS.
    static let ownAlias = "alias/aws/rds"
    private static let customersMax = 100

    private(set) var own: MasterKey
    /// In the order in which they were made.
    private(set) var customers: [CustomerKey] = []

    package init(now: Date) {
        let digits = MasterKey.random(bytes: 8).map(\.paddedHexadecimal).joined()
        own = MasterKey(id: Self.ownPrefix + digits, now: now)
    }

    func key(_ id: String) -> MasterKey? { id == own.id ? own : customers.first { $0.id == id }?.key }

    func material(of id: String, version: Int) throws -> SymmetricKey {
        guard let key = key(id) else { throw MasterKey.missing(id, version: version) }
        return try key.key(version)
    }

    /// Whether this set has every version of every key in `other`.
    func hasAll(of other: MasterKeys) -> Bool { Set(versions).isSuperset(of: other.versions) }

    private var versions: [Data] { ([own] + customers.map(\.key)).flatMap(\.versions).map(\.key) }

    // MARK: - Time

    mutating func rotateOwn(now: Date) -> Int {
        own.rotate(now: now)
        return own.current
    }

    /// Rotates the keys that are due and returns their ids.
    package mutating func rotateDue(now: Date) -> [String] {
        customers.indices.filter { customers[$0].rotateIfDue(now: now) }.map { customers[$0].id }
    }

    /// The keys whose waiting period is over.
    package func expired(now: Date) -> Set<String> { Set(customers.filter { $0.isExpired(now: now) }.map(\.id)) }

    /// Permanently removes expired keys, unless their deletion has since been cancelled.
    package mutating func remove(_ ids: Set<String>, now: Date) {
        customers.removeAll { ids.contains($0.id) && $0.isExpired(now: now) }
    }

    // MARK: - Orders

    /// - Throws: `KeyRefusal` for errors that the requester can correct
    package mutating func answer(_ command: KeyCommand, now: Date) throws -> KeyAnswer {
        switch command {
        case .describe(let name):
            guard let name else { return KeyAnswer(keys: [KeyFacts(own, nil)] + customers.map(\.facts)) }
            return KeyAnswer(keys: [try facts(of: name)])
        case .use(let name):
            if let place = try place(of: name) { try customers[place].checkUsable() }
            return KeyAnswer(keys: [try facts(of: name)])
        case .create(let description, let tags, let policy):
            guard customers.count < Self.customersMax else {
                throw KeyRefusal(.tooMany, "the limit of \(Self.customersMax) keys has been reached")
            }
            let key = MasterKey(id: UUID().uuidString.lowercased(), now: now)
            var made = CustomerKey(key, KeyTerms(description: description, tags: [:], policy: policy))
            try made.apply(.tag(tags), now: now)
            customers.append(made)
            return KeyAnswer(keys: [made.facts])
        case .change(let name, let change):
            let place = try managed(name)
            try customers[place].apply(change, now: now)
            return KeyAnswer(keys: [customers[place].facts])
        case .rotate(let name):
            let place = try managed(name)
            try customers[place].rotateOnDemand(now: now)
            return KeyAnswer(keys: [customers[place].facts])
        case .setAlias(let alias, let name, let isNew): return try setAlias(alias, of: name, isNew: isNew, now: now)
        case .removeAlias(let alias):
            guard removeAlias(alias) != nil else { throw Self.unknown(alias) }
            return KeyAnswer(keys: [])
        case .seal(let plain, let name, let context):
            let customer = customers[try managed(name)]
            try customer.checkUsable()
            return KeyAnswer(
                keys: [customer.facts], data: try KeyCiphertext.seal(plain, under: customer.key, context: context))
        case .open(let sealed, let name, let context): return try open(sealed, under: name, context: context)
        }
    }

    private static func unknown(_ name: String) -> KeyRefusal { KeyRefusal(.notFound, "\(name) is not found") }

    /// The index of a customer key. Nil for the region's own key.
    private func place(of name: String) throws -> Int? {
        if [own.id, Self.ownAlias].contains(name) { return nil }
        guard let place = customers.firstIndex(where: { $0.hasName(name) }) else { throw Self.unknown(name) }
        return place
    }

    /// The index of a customer key. Throws for the region's own key, which customers cannot manage or seal under.
    private func managed(_ name: String) throws -> Int {
        guard let place = try place(of: name) else {
            throw KeyRefusal(.denied, "\(name) is the region's own key and cannot be managed or used directly")
        }
        return place
    }

    private func facts(of name: String) throws -> KeyFacts {
        try place(of: name).map { customers[$0].facts } ?? KeyFacts(own, nil)
    }

    private mutating func setAlias(_ alias: String, of name: String, isNew: Bool, now: Date) throws -> KeyAnswer {
        let place = try managed(name)
        try customers[place].checkStays()
        let old = removeAlias(alias)
        guard isNew || old != nil else { throw Self.unknown(alias) }
        guard !isNew || old == nil else { throw KeyRefusal(.exists, "the alias \(alias) already exists") }
        guard customers[place].terms.aliases.count < CustomerKey.aliasesMax else {
            throw KeyRefusal(.tooMany, "a key can have at most \(CustomerKey.aliasesMax) aliases")
        }
        customers[place].terms.aliases.append(KeyAlias(name: alias, created: old?.created ?? now, changed: now))
        return KeyAnswer(keys: [customers[place].facts])
    }

    /// Returns the removed alias, if it existed.
    private mutating func removeAlias(_ name: String) -> KeyAlias? {
        for place in customers.indices {
            guard let index = customers[place].terms.aliases.firstIndex(where: { $0.name == name }) else { continue }
            return customers[place].terms.aliases.remove(at: index)
        }
        return nil
    }

    private func open(_ bytes: Data, under name: String?, context: [String: String]) throws -> KeyAnswer {
        guard let sealed = KeyCiphertext(bytes) else {
            throw KeyRefusal(.wrongText, "the ciphertext is damaged or was not created by this service")
        }
        guard try name.map({ try facts(of: $0).id == sealed.key }) ?? true else {
            throw KeyRefusal(.wrongKey, "the ciphertext was not encrypted under \(name ?? "")")
        }
        let customer = customers[try managed(sealed.key)]
        try customer.checkUsable()
        // The id is not authenticated. As an alias, it could have meant another key when the call was authorized.
        guard customer.facts.id == sealed.key, let plain = sealed.open(under: customer.key, context: context) else {
            throw KeyRefusal(.wrongText, "the ciphertext is damaged or the encryption context does not match")
        }
        return KeyAnswer(keys: [customer.facts], data: plain)
    }
}

/// Without customer keys, the file uses format 1, which older programs can read. It holds the region's own key:
/// `{"format", "id", "current", "versions": [{"version", "created", "key"}]}`.
/// Format 2 adds `customers`, each with a key of the same shape and its `terms`.
extension MasterKeys: Codable {
    static let format = 2

    private enum Field: String, CodingKey { case format, customers }

    package init(from decoder: any Decoder) throws {
        own = try MasterKey(from: decoder)
        let fields = try decoder.container(keyedBy: Field.self)
        customers = try fields.decodeIfPresent([CustomerKey].self, forKey: .customers) ?? []
    }

    package func encode(to encoder: any Encoder) throws {
        try own.encode(to: encoder)
        var fields = encoder.container(keyedBy: Field.self)
        try fields.encode(customers.isEmpty ? 1 : Self.format, forKey: .format)
        if !customers.isEmpty { try fields.encode(customers, forKey: .customers) }
    }
}
