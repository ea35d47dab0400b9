// SPDX-License-Identifier: Apache-2.0

import NIOCore
import PostgresWire
import SimulationKit

/// A protocol-level model of a PostgreSQL server. It answers requests in order and supports transactions, COPY and
/// prepared statements. A query that contains `fail` fails.
struct PostgresModelServer {
    /// Disables random failures.
    private let isCalm: Bool
    /// Whether descriptions vary at random, as after DDL. Otherwise they depend only on the statement's text.
    private let changesColumns: Bool
    private(set) var status = TransactionStatus.idle
    /// Set when the server receives something that a correct relay never sends.
    private(set) var complaint: String?
    /// Whether each prepared statement returns rows, by name.
    private var prepared: [String: Bool] = [:]
    /// Likewise for the statement that was bound last.
    private var portalHasRows = false
    private var skips = false
    private var copying = false
    private var input = ByteBuffer()
    /// The simulated WAL position, which advances at random.
    private var log = 1

    init(isCalm: Bool, changesColumns: Bool) {
        self.isCalm = isCalm
        self.changesColumns = changesColumns
    }

    /// Consumes bytes from the relay and writes the replies to `out`.
    mutating func receive(_ bytes: ByteBuffer, _ random: inout SimulationRandom, _ out: inout ByteBuffer) {
        input.writeImmutableBuffer(bytes)
        while complaint == nil {
            guard let header = try? input.postgresHeader(at: input.readerIndex) else {
                if input.readableBytes >= 5 { complaint = "a message with an impossible length reached the server" }
                return
            }
            guard header.total <= input.readableBytes, let message = input.readSlice(length: header.total) else {
                return
            }
            answer(header.kind, message, &random, &out)
        }
    }

    private mutating func answer(
        _ kind: UInt8, _ message: ByteBuffer, _ random: inout SimulationRandom, _ out: inout ByteBuffer
    ) {
        if copying { return takeCopy(kind, &out) }
        if skips, kind != FrontendMessage.sync { return }
        let start = message.readerIndex + 5
        let end = message.writerIndex
        switch kind {
        case FrontendMessage.query:
            let text = message.postgresString(at: start, limit: end)?.text ?? ""
            script(text, &random, &out)
            if !copying { out.writePostgresReady(status) }
        case FrontendMessage.parse:
            let first = message.postgresString(at: start, limit: end)
            let name = first?.text ?? ""
            let text = first.flatMap { message.postgresString(at: $0.next, limit: end)?.text } ?? ""
            if !name.isEmpty, prepared[name] != nil { return fail("42P05", &out) }
            prepared[name] = text.utf8.starts(with: "SELECT".utf8)
            if status == .failed { return fail("25P02", &out) }
            out.writePostgresEmpty(BackendMessage.parseComplete)
        case FrontendMessage.bind:
            let portal = message.postgresString(at: start, limit: end)
            let name = portal.flatMap { message.postgresString(at: $0.next, limit: end)?.text } ?? ""
            guard let hasRows = prepared[name] else { return fail("26000", &out) }
            if status == .failed { return fail("25P02", &out) }
            portalHasRows = hasRows
            out.writePostgresEmpty(BackendMessage.bindComplete)
        case FrontendMessage.describe:
            var hasRows = portalHasRows
            if message.getInteger(at: start, as: UInt8.self) == UInt8(ascii: "S") {
                let name = message.postgresString(at: start + 1, limit: end)?.text ?? ""
                guard let known = prepared[name] else { return fail("26000", &out) }
                hasRows = known
                out.writePostgresMessage(BackendMessage.parameterDescription) { $0.writeInteger(UInt16(0)) }
            }
            if changesColumns { hasRows = random.chance(2, in: 3) }
            if !hasRows {
                out.writePostgresEmpty(BackendMessage.noData)
            } else if changesColumns, random.chance(1, in: 3) {
                out.writePostgresTextColumns(["changed"])
            } else {
                out.writePostgresTextColumns(["a", "b"])
            }
        case FrontendMessage.execute:
            if status == .failed || (!isCalm && random.chance(1, in: 12)) { return fail("22012", &out) }
            rows(&random, &out)
            out.writePostgresCommandComplete("SELECT 1")
        case FrontendMessage.close:
            if let name = message.postgresString(at: start + 1, limit: end)?.text { prepared[name] = nil }
            out.writePostgresEmpty(BackendMessage.closeComplete)
        case FrontendMessage.sync:
            skips = false
            out.writePostgresReady(status)
        case FrontendMessage.functionCall:
            out.writePostgresMessage(BackendMessage.functionResult) { $0.writeInteger(Int32(-1)) }
            out.writePostgresReady(status)
        case FrontendMessage.flush, FrontendMessage.copyData, FrontendMessage.copyDone, FrontendMessage.copyFail: break
        default: complaint = "a message of type \(kind) reached the server"
        }
    }

