// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

package struct Tag: Codable, Equatable, Sendable {
    package var key: String
    package var value: String
}

/// A requested change to a resource's tags.
package struct TagChange: Codable, Sendable {
    static let tooMany = "A resource can have at most \(Quota.tagsPerResource) tags."

    var added: [Tag] = []
    var removed: Set<String> = []

    /// Removal always succeeds, since a snapshot may have inherited more tags than the quota allows.
    ///
    /// - Parameter refusal: makes the service's error for exceeding the quota from a message
    func applied<Refusal: Error>(to old: [Tag], or refusal: (String) -> Refusal) throws(Refusal) -> [Tag] {
        let tags = old.filter { !removed.contains($0.key) }.merging(added)
        guard added.isEmpty || tags.count <= Quota.tagsPerResource else { throw refusal(Self.tooMany) }
        return tags
    }
}

extension [Tag] {
    /// For a key in both lists, the new value wins.
    func merging(_ new: [Tag]) -> [Tag] { filter { tag in !new.contains { $0.key == tag.key } } + new }
}

extension AWSValue {
    init(tag: Tag) { self = ["Key": .string(tag.key), "Value": .string(tag.value)] }

    init(tags: [Tag]) { self = .list(tags.map(AWSValue.init(tag:))) }

    init(map tags: [Tag]) { self = .structure(Dictionary(tags.map { ($0.key, .string($0.value)) }) { $1 }) }
}
