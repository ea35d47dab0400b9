// SPDX-License-Identifier: Apache-2.0

/// The header of one protection group's part of a batch.
///
/// A batch is the driver's unit of shipping: the records of the LSN range (`start`, `end`], which never splits an
/// engine call, so every batch end is a consistency point. Each group that has records in the range gets a *part*;
/// group 0 gets one always, and its part lists the other participants. Two chains run through the parts: `start` is the
/// end of the volume's previous batch (or the upper bound of a truncation), `previous` the end of the group's previous
/// part. A hole in either is visible.
public struct BatchHeader: Hashable, Sendable {
    public var volume: VolumeID
    public var group: GroupID
    public var epoch: VolumeEpoch
    public var membershipEpoch: MembershipEpoch
    public var start: LSN
    public var end: LSN
    public var previous: LSN
    /// Group 0's part only: the other groups that have a part ending at `end`, sorted.
    public var participants: [GroupID]
    /// Length of the sealed payload that goes with the header, bytes.
    public var payloadBytes: UInt32
    /// CRC32C of the sealed payload.
    public var payloadCRC: UInt32

    public init(
        volume: VolumeID, group: GroupID, epoch: VolumeEpoch, membershipEpoch: MembershipEpoch, start: LSN, end: LSN,
        previous: LSN, participants: [GroupID] = [], payloadBytes: UInt32 = 0, payloadCRC: UInt32 = 0
    ) {
        self.volume = volume
        self.group = group
        self.epoch = epoch
        self.membershipEpoch = membershipEpoch
        self.start = start
        self.end = end
        self.previous = previous
        self.participants = participants
        self.payloadBytes = payloadBytes
        self.payloadCRC = payloadCRC
    }
}

/// The part of a log annulled by a takeover. Any batch of an epoch before `epoch` that ends after `from` is void,
/// wherever it is found. No such batch ends after `bound`.
public struct Truncation: Hashable, Sendable {
    public var epoch: VolumeEpoch
    public var from: LSN
    public var bound: LSN

    public init(epoch: VolumeEpoch, from: LSN, bound: LSN) {
        self.epoch = epoch
        self.from = from
        self.bound = bound
    }
}
