// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Locks
internal import QuorumCore
internal import StorageNode
internal import Synchronization
internal import VolumeModel

/// What the driver reports about itself, including why commits wait.
extension VolumeDriver {
    /// How long the pump may be in the transport before the status blames the disks.
    private static let diskStallNanoseconds: Int64 = 2_000_000_000

    /// - Parameter isBrief: without the protection groups' members, of which a large volume has very many
    package func status(isBrief: Bool = false) -> DriverStatus {
        core.withLock { core in
            let known = isBrief ? nil : core.writer
            let counters = core.ring?.counters
            let end = core.writer?.end ?? core.vdl
            let now = bx_monotonic_ns()
            let takeover = core.phase == .recovering ? core.takeoverProgress : nil
            let waiting = core.failure ?? core.quorumStall(now: now) ?? diskStall(now: now) ?? takeover
            return DriverStatus(
                state: core.phase, waiting: waiting, vdl: core.vdl.value, end: end.value,
                epoch: core.epoch.value, groups: core.writer?.openGroups.count ?? 0,
                records: core.builder?.records ?? 0,
                batches: core.counters.batches, logBytes: core.counters.logBytes,
                shippedBytes: core.counters.shippedBytes, syncs: counters?.syncs ?? 0,
                engineWrites: counters?.writes ?? 0,
                engineWriteBytes: counters?.writeBytes ?? 0, fetches: core.counters.fetches,
                fetchedBytes: core.counters.fetchedBytes, ringWakes: counters?.wakes ?? 0,
                evictedBytes: core.counters.evictedBytes, prefetchedBytes: core.counters.prefetchedBytes,
                hintedBytes: core.counters.hintedBytes,
                members: known.map { writer in
                    writer.openGroups.compactMap { group in
                        writer.membershipInForce(of: group).map { GroupMembers(group: group, $0) }
                    }
                })
        }
    }

    /// There may be no commit at all, so this reports only a stall that is long enough to lead to a failover.
    private func diskStall(now: Int64) -> String? {
        inTransportSince.load(ordering: .relaxed) < now - Self.diskStallNanoseconds
            ? "commits wait for the nodes' disks" : nil
    }
}

extension VolumeDriver.Core {
    /// How long a batch may lack its write quorum before the status names the nodes.
    private static let quorumStallNanoseconds: Int64 = 300_000_000

    /// Names the nodes that keep the oldest batch from its write quorum.
    fileprivate func quorumStall(now: Int64) -> String? {
        // Fewer than four copies right after sending is normal; say so only if it lasts.
        guard let batch = inFlight.first, let writer, now - batch.sent > Self.quorumStallNanoseconds else { return nil }
        let behind = Set(
            batch.parts.flatMap { part in
                (writer.membership(of: part.header.group)?.nodes ?? []).filter { node in
                    writer.undurable(group: part.header.group, node: node).contains { $0.end == batch.end }
                }
            })
        let sizes = batch.parts.compactMap { writer.membership(of: $0.header.group)?.sets[0].count }
        let copies = sizes.min() ?? Membership.copies
        guard behind.count > copies - Membership.writeQuorum else { return nil }
        return "commits wait for 4 of \(copies) copies: no answer from "
            + behind.sorted().map(\.description).joined(separator: ", ")
    }
}
