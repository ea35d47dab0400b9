// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import NIOSSL
internal import Synchronization

/// The few calls of etcd's v3 API that the state store needs, through etcd's JSON gateway
/// (etcd.io/docs/v3.4/dev-guide/api_grpc_gateway).
///
/// Each call is one HTTP request on a new connection. Servers are tried in turn, starting with the last one to answer.
struct EtcdClient: Sendable {
    /// Longer responses are rejected. A full page of the largest documents that etcd accepts fits within this limit.
    private static let answerBytesMax = 64 << 20

    let servers: [EtcdAddress.Server]
    /// Nil for plain HTTP.
    let tls: TLSConfiguration?
    /// The index of the last server to answer.
    private let answering = Answering()

    private final class Answering: Sendable { let index = Atomic(0) }

    init(servers: [EtcdAddress.Server], tls: TLSConfiguration?) {
        self.servers = servers
        self.tls = tls
    }

    // MARK: - Calls

    struct Pair: Sendable {
        var key: String
        var value: Data
        var modRevision: Int64
    }

    enum Change: Sendable {
        /// - lease: the key is deleted when this lease ends; 0 for no lease
        case put(String, Data, lease: Int64 = 0)
        case remove(String)
        case removeAll(prefix: String)
    }

    enum Condition: Sendable {
        case absent(String)
        case revision(String, Int64)
        case value(String, Data)
    }

    /// A commit was not acknowledged, but may have been applied.
    struct Ambiguity: Error, CustomStringConvertible {
        var cause: any Error
        var description: String { "the outcome of an etcd transaction is unknown: \(cause)" }
    }

    /// Applies all of the changes if all of the conditions hold, and otherwise none. Any error other than `Ambiguity`
    /// guarantees that nothing was applied.
    ///
    /// - Returns: the revision of the changes, or nil if a condition did not hold
    func commit(if conditions: [Condition], _ changes: [Change]) async throws -> Int64? {
        let answer: TxnAnswer
        do {
            answer = try await call(
                "kv/txn", TxnRequest(compare: conditions.map(Compare.init), success: changes.map(Op.init)))
        } catch let failure as Failure where !failure.isCertain {
            throw Ambiguity(cause: failure.error)
        } catch let failure as Failure {
            guard failure.isFull, let revision = try await revision(of: changes, after: failure) else {
                throw failure.error
            }
            // The same value was there before, possibly under another lease.
            for case .revision(_, revision) in conditions { throw failure.error }
            return revision
        }
        return answer.succeeded == true ? answer.header.number : nil
    }

    /// The write that exceeds etcd's quota may be applied although it fails (etcd's maintenance guide, "Space quota").
    /// - Returns: nil if the changes were not applied
    private func revision(of changes: [Change], after failure: Failure) async throws -> Int64? {
        var revision: Int64?
        for case .put(let key, let value, _) in changes {
            let found: Pair?
            do { found = try await get(key) } catch { throw Ambiguity(cause: failure.error) }
            guard let found, found.value == value else { return nil }
            revision = found.modRevision
        }
        return revision
    }

    func get(_ key: String) async throws -> Pair? {
        let answer: RangeAnswer = try await call("kv/range", RangeRequest(key: Self.encode(key)))
        return try answer.kvs?.first.map(Self.pair)
    }

    /// Every key with the prefix, in order, read at a single revision.
    func all(prefix: String) async throws -> [Pair] {
        var found: [Pair] = []
        var (start, revision) = (prefix, Int64?.none)
        while true {
            let answer: RangeAnswer = try await call(
                "kv/range",
                RangeRequest(
                    key: Self.encode(start), rangeEnd: Self.end(of: prefix), limit: "25",
                    revision: revision.map(String.init)))
            revision = revision ?? answer.header.number
            let pairs = try (answer.kvs ?? []).map(Self.pair)
            found += pairs
            guard answer.more == true, let last = pairs.last else { return found }
            start = last.key + "\0"
        }
    }

    func grantLease(seconds: Int) async throws -> Int64 {
        let answer: Lease = try await call("lease/grant", Lease(seconds: "\(seconds)"))
        guard let id = answer.id.flatMap({ Int64($0) }) else { throw Self.unclear("lease/grant") }
        return id
    }

    /// Returns false if the lease has already ended.
    func renewLease(_ id: Int64) async throws -> Bool {
        struct Answer: Decodable { var result: Lease }
        let answer: Answer = try await call("lease/keepalive", Lease(id: "\(id)"))
        return (answer.result.seconds.flatMap { Int($0) } ?? 0) > 0
    }

    func revokeLease(_ id: Int64) async throws {
        struct Answer: Decodable {}
        let _: Answer = try await call("lease/revoke", Lease(id: "\(id)"))
    }

    private struct Lease: Codable {
        var id: String?
        var seconds: String?

        enum CodingKeys: String, CodingKey {
            case id = "ID"
            case seconds = "TTL"
        }
    }

    // MARK: - The gateway's JSON: 64-bit numbers are strings, keys and values are base64

    private struct RangeRequest: Encodable {
        var key: String
        var rangeEnd: String?
        var limit: String?
        var revision: String?
    }

    private struct Header: Decodable {
        var revision: String
        var number: Int64 { Int64(revision) ?? 0 }
    }

    private struct KeyValue: Decodable {
        var key: String
        var value: String?
        var modRevision: String

