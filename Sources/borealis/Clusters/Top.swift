// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import ControlPlane
internal import Engines
internal import Foundation
internal import Region

/// Shows an instance's current load, without using the control plane.
struct Top: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "top",
        abstract: "Sample an instance for a few seconds and show what its sessions are doing.",
        discussion: """
            Load is the average number of sessions running a statement. A load above the number of CPUs means that \
            sessions are waiting. Performance Insights keeps the same data for weeks: see docs/api/monitoring.md.
            """)

    /// InnoDB refreshes its transaction list only after 0.1 s without a query for it.
    private static let looksASecond = 8
    private static let rowsMax = 10
    private static let barLength = 20
    private static let textLengthMax = 100

    @OptionGroup var region: RegionOptions
    @Option(help: ArgumentHelp("The cluster. Default: the only one, or demo.", valueName: "id")) var cluster: String?
    @Option(help: ArgumentHelp("The instance. Default: the cluster's writer.", valueName: "id")) var instance: String?
    @Option(help: "How long to sample.") var seconds = 5
    @Flag(help: "Print JSON.") var json = false

    private struct Report: Encodable {
        struct Row: Encodable {
            var name: String
            var load: Double
        }

        var instance: String
        var seconds: Int
        var load: Double
        var waitEvents: [Row]
        var statements: [Row]
        var users: [Row]
    }

    func validate() throws {
        guard (1...3600).contains(seconds) else { throw ValidationError("--seconds must be between 1 and 3600") }
    }

    func run() throws {
        let id = try chosen()
        if !json { Terminal.note("watching \(id) for \(seconds) s") }
        let load = try watch(id)
        func rows(_ dimension: LoadDimension) -> [Report.Row] {
            load.shares(by: [dimension]).prefix(Self.rowsMax).map {
                Report.Row(name: $0.values[0], load: load.average($0.total))
            }
        }
        let report = Report(
            instance: id, seconds: seconds, load: load.average(load.shares(by: []).first?.total ?? 0),
            waitEvents: rows(.waitEvent), statements: rows(.digest), users: rows(.user))
        if json { try report.printJSON() } else { show(report) }
    }

    private func chosen() throws -> String {
        guard let instance else {
            let found = try region.cluster(cluster)
            guard found.status != .paused else {
                throw RegionError("\(found.id) is paused, so it has no sessions", remedy: "connect to resume it")
            }
            guard let writer = found.writer, writer.pid != nil else {
                throw RegionError("\(found.id) has no running writer", remedy: "see `borealis status`")
            }
            return writer.id
        }
        let clusters = try cluster.map { [try region.cluster($0)] } ?? region.clusters()
        let id = try ClusterChoice.instance(instance, in: clusters)
        guard clusters.flatMap(\.members).contains(where: { $0.id == id && $0.pid != nil }) else {
            let place = cluster.map { " in \($0)" } ?? ""
            throw RegionError("no instance \(instance) is running\(place)", remedy: "see `borealis status`")
        }
        return id
    }

    private func watch(_ id: String) throws -> Load {
        var request = AdminRequest(.inspect, instance: id)
        request.question = .sessions
        var load = Load()
        let end = ContinuousClock.now + .seconds(seconds)
        while ContinuousClock.now < end {
            load.add(try region.client.send(request).required(\.facts?.sessions, "sessions"), at: 0)
            load.reduce()
            Thread.sleep(forTimeInterval: 1 / Double(Self.looksASecond))
        }
        return load
    }

    private func show(_ report: Report) {
        print("\(report.instance): \(String(format: "%.2f", report.load)) active sessions on average")
        guard report.load > 0 else { return }
        for (title, rows) in [
            ("WAIT EVENT", report.waitEvents), ("STATEMENT", report.statements), ("USER", report.users),
        ] {
            print()
            let cells = rows.map { row in
                let length = Int((Double(Self.barLength) * row.load / report.load).rounded())
                let bar = String(repeating: "█", count: length) + String(repeating: "·", count: Self.barLength - length)
                let text = row.name.isEmpty ? "-" : String(Terminal.printable(row.name).prefix(Self.textLengthMax))
                return [String(format: "%5.2f", row.load), bar, text]
            }
            Terminal.table([" LOAD", "", title], cells)
        }
    }
}
