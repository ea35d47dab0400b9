// SPDX-License-Identifier: Apache-2.0

import NIOCore
import PostgresWire
import ProxyCore
package import SimulationKit

/// `PostgresClientSession` and `PostgresBackendSession` between a generated client and a model of the server.
///
/// One input in three is not mutated. The client must then get every reply, and the server must receive nothing that a
/// correct client would not send. In the other inputs, the client's or the server's bytes are mutated, and the relay
/// must only avoid trapping, terminate, and buffer no more than was sent.
package enum PostgresRelayFuzz: FuzzTarget {
    package static let name = "postgres relay"

    package static func run(_ random: inout SimulationRandom) -> String? {
        var relay = Relay(&random)
        relay.run(&random)
        return relay.violation
    }

    private struct Relay {
        private enum Damage {
            case none, client, server
        }

        private let conversation: PostgresConversation
        private let damage: Damage
        private let session: PostgresClientSession
        private var input: ByteBuffer
        private var backend: PostgresBackendSession?
        private var servers: [(session: PostgresBackendSession, model: PostgresModelServer)] = []
        private var current = 0
        private var toServer = ByteBuffer()
        private var fromServer = ByteBuffer()
        private var toClient = ByteBuffer()
        private var sent = 0
        private var isWaiting = false
        private var isClosed = false
        private var losses = 0
        private(set) var violation: String?

        init(_ random: inout SimulationRandom) {
            conversation = PostgresConversation(&random)
            damage = random.pick([.none, .client, .server])
            input = damage == .client ? Mutation.of(conversation.bytes, &random) : conversation.bytes
            var readings: Int64 = 0
            let registry = StatementRegistry {
                readings += 1
                return readings / 3
            }
            session = PostgresClientSession(settings: .none, reported: [:], defaults: [:], registry: registry)
            session.splitsReads = random.chance(1, in: 3)
            for number in 0..<3 { servers.append((Self.backend(), Self.model(number, for: conversation))) }
        }

        /// Server 2 is a reader. It may fail even in a calm conversation, but it has the writer's tables.
        private static func model(_ number: Int, for conversation: PostgresConversation) -> PostgresModelServer {
            PostgresModelServer(isCalm: conversation.isCalm && number < 2, changesColumns: !conversation.isCalm)
        }

        private static func backend() -> PostgresBackendSession {
            PostgresBackendSession(reported: [:], processID: 1, secret: [1])
        }

        mutating func run(_ random: inout SimulationRandom) {
            // A linked client and its backend retain each other.
            defer { for server in servers { server.session.detach(settings: .none) } }
            let total = input.readableBytes
            for _ in 0..<100_000 {
                guard step(&random) else { return judge(total) }
                if session.pendingBytes > total { violation = "the relay buffered more than the client sent" }
                if sent > 64 * total + 65_536 { violation = "relayed \(sent) bytes for \(total) bytes of input" }
                if violation != nil { return }
            }
            violation = "the relay did not terminate"
        }

        /// Performs one randomly chosen step. Returns false when no step is possible.
        private mutating func step(_ random: inout SimulationRandom) -> Bool {
            if isClosed { return false }
            if losses == 0, backend != nil, random.chance(1, in: 200) {
                lose()
                return true
            }
            switch random.pick(0...3) {
            case 0 where input.readableBytes > 0:
                session.append(Mutation.read(&input, &random))
                drive()
            case 1 where isWaiting:
                if !conversation.isCalm, random.chance(1, in: 20) { cancel() } else { lend(&random) }
            case 2 where toServer.readableBytes > 0:
                var answers = ByteBuffer()
                servers[current].model.receive(Mutation.read(&toServer, &random), &random, &answers)
                violation = violation ?? servers[current].model.complaint
                if damage == .server, answers.readableBytes > 0, random.chance(1, in: 3) {
                    answers = Mutation.of(answers, &random)
                }
                fromServer.writeImmutableBuffer(answers)
            case 3 where fromServer.readableBytes > 0: deliver(Mutation.read(&fromServer, &random))
            default:
                return input.readableBytes > 0 || isWaiting || toServer.readableBytes > 0
                    || fromServer.readableBytes > 0
            }
            return true
        }

        // MARK: Simulated connection handling

        private mutating func drive() {
            if isClosed { return }
            if session.isLinked { return pump() }
            guard !isWaiting, session.pending != nil else { return }
            var out = RelayOutput()
            do {
                let need = try session.need(&out)
                collect(&out)
                switch need {
                case .bytes: break
                case .termination: isClosed = true
                case .backend: isWaiting = true
                case .reader: isWaiting = true
                }
            } catch {
                isClosed = true
            }
        }

        private mutating func pump() {
            guard backend != nil else { return }
            var forServer = RelayOutput()
            var forClient = RelayOutput()
            do { try session.pump(toBackend: &forServer, toClient: &forClient) } catch { isClosed = true }
            send(forServer.take())
            collect(&forClient)
            if session.terminated { isClosed = true }
            if session.takeSilentEnd() { perform(session.advance(.ready, toClient: &forClient)) }
        }

        private mutating func send(_ bytes: ByteBuffer?) {
            guard let bytes else { return }
            sent += bytes.readableBytes
            toServer.writeImmutableBuffer(bytes)
        }

        private mutating func collect(_ out: inout RelayOutput) {
            if let bytes = out.take() { toClient.writeImmutableBuffer(bytes) }
        }

        private mutating func lend(_ random: inout SimulationRandom) {
            isWaiting = false
            if session.isOnDetour, random.chance(1, in: 10) {
                // No reader is available.
                session.abandonDetour()
                return drive()
            }
            current = session.isOnDetour ? 2 : random.pick(0...1)
            backend = servers[current].session
            perform(session.link(servers[current].session))
        }

        private mutating func deliver(_ bytes: ByteBuffer) {
            guard let backend else { return }
            var out = RelayOutput()
            guard let outcome = try? backend.receive(bytes, toClient: &out) else { return lose() }
            if session.isOnDetour { session.withhold(&out, outcome) }
            let step = session.advance(outcome, toClient: &out)
            collect(&out)
            perform(step)
        }

        private mutating func perform(_ step: PostgresClientSession.Step) {
            switch step {
            case .none: break
            case .pump: pump()
            case .sendInternal(let bytes): send(bytes)
            case .release, .reroute:
                backend = nil
                drive()
            case .fail: isClosed = true
            }
        }

        private mutating func cancel() {
            var out = RelayOutput()
            guard session.cancelWaiting(&out) else { return }
            isWaiting = false
            collect(&out)
            drive()
        }

        /// Drops the server connection and replaces it with a new one.
        private mutating func lose() {
            losses += 1
            backend = nil
            toServer = ByteBuffer()
            fromServer = ByteBuffer()
            servers[current] = (Self.backend(), Self.model(current, for: conversation))
            var out = RelayOutput()
            let loss = session.backendLost(ServerError(code: "08006", message: "lost"), toClient: &out)
            collect(&out)
            if loss == .fatal || loss == .cut { isClosed = true } else { drive() }
        }

        // MARK: Checks

        /// Formats messages for a transcript: the type and the printable part of the body.
        private static func words(_ bytes: ByteBuffer) -> String {
            var rest = bytes
            var words: [String] = []
            while let header = try? rest.postgresHeader(at: rest.readerIndex),
                let message = rest.readBytes(length: header.total)
            {
                let body = message.dropFirst(5).map { $0 >= 32 && $0 < 127 ? Character(Unicode.Scalar($0)) : "." }
                words.append("\(Unicode.Scalar(header.kind))\(body.isEmpty ? "" : "(\(String(body)))")")
            }
            return words.joined(separator: " ")
        }

        private mutating func judge(_ total: Int) {
            guard violation == nil, damage == .none, !isClosed else { return }
            var readies = 0
            var errors = 0
            let transcript = "\nclient: \(Self.words(conversation.bytes))\nanswer: \(Self.words(toClient))"
            defer { violation = violation.map { $0 + transcript } }
            while toClient.readableBytes > 0 {
                guard let header = try? toClient.postgresHeader(at: toClient.readerIndex),
                    header.total <= toClient.readableBytes
                else {
                    violation = "the client got part of a message"
                    return
                }
                if header.kind == BackendMessage.ready { readies += 1 }
                if header.kind == BackendMessage.error { errors += 1 }
                toClient.moveReaderIndex(forwardBy: header.total)
            }
            if readies != conversation.readies {
                violation = "the client got \(readies) of \(conversation.readies) ReadyForQuery"
            } else if conversation.isCalm, losses == 0, errors > 0 {
                violation = "the client got an unexpected error"
            } else if session.pendingBytes > 0 {
                violation = "\(session.pendingBytes) bytes were never passed on"
            } else if session.isLinked, !session.isPinned, !session.isInTransaction {
                violation = "the idle backend was not released"
            }
        }
    }
}
