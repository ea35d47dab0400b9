// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import ControlPlane
internal import Foundation
internal import Region

/// Reads cluster usage from the control plane's ledger, so it works even when the region is down.
struct UsageCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "usage", abstract: "Show each cluster's usage: instances, storage, reads and writes.",
        discussion: """
            borealis usage
            borealis usage --from 2026-11-01 --to 2026-11-30 --json

            Dates are in UTC. Usage is not counted while the control plane is down.
            """)

    @OptionGroup var region: RegionOptions
    @Option(help: ArgumentHelp("The first day. Default: the start of the month that contains --to.", valueName: "date"))
    var from: Day?
    @Option(help: ArgumentHelp("The last day. Default: today.", valueName: "date")) var to: Day?
    @Flag(help: "Print JSON.") var json = false

    /// `2026-11-30`
    struct Day: ExpressibleByArgument, CustomStringConvertible {
        private static let format = Date.ISO8601FormatStyle().year().month().day()

        let date: Date

        init(_ date: Date) { self.date = date }

        init?(argument: String) {
            guard let date = try? Date(argument, strategy: Self.format), date.formatted(Self.format) == argument else {
                return nil
            }
            self.date = date
        }

        var description: String { date.formatted(Self.format) }
        /// Days since 1970.
        var number: Int64 { Int64(date.timeIntervalSince1970) / 86_400 }
    }

    private struct Report: Encodable {
        var from: String
        var to: String
        var usage: [Usage]
    }

    func run() throws {
        let last = to ?? Day(.now)
        guard let first = from ?? Day(argument: "\(last.description.dropLast(2))01"), first.number <= last.number else {
            throw ValidationError("--from is after \(last)")
        }
        let directory = try region.recordsDirectory()
        guard directory.exists else {
            throw RegionError("there is no region in \(directory.path)", remedy: "specify its directory with --data")
        }
        let usage = try MetricStore.usage(in: first.number...last.number, from: directory.metrics)
        if json { return try Report(from: "\(first)", to: "\(last)", usage: usage).printJSON() }
        print(usage.isEmpty ? "nothing was used from \(first) to \(last)" : "\(first) to \(last)\n")
        Terminal.table(
            ["CLUSTER", "ITEM", "USED"],
            usage.map { [$0.cluster, $0.item, String(format: "%10.3f ", $0.amount) + $0.unit] })
    }
}
