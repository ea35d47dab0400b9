// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol
internal import Engines

/// Global clusters: a primary cluster, and secondary ones in other regions that replicate from it.
extension RDSService {
    static let globalClusterHandlers: [String: Handler] = [
        "CreateGlobalCluster": { try await $0.createGlobalCluster($1) },
        "DescribeGlobalClusters": { try $0.describeGlobalClusters($1) },
        "ModifyGlobalCluster": { try await $0.modifyGlobalCluster($1) },
        "DeleteGlobalCluster": { try await $0.deleteGlobalCluster($1) },
        "RemoveFromGlobalCluster": { try await $0.removeFromGlobalCluster($1) },
        "SwitchoverGlobalCluster": { try await $0.switchOver($1) },
        "FailoverGlobalCluster": { try await $0.failOverGlobalCluster($1) },
    ]

    // MARK: - Create

    private func createGlobalCluster(_ input: Input) async throws -> AWSValue {
        let name = try input.identifier("GlobalClusterIdentifier")
        let source = input.nonEmpty("SourceDBClusterIdentifier")
        if source != nil, let extra = ["Engine", "EngineVersion", "DatabaseName"].first(where: input.has) {
            throw AWSError.invalidCombination("\(extra) is inherited from the source cluster: omit it.")
        }
        try Self.checkEncrypted(input)
        let engine = try source.map { try cluster($0, in: state).engine } ?? .postgres
        let offer = try offer(input.string("Engine") ?? engine.awsName, version: input.string("EngineVersion"))
        let (tags, lifecycle) = (try input.tags(), try Self.lifecycle(input))
        let databaseName = try Self.databaseName(input, offer.kind)
        return try await update { state in
            guard state.globalCluster(named: name) == nil else {
                throw fault("GlobalClusterAlreadyExistsFault", "Global cluster \(name) already exists.")
            }
            guard state.globalClusters.values.count(where: { !$0.isDeleted }) < Quota.globalClusters else {
                throw fault(
                    "GlobalClusterQuotaExceededFault",
                    "The quota of \(Quota.globalClusters) global clusters is reached.")
            }
            var global = GlobalClusterRecord(
                id: ResourceID.make("cluster"), name: name, engine: offer.name, engineVersion: offer.version,
                databaseName: databaseName, isDeletionProtected: input.boolean("DeletionProtection") ?? false,
                tags: tags,
                term: GlobalClusterRecord.Term(number: 1, region: account.region))
            global.engineLifecycleSupport = lifecycle
            if let source {
                var record = try cluster(source, in: state)
                try checkAvailable(record)
                try checkAlone(record, in: state)
                (global.engine, global.engineVersion) = (record.engine.awsName, record.engineVersion)
                global.databaseName = record.databaseName
                try join(&record, &global)
                state.clusters[record.id] = record
            }
            try checkReplicates(global.engine)
            state.globalClusters[global.id] = global
            return ["GlobalCluster": describe(global, in: state)]
        }
    }

    private func checkReplicates(_ engine: String) throws {
        guard try !offer(engine, version: nil).isMySQL else {
            throw AWSError.invalidCombination("This region does not support global clusters with MySQL; use MariaDB.")
        }
    }

    private func join(_ record: inout ClusterRecord, _ global: inout GlobalClusterRecord) throws(AWSError) {
        do throws(GlobalRefusal) { try global.perform(.join(region: account.region, cluster: record.id)) } catch {
            throw fault(error.shape, error.message)
        }
        record.globalCluster = global.id
    }

    /// A global cluster's own version stands for any of that major version, since it does not follow the packages.
    func version(forNewCluster input: Input) throws -> String? {
        let version = input.string("EngineVersion")
        guard let name = input.nonEmpty("GlobalClusterIdentifier") else { return version }
        let global = try globalCluster(name, in: state)
        guard version == global.engineVersion, let offer = offers.first(where: { $0.name == global.engine })
        else { return version }
        return offer.kind.major(of: global.engineVersion)
    }

