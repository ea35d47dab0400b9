// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import ControlPlane
internal import Engines
internal import Foundation
internal import Region

struct Instance: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "instance",
        abstract: "Add readers to a cluster, or remove instances.",
        subcommands: [Add.self, Remove.self, InstanceRole.self], defaultSubcommand: InstanceRole.self)
}

extension Instance {
    struct Add: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Add a reader to a cluster, or in a region without the API its first instance.",
            discussion:
                "Readers share the cluster's volume, so the cost of adding one does not depend on the volume's size.")

        @Argument(help: "The instance's name. Default: the cluster's name plus the next free number.") var id: String?
        @OptionGroup var target: ClusterTarget
        @Option(
            help: ArgumentHelp(
                "a, b or c. Default: the zone with the fewest of the cluster's instances.", valueName: "zone"))
        var az: String?
        @Option(help: ArgumentHelp("The promotion tier: 0 is promoted first, 15 last.", valueName: "number"))
        var tier = 1
        @Option(
            name: .customLong("class"),
            help: ArgumentHelp(
                """
                The DB instance class, such as db.r6g.large. It determines memory settings and the promotion order \
                within a tier. Default: the cluster's settings, or the writer's if the API has started an instance.
                """,
                valueName: "name"))
        var instanceClass: String?
        @Option(
            name: .customLong("set"),
            help: ArgumentHelp("An engine setting for this instance. Repeatable. Remembered.", valueName: "name=value"))
        var settings: [String] = []

        func validate() throws {
            guard (0...15).contains(tier) else { throw ValidationError("--tier \(tier) is not between 0 and 15") }
            if let instanceClass, InstanceClass.named(instanceClass) == nil {
                throw ValidationError(
                    "there is no class \(instanceClass): `aws rds describe-orderable-db-instance-options` lists them")
            }
        }

        func run() throws {
            let report = try target.region.supervisorStatus()
            let cluster = try report.cluster(typed: target.cluster)
            // A reader gets its cluster's parameters from the writer. Otherwise only the API has them.
            if cluster.instances == [], report.processes.contains(where: { $0.role == ControlConfiguration.role }) {
                throw RegionError(
                    "\(cluster.label) has no instance, and one added this way would ignore its parameter group",
                    remedy: "use `aws rds create-db-instance`")
            }
            let name = id ?? Self.freeName(in: cluster, among: report.clusters)
            guard cluster.instances?.contains(name) != true else {
                throw RegionError("\(cluster.id) already has an instance \(name)", remedy: "choose another name")
            }
            // The API would never adopt the new instance, and commands would refuse the name for both.
            if case let other = try ClusterChoice.instance(name, in: report.clusters), other != name {
                throw RegionError("\(name) is the name of \(other) in the API", remedy: "choose another name")
            }
            var request = InstanceRequest(name, of: cluster.id)
            request.mustBeNew = true
            request.zone = az
            request.tier = tier
            let named = try Dictionary(
                settings.map { text in
                    let (name, value) = try cluster.parseSetting(text)
                    return (name, value)
                }, uniquingKeysWith: { $1 })
            let ofClass = instanceClass.flatMap(InstanceClass.named)
            request.instanceClass = instanceClass
            request.memoryBytes = ofClass?.memoryBytes
            request.settings = (EngineKind(rawValue: cluster.engine).flatMap { ofClass?.settings(for: $0) } ?? [:])
                .merging(named) { $1 }
            if cluster.engine == "mariadb", cluster.instances?.count == 1, !target.json {
                Terminal.note("the writer restarts for a second or two if its binlog is off: readers need it")
            }
            let began = ContinuousClock.now
            _ = try target.send(.ensureInstance(request))
            let found = try target.wait(for: name, in: cluster.id) { cluster -> StatusReport.Instance? in
                guard let added = cluster.members.first(where: { $0.id == name }) else { return nil }
                if added.state == .available { return added }
                guard !settings.isEmpty, added.keepsExiting else { return nil }
                throw RegionError(
                    "\(name) does not start: \(added.reason ?? "see its log")",
                    remedy: "run `borealis instance remove \(name)`, and add it with a corrected --set")
            }
            let milliseconds = began.elapsed.inMilliseconds
            if target.json {
                return try Report(id: name, url: found?.url, milliseconds: found == nil ? nil : milliseconds)
                    .printJSON()
            }
            guard let found else { return print("\(name) is being created: see `borealis status`") }
            print("\(name) accepts connections after \(milliseconds) ms:\n  \(ClientLine.text(for: found.url))")
        }

        private struct Report: Encodable {
            var id: String
            var url: String?
            var milliseconds: Int?
        }

        private static func freeName(in cluster: StatusReport.Cluster, among all: [StatusReport.Cluster]) -> String {
            let taken = Set(all.flatMap { ($0.instances ?? []) + ($0.instanceAPINames ?? [:]).values })
            var number = 1
            while taken.contains("\(cluster.id)-\(number)") { number += 1 }
            return "\(cluster.id)-\(number)"
        }
    }

    struct Remove: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "remove",
            abstract: "Remove an instance. If it is the writer, the cluster first fails over to a reader.")

        @Argument(help: ArgumentHelp("The instance's name.", valueName: "id")) var name: String
        @OptionGroup var target: ClusterTarget

        func run() throws {
            let clusters = try target.region.clusters()
            let id = try ClusterChoice.instance(name, in: clusters)
            func hasIt(_ cluster: StatusReport.Cluster) -> Bool { cluster.instances?.contains(id) == true }
            guard let cluster = clusters.first(where: hasIt) else {
                throw RegionError("there is no instance \(id)", remedy: "see `borealis status`")
            }
            if let named = target.cluster,
                try ClusterChoice.match(named, among: clusters, \.id, apiName: \.apiName)?.id != cluster.id
            {
                throw RegionError("\(id) belongs to \(cluster.label), not to \(named)", remedy: "see `borealis status`")
            }
            guard cluster.instances?.count ?? 0 > 1 else {
                throw RegionError(
                    "\(id) is the only instance of \(cluster.id)",
                    remedy: "add another one first; `aws rds delete-db-instance` and `delete-db-cluster` remove both")
            }
            // A reader that is being removed cannot take over.
            if cluster.writer?.id == id, cluster.readers.allSatisfy({ $0.state == .stopped || $0.state == .stopping }) {
                throw RegionError(
                    "\(id) is the only running instance of \(cluster.id)", remedy: "add another one first")
            }
            guard cluster.activityStream == nil else {
                let apiName = cluster.instanceAPINames?[id] ?? id
                throw RegionError(
                    "\(cluster.label) has an activity stream, and \(id) may hold undelivered records",
                    remedy: "use `aws rds delete-db-instance --db-instance-identifier \(apiName)`, which waits for them"
                )
            }
            // Removal takes several steps. Repeat the command until the last one is done.
            let end = ContinuousClock.now + .seconds(max(target.timeout, 1))
            let pacer = StatusPacer()
            repeat {
                _ = try target.send(.removeInstance(instance: id, awaitsActivity: false))
                if try !target.region.clusters().contains(where: hasIt) {
                    return target.json ? try ["removed": id].printJSON() : print("\(id) was removed")
                }
                pacer.pause()
            } while ContinuousClock.now < end
            throw RegionError("\(id) is still stopping", remedy: "run the command again")
        }
    }
}
