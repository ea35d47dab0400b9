// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Foundation
internal import Region
internal import StorageNode
internal import Threads

struct BackupCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup", abstract: "List and verify backups, manage snapshots and restore clusters.",
        discussion: """
            Clusters are backed up continuously to the directory or bucket set with `borealis up --backups`. A restore \
            needs both the backups and the region's key ring, keys/keyring.json, so keep a copy of the key ring \
            elsewhere.
            """,
        subcommands: [List.self, Create.self, Delete.self, Restore.self, Verify.self], defaultSubcommand: List.self)

    static func report(_ region: RegionOptions, isFresh: Bool) throws -> BackupReport {
        var request = AdminRequest(.backups)
        request.isFresh = isFresh
        return try region.client.send(request, timeoutSeconds: 300).required(\.backups, "backups")
    }

    static func text(_ time: Double?) -> String {
        time.map { Date(timeIntervalSince1970: $0).formatted(.iso8601) } ?? "-"
    }

    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list",
            abstract: "List the backups and snapshots in the object store, including those of deleted clusters."
        )

        @OptionGroup var region: RegionOptions
        @Flag(help: "Print JSON.") var json = false

        func run() throws {
            let report = try BackupCommand.report(region, isFresh: true)
            if json { return try report.printJSON() }
            print("backups are in \(report.store)")
            for damage in report.damage ?? [] { print(damage.problem) }
            if report.clusters.isEmpty, report.snapshots.isEmpty, report.damage == nil {
                return print("there are no backups yet")
            }
            print()
            Terminal.table(
                ["CLUSTER", "EARLIEST", "LATEST", "SIZE", "VOLUME", ""],
                report.clusters.map { cluster in
                    let (earliest, latest) = Self.window(of: cluster)
                    let name = ClusterChoice.label(cluster.cluster, apiName: cluster.apiName)
                    return [
                        name, earliest, latest,
                        "\(cluster.bytes >> 20) MB", cluster.volume, Self.remark(cluster, among: report.clusters),
                    ]
                })
            guard !report.snapshots.isEmpty else { return }
            print()
            Terminal.table(
                ["SNAPSHOT", "CLUSTER", "STATE", "TIME", "SIZE", ""],
                report.snapshots.sorted { $0.name < $1.name }.map { snapshot in
                    [
                        snapshot.name, snapshot.cluster, snapshot.reason == nil ? snapshot.state.rawValue : "failed",
                        text(snapshot.time),
                        "\(snapshot.bytes >> 20) MB", snapshot.reason ?? "",
                    ]
                })
        }

        /// Both ends can be restored: they are rounded inwards, or exact if no whole second lies between them.
        private static func window(of cluster: BackupReport.Cluster) -> (earliest: String, latest: String) {
            let earliest = cluster.earliest?.rounded(.up)
            guard let latest = cluster.latest, (earliest ?? 0) > latest else {
                return (BackupCommand.text(earliest), BackupCommand.text(cluster.latest))
            }
            let exact = BackupReport.text(microseconds: UInt64(exactly: (latest * 1_000_000).rounded()) ?? 0)
            return (exact, exact)
        }

        private static func remark(_ cluster: BackupReport.Cluster, among all: [BackupReport.Cluster]) -> String {
            if let reason = cluster.reason { return reason }
            if !cluster.isLive {
                let isThere = all.contains { $0.isLive && $0.cluster == cluster.cluster }
                return isThere
                    ? "an earlier cluster of this name, or before a backtrack" : "the cluster no longer exists"
            }
            if cluster.days == 0 { return "for snapshots only" }
            return cluster.latest == nil ? "the first backup starts automatically" : ""
        }
    }

    struct Create: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "create",
            abstract: "Create a snapshot of a cluster. It is kept until you delete it.")

        @Argument(help: "The snapshot's name.") var name: String
        @OptionGroup var target: ClusterTarget

        func validate() throws { if name.isEmpty { throw ValidationError("the snapshot's name is empty") } }

        func run() throws {
            let cluster = try target.find()
            // Wait for a snapshot that is still being created, and retry one that failed.
            let known = try BackupCommand.report(target.region, isFresh: true).snapshots.first { $0.name == name }
            let taken = RegionError("snapshot \(name) already exists", remedy: "choose another name")
            guard known.map({ $0.state == .creating && $0.cluster == cluster.id }) ?? true else { throw taken }
            _ = try target.send(.ensureSnapshot(snapshot: name, cluster: cluster.id))
            let made = try target.follow("the snapshot \(name)") {
                () throws -> (BackupReport.Snapshot?, String, hasFailed: Bool) in
                let report = try BackupCommand.report(target.region, isFresh: false)
                guard let found = report.snapshots.first(where: { $0.name == name }) else {
                    throw RegionError("the snapshot \(name) was deleted", remedy: "create it again")
                }
                // A concurrent command may have used the name for another cluster.
                guard found.cluster == cluster.id else { throw taken }
                if let reason = found.reason {
                    throw RegionError("cannot create the snapshot: \(reason)", remedy: "fix the cause and try again")
                }
                let progress = report.clusters.first { $0.cluster == cluster.id }?.reason
                return (found.state == .available ? found : nil, progress ?? "\(cluster.id) is being backed up", false)
            }
            guard let made else {
                return target.json
                    ? try ["name": name, "state": "creating"].printJSON()
                    : print("\(name) is being created, unless the region stops first: see `borealis backup list`")
            }
            target.json ? try made.printJSON() : print("\(name) contains \(cluster.label) as of \(text(made.time))")
        }
    }

    struct Delete: ParsableCommand {
        static let configuration = CommandConfiguration(commandName: "delete", abstract: "Delete a snapshot.")

        @Argument(help: "The snapshot's name.") var name: String
        @OptionGroup var region: RegionOptions
        @Flag(help: "Print JSON.") var json = false

        func run() throws {
            let report = try BackupCommand.report(region, isFresh: true)
            guard report.snapshots.contains(where: { $0.name == name }) || report.damagedSnapshots.contains(name) else {
                throw RegionError("there is no snapshot \(name)", remedy: "see `borealis backup list`")
            }
            _ = try region.client.send(
                AdminRequest(.cluster, cluster: .removeSnapshot(snapshot: name)), timeoutSeconds: 300)
            json ? try ["deleted": name].printJSON() : print("\(name) was deleted")
        }
    }

    struct Restore: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "restore",
            abstract: "Restore a snapshot or a point in time to a new cluster.",
            discussion: """
                borealis backup restore yesterday --snapshot before-the-migration
                borealis backup restore rescue --cluster demo --time 2026-12-20T14:03:00Z
                borealis backup restore copy --cluster demo
                """)

        @OptionGroup var new: NewCluster
        @OptionGroup var target: ClusterTarget
        @Option(help: ArgumentHelp("The snapshot to restore.", valueName: "name")) var snapshot: String?
        @Option(
            help: ArgumentHelp(
                """
                The time to restore to, such as 2026-12-20T14:03:00Z, or 10m for ten minutes ago (s, m, h, d). No \
                later change is included, and up to one second of earlier changes may be missing. Default: now.
                """,
                valueName: "time"))
        var time: Moment?

        func validate() throws {
            if snapshot != nil, time != nil || target.cluster != nil {
                throw ValidationError("--snapshot cannot be used with --cluster or --time")
            }
        }

        func run() throws {
            try new.checkIsNew(target)
            let data = try request()
            let isThere = Latch()
            if let source = data.source, !target.json {
                Self.tellOfBackup(of: source, target.region.client, until: isThere)
            }
            // Data that is not yet in a backup is backed up first.
            try new.make(of: data, target)
            isThere.open()
            try new.start(target, action: "restored")
        }

        private func request() throws -> RestoreRequest {
            if let snapshot { return RestoreRequest(snapshot: snapshot) }
            let seconds = time?.date.timeIntervalSince1970
            guard let name = target.cluster else { return RestoreRequest(source: try target.find().id, time: seconds) }
            // Any other name may be that of a volume or of a deleted cluster.
            let live = try ClusterChoice.match(name, among: target.region.clusters(), \.id, apiName: \.apiName)
            var data = RestoreRequest(source: live?.id ?? name, time: seconds)
            data.isTyped = data.source == name
            return data
        }

        /// Reports the progress of the backup that the region takes before it replies.
        private static func tellOfBackup(of cluster: String, _ client: AdminClient, until isThere: Latch) {
            startThread("progress") {
                var last = ""
                while !isThere.wait(.seconds(1)) {
                    let report = try? client.send(AdminRequest(.backups), timeoutSeconds: 10).backups
                    let now = report?.clusters.first { $0.cluster == cluster }?.reason ?? ""
                    if now != last, !now.isEmpty { Terminal.note("\(cluster): \(now)") }
                    last = now
                }
            }
        }
    }
}
