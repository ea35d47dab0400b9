// SPDX-License-Identifier: Apache-2.0

import ClientText
import Logging
import MySQLWire
import NIOCore
import PostgresWire
import ProxyCore
import Synchronization

/// What all event loops know about one group of targets.
final class GroupShared: Sendable {
    let logger: Logger
    /// How many connections may be open over all loops.
    let budget = ConnectionBudget()
    /// What MySQL clients are greeted with; nil until a server has answered.
    private let knownGreeting = Mutex<MySQLGreeting?>(nil)
    /// For MySQL clients that send a password without TLS; generated on first use.
    private let knownKeyPair = Mutex<PasswordEncryption.KeyPair?>(nil)
    private let salted = Mutex<[SaltKey: [UInt8]]>([:])
    /// Credentials with which a pool has logged in to a server.
    private let accepted = Mutex<Set<BackendCredentials>>([])
    /// Databases that should have no unused backends, and until when.
    private let vacated = Mutex<[String: Int64]>([:])
    private let databaseDrop = Atomic<Int64>(.min)
    private static let vacatedMost = 100
    /// How long PostgreSQL waits for other sessions to leave a database (`CountOtherDBBackends`).
    private static let vacateNanoseconds: Int64 = 5_000_000_000

    private struct SaltKey: Hashable {
        var credentials: BackendCredentials
        var salt: [UInt8]
        var iterations: Int
    }

    init(logger: Logger) { self.logger = logger }

    var greeting: MySQLGreeting? { knownGreeting.withLock { $0 } }

    func learn(_ greeting: MySQLGreeting) { knownGreeting.withLock { $0 = greeting } }

    func learn(_ handshake: MySQLHandshake, status: MySQLStatus) {
        knownGreeting.withLock { $0?.follow(handshake, status: status) }
    }

    func noteAccepted(_ credentials: BackendCredentials) { accepted.withLock { _ = $0.insert(credentials) } }

    func forgetAccepted(_ credentials: Set<BackendCredentials>) { accepted.withLock { $0.subtract(credentials) } }

    func wasAccepted(_ credentials: BackendCredentials) -> Bool { accepted.withLock { $0.contains(credentials) } }

    /// Makes the pools of all loops close their backends on a database, unless they have clients.
    func vacate(_ database: String, now: Int64) {
        vacated.withLock { vacated in
            vacated = vacated.filter { $0.value > now }
            if vacated.count < Self.vacatedMost { vacated[database] = now + Self.vacateNanoseconds }
        }
    }

    func isVacated(_ database: String, now: Int64) -> Bool { vacated.withLock { $0[database] ?? 0 > now } }

    /// When a MySQL client last dropped a database, in `Uptime`.
    var lastDatabaseDrop: Int64 { databaseDrop.load(ordering: .relaxed) }

    func noteDatabaseDrop(now: Int64) { databaseDrop.max(now, ordering: .relaxed) }

    func keyPair() -> PasswordEncryption.KeyPair? {
        knownKeyPair.withLock { known in
            if known == nil { known = try? PasswordEncryption.KeyPair() }
            return known
        }
    }

    /// Cached, because SCRAM's Hi() costs milliseconds and servers keep one salt per role.
    func saltedPassword(_ credentials: BackendCredentials, salt: [UInt8], iterations: Int) -> [UInt8] {
        let key = SaltKey(credentials: credentials, salt: salt, iterations: iterations)
        if let known = salted.withLock({ $0[key] }) { return known }
        let made = PasswordDigests.saltedPassword(
            credentials.password ?? Secret(""), salt: salt, iterations: iterations)
        salted.withLock {
            if $0.count > 1000 { $0.removeAll() }
            $0[key] = made
        }
        return made
    }
}
