// SPDX-License-Identifier: Apache-2.0

internal import Locks
internal import QuorumCore
package import VolumeModel

/// Replacing a storage node in every protection group of the volume, while writing goes on.
extension VolumeDriver {
    /// Starts or resumes replacing `old` with `new`; see ``NodeReplacements``.
    package func replace(_ old: [NodeID], by new: NodeID) {
        perform(core.withLock { core in core.replacements.replace(old, by: new, in: &core.writer) })
    }

    /// Takes the volume over without an engine or a cache, so that `replace` works while it has no writer. Blocks.
    ///
    /// - Parameter goesOn: as for `recoverAndDetach`
    /// - Throws: if the takeover is given up; the driver is detached then
    package func standIn(while goesOn: () -> Bool) throws {
        do {
            let recovered = try recover(while: goesOn) { _ in }
            core.withLock { core in
                core.becomeWriter(recovered, allocationLimit: configuration.allocationLimit)
                core.phase = .attached
            }
        } catch {
            detach()
            throw error
        }
        startServing()
    }

    /// Forgets a node that has left.
    package func forget(_ node: NodeID) { core.withLock { $0.replacements.forget(node) } }
}
