// SPDX-License-Identifier: Apache-2.0

public import VolumeModel

/// Old LSNs that are still being read: what `CompactionPlan` must keep readable besides the recent history.
///
/// Each is held under a lease, so that a holder that dies does not hold it for ever; a holder that lives renews in
/// time. Times are the caller's monotonic nanoseconds.
public struct ReadPins: Sendable {
    /// The longest lease, nanoseconds, and the most holders per volume.
    public static let leaseMax: Int64 = 86_400_000_000_000
    public static let holdersMax = 1024

    private struct Holder: Hashable {
        var volume: VolumeID
        var number: UInt64
    }

    private var leases: [Holder: (lsn: LSN, until: Int64)] = [:]

    public init() {}

    /// Holds an LSN until a time, in the place of what the holder held before.
    /// - Returns: false if there are too many holders
    public mutating func hold(_ lsn: LSN, of volume: VolumeID, by number: UInt64, from now: Int64, for lease: Int64)
        -> Bool
    {
        forget(before: now)
        let holder = Holder(volume: volume, number: number)
        guard leases[holder] != nil || leases.keys.count(where: { $0.volume == volume }) < Self.holdersMax else {
            return false
        }
        leases[holder] = (lsn, now + min(lease, Self.leaseMax))
        return true
    }

    public mutating func release(_ volume: VolumeID, by number: UInt64) {
        leases[Holder(volume: volume, number: number)] = nil
    }

    /// Releases all that is held of a volume.
    public mutating func release(_ volume: VolumeID) { leases = leases.filter { $0.key.volume != volume } }

    /// What is held of a volume, ascending.
    public mutating func points(of volume: VolumeID, now: Int64) -> [LSN] {
        forget(before: now)
        return Set(leases.filter { $0.key.volume == volume }.map(\.value.lsn)).sorted()
    }

    private mutating func forget(before now: Int64) {
        if leases.values.contains(where: { $0.until <= now }) { leases = leases.filter { $0.value.until > now } }
    }
}
