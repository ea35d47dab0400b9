// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Locks
internal import NIOCore
internal import QuorumCore
internal import SegmentCore
internal import StorageNode
internal import Threads
internal import VolumeModel

/// Drives a `RecoveryMachine` over the transport.
extension VolumeDriver {
    /// How often a long takeover reports what it waits for.
    private static let progressIntervalNanoseconds: Int64 = 3_000_000_000
    /// How long the nodes may be silent before the machine is ticked, which resends its messages.
    private static let recoveryTickNanoseconds: Int64 = 100_000_000

    func takeReplies(milliseconds: Int32) -> [SegmentAnswer] {
        let seen = changes.value
        func take() -> [SegmentAnswer] { core.withLock { exchange(&$0.replies, with: []) } }
        let now = take()
        if !now.isEmpty { return now }
        changes.wait(seen: seen, milliseconds: milliseconds)
        return take()
    }

    /// Claims the volume and finds the end of its log. Retries with higher epochs against competing claims, unless this
    /// driver has held the volume before: then the competitor is its successor.
    func recover(while goesOn: () -> Bool = { true }, progress: (String) -> Void) throws -> RecoveredVolume {
        core.withLock { core in
            core.phase = .recovering
            core.replies = []
            core.obstacle = nil
            // Batches of the old epoch can make no more progress. Those that the recovery does not find are annulled.
            core.inFlight = []
        }
        let held = core.withLock { $0.epoch }
        var epoch = held.next
        var lastProgress = bx_monotonic_ns()
        while true {
            try throwIfFailedOrAbandoned(goesOn)
            var machine = RecoveryMachine(
                volume: configuration.volume, epoch: epoch, claimant: UInt64.random(in: 1...UInt64.max),
                allocationLimit: configuration.allocationLimit, nodes: transport.nodes)
            let outcome = try runClaim(&machine, lastProgress: &lastProgress, while: goesOn, progress: progress)
            switch outcome {
            case .ready(let recovered): return recovered
            case .lost where held != .none:
                core.withLock { $0.isOutbid = true }
                throw DriverError("another writer has taken the volume")
            case .lost(let higher):
                guard higher.value < .max / 2 else {
                    throw DriverError("a storage node has promised the impossible epoch \(higher)")
                }
                epoch = max(higher, machine.epoch).next
            }
        }
    }

    /// The actions that end a `RecoveryMachine`.
    private enum ClaimOutcome {
        case ready(RecoveredVolume)
        case lost(VolumeEpoch)
    }

    /// Starts the machine and runs it until it has recovered the volume or lost to a competing claim.
    ///
    /// - Parameter lastProgress: when the last periodic call of `progress` was, in monotonic nanoseconds
    private func runClaim(
        _ machine: inout RecoveryMachine, lastProgress: inout Int64, while goesOn: () -> Bool,
        progress: (String) -> Void
    ) throws -> ClaimOutcome {
        var payloads: [BatchHeader: ByteBuffer] = [:]
        var pending = machine.start()
        var lastTick = bx_monotonic_ns()
        while true {
            core.withLock { [obstacle = machine.obstacle] in $0.obstacle = obstacle }
            transport.send(pending.compactMap { command($0, of: machine.epoch, payloads) })
            for action in pending {
                switch action {
                case .send, .create, .pull, .push: break
                case .release(_, let header): payloads[header] = nil
                case .blocked: progress(updateTakeoverStatus(awaiting: machine.awaited))
                case .ready(let recovered): return .ready(recovered)
                case .lost(let higher): return .lost(higher)
                }
            }
            pending = []
            for answer in takeReplies(milliseconds: 50) {
                // Nodes that are still replying have a backlog, and retries would only add to it.
                lastTick = bx_monotonic_ns()
                if case .batch(let header) = answer.reply, let payload = answer.payload {
                    payloads[header] = payload
                    pending += machine.pulled(group: answer.id.group, header)
                } else {
                    pending += machine.replied(group: answer.id.group, node: answer.id.node, answer.reply)
                }
            }
            let now = bx_monotonic_ns()
            if now - lastProgress > Self.progressIntervalNanoseconds {
                lastProgress = now
                progress(updateTakeoverStatus(awaiting: machine.awaited))
            }
            try throwIfFailedOrAbandoned(goesOn)
            // Last, so that nothing blocks between the check of a permit and its use.
            if now - lastTick > Self.recoveryTickNanoseconds {
                lastTick = now
                updateTakeoverStatus(awaiting: machine.awaited)
                for node in core.withLock({ exchange(&$0.disconnected, with: []) }) { machine.disconnected(node) }
                pending += machine.fill(core.withLock { $0.replacements }.vacancies(among: transport.nodes))
                pending += machine.tick()
            }
        }
    }

    private func throwIfFailedOrAbandoned(_ goesOn: () -> Bool) throws {
        if let failure = core.withLock({ $0.failure }) { throw DriverError(failure) }
        guard goesOn() else { throw DriverError("the recovery was abandoned") }
    }

    /// Tells the status which nodes a takeover waits for, and returns its text.
    @discardableResult
    private func updateTakeoverStatus(awaiting awaited: [NodeID]) -> String {
        core.withLock { core in
            core.awaited = awaited
            return core.takeoverProgress
        }
    }

    /// The message that a recovery action sends to a segment, if any.
    private func command(
        _ action: RecoveryAction, of epoch: VolumeEpoch, _ payloads: [BatchHeader: ByteBuffer]
    ) -> SegmentCommand? {
        switch action {
        case .send(let group, let node, let message): SegmentCommand(id: id(group, node), message: message)
        case .create(let group, let node, let tenure):
            SegmentCommand(id: id(group, node), message: .install(tenure), create: true)
        case .pull(let group, let node, let header):
            SegmentCommand(id: id(group, node), message: .pull(end: header.end, epoch: epoch))
        case .push(let group, let node, let header):
            SegmentCommand(id: id(group, node), message: .push(header, epoch: epoch), payload: payloads[header])
        case .release, .blocked, .ready, .lost: nil
        }
    }
}

extension VolumeDriver.Core {
    /// What a takeover is waiting for.
    var takeoverProgress: String {
        let away = awaited.map(\.description).joined(separator: ", ")
        let needed = obstacle.map { "log records that no responding node has: \($0)" }
        return "taking over: needs \(needed ?? "answers from 4 of 6 nodes")"
            + (away.isEmpty ? "" : "; missing: \(away)")
    }
}
