// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// One record of a segment's journal. The host keeps a batch's payload beside its record.
public enum SegmentRecord: Hashable, Sendable {
    /// A part of a batch, and the VDL the segment knew when it took it.
    case batch(BatchHeader, vdl: LSN)
    /// A promise to refuse every older writer, given to one claimant.
    case epoch(VolumeEpoch, claimant: UInt64)
    /// The tenure now in force; it replaces the one before.
    case tenure(Tenure)
    /// Layers hold all history up to here.
    case floor(Floor)

    public var isFloor: Bool { if case .floor = self { true } else { false } }
    /// Whether losing the record means losing the segment. The host stores such records twice.
    public var isVital: Bool { if case .batch = self { false } else { true } }
}
