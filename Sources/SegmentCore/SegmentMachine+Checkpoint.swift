// SPDX-License-Identifier: Apache-2.0

internal import VolumeModel

extension SegmentMachine {
    /// The segment's journaled state, excluding its parts. A journal that starts with these records needs no older ones
    /// except the parts above the floor.
    public var checkpoint: [SegmentRecord] {
        var records: [SegmentRecord] = []
        if tenure.revision > 0 { records.append(.tenure(tenure)) }
        if promised > tenure.epoch { records.append(.epoch(promised, claimant: claimant)) }
        if floor.lsn > .zero { records.append(.floor(floor)) }
        return records
    }
}
