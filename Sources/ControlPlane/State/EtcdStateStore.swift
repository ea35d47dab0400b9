// SPDX-License-Identifier: Apache-2.0

internal import Foundation
package import Logging
internal import Synchronization

/// Stores the desired state in etcd, so that the control plane can survive the loss of its machine.
///
/// Several control planes may run; the *leader* acts and the others wait. The leader key is attached to a lease that
/// the leader renews. The key's revision is a fencing token: every commit compares it, so a deposed leader can change
/// nothing, even before it notices.
///
///     PREFIX/leader            the leader's term and name; deleted when its lease ends
///     PREFIX/owner             identifies the region; every commit that writes a key writes it again
///     PREFIX/doc/KIND/ID       a document
///     PREFIX/batch/N           changes of a commit that is too large for one etcd transaction
///
/// Commits also compare the owner key's revision. A snapshot of etcd includes the leader key, so the leader would not
/// notice otherwise that one was restored.
///
/// etcd allows 128 operations per transaction. A larger commit is first stored as a batch, in one transaction, and then
/// applied from there. `load` finishes any batch that it finds, so large commits are atomic too.
///
/// A change whose response is lost may or may not have been applied, and a partly applied batch must not be followed by
/// other changes. In either case this process gives up leadership and exits, and the next leader reloads the state.
package final class EtcdStateStore: StateStore {
    /// A leader that is silent for this long is replaced.
    package static let leaseSeconds = 10
    private static let renewPause: Duration = .seconds(2)
    private static let electionPause: Duration = .milliseconds(500)
    /// Below etcd's default of 128.
    private static let operationsMax = 100

    private let client: EtcdClient
    private let prefix: String
    private let lease: Int64
    /// The revision at which the leader's key was written.
    private let token: Int64
    private let owner: Data
    /// The revision at which the owner key was last written. The caller makes one commit at a time.
    private let latest: Atomic<Int64>
    private let isLost = Atomic<Bool>(false)
    private let leaseEnd = Mutex(ContinuousClock.now + .seconds(EtcdStateStore.leaseSeconds))

    private init(client: EtcdClient, prefix: String, owner: Data, lease: Int64, token: Int64) {
        self.client = client
        self.owner = owner
        latest = Atomic(token)
        self.prefix = prefix
        self.lease = lease
        self.token = token
    }

    private var leaderKey: String { "\(prefix)leader" }
    private var ownerKey: String { "\(prefix)owner" }

    // MARK: - Leadership

    /// Waits until this control plane is the leader.
    ///
    /// - Parameters:
    ///   - name: identifies this control plane across restarts. The caller ensures that no other process uses it, so a
    ///     restarted leader can take over immediately.
    ///   - term: the term of its region's supervisor. It displaces a leader with a lower one, whose machine may be cut
    ///     off from the region but not from etcd.
    ///   - keys: identify the region
    /// - Throws: if the state is another region's
    package static func lead(
        _ address: EtcdAddress, _ security: EtcdSecurity, name: String, term: Int, keys: AccessKeys, logger: Logger
    ) async throws -> EtcdStateStore {
        let client = EtcdClient(servers: address.servers, tls: address.isSecure ? try security.tls() : nil)
        let (key, ownerKey, owner) = ("\(address.prefix)leader", "\(address.prefix)owner", Data(keys.fingerprint.utf8))
        let claim = "term \(term) at \(name)"
        var isPatient = false
        while true {
            let found = try await client.get(ownerKey)
            guard found == nil || found?.value == owner else {
                throw ControlError(
                    "the keys under \(address.prefix) in etcd belong to another region",
                    remedy: "give each region its own name, as in --state etcd://host:port/NAME; "
                        + "if the other region is gone, delete those keys")
            }
            let holder = try await client.get(key)
            let other = String(decoding: holder?.value ?? Data(), as: UTF8.self)
            let otherTerm = other.prefixMatch(of: /term ([0-9]+) at/).flatMap { Int($0.1) } ?? term
            if holder == nil || other == claim || otherTerm < term {
                let lease = try await client.grantLease(seconds: leaseSeconds)
                let condition = holder.map { EtcdClient.Condition.revision(key, $0.modRevision) } ?? .absent(key)
                if let token = try await client.commit(
                    if: [condition, found == nil ? .absent(ownerKey) : .value(ownerKey, owner)],
                    [.put(ownerKey, owner), .put(key, Data(claim.utf8), lease: lease)])
                {
                    return EtcdStateStore(
                        client: client, prefix: address.prefix, owner: owner, lease: lease, token: token)
                }
                try await client.revokeLease(lease)
            } else if !isPatient {
                isPatient = true
                logger.notice("another control plane is the leader; waiting", metadata: ["leader": "\(other)"])
            }
            try await Task.sleep(for: electionPause)
        }
    }

    /// Renews the lease for as long as that succeeds; returns when the leadership is lost.
    package func keepLeading() async {
        // A renewal can hang beyond the end of the lease, and another control plane is the leader by then.
        let renewal = Task { await renew() }
        defer { renewal.cancel() }
        while ContinuousClock.now < leaseEnd.withLock({ $0 }), !isLost.load(ordering: .acquiring) {
            try? await Task.sleep(for: .milliseconds(100))
        }
    }

    private func renew() async {
        while !Task.isCancelled {
            let asked = ContinuousClock.now
            if let goesOn = try? await isLeading() {
                guard goesOn else { return isLost.store(true, ordering: .releasing) }
                leaseEnd.withLock { $0 = asked + .seconds(Self.leaseSeconds) }
            }
            try? await Task.sleep(until: asked + Self.renewPause)
        }
    }

    private func isLeading() async throws -> Bool {
        guard try await client.renewLease(lease) else { return false }
        return try await client.get(leaderKey)?.modRevision == token
    }

    /// Lets another control plane lead at once.
    package func resign() async { try? await client.revokeLease(lease) }

    // MARK: - Documents

    package func load() async throws -> [StoredDocument] {
        try await finishBatch()
        let start = "\(prefix)doc/"
        return try await client.all(prefix: start).map { pair in
            // Split on bytes: a slash followed by a combining accent is a single `Character`.
            let parts = pair.key.utf8.dropFirst(start.utf8.count).split(separator: UInt8(ascii: "/"), maxSplits: 1).map
            { String(decoding: $0, as: UTF8.self) }
            guard parts.count == 2 else {
                throw ControlError("etcd contains the malformed key \(pair.key)", remedy: "remove it")
            }
            return StoredDocument(key: StoreKey(kind: parts[0], id: parts[1]), value: pair.value)
        }
    }

    package func commit(_ changes: [StoreChange]) async throws {
        guard changes.count > Self.operationsMax else { return try await write(changes.map(operation)) }
        let pieces = stride(from: 0, to: changes.count, by: Self.operationsMax).map {
            Array(changes[$0..<min($0 + Self.operationsMax, changes.count)])
        }
        guard pieces.count <= Self.operationsMax else {
            throw ControlError("a change of \(changes.count) documents is too large", remedy: "split it up")
        }
        try await write(
            try pieces.enumerated().map { number, piece in
                .put("\(prefix)batch/\(String(format: "%03d", number))", try JSONEncoder().encode(piece))
            })
        do { try await finishBatch() } catch {
            isLost.store(true, ordering: .releasing)
            throw error
        }
    }

    /// Applies the stored batch, if there is one. Idempotent.
    private func finishBatch() async throws {
        let pieces = try await client.all(prefix: "\(prefix)batch/")
        guard !pieces.isEmpty else { return }
        for piece in pieces {
            try await write(try JSONDecoder().decode([StoreChange].self, from: piece.value).map(operation))
        }
        try await write([.removeAll(prefix: "\(prefix)batch/")])
    }

    private func operation(_ change: StoreChange) -> EtcdClient.Change {
        switch change {
        case .put(let key, let value): .put(self.key(key), value)
        case .remove(let key): .remove(self.key(key))
        }
    }

    private func key(_ key: StoreKey) -> String { "\(prefix)doc/\(key.kind)/\(key.id)" }

    private func write(_ changes: [EtcdClient.Change]) async throws {
        guard !isLost.load(ordering: .acquiring) else { throw LeadershipLost() }
        // A full etcd still accepts a transaction that only removes keys.
        let isWriting = changes.contains { if case .put = $0 { true } else { false } }
        let revision: Int64?
        do {
            revision = try await client.commit(
                if: [.revision(leaderKey, token), .revision(ownerKey, latest.load(ordering: .acquiring))],
                isWriting ? changes + [.put(ownerKey, owner)] : changes)
        } catch let error as EtcdClient.Ambiguity {
            isLost.store(true, ordering: .releasing)
            throw error
        }
        guard let revision else {
            isLost.store(true, ordering: .releasing)
            throw LeadershipLost()
        }
        if isWriting { latest.store(revision, ordering: .releasing) }
    }
}

/// This control plane is no longer the leader: it was replaced, its lease ended, a commit's outcome is unknown, or etcd
/// has lost commits.
package struct LeadershipLost: Error, CustomStringConvertible {
    package init() {}

    package var description: String {
        "this control plane is no longer the leader (it will restart as a standby)"
    }
}
