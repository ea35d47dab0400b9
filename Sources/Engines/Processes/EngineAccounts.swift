// SPDX-License-Identifier: Apache-2.0

internal import Glibc

/// Which accounts the engines of a machine run under.
///
/// A cluster's administrator can do anything that the engine's account can, because PostgreSQL runs programs on
/// request. Each cluster therefore has its own account, and Linux isolates it from the files, memory and processes of
/// other clusters. The account is a numeric id with no entry in the user database; the shim answers programs that ask
/// for its name (`Shim/account.c`).
package enum EngineAccounts: Equatable, Sendable {
    case oneEach
    /// Nil means the caller's account.
    case shared(EngineAccount?)

    /// The range of per-cluster account ids. It is otherwise unallocated: systemd.io/UIDS-GIDS.
    package static let numbers: ClosedRange<Int32> = 0x7000_0000...0x7FFD_FFFF

    /// Chooses one account per cluster, unless that is impossible or a shared account is requested.
    ///
    /// - Parameter requested: the name of the shared account
    package init(requested: String?, for engine: EngineKind) throws {
        if getuid() != 0 {
            guard requested == nil || requested == getpwuid(getuid()).map({ String(cString: $0.pointee.pw_name) })
            else {
                throw EngineError(
                    "only root can run engines under a different account",
                    remedy: "drop --engine-user, or run as root")
            }
            self = .shared(nil)
        } else if requested == nil, ["uid", "gid"].allSatisfy({ Self.covers(KernelFile.text("/proc/self/\($0)_map")) })
        {
            self = .oneEach
        } else {
            self = .shared(try EngineAccount(named: requested ?? engine.standardAccount, for: engine))
        }
    }

    /// A cluster's account; nil means the caller's.
    ///
    /// - Parameter number: one of `numbers`
    package func account(_ number: Int32) -> EngineAccount? {
        switch self {
        case .oneEach: EngineAccount(name: "borealis", uid: number, gid: number)
        case .shared(let account): account
        }
    }

    /// Whether a user namespace maps all of `numbers`; a container may map only 65,536 ids. Each line of a map has the
    /// first id inside, the first id outside, and a count: user_namespaces(7).
    package static func covers(_ map: String) -> Bool {
        map.split(separator: "\n").contains { line in
            let fields = line.split(separator: " ").compactMap { Int($0) }
            return fields.count == 3 && fields[0] <= numbers.lowerBound && numbers.upperBound < fields[0] + fields[2]
        }
    }
}
