// SPDX-License-Identifier: Apache-2.0

package import VolumeModel

extension SegmentID {
    /// The purpose string for a segment's sealer. A volume and its clones share a data key, and so have the same
    /// sealers.
    package var sealingPurpose: String { "layer \(group) \(node)" }

    /// The same copy of the same group in another volume.
    func inVolume(_ other: VolumeID) -> SegmentID { SegmentID(volume: other, group: group, node: node) }
}
