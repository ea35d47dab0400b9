// SPDX-License-Identifier: Apache-2.0

internal import AWSProtocol

/// Failovers, both requested and automatic.
///
/// The data plane numbers a cluster's failovers. A number above the recorded one means that a new failover has begun.
/// From then on, both kinds are handled alike.
extension Reconciler {
    /// A requested failover fails if it has not begun within this time.
    private static let beginSecondsMax: Int64 = 60

    /// Hands a failover that was asked for to the data plane, until that reports it.
    func failOver(_ cluster: ClusterRecord, _ found: ObservedCluster?) async throws {
        guard let request = cluster.failoverWish else { return }
        // Once the new failover number is observed, `follow` does the rest.
        guard (found?.failover?.number ?? 0) <= request.after else { return }
        let members = keeper.state.members(of: cluster.id)
        // The last instances need no successor.
        if members.allSatisfy({ $0.status == .deleting }) {
            return try await settle(cluster, .available) { $0.failoverWish = nil }
        }
        do {
            guard let found else { throw ControlError("\(cluster.id) is not running", remedy: "see `borealis status`") }
            // The data plane knows the readers' health, but may not have heard of a deletion, reboot or new tier yet.
            for member in members where member.status == .available {
                if let running = found.instance(member.planeID) { try await passOnTier(of: member, to: running) }
            }
            let avoided = Set(members.filter { $0.status != .available }.map(\.planeID))
            try await plane.failover(
                cluster: cluster.planeID, to: request.target, avoiding: avoided)
            crash.pass("failover-asked")
        } catch {
            guard Timestamp.now.seconds - request.asked.seconds > Self.beginSecondsMax else { throw error }
            try await settle(cluster, .available, .failoverFailed) { $0.failoverWish = nil }
        }
    }

    /// Whether a failover waits for a writer that cannot start. It must then be given up, because the reboot or
    /// deletion that would help is not carried out during one.
    func holdsUpFailover(_ writer: InstanceRecord, _ cluster: ClusterRecord, _ found: ObservedCluster?) -> Bool {
        if writer.status == .incompatibleParameters { return true }
        // A later request may replace that writer.
        guard let failover = found?.failover, !failover.isComplete, cluster.failoverWish?.after != failover.number,
            let running = found?.instance(writer.planeID), running.isFailing
        else { return false }
        return writer.status == .deleting || running.generation < writer.generation
    }

    func passOnTier(of instance: InstanceRecord, to running: ObservedCluster.Instance) async throws {
        guard running.promotionTier != instance.promotionTier else { return }
        try await plane.setPromotionTier(instance.promotionTier, of: instance.planeID)
    }
}

extension DesiredState {
    /// Records the latest failover's progress and emits events for any changes.
    mutating func noteFailover(of cluster: ClusterRecord, _ found: ObservedCluster, _ account: Account) {
        clusters[cluster.id]?.forgetFailovers(after: found.failover?.number ?? 0)
        guard let failover = found.failover, var record = clusters[cluster.id] else { return }
        let target = instance(inPlane: failover.to)
        let name = target?.id ?? failover.to
        if failover.number > record.failover?.number ?? 0 {
            record.failover = ClusterRecord.FailoverNote(number: failover.number, isComplete: false)
            let old = instance(inPlane: failover.from)
            note(
                .failoverStarted(to: name, crossesZones: old?.zone != target?.zone), cluster: record, account: account)
            if record.status == .available { record.status = .failingOver }
            // The old and new writers restart in their new roles. The other instances keep running.
            for member in members(of: record.id)
            where [failover.from, failover.to].contains(member.planeID) && member.status == .available {
                instances[member.id]?.status = .rebooting
            }
        }
        if failover.isComplete, record.failover?.isComplete == false {
            record.failover?.isComplete = true
            record.failoverWish = record.failoverWish?.remaining(after: failover)
            let success: EventKind = failover.from == failover.to ? .promotedAgain(name) : .failoverCompleted(to: name)
            // The data plane also ends a failover when its target is removed.
            let event: EventKind = found.instanceIDs.contains(failover.to) ? success : .failoverFailed
            note(event, cluster: record, account: account)
            if record.status == .failingOver, record.failoverWish == nil { record.status = .available }
        }
        clusters[cluster.id] = record
    }
}

extension ClusterRecord {
    /// Older metadata in the data plane never ends the later failovers, and uses their numbers again.
    fileprivate mutating func forgetFailovers(after number: Int) {
        guard failover?.number ?? 0 > number else { return }
        failover = FailoverNote(number: number, isComplete: true)
        failoverWish?.after = number
        if status == .failingOver, failoverWish == nil { status = .available }
    }
}

extension ClusterRecord.FailoverRequest {
    /// Nil if the failover has met the request. One that was made during it, or names a third instance, needs another.
    fileprivate func remaining(after failover: ObservedCluster.Failover) -> Self? {
        guard failover.number > after else { return self }
        guard let target, target != failover.from, target != failover.to else { return nil }
        return Self(target: target, after: failover.number, asked: .now)
    }
}
