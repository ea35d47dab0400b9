// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Engines
internal import Region

/// Options for a new cluster that a command creates from another cluster's data.
struct NewCluster: ParsableArguments {
    @Argument(help: "The new cluster's name.") var name: String
    @Option(help: ArgumentHelp("The new cluster's port. Default: the source cluster's port.", valueName: "port"))
    var port: Int?
    @Option(
        name: .customLong("set"),
        help: ArgumentHelp(
            "An engine setting that differs from the source cluster's. Repeatable. Remembered.", valueName: "name=value"
        ))
    var settings: [String] = []
    @Option(
        name: .customLong("unset"),
        help: ArgumentHelp("A setting of the source cluster to leave out. Repeatable.", valueName: "name"))
    var omitted: [String] = []

    private var firstInstance: String { "\(name)-1" }

    func validate() throws {
        guard InstanceRecord.isName(firstInstance) else {
            throw ValidationError(
                """
                `\(name)` is not a valid name: use up to 61 lower-case letters, digits and hyphens, starting with a \
                letter
                """)
        }
        try validatePort(port)
    }

    /// Creates the cluster, without an instance.
    func make(of data: RestoreRequest, _ target: ClusterTarget) throws {
        var request = ClusterRequest(name)
        request.port = port
        request.restore = data
        request.assignments = settings
        request.omitted = omitted
        request.isFromCommandLine = true
        _ = try target.send(.ensureCluster(request), timeoutSeconds: 3600)
    }

    func checkIsNew(_ target: ClusterTarget) throws {
        try target.region.directory.checkName(ofInstance: firstInstance, port: port ?? Int(UInt16.max))
        let clusters = try target.region.clusters()
        if let known = clusters.first(where: { $0.id == name }) {
            // An interrupted command may have created it without its instance.
            let finish = known.instances == [] ? ", or \(RegionError.firstInstanceRemedy(name))" : ""
            throw RegionError("cluster \(name) already exists", remedy: "choose another name\(finish)")
        }
        // The API would never adopt the new cluster, and `--cluster` would refuse the name for both.
        if let renamed = clusters.first(where: { $0.apiName == name }) {
            throw RegionError("\(name) is the name of \(renamed.id) in the API", remedy: "choose another name")
        }
        for cluster in clusters
        where cluster.members.contains(where: { $0.id == firstInstance })
            || cluster.instanceAPINames?.values.contains(firstInstance) == true
        {
            throw RegionError(
                "cluster \(cluster.id) already has an instance \(firstInstance)", remedy: "choose another name")
        }
    }

    /// Adds the cluster's first instance and prints where it accepts connections.
    ///
    /// - Parameter action: the verb for the status message, such as "restored"
    func start(_ target: ClusterTarget, action: String) throws {
        _ = try target.send(.ensureInstance(InstanceRequest(firstInstance, of: name)))
        let made = try target.follow(name) { () throws -> (StatusReport.Cluster?, String, hasFailed: Bool) in
            let cluster = try target.region.clusters().first { $0.id == name }
            guard let cluster else { throw RegionError("\(name) was removed", remedy: "run the command again") }
            let failsRecovery = cluster.status == .failed && cluster.reason?.contains(ExitReason.recovery) == true
            if !(settings + omitted).isEmpty, failsRecovery || cluster.writer?.keepsExiting == true {
                throw RegionError(
                    "\(name) does not start: \(cluster.progress)",
                    remedy: "if a setting is the cause, delete \(name) with the AWS API and correct the command")
            }
            let isServing = cluster.isReady && cluster.url != nil
            return (isServing ? cluster : nil, "\(name): \(cluster.progress)", cluster.hasFailed)
        }
        if target.json { return try ["cluster": name, "url": made?.url].printJSON() }
        guard let url = made?.shownURL else { return print("\(name) is being \(action): see `borealis status`") }
        print("\(name) accepts connections:\n  \(ClientLine.text(for: url))")
    }
}