    private mutating func takeCopy(_ kind: UInt8, _ out: inout ByteBuffer) {
        switch kind {
        case FrontendMessage.copyData, FrontendMessage.flush, FrontendMessage.sync: return
        case FrontendMessage.copyDone: out.writePostgresCommandComplete("COPY 1")
        default: error("57014", &out)
        }
        copying = false
        out.writePostgresReady(status)
    }

    private mutating func error(_ code: String, _ out: inout ByteBuffer) {
        ServerError(code: code, message: "made up").write(to: &out)
        if status == .inTransaction { status = .failed }
    }

    private mutating func fail(_ code: String, _ out: inout ByteBuffer) {
        error(code, &out)
        skips = true
    }

    private func rows(_ random: inout SimulationRandom, _ out: inout ByteBuffer) {
        for _ in 0..<random.pick(0...3) {
            out.writePostgresTextRow([
                "s", random.pick(["role", "a.b", "search_path"]), random.chance(1, in: 3) ? nil : "x",
            ])
        }
    }

    private mutating func script(_ text: String, _ random: inout SimulationRandom, _ out: inout ByteBuffer) {
        let words = text.split(whereSeparator: { $0 == " " || $0 == ";" })
        if words.isEmpty {
            out.writePostgresEmpty(BackendMessage.emptyQuery)
            return
        }
        let first = words[0].uppercased()
        if text.contains("_wal_") {
            log += random.pick(0...2)
            out.writePostgresTextColumns(["position"])
            out.writePostgresTextRow(["\(log)"])
            out.writePostgresCommandComplete("SELECT 1")
            return
        }
        if text.contains("fail") || (status == .failed && first != "ROLLBACK" && first != "COMMIT") {
            return error("42601", &out)
        }
        if random.chance(1, in: 10) {
            out.writePostgresMessage(BackendMessage.notice) { $0.writeInteger(UInt8(0)) }
        }
        switch first {
        case "BEGIN":
            status = .inTransaction
            out.writePostgresCommandComplete("BEGIN")
        case "COMMIT", "ROLLBACK":
            let tag = status == .failed ? "ROLLBACK" : first
            status = .idle
            out.writePostgresCommandComplete(tag)
        case "DISCARD", "DEALLOCATE":
            if words.count > 1, words[1].uppercased() == "ALL" {
                prepared.removeAll()
            } else if first == "DEALLOCATE", words.count > 1 {
                guard prepared.removeValue(forKey: String(words[1])) != nil else { return error("26000", &out) }
            }
            out.writePostgresCommandComplete(first)
        case "PREPARE":
            guard words.count > 1, prepared[String(words[1])] == nil else { return error("42P05", &out) }
            prepared[String(words[1])] = true
            out.writePostgresCommandComplete(first)
        case "EXECUTE":
            guard words.count > 1, prepared[String(words[1])] != nil else { return error("26000", &out) }
            rows(&random, &out)
            out.writePostgresCommandComplete("SELECT 1")
        case "SET":
            if random.chance(1, in: 2) { out.writePostgresParameterStatus("search_path", random.pick(["a", "b"])) }
            out.writePostgresCommandComplete("SET")
        case "COPY":
            if text.contains("STDIN") {
                out.writePostgresMessage(BackendMessage.copyIn) { $0.writeBytes([0, 0, 0]) }
                copying = true
                return
            }
            out.writePostgresMessage(BackendMessage.copyOut) { $0.writeBytes([0, 0, 0]) }
            for _ in 0..<random.pick(0...3) {
                out.writePostgresMessage(BackendMessage.copyData) { $0.writeString("1\t2\n") }
            }
            out.writePostgresEmpty(BackendMessage.copyDone)
            out.writePostgresCommandComplete("COPY 1")
        default:
            for _ in text.split(separator: ";", omittingEmptySubsequences: true) {
                if random.chance(1, in: 2) {
                    out.writePostgresTextColumns(["kind", "name", "value"])
                    rows(&random, &out)
                }
                out.writePostgresCommandComplete("SELECT 1")
            }
        }
    }
}
