// SPDX-License-Identifier: Apache-2.0

package import SegmentCore

/// What to simulate.
package struct SimulationOptions: Sendable {
    package var rules = SafetyRules.all
    var layerRules = LayerRules()
    /// Lose more copies than the quorums tolerate. The volume may then become unavailable, but must not silently lose
    /// acknowledged data.
    package var beyondPromise = false
    /// The minimum number of batches that a seed writes before its faults stop.
    package var batches = 300
    package var isVerbose = false

    package init() {}

    /// Sets a rule by name to `off` or `on`, or `writeQuorum` to a number.
    /// - Returns: false if there is no such rule or value
    package mutating func set(rule name: String, to value: String) -> Bool {
        if name == "writeQuorum" {
            guard let number = Int(value), (1...6).contains(number) else { return false }
            rules.writeQuorum = number
            return true
        }
        guard value == "on" || value == "off" else { return false }
        if let (_, path) = LayerRules.switches.first(where: { $0.name == name }) {
            layerRules[keyPath: path] = value == "on"
            return true
        }
        guard let (_, path) = SafetyRules.switches.first(where: { $0.name == name }) else { return false }
        rules[keyPath: path] = value == "on"
        return true
    }
}

/// The result of one seed's run.
package struct SimulationResult: Sendable {
    package var seed: UInt64
    /// What was violated; nil if nothing was.
    package var violation: String?
    /// Whether the violation is of liveness rather than safety.
    package var isStalled = false
    /// A hash of all events, their times and the machines' actions. The same seed and code give the same digest.
    package var digest: UInt64 = 0
    package var totals = SimulationTotals()
    /// With `beyondPromise` only: the volume never became available again.
    package var isRefused = false
    package var trace: [String] = []
}

/// Event counters, which reveal a run that exercised nothing.
package struct SimulationTotals: Sendable, Hashable {
    package var events = 0
    package var batches = 0
    package var durableBatches = 0
    package var takeovers = 0
    package var attempts = 0
    /// Takeovers that started over in the next epoch by themselves.
    package var restartedTakeovers = 0
    package var blocked = 0
    package var fenced = 0
    package var driverCrashes = 0
    package var driverPauses = 0
    package var nodeCrashes = 0
    package var lostMessages = 0
    package var doubledMessages = 0
    package var lateMessages = 0
    package var partitions = 0
    package var slowNodes = 0
    package var powerFailures = 0
    package var tornRecords = 0
    package var failedFlushes = 0
    package var fullDisks = 0
    package var forgottenBacklogs = 0
    package var rottenRecords = 0
    package var lostDisks = 0
    /// Storage processes that lost the disks of all their nodes at once.
    package var lostProcesses = 0
    /// Times that a zone and one more node lost their disks at once.
    package var lostWriteQuorums = 0
    /// Runs in which a writer had to commit while a zone stayed down.
    package var absentZones = 0
    package var replacements = 0
    package var reversals = 0
    /// Nodes that took the place of one which lost its disk while it was joining.
    package var thirdNodes = 0
    /// Nodes that came back while another one was being replaced.
    package var returnsInChange = 0
    /// Takeovers that began while only some members knew of a membership change.
    package var halfToldChanges = 0
    package var groups = 0
    /// Groups whose creation began while one of their nodes was down.
    package var awaitedGroups = 0
    package var snapshots = 0
    package var layered = 0
    package var truncated = 0
    package var repaired = 0
    package var reads = 0
    package var deltas = 0
    package var merges = 0
    package var images = 0
    /// Images that reached a round's target without being rewritten.
    package var advancedImages = 0
    package var retirements = 0
    /// Compaction steps discarded because of a new pin, and steps interrupted by a crash.
    package var overtakenSteps = 0
    package var crashedSteps = 0
    package var leases = 0
    package var refusedLeases = 0
    /// Live leases on a segment whose layers were replaced by those of a peer that had collected their LSN.
    package var leasesLostToCopies = 0
    /// Mounts that died and left their leases to expire.
    package var abandonedMounts = 0
    /// Block reads that were served, the subset below the retired LSN (where only pins are kept), and reads refused
    /// because their LSN was collected.
    package var blockReads = 0
    package var pinnedReads = 0
    package var refusedReads = 0

    package init() {}

    /// By name, in a fixed order.
    package static let fields: [(name: String, path: any WritableKeyPath<SimulationTotals, Int> & Sendable)] = [
        ("events", \.events), ("batches", \.batches), ("durableBatches", \.durableBatches), ("takeovers", \.takeovers),
        ("attempts", \.attempts), ("restartedTakeovers", \.restartedTakeovers),
        ("blocked", \.blocked), ("fenced", \.fenced), ("driverCrashes", \.driverCrashes),
        ("driverPauses", \.driverPauses), ("nodeCrashes", \.nodeCrashes), ("lostMessages", \.lostMessages),
        ("doubledMessages", \.doubledMessages), ("lateMessages", \.lateMessages), ("partitions", \.partitions),
        ("slowNodes", \.slowNodes), ("powerFailures", \.powerFailures), ("tornRecords", \.tornRecords),
        ("failedFlushes", \.failedFlushes), ("fullDisks", \.fullDisks), ("forgottenBacklogs", \.forgottenBacklogs),
        ("rottenRecords", \.rottenRecords), ("lostDisks", \.lostDisks), ("lostProcesses", \.lostProcesses),
        ("lostWriteQuorums", \.lostWriteQuorums), ("absentZones", \.absentZones),
        ("replacements", \.replacements), ("reversals", \.reversals),
        ("thirdNodes", \.thirdNodes), ("returnsInChange", \.returnsInChange),
        ("halfToldChanges", \.halfToldChanges), ("groups", \.groups), ("awaitedGroups", \.awaitedGroups),
        ("snapshots", \.snapshots), ("layered", \.layered), ("truncated", \.truncated), ("repaired", \.repaired),
        ("reads", \.reads), ("deltas", \.deltas), ("merges", \.merges), ("images", \.images),
        ("advancedImages", \.advancedImages), ("retirements", \.retirements), ("overtakenSteps", \.overtakenSteps),
        ("crashedSteps", \.crashedSteps), ("leases", \.leases), ("refusedLeases", \.refusedLeases),
        ("leasesLostToCopies", \.leasesLostToCopies), ("abandonedMounts", \.abandonedMounts),
        ("blockReads", \.blockReads), ("pinnedReads", \.pinnedReads), ("refusedReads", \.refusedReads),
    ]

    package static func += (a: inout SimulationTotals, b: SimulationTotals) {
        for (_, path) in fields { a[keyPath: path] += b[keyPath: path] }
    }
}
