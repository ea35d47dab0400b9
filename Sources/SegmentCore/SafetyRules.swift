// SPDX-License-Identifier: Apache-2.0

/// The protocol's safety rules. Each can be switched off, to prove that the simulator detects its absence.
///
/// Production code always uses ``all``. A simulator that finds nothing when a rule is off is blind, not lucky.
public struct SafetyRules: Hashable, Sendable {
    /// A segment refuses the appends of an epoch below its promise.
    public var refuseOldEpochs = true
    /// A segment acknowledges what is on its disk, not what it has received.
    public var acknowledgeAfterFlush = true
    /// An SCL stops at the first hole.
    public var stopAtHoles = true
    /// The number of segments in a write quorum, for acknowledgements, claims, repairs and installs alike.
    public var writeQuorum = 4
    /// A batch annulled by a tenure's truncations is dropped and never taken again.
    public var truncateOnTakeover = true
    /// A takeover brings all that it found durable onto a write quorum before it writes its truncation anywhere.
    public var repairBeforeTruncation = true
    /// A takeover waits for a part that some nodes have lost, if it may have been on a write quorum.
    public var waitForLostParts = true
    /// A new writer starts above everything that an older one can have assigned.
    public var jumpOverAllocations = true
    /// A segment takes a gossiped tenure only if its promise allows the tenure's epoch.
    public var tenureHonoursPromise = true
    /// A VDL counts only at a segment whose truncations are as new as the sender's.
    public var vdlNeedsTenure = true
    /// A VDL is journaled only once those truncations are on disk.
    public var tenureBeforeJournaledVDL = true
    /// A recovering driver's repairs are refused once a newer driver has claimed.
    public var fenceRepairs = true
    /// During a change of members a quorum is needed in both sets.
    public var bothSetsDuringChange = true
    /// A change of members is finished only when the new member has caught up.
    public var catchUpBeforeFinish = true
    /// A member that lost its segment is not given a new one: it has forgotten its promises, and is to be replaced.
    public var forgetfulNodesStayOut = true
    /// A driver creates a segment only after it has confirmed, since connecting to the node, that it has no successor.
    public var createOnlyWithPermit = true

    public init() {}

    public static let all = SafetyRules()

    /// The switches by name, for the command line of the simulator.
    public static let switches: [(name: String, path: any WritableKeyPath<SafetyRules, Bool> & Sendable)] = [
        ("refuseOldEpochs", \.refuseOldEpochs), ("acknowledgeAfterFlush", \.acknowledgeAfterFlush),
        ("stopAtHoles", \.stopAtHoles), ("truncateOnTakeover", \.truncateOnTakeover),
        ("repairBeforeTruncation", \.repairBeforeTruncation), ("jumpOverAllocations", \.jumpOverAllocations),
        ("tenureHonoursPromise", \.tenureHonoursPromise), ("vdlNeedsTenure", \.vdlNeedsTenure),
        ("fenceRepairs", \.fenceRepairs), ("bothSetsDuringChange", \.bothSetsDuringChange),
        ("catchUpBeforeFinish", \.catchUpBeforeFinish), ("forgetfulNodesStayOut", \.forgetfulNodesStayOut),
        ("tenureBeforeJournaledVDL", \.tenureBeforeJournaledVDL), ("waitForLostParts", \.waitForLostParts),
        ("createOnlyWithPermit", \.createOnlyWithPermit),
    ]
}
