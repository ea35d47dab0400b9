// SPDX-License-Identifier: Apache-2.0

/// The rules that a host follows when it cuts, reads and collects layers, each with a switch like those of
/// `SafetyRules`.
struct LayerRules: Sendable {
    /// Layers are cut up to the VDL at most: a takeover may truncate what lies above it.
    var cutBelowVDL = true
    /// A segment answers a read only if its SCL covers the last part that the read has to see.
    var readNeedsSCL = true
    /// Compaction is told of the pins.
    var collectionHonoursPins = true
    /// A compaction step is discarded if it would lose an LSN that was pinned after the step was planned.
    var discardOvertakenSteps = true
    /// A lease is refused if its LSN has been collected already.
    var refuseLatePins = true
    /// A restarted node collects nothing until there has been time to renew the leases that it forgot.
    var graceAfterRestart = true

    static let switches: [(name: String, path: any WritableKeyPath<LayerRules, Bool> & Sendable)] = [
        ("cutBelowVDL", \.cutBelowVDL), ("collectionHonoursPins", \.collectionHonoursPins),
        ("discardOvertakenSteps", \.discardOvertakenSteps), ("refuseLatePins", \.refuseLatePins),
        ("graceAfterRestart", \.graceAfterRestart), ("readNeedsSCL", \.readNeedsSCL),
    ]
}
