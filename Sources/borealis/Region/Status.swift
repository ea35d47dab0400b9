// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Foundation
internal import Region
internal import StorageNode
internal import VolumeModel

struct Status: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "status",
        abstract: "Show clusters, storage nodes and processes.",
        discussion: """
            The --json format is stable for scripts: fields may be added, but existing ones never change.

            A node's SCL is the highest among its segments, of whichever volume. `borealis volume stat` shows the SCL \
            of each segment, and so whether a copy is behind.
            """)

    @OptionGroup var region: RegionOptions
    @Flag(help: "Print JSON.") var json = false
    @Flag(help: "Print metrics in the Prometheus text format.") var metrics = false
    @Flag(help: "Fail if a cluster that should run is unusable, or writes lack a quorum. No effect on a zone's host.")
    var check = false

    func validate() throws { if json, metrics { throw ValidationError("use either --json or --metrics") } }

    func run() throws {
        let report = try region.status()
        if json {
            try report.printJSON()
        } else if metrics {
            print(report.metrics, terminator: "")
        } else {
            show(report)
        }
        if check, report.host == nil { try report.checkIsUsable() }
    }

    private func show(_ report: StatusReport) {
        print("\(report.directory), layout \(report.layout), up \(Terminal.duration(report.uptimeSeconds))")
        if let supervisor = report.supervisor { showSupervisor(supervisor, report.host) }
        showWarnings(report)
        print()
        guard report.host == nil else { return showProcesses(report) }
        showClusters(report)
        for cluster in report.clusters { showWarnings(of: cluster, in: report) }
        if !report.clientLines.isEmpty { print() }
        for (cluster, lines) in report.clientLines {
            print("\(cluster):")
            for line in lines { print("  \(line)") }
        }
        if report.clusters.contains(where: { !$0.readers.isEmpty }) { showInstances(report) }
        print()
        showNodes(report)
        print()
        showProcesses(report)
    }

    private func showWarnings(_ report: StatusReport) {
        for fault in report.faults { warn("active fault: \(fault)") }
        for trouble in report.network?.troubles ?? [] { warn(trouble) }
        if let trouble = report.misrouting { warn(trouble) }
        for (zone, trouble) in (report.failedDisks ?? [:]).sorted(by: <) {
            warn("the disk of zone \(zone)'s machine has failed: \(trouble)")
        }
        for (role, trouble) in (report.staleCopies ?? [:]).sorted(by: <) {
            warn("the copy of the metadata at \(role) is out of date: \(trouble)")
        }
        if let trouble = report.backupCleanupTrouble { warn("backups cannot be expired or checked: \(trouble)") }
        if let damage = report.formerBackupDamage { warn("backups of a former volume are \(damage)") }
        if let expiry = report.authorityExpiry {
            warn(
                "the region's certificates expire at \(expiry): to renew them, run `borealis down` and `borealis up`, "
                    + "then give clients the new tls/authority.pem, and any hosts their new invitations")
        }
        let supervisor = report.processes.first { $0.role == "supervisor" }?.pid
        if let supervisor, Executable.differs(from: supervisor) {
            warn("the region is running another build of borealis: to switch, run `borealis down`, then `borealis up`")
        }
    }

    private func showWarnings(of cluster: StatusReport.Cluster, in report: StatusReport) {
        if let reason = cluster.reason { warn("  \(cluster.id): \(reason)") }
        if let copies = report.copiesUp(of: cluster), copies < Membership.copies {
            warn("  \(cluster.id): \(copies) of \(Membership.copies) copies are up")
        }
        if case let damaged = report.copiesDamaged(of: cluster), damaged > 0 {
            warn("  \(cluster.id): \(damaged) of \(Membership.copies) copies are damaged: see `borealis volume verify`")
        }
        if let trouble = cluster.backupTrouble { warn("  \(cluster.id) is not backed up: \(trouble)") }
        if let damage = cluster.backupDamage { warn("  backups of \(cluster.id) are \(damage)") }
        // Users who supply their own key expect all their data to be encrypted under it.
        for instance in cluster.members where cluster.masterKey != nil && instance.isCacheEncrypted == false {
            warn("  \(instance.id): its file system cannot encrypt its local cache (ext4: `tune2fs -O encrypt`)")
        }
        for trouble in cluster.machineTroubles ?? [] { warn("  \(cluster.id) is not reachable through \(trouble)") }
        for endpoint in cluster.endpoints ?? [] {
            if let reason = endpoint.reason, !endpoint.isListening { warn("  \(endpoint.id): \(reason)") }
        }
    }

    private func showClusters(_ report: StatusReport) {
        Terminal.table(
            ["CLUSTER", "ENGINE", "STATUS", "VDL", "EPOCH", "WRITER", "PID", "RESTARTS"],
            report.clusters.map { cluster -> [String] in
                let writer: String? = cluster.writer.map { cluster.label(ofInstance: $0.id) }
                return [
                    cluster.label, cluster.engine + (cluster.majorVersion.map { "-\($0)" } ?? ""),
                    cluster.status.rawValue,
                    Self.lsn(cluster.vdl), Self.text(cluster.epoch),
                    writer ?? "-", Self.text(cluster.writer?.pid), Self.text(cluster.writer?.restarts),
                ]
            })
    }

    private func showNodes(_ report: StatusReport) {
        Terminal.table(
            ["NODE", "AZ", "STATE", "SCL", "PID", ""],
            report.nodes.map {
                [$0.id, $0.az, $0.state.rawValue, Self.lsn($0.scl), Self.text($0.pid), $0.reason ?? ""]
            })
    }

    private func showSupervisor(_ address: String, _ host: StatusReport.Host?) {
        guard let host else { return print("the region's supervisor, at \(address)") }
        let silence = host.silentSeconds.map { $0 < 5 ? "" : ", silent for \(Terminal.duration($0))" }
        print(
            "the host of zone \(host.zone), whose region's supervisor is at \(address)\(silence ?? ", no contact yet")")
        if let trouble = host.trouble { warn("  this machine cannot take over as supervisor: \(trouble)") }
    }

    private func showProcesses(_ report: StatusReport) {
        Terminal.table(
            ["PROCESS", "STATE", "PID", "RESTARTS", "MEMORY", ""],
            report.processes.map { process in
                let memory = process.residentBytes.map { "\($0 >> 20) MB" } ?? "-"
                return [
                    process.machine.map { "\(process.role) on \($0)" } ?? process.role, process.state.rawValue,
                    Self.text(process.pid), "\(process.restarts)", memory,
                    process.reason ?? "",
                ]
            })
    }

    private func warn(_ text: String) { print(Terminal.paint(text, .yellow)) }

    private func showInstances(_ report: StatusReport) {
        print()
        var rows: [[String]] = []
        for cluster in report.clusters {
            if let writer = cluster.writer { rows.append(Self.row(writer, cluster, "writer")) }
            for reader in cluster.readers { rows.append(Self.row(reader, cluster, "reader")) }
        }
        Terminal.table(
            ["INSTANCE", "CLUSTER", "ROLE", "STATE", "AZ", "TIER", "LAG", "ADDRESS", "PID", ""], rows)
        for cluster in report.clusters {
            guard let failover = cluster.failover else { continue }
            let end = failover.isComplete ? failover.milliseconds.map { ", took \($0) ms" } ?? "" : ", under way"
            print("  \(cluster.id): last failover \(failover.from) to \(failover.to)\(end): \(failover.reason)")
        }
    }

    private static func row(_ instance: StatusReport.Instance, _ cluster: StatusReport.Cluster, _ role: String)
        -> [String]
    {
        let lag = instance.lagMs.map { "\($0) ms" } ?? "-"
        let name = cluster.label(ofInstance: instance.id)
        return [
            name, cluster.label, role, instance.state?.rawValue ?? "-", instance.az ?? "-", text(instance.tier), lag,
            instance.host ?? "-", text(instance.pid), instance.reason ?? "",
        ]
    }

    private static func lsn(_ value: UInt64?) -> String { value.map { "\(LSN($0))" } ?? "-" }
    private static func text(_ value: (some BinaryInteger)?) -> String { value.map { "\($0)" } ?? "-" }
}
