// SPDX-License-Identifier: Apache-2.0

internal import LayerCore
internal import NIOCore
internal import SegmentCore
internal import VolumeModel

/// Mounts pin an LSN and read there, and nodes answer as `StorageHost+Pins` and `StorageHost+Calls` do.
///
/// A mount asks any node, whether or not it holds a lease there. A node may refuse, but must never return wrong bytes.
/// The oracle checks replies at the node, so they are not sent back.
extension Simulation {
    /// In microseconds of a node's clock. On the fastest clocks, leases expire between two renewals.
    static let lease: Int64 = 60_000

    struct Mount {
        var holder: UInt64
        var lsn: LSN
    }

    enum MountCall {
        case pin(Mount)
        case release(Mount)
        /// `complete` is the end of the group's last part that the read has to see.
        case read(GroupID, FileID, at: LSN, complete: LSN)
    }

    // MARK: - The mounts

    func mountTick(_ id: Int) {
        guard !isQuiet else { return }
        queue.schedule(.mountTick(id), at: now + UInt64(random.pick(15000...45000)))
        guard oracle.end > .zero else { return }
        func ask(_ node: Int, _ call: MountCall) { send(.call(call), node: node, from: slot(ofDriver: id), to: node) }
        if random.chance(1, in: 12), let mount = mounts[id].take() {
            guard random.chance(1, in: 2) else {
                totals.abandonedMounts += 1
                return
            }
            for node in nodes.indices { ask(node, .release(mount)) }
        }
        let mount = mounts[id] ?? Mount(holder: random.next(), lsn: recentLSN())
        mounts[id] = mount
        for node in nodes.indices { ask(node, .pin(mount)) }
        // The second read is not covered by a lease.
        for lsn in [mount.lsn, recentLSN()] {
            let group = GroupID(UInt32(random.pick(0...(oracle.parts.count - 1))))
            let complete = oracle.parts(of: group, asOf: lsn).last?.header.end ?? .zero
            ask(random.pick(0...(nodes.count - 1)), .read(group, random.pick(Edit.files), at: lsn, complete: complete))
        }
    }

    /// A durable LSN, at the end of a batch or within it, on either side of the nodes' horizons.
    private func recentLSN() -> LSN {
        let last = oracle.history.count - 1
        return LSN(oracle.history[random.pick(max(0, last - 80)...last)].value - UInt64(random.pick(0...2)))
    }

    // MARK: - The nodes

    func answer(_ call: MountCall, at node: SimulatedNode) throws {
        switch call {
        case .pin(let mount): pin(mount, at: node)
        case .release(let mount):
            node.pins.release(Self.volume, by: mount.holder)
            for case let segment? in node.segments { segment.leases.removeAll { $0.holder == mount.holder } }
        case .read(let group, let file, let lsn, let complete):
            guard let segment = node.segments[Int(group.value)],
                segment.machine.scl >= complete || !options.layerRules.readNeedsSCL
            else { return }
            do {
                oracle.check(try segment.read(file, at: lsn, complete: complete), of: file, at: lsn, from: segment)
                mix(12, lsn.value)
                totals.blockReads += 1
                if lsn < segment.layers.retiredLSN { totals.pinnedReads += 1 }
            } catch LayerCoreError.notRetained {
                totals.refusedReads += 1
                oracle.collected(lsn, by: segment, clock: node.clock(at: now), historyBytes: historyBytes)
            }
        }
    }

    private func pin(_ mount: Mount, at node: SimulatedNode) {
        let clock = node.clock(at: now)
        guard node.pins.hold(mount.lsn, of: Self.volume, by: mount.holder, from: clock, for: Self.lease) else { return }
        for case let segment? in node.segments
        where options.layerRules.refuseLatePins && !segment.layers.isReadable(at: mount.lsn, in: segment.group) {
            totals.refusedLeases += 1
            return oracle.collected(mount.lsn, by: segment, clock: clock, historyBytes: historyBytes)
        }
        totals.leases += 1
        for case let segment? in node.segments {
            segment.leases.removeAll { $0.holder == mount.holder || $0.until <= clock }
            segment.leases.append(.init(holder: mount.holder, lsn: mount.lsn, until: clock + Self.lease))
        }
    }
}
