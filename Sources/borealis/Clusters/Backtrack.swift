// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Foundation
internal import Region

struct Backtrack: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backtrack",
        abstract: "Rewind a cluster to an earlier time, in place.",
        discussion: """
            borealis backtrack --cluster shop --to 10m
            borealis backtrack --cluster shop --undo

            Everything written after that time is removed from the cluster. Addresses, passwords, settings and readers \
            are unchanged. The cluster stays available until the earlier state is ready, then restarts, which \
            disconnects all clients. For one day you can also move forward again: to any time before the backtrack, or \
            with --undo to the moment just before it.

            PostgreSQL loses its replication slots, disables its subscriptions and turns archive_mode off, because \
            they belong to the removed history.
            """)

    @OptionGroup var target: ClusterTarget
    @Option(
        help: ArgumentHelp(
            """
            The target time, such as 2026-12-20T14:03:00Z, or 10m for ten minutes ago (s, m, h, d). No later change is \
            included, and up to one second of earlier changes may be missing.
            """,
            valueName: "time"))
    var to: Moment?
    @Flag(help: "Return the cluster to its state before the last backtrack or upgrade.") var undo = false

    func validate() throws {
        guard (to != nil) != undo else { throw ValidationError("specify either --to or --undo") }
    }

    func run() throws {
        let cluster = try target.find().id
        let request = BacktrackRequest(id: UUID().uuidString.lowercased(), time: to?.date.timeIntervalSince1970)
        let found = try target.send(.backtrack(cluster: cluster, request: request), timeoutSeconds: 3600).required(
            \.backtrack, "backtrack")
        let now = try target.followUntilReady(cluster)
        let time = Date(timeIntervalSince1970: found.time).formatted(.iso8601)
        if target.json { return try ["cluster": cluster, "time": time, "url": now?.url].printJSON() }
        print("\(cluster) \(now == nil ? "is starting" : "accepts connections") as it was at \(time)")
        let name = target.cluster ?? cluster
        print("to revert, run `borealis backtrack --cluster \(name) --undo`")
    }
}
