// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// Which accounts the engines of a machine run under.
///
/// Whoever administers a cluster can do all that its engine's account can: PostgreSQL runs programs for him. So each cluster has an account
/// of its own, and Linux keeps him from the files, the memory and the processes of all others. It is a number, which no list of the
/// machine's has; the shim answers programs that ask for its name (`Shim/account.c`).
package enum EngineAccounts: Equatable, Sendable {
    case oneEach
    /// Nil: the caller's own.
    case shared(EngineAccount?)

    /// What clusters' numbers are drawn from. Nobody gives these out: systemd.io/UIDS-GIDS.
    package static let numbers: ClosedRange<Int32> = 0x7000_0000...0x7FFD_FFFF

    /// One each, unless that cannot be, or one is asked for.
    ///
    /// - Parameter requested: the name of an account for all
    package init(requested: String?, for engine: EngineKind) throws {
        if getuid() != 0 {
            guard requested == nil || requested == getpwuid(getuid()).map({ String(cString: $0.pointee.pw_name) })
            else {
                throw EngineError(
                    "only root can run engines as another account than its own",
                    remedy: "drop --engine-user, or run as root")
            }
            self = .shared(nil)
        } else if requested == nil, ["uid", "gid"].allSatisfy({ Self.covers(EngineFile.text("/proc/self/\($0)_map")) })
        {
            self = .oneEach
        } else {
            self = .shared(try EngineAccount(named: requested ?? engine.standardAccount, for: engine))
        }
    }

    /// A cluster's; nil: the caller's own.
    ///
    /// - Parameter number: one of `numbers`
    package func account(_ number: Int32) -> EngineAccount? {
        switch self {
        case .oneEach: EngineAccount(name: "borealis", uid: number, gid: number)
        case .shared(let account): account
        }
    }

    /// Whether a user namespace has all `numbers`; a container's may have 65,536 only. Lines of a map are a first id, what that is outside, and
    /// a count: user_namespaces(7).
    package static func covers(_ map: String) -> Bool {
        map.split(separator: "\n").contains { line in
            let fields = line.split(separator: " ").compactMap { Int($0) }
            return fields.count == 3 && fields[0] <= numbers.lowerBound && numbers.upperBound < fields[0] + fields[2]
        }
    }
}
