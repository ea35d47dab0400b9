// SPDX-License-Identifier: Apache-2.0

internal import Locks
internal import Logging
internal import SegmentCore
internal import Synchronization
internal import VolumeModel

/// Writing the journal, starting its files, and recovering from a failure of its device.
extension StorageHost {
    /// Everything under the device lock.
    struct Device {
        var journal: Journal
        var failure: StorageFailure?
    }

    /// Refuses a journal that has lost its newest files: its nodes have forgotten promises and acknowledged records.
    /// Changes nothing, because an unmounted disk looks the same.
    func checkJournalEnd() throws {
        let lost = try device.withLock { device throws(StorageFailure) in try device.journal.lostFile() }
        guard let lost else { return }
        let remedy =
            links.count > 0
            ? "only if the other zones are intact, move \(configuration.directory) away, keep it, "
                + "and run `borealis volume replace` for each of its nodes"
            : "recover the region from backups"
        throw LostJournal(file: lost, remedy: remedy)
    }

    /// False if the device failed: nothing that arrives is kept then.
    func write(_ entries: [JournalEntry], to device: inout Device) -> Bool {
        do throws(StorageFailure) {
            if !device.journal.fits(entries) {
                if device.journal.isCheckpointDue {
                    try rotate(&device)
                } else {
                    try device.journal.rotate(checkpoint: nil)
                }
            }
            try device.journal.append(entries)
            return true
        } catch {
            device.failure = error
            logger.critical("the log device failed; its nodes cannot accept writes", metadata: ["error": "\(error)"])
            state.withLock { $0.deviceFailure = error }
            return false
        }
    }

    /// A new journal file that starts with every segment's state.
    func rotate(_ device: inout Device) throws(StorageFailure) {
        let entries = state.withLock { checkpoint(of: $0.segments.keys.sorted(), in: $0) }
        do { try device.journal.rotate(checkpoint: entries) } catch {
            // The journal may have filled its disk, and no new floor can be written to release its files.
            let found = state.withLock { state -> ([JournalEntry], [SegmentID: LSN])? in
                guard state.absentees.isEmpty else { return nil }
                for segment in state.segments.values where forgetBacklog(of: segment, in: &state) {
                    segment.isBacklogged = true
                }
                let entries = checkpoint(of: state.segments.keys.sorted(), in: state)
                return (entries, state.segments.mapValues(\.machine.releasedByCheckpoint))
            }
            guard let (entries, released) = found else { throw error }
            try device.journal.makeRoom(checkpoint: entries) { released[$0] }
            try device.journal.rotate(checkpoint: entries)
        }
    }

    /// Writes a checkpoint of a node's segments, which the files started while it was out lack.
    func repeatCheckpoint(of node: NodeID, _ device: inout Device) throws(StorageFailure) {
        let entries = state.withLock { state in
            checkpoint(of: state.segments.keys.filter { $0.node == node }.sorted(), in: state)
        }
        guard !entries.isEmpty else { return }
        if device.failure == nil { _ = write(entries, to: &device) }
        // The node must stay out, or the only files that hold its state could be recycled.
        if let failure = device.failure { throw failure }
    }

    /// Like `rotate`, but records the outcome as the state of the device.
    func restartJournal(_ device: inout Device) {
        device.failure = nil
        do throws(StorageFailure) { try rotate(&device) } catch { device.failure = error }
        state.withLock { $0.deviceFailure = device.failure }
    }

    /// After a device failure, starts a new file, since the old one's tail is unknown, and retries the queued entries.
    func retryDevice() {
        let recovered = device.withLock { device -> Bool in
            guard device.failure != nil else { return false }
            restartJournal(&device)
            return device.failure == nil
        }
        if recovered {
            logger.notice("the log device has recovered")
            settle()
        }
    }

    /// The journal entries that restore the segments' state, excluding their parts.
    private func checkpoint(of ids: some Sequence<SegmentID>, in state: borrowing State) -> [JournalEntry] {
        var entries: [JournalEntry] = []
        for id in ids {
            for record in state.segments[id]?.machine.checkpoint ?? [] {
                entries.append(JournalEntry(segment: id, record: record))
            }
        }
        return entries
    }
}
