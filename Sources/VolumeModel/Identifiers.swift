// SPDX-License-Identifier: Apache-2.0

/// A volume: one cluster's storage.
public struct VolumeID: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let value: UInt64
    public init(_ value: UInt64) { self.value = value }
    public static func < (a: VolumeID, b: VolumeID) -> Bool { a.value < b.value }
    /// `vol-` and sixteen hexadecimal digits.
    public var description: String { "vol-" + value.paddedHexadecimal }
}

/// A protection group's number within its volume. Group 0 holds the namespace and orders the volume's batches.
public struct GroupID: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let value: UInt32
    public init(_ value: UInt32) { self.value = value }
    public static let namespace = GroupID(0)
    public static func < (a: GroupID, b: GroupID) -> Bool { a.value < b.value }
    public var description: String { "g\(value)" }
}

/// A storage node: its availability zone's letter and a number in the zone, written `a1`.
public struct NodeID: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The zone in the high byte (ASCII letter), the number in the low byte.
    public let value: UInt16

    public init(_ value: UInt16) { self.value = value }

    /// - Parameters:
    ///   - zone: ASCII code of a lower-case letter
    ///   - number: 1...255
    public init(zone: UInt8, number: UInt8) { value = UInt16(zone) << 8 | UInt16(number) }

    /// Nil unless the text is a lower-case letter and a number from 1 to 255.
    public init?(_ text: String) {
        guard let zone = text.utf8.first, (97...122).contains(zone), let number = UInt8(text.dropFirst()), number > 0
        else { return nil }
        self.init(zone: zone, number: number)
    }

    public var zone: UInt8 { UInt8(value >> 8) }
    public var zoneName: String { String(UnicodeScalar(zone)) }
    public static func < (a: NodeID, b: NodeID) -> Bool { a.value < b.value }
    public var description: String { "\(zoneName)\(value & 0xff)" }
}

/// A segment: one node's copy of one protection group of one volume.
public struct SegmentID: Hashable, Comparable, Sendable, CustomStringConvertible {
    public var volume: VolumeID
    public var group: GroupID
    public var node: NodeID

    public init(volume: VolumeID, group: GroupID, node: NodeID) {
        self.volume = volume
        self.group = group
        self.node = node
    }

    // Written by hand because every commit looks up segments: the raw numbers are compared directly and hashed as one
    // word.
    public static func == (a: SegmentID, b: SegmentID) -> Bool {
        a.volume.value == b.volume.value && a.group.value == b.group.value && a.node.value == b.node.value
    }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(volume.value ^ (UInt64(group.value) << 16 | UInt64(node.value)))
    }

    public static func < (a: SegmentID, b: SegmentID) -> Bool {
        (a.volume, a.group, a.node) < (b.volume, b.group, b.node)
    }

    public var description: String { "\(volume)/\(group)/\(node)" }
}

/// A file in a volume: what an inode is to a file system. Paths name ids; 0 is no file.
public struct FileID: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let value: UInt64
    public init(_ value: UInt64) { self.value = value }
    public static let none = FileID(0)
    public static func < (a: FileID, b: FileID) -> Bool { a.value < b.value }
    public var description: String { "f\(value)" }
}

/// Counts writers of a volume. A node refuses anything of an epoch older than the newest it has promised.
public struct VolumeEpoch: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let value: UInt32
    public init(_ value: UInt32) { self.value = value }
    public static let none = VolumeEpoch(0)
    public static func < (a: VolumeEpoch, b: VolumeEpoch) -> Bool { a.value < b.value }
    public var next: VolumeEpoch { VolumeEpoch(value + 1) }
    public var description: String { "e\(value)" }
}

/// Counts the changes of a protection group's members.
public struct MembershipEpoch: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let value: UInt32
    public init(_ value: UInt32) { self.value = value }
    public static func < (a: MembershipEpoch, b: MembershipEpoch) -> Bool { a.value < b.value }
    public var next: MembershipEpoch { MembershipEpoch(value + 1) }
    public var description: String { "m\(value)" }
}

extension VolumeID {
    /// Reads `vol-` and hexadecimal digits, as `description` writes them.
    public init?(text: String) {
        guard text.hasPrefix("vol-"), let value = UInt64(text.dropFirst(4), radix: 16) else { return nil }
        self.init(value)
    }
}
