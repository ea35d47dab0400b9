// SPDX-License-Identifier: Apache-2.0

import NIOCore
import PostgresWire

/// Holds a statement to the description that its client was given.
///
/// Drivers encode and decode values by that description, and a server never lets it change. But a backend that prepares
/// the text after a table has changed infers other types. So the proxy names the parameters' types, and compares the
/// result columns before the statement first runs on a backend.
extension PostgresClientSession {
    /// The client is being sent this description.
    func told(_ columns: ResultColumns, _ description: StatementDescription) {
        switch description.subject {
        case .portal(_, let entry): entry.columns = columns
        case .named(let statement, let entry):
            guard let entry, entry.name.withUnsafeBytes({ statements.entry(named: $0) }) === entry else { return }
            entry.columns = columns
            guard let key = statement.parsingKey, case .parse(let tail) = statement.origin,
                let typed = description.typed(tail)
            else { return }
            let variant = registry.statement(parseTail: typed, under: key, effects: statement.effects)
            statements.replace(entry.name, with: variant)
        case .unnamed(let serial):
            guard serial == unnamedSerial, let tail = unnamedTail else { return }
            unnamedColumns = columns
            guard let typed = description.typed(tail) else { return }
            var message = ByteBuffer()
            message.writePostgresMessage(FrontendMessage.parse) {
                $0.writeInteger(UInt8(0))
                $0.writeImmutableBuffer(typed)
            }
            unnamedParse = message
        }
    }

    /// Handles a Bind whose statement is not known to have, on this backend, the columns that the client was told.
    ///
    /// - Parameter statement: nil for the unnamed one
    /// - Returns: false if the Bind must wait until the backend has described the statement
    func holdOrRefuse(
        _ statement: SharedStatement?, _ limit: Int, _ turn: inout Turn, _ backend: PostgresBackendSession
    ) -> Bool {
        let known = if let statement { backend.columns(of: statement) } else { backend.unnamedColumns }
        guard known == nil else {
            refuseBind(limit, &turn, backend)
            return true
        }
        turn.cut(to: turn.index)
        turn.out.write { Self.writeDescribe(statement?.serverName ?? "", to: &$0) }
        let subject: StatementDescription.Subject = statement.map { .named($0, nil) } ?? .unnamed(serial: unnamedSerial)
        backend.expect(StatementDescription(of: subject), swallowed: true)
        awaitAnswers(&turn, backend)
        return false
    }

    /// Binds a statement that does not exist instead, so that the server fails the batch and its transaction.
    private func refuseBind(_ limit: Int, _ turn: inout Turn, _ backend: PostgresBackendSession) {
        // Preparing the text again must create a new statement.
        registry.schemaChanged()
        portalEffects = .plain
        drop(limit, &turn)
        turn.out.write { out in
            out.writePostgresMessage(FrontendMessage.bind) {
                $0.writePostgresString("")
                $0.writePostgresString("borealis proxy: result type has changed")
                $0.writeRepeatingByte(0, count: 6)
            }
        }
        let detail = ExpectationDetail()
        detail.isRefusal = true
        backend.expect(Expectation(.bind, detail: detail))
    }

    @inline(__always)
    static func describesUnnamedPortal(_ input: ByteBuffer, at index: Int) -> Bool {
        input.getInteger(at: index, as: UInt8.self) == FrontendMessage.describe
            && input.getInteger(at: index + 5, as: UInt16.self) == UInt16(UInt8(ascii: "P")) << 8
    }

    static func writeDescribe(_ serverName: String, to out: inout ByteBuffer) {
        out.writePostgresMessage(FrontendMessage.describe) {
            $0.writeInteger(UInt8(ascii: "S"))
            $0.writePostgresString(serverName)
        }
    }
}
