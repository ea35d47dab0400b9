// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Foundation
internal import Region
internal import VolumeModel

/// A number of bytes: `64M`, `10G`, `1048576`.
struct ByteCount: ExpressibleByArgument {
    let bytes: UInt64

    init?(argument: String) {
        let units: [Character: UInt64] = ["K": 1 << 10, "M": 1 << 20, "G": 1 << 30, "T": 1 << 40]
        var digits = argument.uppercased()[...]
        if digits.hasSuffix("IB") {
            digits = digits.dropLast(2)
        } else if digits.hasSuffix("B") {
            digits = digits.dropLast()
        }
        var unit: UInt64 = 1
        if let last = digits.last, let found = units[last] {
            unit = found
            digits = digits.dropLast()
        }
        guard let number = UInt64(digits) else { return nil }
        let (bytes, overflow) = number.multipliedReportingOverflow(by: unit)
        guard !overflow else { return nil }
        self.bytes = bytes
    }
}

/// A position in a volume's log: `0/16B3740`, or a decimal number of bytes.
struct LSNArgument: ExpressibleByArgument {
    let value: UInt64

    init?(argument: String) {
        let parts = argument.split(separator: "/", omittingEmptySubsequences: false)
        if parts.count == 2, let high = UInt32(parts[0], radix: 16), let low = UInt32(parts[1], radix: 16) {
            value = UInt64(high) << 32 | UInt64(low)
        } else if parts.count == 1, let number = UInt64(argument) {
            value = number
        } else {
            return nil
        }
    }
}

/// A length of time: `90s`, `5m`, `2h`, `1d`, `0`.
struct TimeSpan: ExpressibleByArgument {
    /// A hundred years.
    private static let secondsMax = 36525.0 * 86400

    let seconds: Double

    init?(argument: String) {
        let units: [Character: Double] = ["s": 1, "m": 60, "h": 3600, "d": 86400]
        if argument == "0" {
            seconds = 0
        } else if let unit = argument.last.flatMap({ units[$0] }), let count = Double(argument.dropLast()),
            (0...Self.secondsMax).contains(count * unit)
        {
            seconds = count * unit
        } else {
            return nil
        }
    }
}

/// A point in time: ISO 8601, or a time span before now.
struct Moment: ExpressibleByArgument {
    let date: Date

    init?(argument: String) {
        if let span = TimeSpan(argument: argument) {
            date = Date(timeIntervalSinceNow: -span.seconds)
        } else if Self.isWellFormed(argument),
            let found = try? Date(argument.replacing(" ", with: "T"), strategy: .iso8601)
        {
            date = found
        } else {
            return nil
        }
    }

    /// Foundation's parser ignores trailing text, and carries hour 46 or February 30 over into another day.
    private static func isWellFormed(_ text: String) -> Bool {
        let form = /(\d{4})-(\d\d)-(\d\d)[T ](\d\d):(\d\d):(\d\d)(?:\.\d+)?(?:[Zz]|[+-]\d\d(?::?\d\d)?)/
        guard let parts = text.wholeMatch(of: form) else { return false }
        return DateComponents(
            calendar: Calendar(identifier: .gregorian), timeZone: .gmt, year: Int(parts.1), month: Int(parts.2),
            day: Int(parts.3), hour: Int(parts.4), minute: Int(parts.5), second: Int(parts.6)
        ).isValidDate
    }
}

/// - Parameter range: by default, the ports of an engine
func validatePort(_ port: Int?, _ option: String = "--port", in range: ClosedRange<Int>? = nil) throws {
    guard let port else { return }
    let range = range ?? Ports.unprivileged
    guard !range.contains(port) else { return }
    throw ValidationError("\(option) \(port) is not between \(range.lowerBound) and \(range.upperBound)")
}