        /// etcd responds in snake case, though it also accepts camel case.
        enum CodingKeys: String, CodingKey {
            case key, value
            case modRevision = "mod_revision"
        }
    }

    private struct RangeAnswer: Decodable {
        var header: Header
        var kvs: [KeyValue]?
        var more: Bool?
    }

    private struct TxnRequest: Encodable {
        var compare: [Compare]
        var success: [Op]
    }

    private struct TxnAnswer: Decodable {
        var header: Header
        var succeeded: Bool?
    }

    private struct Compare: Encodable {
        var key: String
        var target: String
        var result = "EQUAL"
        var createRevision: String?
        var modRevision: String?
        var value: String?

        init(_ condition: Condition) {
            switch condition {
            case .absent(let name):
                (key, target, createRevision) = (EtcdClient.encode(name), "CREATE", "0")
            case .revision(let name, let number):
                (key, target, modRevision) = (EtcdClient.encode(name), "MOD", "\(number)")
            case .value(let name, let data):
                (key, target, value) = (EtcdClient.encode(name), "VALUE", data.base64EncodedString())
            }
        }
    }

    private struct Op: Encodable {
        struct Put: Encodable {
            var key: String
            var value: String
            var lease: String
        }
        struct Delete: Encodable {
            var key: String
            var rangeEnd: String?
        }
        var requestPut: Put?
        var requestDeleteRange: Delete?

        init(_ change: Change) {
            switch change {
            case .put(let key, let value, let lease):
                requestPut = Put(
                    key: EtcdClient.encode(key), value: value.base64EncodedString(), lease: "\(lease)")
            case .remove(let key): requestDeleteRange = Delete(key: EtcdClient.encode(key))
            case .removeAll(let prefix):
                requestDeleteRange = Delete(key: EtcdClient.encode(prefix), rangeEnd: EtcdClient.end(of: prefix))
            }
        }
    }

    private static func encode(_ text: String) -> String { Data(text.utf8).base64EncodedString() }

    /// The first key that sorts after all keys with the prefix.
    private static func end(of prefix: String) -> String {
        var bytes = Array(prefix.utf8)
        bytes[bytes.count - 1] += 1
        return Data(bytes).base64EncodedString()
    }

    private static func pair(_ found: KeyValue) throws -> Pair {
        guard let key = Data(base64Encoded: found.key), let value = Data(base64Encoded: found.value ?? ""),
            let revision = Int64(found.modRevision)
        else { throw unclear("kv/range") }
        return Pair(key: String(decoding: key, as: UTF8.self), value: value, modRevision: revision)
    }

    private static func unclear(_ call: String) -> ControlError {
        ControlError("cannot parse etcd's response to \(call)", remedy: "use etcd 3.4 or a later 3.x")
    }

    // MARK: - HTTP

    /// Statuses with which etcd gives up on a call: invalid, not permitted, or out of space. Any other
    /// error, such as a timeout, can also occur during execution.
    private static let refusals: Set<Int> = [400, 401, 403, 404, 429]

    /// No server returned a valid response to a call.
    private struct Failure: Error, CustomStringConvertible {
        var error: ControlError
        /// Whether it is certain that no server will still execute the call and, unless `isFull`, that none has.
        var isCertain: Bool
        var isFull = false
        var description: String { "\(error)" }
    }

    private func call<Answer: Decodable>(_ path: String, _ request: some Encodable) async throws -> Answer {
        let body = try JSONEncoder().encode(request)
        var last = Failure(
            error: ControlError("no etcd server is specified", remedy: "use etcd://host:port"), isCertain: true)
        let first = answering.index.load(ordering: .relaxed)
        for index in servers.indices.map({ ($0 + first) % servers.count }) {
            // Never retry an ambiguous transaction: the first attempt might be applied after the retry, or even after
            // later transactions.
            guard last.isCertain || path != "kv/txn" else { break }
            let server = servers[index]
            let answer: HTTPCall.Answer
            let url = "\(tls == nil ? "http" : "https")://\(server.host):\(server.port)/v3/\(path)"
            let call = HTTPCall(url: url, tls: tls, answerBytesMax: Self.answerBytesMax)
            do {
                answer = try await call.post(headers: [("content-type", "application/json")], body: body)
            } catch {
                last.error = ControlError(
                    "etcd at \(server.host):\(server.port) does not answer: \(error)",
                    remedy: tls == nil
                        ? "start it; if it uses TLS, pass --state https://…"
                        : "start it, or check --state-ca and --state-cert")
                if !(error is HTTPCall.Unsent) { last.isCertain = false }
                continue
            }
            guard answer.status == 200 else {
                let text = String(decoding: answer.body.prefix(300), as: UTF8.self)
                // Another member of the cluster may have a leader.
                last.error = ControlError(
                    "etcd rejected \(path): \(answer.status) \(text)", remedy: "check etcd's log, alarms and quota")
                if !Self.refusals.contains(answer.status) { last.isCertain = false }
                if answer.status == 429 { last.isFull = true }
                continue
            }
            guard let value = try? JSONDecoder().decode(Answer.self, from: answer.body) else {
                throw Failure(error: Self.unclear(path), isCertain: false)
            }
            answering.index.store(index, ordering: .relaxed)
            return value
        }
        throw last
    }
}
