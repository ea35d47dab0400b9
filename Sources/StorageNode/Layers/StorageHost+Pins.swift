// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import LayerCore
internal import LayerStore
internal import Locks
internal import SegmentCore
package import VolumeModel

/// What stays readable: the recent history, and the LSNs at which mounts hold a lease.
///
/// Leases are in memory only. So a host that has just started collects nothing before every holder has had the time to
/// renew.
extension StorageHost {
    /// How long a pin lives without being renewed, seconds.
    package static let pinLeaseSeconds: UInt32 = 60
    /// Part of the wire format: it tells a refused pin from other failures.
    package static let collectedMark = "has garbage-collected versions"
    private static let graceNanoseconds = Int64(pinLeaseSeconds) * 2_000_000_000

    /// Takes, renews or (0 seconds) gives up the lease of a mount.
    /// - Throws: if the node cannot answer for the LSN: it is down, or has collected versions that the LSN needs
    func pin(_ volume: VolumeID, _ node: NodeID, holder: UInt64, at lsn: LSN, seconds: UInt32) throws(CallFailure) {
        let now = bx_monotonic_ns()
        let segments = try state.withLock { state throws(CallFailure) -> [(id: SegmentID, layers: LayerStore)] in
            guard seconds > 0 else {
                state.pins.release(volume, by: holder)
                // Drivers count these answers to learn whether they reach a write quorum.
                guard state.hears(node) else { throw CallFailure("\(node) is down") }
                return []
            }
            // The lease is host-wide. Even if this node cannot serve the LSN, other nodes or its other groups may.
            let lease = Int64(seconds) * 1_000_000_000
            guard state.pins.hold(lsn, of: volume, by: holder, from: now, for: lease) else {
                throw CallFailure("too many mounts; stop some of them")
            }
            guard state.isReady(node) else { throw CallFailure("\(node) is down") }
            return state.segments.values.filter { $0.id.volume == volume && $0.id.node == node }
                .map { (id: $0.id, layers: $0.layers) }
        }
        // Outside the lock, so that commits do not wait: every mount asks three times a minute, possibly for thousands
        // of groups.
        for segment in segments where !segment.layers.isReadable(at: lsn) {
            throw CallFailure("\(segment.id) \(Self.collectedMark) that \(lsn) needs")
        }
    }

    /// A segment's horizon, from which every LSN stays readable, and its pinned LSNs in ascending order.
    package func readPoints(of id: SegmentID) -> (horizon: LSN, pins: [LSN]) {
        let now = bx_monotonic_ns()
        return state.withLock { state in
            let listened = now - (state.listeningSince ?? now)
            guard listened >= Self.graceNanoseconds || configuration.startsWithoutPins else { return (.zero, []) }
            // An idle group's history must age too. Group 0 has a part of every batch.
            let floors = [id, SegmentID(volume: id.volume, group: .namespace, node: id.node)]
            let floor = floors.compactMap { state.segments[$0]?.machine.floor.lsn }.max() ?? .zero
            let history = configuration.historyBytes
            return (
                LSN(floor.value > history ? floor.value - history : 0), state.pins.points(of: id.volume, now: now)
            )
        }
    }
}
