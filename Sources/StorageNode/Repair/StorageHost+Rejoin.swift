// SPDX-License-Identifier: Apache-2.0

internal import Locks
internal import SegmentCore
internal import Synchronization
internal import VolumeModel

/// A node that was out, by a fault or by its disk, reads its part of the journal again, as after a crash.
extension StorageHost {
    /// - Parameter release: ends the state that keeps the node out; false if it was not in it
    /// - Throws: if the journal cannot be read; the node is out then, and tried again
    func rejoin(_ node: NodeID, releasing release: (inout State) -> Bool) throws {
        try rejoining.withLock { _ in
            let wasOut = state.withLock { state in
                // Somebody else may keep it out as well.
                guard release(&state), !state.isOut(node) else { return false }
                state.starting.insert(node)
                return true
            }
            guard wasOut else { return }
            closeLayers(of: node)
            let read = Result { () throws(StorageFailure) in try readJournal(of: node) }
            if case .failure(let failure) = read { state.withLock { takeOut(node, failure, in: &$0) } }
            // Not before: a volume may be removed while a segment of it is being opened.
            sweep([node])
            checkLayers()
            let behind = state.withLock { state in
                state.starting.remove(node)
                let behind = state.segments.values.filter { $0.id.node == node && $0.lacksPayloads }
                for segment in behind { segment.isCopying = true }
                return behind
            }
            settle()
            // The journal has brought back what others have in layers.
            for key in state.withLock({ $0.unlayered }) { dropTail(key) }
            endCopies(of: behind)
            try read.get()
        }
    }

    private func readJournal(of node: NodeID) throws(StorageFailure) {
        var report = Journal.ReplayReport()
        var last: UInt64 = 0
        func unread() -> [Journal.Extent] { device.withLock { $0.journal.extents }.filter { $0.sequence > last } }
        func read(_ file: Journal.Extent) throws(StorageFailure) {
            // What counts of one that has been given back meanwhile is repeated in a later one.
            try Journal.scan(file, into: &report) { if $0.segment.node == node { replay($0) } }
            last = file.sequence
        }
        // Whatever is not appended to any more is read while others commit, and fill further files.
        var full = unread().dropLast()
        while !full.isEmpty {
            for file in full { try read(file) }
            full = unread().dropLast()
        }
        // So is what the newest one has by now: the node's segments are opened for it, which takes as long as its disk does.
        if let newest = unread().last { try Journal.read(newest) { if $0.segment.node == node { replay($0) } } }
        try device.withLock { device throws(StorageFailure) in
            for file in device.journal.extents where file.sequence > last { try read(file) }
            note(lost: report.damaged.filter { $0.segment.node == node })
            state.withLock { state in
                for id in state.segments.keys.sorted() where id.node == node { noteLayers(of: id, in: &state) }
            }
            repeatCheckpoint(of: node, &device)
        }
    }
}
