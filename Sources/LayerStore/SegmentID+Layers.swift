// SPDX-License-Identifier: Apache-2.0

package import VolumeModel

extension SegmentID {
    /// What a segment's sealer is to be made with. A volume and its clones have one data key, so theirs are the same.
    package var sealingPurpose: String { "layer \(group) \(node)" }

    /// The same copy of the same group in another volume.
    func inVolume(_ other: VolumeID) -> SegmentID { SegmentID(volume: other, group: group, node: node) }
}
