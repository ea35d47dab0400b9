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
            return
        }
        try Self.checkCapabilities()
        let (users, groups) = (KernelFile.text("/proc/self/uid_map"), KernelFile.text("/proc/self/gid_map"))
        if requested == nil, Self.covers(users), Self.covers(groups) {
            self = .oneEach
            return
        }
        let account = try EngineAccount(named: requested ?? engine.standardAccount, for: engine)
        // A kernel without user namespaces has no map.
        guard users.isEmpty || Self.covers(users, account.uid...account.uid) else {
            throw EngineError(
                "engines must not run as root, and this user namespace lacks the account \(account.name)",
                remedy: "run as an ordinary user, or map the account")
        }
        self = .shared(account)
    }

    /// Throws if root may not do what it takes to run a program under another account: capabilities(7).
    private static func checkCapabilities() throws {
        let status = KernelFile.text("/proc/self/status").split(separator: "\n")
        guard let line = status.first(where: { $0.hasPrefix("CapEff:") }), let held = UInt64(line.suffix(16), radix: 16)
        else { return }
        let needed = [(0, "CHOWN"), (1, "DAC_OVERRIDE"), (3, "FOWNER"), (5, "KILL"), (6, "SETGID"), (7, "SETUID")]
        let missing = needed.filter { bit, _ in (held >> bit) & 1 == 0 }.map(\.1)
        guard missing.isEmpty else {
            throw EngineError(
                "engines must not run as root, and this root cannot use another account",
                remedy: "run as an ordinary user, or add the capabilities \(missing.joined(separator: ", "))")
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
    package static func covers(_ map: String, _ numbers: ClosedRange<Int32> = Self.numbers) -> Bool {
        map.split(separator: "\n").contains { line in
            let fields = line.split(separator: " ").compactMap { Int($0) }
            return fields.count == 3 && fields[0] <= numbers.lowerBound && numbers.upperBound < fields[0] + fields[2]
        }
    }
}