    /// The global cluster that a new cluster should join, if any.
    func globalCluster(for record: ClusterRecord, _ input: Input) throws -> GlobalClusterRecord? {
        guard let name = input.nonEmpty("GlobalClusterIdentifier") else { return nil }
        let global = try globalCluster(name, in: state)
        try checkReplicates(record.engine.awsName)
        guard global.engine == record.engine.awsName,
            record.engine.major(of: global.engineVersion) == record.engine.major(of: record.engineVersion)
        else {
            throw AWSError.invalidCombination(
                "Global cluster \(global.name) requires the engine \(global.engine) \(global.engineVersion).")
        }
        try checkRoom(for: record, in: state)
        let own = ["MasterUsername", "MasterUserPassword", "ManageMasterUserPassword", "DatabaseName"]
        if global.primary != nil, global.primary != account.region, let extra = own.first(where: input.has) {
            throw AWSError.invalidCombination("\(extra) is inherited from the primary cluster: omit it.")
        }
        return global
    }

    // MARK: - Describe

    func globalCluster(_ name: String, in state: DesiredState) throws(AWSError) -> GlobalClusterRecord {
        guard let found = state.globalCluster(named: bareName(name, .globalCluster)) else {
            throw fault("GlobalClusterNotFoundFault", "Global cluster \(name.prefix(200)) not found.")
        }
        return found
    }

    private func describeGlobalClusters(_ input: Input) throws -> AWSValue {
        let state = state
        var found = state.globalClusters.values.filter { !$0.isDeleted }
        if let name = input.nonEmpty("GlobalClusterIdentifier") {
            found = [try globalCluster(name, in: state)]
        }
        let filters = try Filters<GlobalClusterRecord>(
            input,
            [
                "region": { $0.members.map(\.region) },
                "db-cluster-id": { global in global.members.flatMap { [$0.cluster, arn($0)] } },
            ])
        return try Page(input).answer(found.filter(filters.admits), as: "GlobalClusters", key: \.name) {
            describe($0, in: state)
        }
    }

    private func arn(_ member: GlobalClusterRecord.Member) -> String {
        Account(id: account.id, region: member.region).arn(.cluster, member.cluster)
    }

    private func describe(_ global: GlobalClusterRecord, in state: DesiredState) -> AWSValue {
        let transition = global.transition
        let status = transition.map { $0.allowsDataLoss ? "failing-over" : "switching-over" } ?? "available"
        let readers = global.members.filter { $0.region != global.primary }.map(arn)
        var fields: [String: AWSValue] = [
            "GlobalClusterIdentifier": .string(global.name), "GlobalClusterResourceId": .string(global.id),
            "GlobalClusterArn": .string(account.arn(.globalCluster, global.name)),
            "Status": .string(global.isDeleted ? "deleting" : status), "Engine": .string(global.engine),
            "EngineVersion": .string(global.engineVersion), "StorageEncrypted": true,
            "DeletionProtection": .boolean(global.isDeletionProtected), "TagList": AWSValue(tags: global.tags),
            "GlobalClusterMembers": .list(
                global.members.map { member in
                    let isWriter = member.region == global.primary
                    let isCutOff = member.region == account.region && state.clusters[member.cluster]?.isCutOff == true
                    return [
                        "DBClusterArn": .string(arn(member)), "IsWriter": .boolean(isWriter),
                        "Readers": isWriter ? AWSValue(readers) : [], "GlobalWriteForwardingStatus": "disabled",
                        "SynchronizationStatus": isWriter || member.isConnected && !isCutOff
                            ? "connected" : "pending-resync",
                    ]
                }),
        ]
        if let name = global.databaseName { fields["DatabaseName"] = .string(name) }
        if let lifecycle = global.engineLifecycleSupport { fields["EngineLifecycleSupport"] = .string(lifecycle) }
        if let transition {
            let places = [("FromDbClusterArn", transition.from), ("ToDbClusterArn", transition.to)]
            var shown: [String: AWSValue] = [
                "Status": global.isHandingOver ? "pending" : "failing-over",
                "IsDataLossAllowed": .boolean(transition.allowsDataLoss),
            ]
            for (field, region) in places {
                if let member = global.member(in: region) { shown[field] = .string(arn(member)) }
            }
            fields["FailoverState"] = .structure(shown)
        }
        return .structure(fields)
    }

