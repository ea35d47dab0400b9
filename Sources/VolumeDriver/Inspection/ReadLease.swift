// SPDX-License-Identifier: Apache-2.0

internal import Threads
internal import VolumeModel

/// Keeps an LSN readable on the storage nodes for a backup or a tool, for as long as this object lives.
///
/// Renewing also restores the lease in a storage process that has restarted. The lease of a process that was killed
/// runs out by itself.
final class ReadLease: Sendable {
    /// The default length. A thirtieth of it is well within the time for which a new storage process collects nothing.
    static let seconds: UInt32 = 600
    private static let renewalsPerLease = 30

    private let renewal: Renewal
    private let pin: @Sendable (_ seconds: UInt32) -> Void

    /// Returns once the nodes have answered. Reads fail later on those that have refused.
    init(_ lsn: LSN, from reader: VolumeReader, seconds: UInt32 = seconds) {
        let holder = UInt64.random(in: 1 ... .max)
        pin = { _ = reader.pin(lsn, holder: holder, seconds: $0) }
        pin(seconds)
        renewal = Renewal("lease", every: .seconds(seconds) / Self.renewalsPerLease) { [pin] in pin(seconds) }
    }

    /// Gives the lease up, and waits for the nodes. If a renewal is under way, it may still have to run out.
    func release() {
        renewal.end()
        pin(0)
    }
}
