// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Foundation
internal import Region

struct Failover: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "failover",
        abstract: "Promote a reader to be its cluster's writer.",
        discussion: """
            The old writer flushes its data, shuts down and restarts as a reader. No acknowledged commit is lost. If a \
            writer fails, failover is automatic.
            """)

    @Argument(help: ArgumentHelp("The cluster, as with --cluster.", valueName: "cluster")) var named: String?
    @OptionGroup var common: ClusterTarget
    @Option(
        help: ArgumentHelp(
            """
            The reader to promote. Default: chosen by promotion tier, then largest class, then not lagging, then a \
            different zone, then name.
            """,
            valueName: "id"))
    var target: String?

    func validate() throws {
        guard let named, let other = common.cluster, named != other else { return }
        throw ValidationError("name one cluster, not both \(named) and \(other)")
    }

    func run() throws {
        var common = self.common
        common.cluster = named ?? common.cluster
        let found = try common.find()
        let reader = try target.map { try ClusterChoice.instance($0, in: [found]) }
        var request = FailoverRequest(of: found.id, to: reader, reason: "requested by the operator")
        request.isFromCommandLine = true
        let began = ContinuousClock.now
        let new = try common.send(.failover(request)).required(\.instance, "writer")
        let url = try common.wait(for: new, in: found.id) { cluster in
            cluster.writer?.id == new && cluster.status == .available ? cluster.shownURL : nil
        }
        let milliseconds = began.elapsed.inMilliseconds
        if common.json {
            return try Report(
                cluster: found.id, from: found.writer?.id, to: new, milliseconds: url == nil ? nil : milliseconds
            ).printJSON()
        }
        let (writer, name) = (found.label(ofInstance: new), found.label)
        guard let url else { return print("\(writer) is becoming the writer of \(name): see `borealis status`") }
        print("\(writer) is the writer of \(name) after \(milliseconds) ms, at the same address:")
        print("  \(ClientLine.text(for: url))")
    }

    private struct Report: Encodable {
        var cluster: String
        var from: String?
        var to: String
        var milliseconds: Int?
    }
}
