// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// `Filters` of EC2's lists: each names a property and the values that it may have, in which `*` and `?` are wildcards.
struct EC2Filters<Item> {
    private var tests: [(Item) -> Bool] = []

    /// - Parameters:
    ///   - properties: the names that are understood, each with what an item has there
    ///   - tags: an item's, which every list is filtered by
    init(
        _ input: Input, _ properties: [String: (Item) -> [String]], tags: @escaping (Item) -> [Tag]
    ) throws(AWSError) {
        for filter in input.structures("Filters") ?? [] {
            let name = filter.string("Name") ?? ""
            guard let property = properties[name] ?? Self.tagProperty(name, tags) else {
                throw .invalidValue("The filter '\(name.prefix(100))' is invalid")
            }
            let patterns = (filter.strings("Values") ?? []).compactMap { IAMPattern(wildcards: $0) }
            tests.append { item in
                property(item).contains { value in patterns.contains { $0.matches(value, in: [:]) } }
            }
        }
    }

    /// `tag-key`, or `tag:KEY`.
    private static func tagProperty(_ name: String, _ tags: @escaping (Item) -> [Tag]) -> ((Item) -> [String])? {
        if name == "tag-key" { return { tags($0).map(\.key) } }
        guard name.hasPrefix("tag:") else { return nil }
        let key = String(name.dropFirst("tag:".count))
        return { item in tags(item).filter { $0.key == key }.map(\.value) }
    }

    func admits(_ item: Item) -> Bool { tests.allSatisfy { $0(item) } }
}