    // MARK: - Change

    /// Executes the request in the deciding region, which may be this one.
    func decide(_ request: GlobalRequest, about global: GlobalClusterRecord) async throws -> GlobalClusterRecord {
        guard let regions, global.decider != account.region else {
            return try await update { try decide(request, about: global, in: &$0) }
        }
        do { return try await regions.ask(request, of: global) } catch let refusal as GlobalRefusal {
            throw fault(refusal.shape, refusal.message)
        }
    }

    /// Carries out a request that this region decides.
    func decide(
        _ request: GlobalRequest, about global: GlobalClusterRecord, in state: inout DesiredState
    ) throws(AWSError) -> GlobalClusterRecord {
        let current = state.globalClusters[global.id] ?? global
        do throws(GlobalRefusal) {
            guard current.decider == account.region else {
                throw .state("The primary cluster of \(global.name) has changed: try again.")
            }
            return try state.perform(request, on: current)
        } catch { throw fault(error.shape, error.message) }
    }

    private func answer(_ request: GlobalRequest, about global: GlobalClusterRecord) async throws -> AWSValue {
        let changed = try await decide(request, about: global)
        return ["GlobalCluster": describe(changed, in: state)]
    }

    private func named(_ input: Input) throws -> GlobalClusterRecord {
        try globalCluster(input.required("GlobalClusterIdentifier"), in: state)
    }

    private func modifyGlobalCluster(_ input: Input) async throws -> AWSValue {
        let global = try named(input)
        // The engine need not be installed in this region.
        let engine: EngineKind = global.engine == EngineKind.postgres.awsName ? .postgres : .mariadb
        let major = engine.major(of: global.engineVersion)
        if let version = input.string("EngineVersion"), version != global.engineVersion, version != major {
            // Terraform retries for an hour and a half unless it finds these words.
            guard engine.major(of: version) != major else {
                throw AWSError.invalidValue("ModifyGlobalCluster doesn't support minor version upgrades.")
            }
            throw AWSError.invalidCombination(
                "EngineVersion cannot be changed: remove the members, upgrade the primary and add new secondaries.")
        }
        let name = try input.has("NewGlobalClusterIdentifier") ? input.identifier("NewGlobalClusterIdentifier") : nil
        return try await answer(
            .change(name: name, isDeletionProtected: input.boolean("DeletionProtection")), about: global)
    }

    private func deleteGlobalCluster(_ input: Input) async throws -> AWSValue {
        try await answer(.delete, about: named(input))
    }

    /// Looks up a member by ARN or name. A name refers to a cluster in this region.
    private func member(
        _ name: String, of global: GlobalClusterRecord
    ) throws(AWSError) -> GlobalClusterRecord.Member {
        let text = name.lowercased()
        let found =
            global.members.first { arn($0) == text }
            ?? global.members.first { $0.cluster == text && $0.region == account.region }
        guard let found else {
            throw fault("DBClusterNotFoundFault", "DBCluster \(name.prefix(200)) is not a member of \(global.name).")
        }
        return found
    }

    private func removeFromGlobalCluster(_ input: Input) async throws -> AWSValue {
        let global = try named(input)
        let name = try input.required("DbClusterIdentifier")
        // Terraform removes former members again, and goes on only if it finds these words.
        if name.hasPrefix("arn:"), !global.members.contains(where: { arn($0) == name.lowercased() }) {
            throw AWSError.invalidValue("DB cluster \(name.prefix(200)) is not found in global cluster \(global.name).")
        }
        let member = try member(name, of: global)
        return try await answer(.leave(region: member.region), about: global)
    }

