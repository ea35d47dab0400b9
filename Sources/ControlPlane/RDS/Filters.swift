// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// `Filters`: each names a property and the values that it may have.
struct Filters<Item> {
    private var tests: [(Item) -> Bool] = []

    /// - Parameter properties: the supported filter names, each with a function that returns an item's values
    init(_ input: Input, _ properties: [String: (Item) -> [String]]) throws(AWSError) {
        for filter in input.structures("Filters") ?? [] {
            let name = filter.string("Name") ?? ""
            guard let property = properties[name] else {
                throw .invalidValue("Unrecognized filter name: \(name)")
            }
            let values = Set((filter.strings("Values") ?? []).map { $0.lowercased() })
            guard !values.isEmpty else { throw .invalidValue("Filter \(name) has no values.") }
            tests.append { item in property(item).contains { values.contains($0.lowercased()) } }
        }
    }

    func admits(_ item: Item) -> Bool { tests.allSatisfy { $0(item) } }
}

extension Input {
    /// For the operations that have a `Filters` member but, as on AWS, support no filter.
    func refuseFilters() throws(AWSError) { _ = try Filters<Never>(self, [:]) }
}
