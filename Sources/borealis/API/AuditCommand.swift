// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import ControlPlane
internal import Foundation
internal import Region

/// Reads the audit trail of the AWS API from its files, so it works even when the region is down.
struct AuditCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "audit",
        abstract: "Show the audit trail of AWS API calls, or verify its integrity.",
        discussion: """
            borealis audit --changes --since 2h
            borealis audit --resource shop --json | jq .requestParameters
            borealis audit verify
            """,
        subcommands: [List.self, Verify.self], defaultSubcommand: List.self)

    static func log(_ region: RegionOptions) throws -> AuditLog {
        AuditLog(directory: try region.recordsDirectory().audit)
    }

    struct List: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "list", abstract: "List the most recent calls, oldest first.")

        @OptionGroup var region: RegionOptions
        @Option(
            help: ArgumentHelp("The start time: 2026-12-20T14:03:00Z, or 10m for ten minutes ago.", valueName: "time"))
        var since: Moment?
        @Option(help: ArgumentHelp("The end time, in the same format.", valueName: "time")) var until: Moment?
        @Option(help: ArgumentHelp("The operation, such as DeleteDBCluster.", valueName: "name")) var name: String?
        @Option(help: ArgumentHelp("The caller: root, or the user of an access key.", valueName: "name"))
        var user: String?
        @Option(help: ArgumentHelp("The resource that the call acted on, such as a cluster.", valueName: "name"))
        var resource: String?
        @Flag(help: "Omit read-only calls.") var changes = false
        @Flag(help: "Show only calls that were denied or failed.") var errors = false
        @Option(help: ArgumentHelp("The maximum number of calls to show.", valueName: "number")) var last = 50
        @Flag(help: "Print the raw records in CloudTrail's JSON format, one per line.") var json = false

        func validate() throws {
            guard last > 0 else { throw ValidationError("--last \(last) is not a positive number") }
        }

        private var query: AuditQuery {
            var query = AuditQuery()
            query.start = since?.date
            query.end = until?.date
            query.attributes[.name] = name
            query.attributes[.user] = user
            query.attributes[.resourceName] = resource
            if changes { query.attributes[.readOnly] = "false" }
            query.hasError = errors
            return query
        }

        func run() throws {
            let events = try AuditCommand.log(region).newest(last, query).reversed()
            guard !json else {
                for event in events { print(event.json) }
                return
            }
            Terminal.table(
                ["TIME", "USER", "FROM", "CALL", "RESOURCE", "RESULT"],
                events.map { event in
                    [
                        event.eventTime, event.user ?? "-", event.sourceIPAddress, event.eventName,
                        event.resources.map(\.name).joined(separator: " "), event.errorCode ?? "ok",
                    ]
                })
        }
    }

    struct Verify: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "verify",
            abstract: "Check that no record was modified or removed.",
            discussion: """
                Each record contains the hash of the previous one. Anyone who can write to the files can rebuild the \
                whole chain, so store the printed hash elsewhere. Pass it to --hash later to verify that the trail is \
                unchanged up to that record.
                """)

        @OptionGroup var region: RegionOptions
        @Option(
            help: ArgumentHelp("A hash printed by an earlier check. Its record must still exist.", valueName: "hash"))
        var hash: String?
        @Flag(help: "Print JSON.") var json = false

        func run() throws {
            let log = try AuditCommand.log(region)
            let check = try log.check(for: hash)
            if json { try check.printJSON() }
            if let place = check.breaks.first {
                throw RegionError(
                    "the trail was changed at \(check.breaks.count) places, first before \(log.directory)/\(place)",
                    remedy: "compare with a copy")
            }
            guard check.hasHash != false else {
                throw RegionError(
                    "no record has the hash \(hash ?? "")",
                    remedy: "if it is not older than \(check.first ?? "that"), the trail was changed")
            }
            guard !json else { return }
            guard let first = check.first, let last = check.last, let hash = check.hash else {
                return print("there are no records yet")
            }
            print("\(check.records) records from \(first) to \(last) are intact\nhash: \(hash)")
        }
    }
}
