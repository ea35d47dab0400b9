// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// The `Filters` of EC2 list calls. Each names a property and its accepted values, in which `*` and `?` are wildcards.
struct EC2Filters<Item> {
    private var tests: [(Item) -> Bool] = []

    /// - Parameters:
    ///   - properties: the supported filter names, each with an accessor for an item's values
    ///   - tags: returns an item's tags; every list supports tag filters
    init(
        _ input: Input, _ properties: [String: (Item) -> [String]], tags: @escaping (Item) -> [Tag]
    ) throws(AWSError) {
        // AWS's limit, for all filters together.
        var valuesLeft = 200
        for filter in try input.structures("Filters", countMax: 50) {
            let name = filter.string("Name") ?? ""
            guard let property = properties[name] ?? Self.tagProperty(name, tags) else {
                throw .invalidValue("The filter '\(name.prefix(100))' is invalid")
            }
            let values = filter.strings("Values") ?? []
            valuesLeft -= values.count
            guard valuesLeft >= 0 else { throw AWSError("FilterLimitExceeded", "Specify at most 200 filter values.") }
            try filter.limit(["Values": 256])
            let patterns = values.compactMap { IAMPattern(wildcards: $0) }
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
