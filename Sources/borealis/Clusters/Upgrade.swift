// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Foundation
internal import Region

struct Upgrade: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "upgrade",
        abstract: "Upgrade a PostgreSQL cluster to a newer major version, in place.",
        discussion: """
            borealis upgrade --cluster shop --to 17

            The region must have both versions: see --pg-bin in `borealis up --help`. The cluster is down while its \
            catalogs are converted. No table is copied, and addresses, passwords, settings and readers are unchanged. \
            If the upgrade fails, the cluster returns to its former version. To rehearse, upgrade a `borealis clone`.
            """)

    @OptionGroup var target: ClusterTarget
    @Option(help: ArgumentHelp("The new major version.", valueName: "version")) var to: Int

    func run() throws {
        let cluster = try target.find().id
        let id = UUID().uuidString.lowercased()
        _ = try target.send(.upgrade(cluster: cluster, majorVersion: to, id: id), timeoutSeconds: 3600)
        let now = try target.followUntilReady(cluster)
        if let upgrade = now?.upgrade, let failure = upgrade.failure {
            throw RegionError(
                "\(cluster) was not upgraded: \(failure)", remedy: "it runs version \(upgrade.from) again, unchanged")
        }
        if target.json { return try ["cluster": cluster, "version": "\(to)", "url": now?.url].printJSON() }
        print("\(cluster) \(now == nil ? "is being upgraded to" : "accepts connections with") PostgreSQL \(to)")
        print("next, run ANALYZE and update the extensions in each database")
        let name = target.cluster ?? cluster
        print("to revert and lose later writes, run `borealis backtrack --cluster \(name) --undo` within a day")
    }
}
