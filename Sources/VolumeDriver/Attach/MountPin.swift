// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Locks
internal import Logging
internal import StorageNode
internal import StorageWire
internal import Threads
internal import VolumeModel

/// A mount's lease on the LSN that it reads at: the storage nodes keep the versions it needs as long as it lives.
struct MountPin {
    let holder = UInt64.random(in: .min ... .max)
    let lsn: LSN
    /// When it was renewed last, monotonic nanoseconds.
    var renewed: Int64
}

extension VolumeDriver {
    private static let renewNanoseconds = Int64(StorageHost.pinLeaseSeconds) * 1_000_000_000 / 3

    /// Takes the lease before anything is read at the LSN.
    /// - Throws: if fewer nodes than a read quorum keep that LSN readable
    func takePin(at lsn: LSN) throws {
        let pin = MountPin(lsn: lsn, renewed: bx_monotonic_ns())
        let (taken, failures) = send(pin, seconds: StorageHost.pinLeaseSeconds, to: transport.nodes)
        guard taken >= Membership.readQuorum else {
            throw DriverError("LSN \(lsn) cannot be kept readable: \(failures.joined(separator: "; "))")
        }
        // A driver that has stopped in the meantime does not release the pin: that could block on hung nodes. One that
        // has been remounted at a later point keeps the pin on that.
        core.withLock { if $0.failure == nil, lsn >= $0.vdl { $0.pin = pin } }
    }

    /// Renews the lease in time. Does not block.
    func renewPin() {
        let now = bx_monotonic_ns()
        let due = core.withLock { core -> MountPin? in
            guard let pin = core.pin, now - pin.renewed > Self.renewNanoseconds else { return nil }
            core.pin?.renewed = now
            return pin
        }
        guard let due else { return }
        startThread("lease") { [self] in
            let (_, failures) = send(due, seconds: StorageHost.pinLeaseSeconds, to: transport.nodes)
            if !failures.isEmpty { logger.info("cannot renew some pins", metadata: ["failures": "\(failures)"]) }
        }
    }

    func releasePin() {
        let (pin, reachable) = core.withLock { ($0.pin.take(), $0.reachable) }
        if let pin { _ = send(pin, seconds: 0, to: reachable.sorted()) }
    }

    /// Sends the pin to all nodes and waits for a read quorum.
    /// - Returns: how many nodes accepted it, and the others' errors
    private func send(_ pin: MountPin, seconds: UInt32, to nodes: [NodeID]) -> (taken: Int, failures: [String]) {
        let volume = configuration.volume
        let found = transport.answers(
            from: nodes, enough: Membership.readQuorum, atOnce: nodes.count,
            to: { .pin(volume: volume, node: $0, holder: pin.holder, at: pin.lsn, seconds: seconds) },
            read: { node, _ in node })
        return (found.good.count, found.failures)
    }
}