    private func switchOver(_ input: Input) async throws -> AWSValue {
        let global = try named(input)
        let target = try member(input.required("TargetDbClusterIdentifier"), of: global)
        if target.region == account.region {
            try await checkKey(of: cluster(target.cluster, in: state))
            // The primary's region may not know yet, and would block writes until it gives up.
            if target.region != global.primary { try checkHasInstance(target.cluster, in: state) }
        }
        return try await answer(.switchOver(to: target.region), about: global)
    }

    private func checkHasInstance(_ cluster: String, in state: DesiredState) throws {
        guard state.clusters[cluster]?.status == .available,
            state.members(of: cluster).contains(where: { ![.deleting, .incompatibleParameters].contains($0.status) })
        else { throw invalidCluster("DB cluster \(cluster) has no available instance.") }
    }

    private func failOverGlobalCluster(_ input: Input) async throws -> AWSValue {
        let allowsLoss = input.boolean("AllowDataLoss") == true
        guard !allowsLoss || input.boolean("Switchover") != true else {
            throw AWSError.invalidCombination("AllowDataLoss and Switchover cannot be specified together.")
        }
        guard allowsLoss else { return try await switchOver(input) }
        let global = try named(input)
        let target = try member(input.required("TargetDbClusterIdentifier"), of: global)
        guard target.region == account.region else {
            throw fault(
                "InvalidGlobalClusterStateFault",
                "A failover that may lose data must be requested in the target's own region, \(target.region).")
        }
        // It could not start, and the old primary would discard its volume all the same.
        let successor = try cluster(target.cluster, in: state)
        try await checkKey(of: successor)
        // A reseed may have begun since the reconciler last looked.
        let observed = try await plane.observe()
        let found = observed[successor.planeID]
        let isDown = observed.clustersLeftDown.contains(successor.planeID) || found?.isStopped == true
        return try await update { state in
            guard var current = state.globalClusters[global.id], current.primary != account.region else {
                throw fault(
                    "InvalidGlobalClusterStateFault",
                    "\(target.cluster) is already the primary cluster of \(global.name).")
            }
            // It may have left since the check above.
            _ = try member(target.cluster, of: current)
            // A failover lists a detached cluster again if its region missed the removal.
            guard state.clusters[target.cluster]?.globalCluster == current.id else {
                throw invalidCluster("DB cluster \(target.cluster) is standalone: remove it from \(global.name).")
            }
            try checkHasInstance(target.cluster, in: state)
            guard !isDown else {
                throw invalidCluster("DB cluster \(target.cluster) is not running: see `borealis status`.")
            }
            let isFilled = found?.isFilled != false && state.clusters[target.cluster]?.isUnfilled != true
            guard isFilled || found?.hasFallback == true else {
                throw invalidCluster("DB cluster \(target.cluster) has no complete copy of the primary cluster.")
            }
            current.takeOver(in: account.region)
            state.globalClusters[current.id] = current
            return ["GlobalCluster": describe(current, in: state)]
        }
    }

    // MARK: - Restrictions on members

    /// A member of a global cluster cannot be stopped, renamed or deleted.
    func checkAlone(_ cluster: ClusterRecord, in state: DesiredState) throws(AWSError) {
        guard let global = state.globalCluster(listing: cluster, in: account.region) else { return }
        guard global.primary != account.region || global.members.count == 1 else {
            throw fault(
                "InvalidGlobalClusterStateFault",
                "\(cluster.id) is the primary cluster of \(global.name), which has other members: remove those first.")
        }
        throw invalidCluster(
            "\(cluster.id) is a member of global cluster \(global.name): remove it from the global cluster first."
        )
    }
}
