// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import ControlPlane
internal import Foundation
internal import Glibc
internal import Keyring
internal import Logging
internal import Region

/// Prints a cluster's activity stream in human-readable form.
struct ActivityCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "activity", abstract: "Show client activity from a cluster's activity stream.",
        discussion: "borealis activity --cluster shop --since 1h --follow")

    @OptionGroup var region: RegionOptions
    @Option(help: ArgumentHelp("The cluster. Default: the only one, or demo.", valueName: "id")) var cluster: String?
    @Option(help: ArgumentHelp("The start time: 2026-12-20T14:03:00Z, or 10m for ten minutes ago.", valueName: "time"))
    var since: Moment?
    @Flag(help: "Keep printing new events until ^C.") var follow = false
    @Flag(help: "Print the events as Kinesis consumers receive them, one JSON object per line.") var json = false

    func run() throws {
        let found = try region.cluster(cluster)
        guard let resource = found.activityStream else {
            throw RegionError(
                "\(found.id) has no activity stream", remedy: "start one with `aws rds start-activity-stream`")
        }
        let store = StreamStore(directory: try region.recordsDirectory().streams, logger: Logger(label: "activity"))
        let stream = ActivityStream.name(ofCluster: resource)
        var next = try since.map { try store.number(at: $0.date, in: stream) } ?? 0
        while true {
            let page = try store.read(stream, from: next, count: 100)
            for record in page.records {
                let sealed = try JSONDecoder().decode(ActivityRecord.self, from: record.data)
                try show(sealed.contents(of: resource) { try open($0, $1) })
            }
            next = page.next
            guard page.records.isEmpty else { continue }
            guard follow else { return }
            fflush(nil)
            usleep(500_000)
        }
    }

    private func open(_ key: Data, _ context: [String: String]) throws -> Data {
        var request = AdminRequest(.keys)
        request.keys = .open(key, under: nil, context: context)
        let reply = try region.client.send(request)
        if let refusal = reply.refusal { throw RegionError("\(refusal)", remedy: "enable the stream's key") }
        return try reply.required(\.keys, "keys").data ?? Data()
    }

    private func show(_ contents: Data) throws {
        let record = try JSONSerialization.jsonObject(with: contents) as? [String: Any]
        for event in record?["databaseActivityEventList"] as? [[String: Any]] ?? [] {
            let type = event["type"] as? String
            if type == "gap" { Terminal.note("records are missing here: they came faster than they could be read") }
            guard type == "record" else { continue }
            guard !json else {
                let line = try JSONSerialization.data(
                    withJSONObject: event, options: [.sortedKeys, .withoutEscapingSlashes])
                print(String(decoding: line, as: UTF8.self))
                continue
            }
            func text(_ name: String) -> String { event[name] as? String ?? "" }
            let error = text("errorMessage").isEmpty ? "" : " -- \(text("errorMessage"))"
            let who = "\(text("dbUserName"))@\(text("remoteHost"))"
            let line =
                "\(text("logTime")) \(who) \(text("databaseName")) \(text("command")) \(text("commandText"))\(error)"
            print(Terminal.printable(line))
        }
    }
}
