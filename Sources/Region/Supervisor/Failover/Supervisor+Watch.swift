// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Glibc
internal import Logging
internal import Synchronization
internal import Threads

/// Monitoring the processes that run instances. Each reports its instances' status on every change and twice a second.
///
/// A process exit is detected immediately, because the stream ends. A frozen process is detected by its silence.
extension Supervisor {
    /// Watches one process until the region stops or the process's keeper is removed.
    func watchProcess(_ keeper: any RoleKeeper) {
        startThread("watch") { [self] in
            while !isEnding, isKept(keeper) {
                defer { usleep(10_000) }
                memory.withLock { $0.asked[keeper.role] = awake.now }
                guard keeper.pid != nil else { continue }
                _ = try? keeper.client.send(AdminRequest(.watch), timeoutSeconds: 3600) { [self] reply in
                    if let process = reply.process, isKept(keeper) { hear(process.instances, from: keeper) }
                }
                forgetReports(of: keeper)
            }
            memory.withLock { $0.asked[keeper.role] = nil }
        }
    }

    private func isKept(_ keeper: any RoleKeeper) -> Bool { keepers.contains { $0 === keeper } }

    func forgetReports(of keeper: any RoleKeeper) {
        let wasHeard = memory.withLock { memory in
            memory.heard[keeper.role]?.keeper == ObjectIdentifier(keeper)
                && memory.heard.removeValue(forKey: keeper.role) != nil
        }
        if wasHeard { clusterNews.signal() }
    }

    /// If no process has reported for this long, the machine or the supervisor itself was stalled.
    static let commonSilence = Duration.milliseconds(FailoverPolicy.silenceLimitMilliseconds / 2)

    private func hear(_ instances: [InstanceStatus], from keeper: any RoleKeeper) {
        memory.withLock { memory in
            if let last = memory.heard.values.lazy.map(\.at).max(), last.elapsed > Self.commonSilence {
                memory.woke = .now
            }
            memory.heard[keeper.role] = Heard(
                at: .now, awakeAt: awake.now, instances: instances, keeper: ObjectIdentifier(keeper))
            for instance in instances {
                memory.goneSince[instance.id] = nil
                if instance.phase == .available { memory.wasAvailable.insert(instance.id) }
            }
        }
        clusterNews.signal()
    }

    /// An instance's last reported status, and for how long the supervisor has been listening for the next.
    func heard(of id: String) -> (status: InstanceStatus, ago: Duration)? {
        memory.withLock { memory in
            for heard in memory.heard.values {
                if let status = heard.instances.first(where: { $0.id == id }) {
                    return (status, awake.now - heard.awakeAt)
                }
            }
            return nil
        }
    }

    /// Whether a zone's machine was lost before this supervisor began, and is not back.
    private func isLost(_ zone: String) -> Bool {
        guard let host = setup.host(ofZone: zone) else { return false }
        return host.address == nil || hosts[zone]?.contact == nil && (try? setup.absentZone()) == zone
    }

    func member(_ record: InstanceRecord) -> FailoverPolicy.Member {
        var sight = FailoverPolicy.Sight.away
        if record.isRunning {
            if let (status, ago) = heard(of: record.id) {
                sight = .seen(status, agoMilliseconds: ago.inMilliseconds)
            } else if isLost(record.zone) {
                sight = .lost
            } else {
                let (since, wasAvailable) = memory.withLock { memory in
                    let since = memory.goneSince[record.id] ?? .now
                    memory.goneSince[record.id] = since
                    return (since, memory.wasAvailable.contains(record.id))
                }
                sight = .gone(
                    forMilliseconds: since.elapsed.inMilliseconds, wasAvailable: wasAvailable)
            }
        }
        var member = FailoverPolicy.Member(
            id: record.id, zone: record.zone, tier: record.tier, memoryBytes: record.memoryBytes, sight: sight,
            disk: diskTrouble(inZone: record.zone))
        member.isDraining = draining.withLock { $0.contains(record.id) }
        return member
    }
}
