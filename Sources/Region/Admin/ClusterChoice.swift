// SPDX-License-Identifier: Apache-2.0

/// Which cluster or instance a command is about.
///
/// Each keeps its id when the API renames it. An operator may use either name, or both as `ID/API-NAME`.
package enum ClusterChoice {
    /// Returns the named cluster, or else the only one, or else `demo`.
    ///
    /// - Parameters:
    ///   - known: the clusters that run here
    ///   - leftDown: the names of those that `borealis up` was told not to run
    ///   - id: returns a cluster's name
    ///   - apiName: returns its name in the API, if that differs. Omit it unless an operator chose `named`.
    package static func find<Cluster>(
        _ named: String?, among known: [Cluster], leftDown: @autoclosure () throws -> [String] = [],
        _ id: (Cluster) -> String, apiName: (Cluster) -> String? = { _ in nil }
    ) throws -> Cluster {
        let wanted = named ?? (known.count == 1 ? id(known[0]) : RegionDefaults.cluster)
        if let found = try match(wanted, among: known, id, apiName: apiName) { return found }
        if let named, try leftDown().contains(named) {
            throw RegionError(
                "\(named) is not running because of --no-demo or --engine",
                remedy: "run `borealis down`, then `borealis up` without that option")
        }
        guard !known.isEmpty else {
            throw RegionError(
                "no cluster\(named.map { " \($0)" } ?? "") runs here", remedy: "start one with `borealis up`")
        }
        let names = known.map { label(id($0), apiName: apiName($0)) }.joined(separator: ", ")
        throw named.map { RegionError("no cluster \($0) runs here", remedy: "choose one of: \(names)") }
            ?? RegionError("several clusters run here", remedy: "name one with --cluster: \(names)")
    }

    /// Returns the cluster that has this name, if any.
    /// - Throws: if it is one cluster's id and another's name in the API
    package static func match<Cluster>(
        _ name: String, among known: [Cluster], _ id: (Cluster) -> String, apiName: (Cluster) -> String?
    ) throws -> Cluster? {
        try match(name, among: known, id, apiName: apiName, noun: "cluster", advice: "use --cluster")
    }

    /// Returns the id of the instance that has this name, or else the name itself.
    /// - Parameter apiNames: by id, for those that have another name in the API
    /// - Throws: if it is one instance's id and another's name in the API
    package static func instance(_ name: String, among ids: [String], apiNames: [String: String]) throws -> String {
        try match(name, among: ids, { $0 }, apiName: { apiNames[$0] }, noun: "instance", advice: "use") ?? name
    }

    /// Like the above, among the instances of these clusters.
    package static func instance(_ name: String, in clusters: [StatusReport.Cluster]) throws -> String {
        var apiNames: [String: String] = [:]
        for cluster in clusters { apiNames.merge(cluster.instanceAPINames ?? [:]) { $1 } }
        return try instance(name, among: clusters.flatMap { $0.instances ?? [] }, apiNames: apiNames)
    }

    private static func match<Item>(
        _ name: String, among known: [Item], _ id: (Item) -> String, apiName: (Item) -> String?, noun: String,
        advice: String
    ) throws -> Item? {
        let found = known.filter { isName(name, of: id($0), apiName: apiName($0)) }
        guard found.count > 1 else { return found.first }
        let choices = found.map { item -> String in
            let current = apiName(item) ?? id(item)
            return "\(label(id(item), apiName: current)) for the one now named \(current)"
        }
        throw RegionError(
            "\(name) means more than one \(noun) since a rename in the API",
            remedy: "\(advice) \(choices.joined(separator: ", or "))")
    }

    /// Whether a name is the id, the name in the API, or both as `ID/API-NAME`.
    static func isName(_ name: String, of id: String, apiName: String?) -> Bool {
        name == id || name == apiName || name == label(id, apiName: apiName ?? id)
    }

    /// How a cluster or an instance is shown to an operator.
    package static func label(_ id: String, apiName: String?) -> String { apiName.map { "\(id)/\($0)" } ?? id }
}
