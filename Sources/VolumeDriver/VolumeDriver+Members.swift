// SPDX-License-Identifier: Apache-2.0

internal import QuorumCore
internal import Synchronization
package import VolumeModel

/// Replacing a storage node in every protection group of the volume, while writing goes on.
extension VolumeDriver {
    /// Begins to put `new` in the place of `old`, or goes on with it; see ``NodeReplacements``.
    package func replace(_ old: [NodeID], by new: NodeID) {
        perform(core.withLock { core in core.replacements.replace(old, by: new, in: &core.writer) })
    }

    /// Forgets a node that has left.
    package func forget(_ node: NodeID) { core.withLock { $0.replacements.forget(node) } }
}
