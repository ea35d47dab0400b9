// SPDX-License-Identifier: Apache-2.0

internal import ClientText

/// How one SQL statement affects its session, as far as its text shows.
public struct StatementEffect: Equatable, Sendable {
    public enum Kind: Equatable, Sendable {
        case plain
        /// BEGIN, START TRANSACTION, SAVEPOINT, RELEASE.
        case transactionControl
        case commit
        case rollback
        /// ROLLBACK TO: settings made since the savepoint are gone.
        case rollbackToSavepoint
        /// `assignment` is the statement's text starting at the parameter name; it is replayed with `SET` in front.
        case set(name: String, assignment: String)
        case reset(name: String)
        case resetAll
        case discardAll
        /// SQL-level prepared statements; the name's place in the text lets it be replaced.
        case prepare(name: String, at: Range<Int>)
        case execute(name: String, at: Range<Int>)
        case deallocate(name: String, at: Range<Int>)
        case deallocateAll

        fileprivate var changesParsing: Bool {
            switch self {
            case .set(let name, _), .reset(let name): SessionSettings.affectsParsing(name)
            case .resetAll, .discardAll: true
            case .plain, .transactionControl, .commit, .rollback, .rollbackToSavepoint, .prepare,
                .execute, .deallocate, .deallocateAll:
                false
            }
        }
    }

    public var kind: Kind
    /// Reasons for which the session must keep its backend once this has run.
    public var pins: PinReasons = []
    /// The statement may have changed settings in ways its text does not show, or may have ended a pin.
    public var needsAudit = false
    /// Statements parsed after this one may have a different meaning.
    public var changesParsing: Bool
    /// CREATE, ALTER, DROP and the like: result types of prepared statements may change.
    public var changesSchema = false
    /// COMMIT or ROLLBACK has AND CHAIN, which begins the next transaction.
    public var chains = false
    /// Dotted parameters that the statement may set. No catalog lists them, so an audit must query them by name.
    public var customNames: [String] = []
    /// If the statement pins, its query text without constants. The text itself is gone by the time the pin is set.
    public var fingerprint = ""
    /// A database that may have to be free of sessions for the statement to succeed.
    public var vacates: String?
    /// The shared statement that a DEALLOCATE was sent for. The client's name may mean another by the time it ends.
    var deallocatedID: UInt64?

    public init(_ kind: Kind, pins: PinReasons = [], needsAudit: Bool = false, changesParsing: Bool = false) {
        self.kind = kind
        self.pins = pins
        self.needsAudit = needsAudit
        self.changesParsing = changesParsing || kind.changesParsing
    }

    /// Adds the effects of a statement that this one executes.
    mutating func include(_ other: StatementEffect) {
        if pins.isEmpty { fingerprint = other.fingerprint }
        pins.formUnion(other.pins)
        needsAudit = needsAudit || other.needsAudit
        changesParsing = changesParsing || other.changesParsing
        changesSchema = changesSchema || other.changesSchema
        customNames += other.customNames
    }

    /// Has the audit ask for a parameter if it is a custom one. A name that is not ASCII pins instead, because its
    /// bytes depend on the client's encoding.
    mutating func watch(_ name: String) {
        guard name.contains(".") else { return }
        if name.isASCII { customNames.append(name) } else { pins.insert(.unknownSetting) }
    }

    var isPlain: Bool { kind == .plain && pins.isEmpty && !needsAudit && !changesParsing && !changesSchema }

    /// The statement deallocates all prepared statements on the server.
    var forgetsStatements: Bool { kind == .discardAll || kind == .deallocateAll }

    /// The statement contains the name of a SQL-level prepared statement.
    var namesStatement: Bool {
        switch kind {
        case .prepare, .execute, .deallocate: true
        case .plain, .transactionControl, .commit, .rollback, .rollbackToSavepoint, .set, .reset, .resetAll,
            .discardAll, .deallocateAll:
            false
        }
    }

    /// The statement resets parameters to the server's defaults.
    var resetsParameters: Bool {
        if case .reset = kind { return true }
        return kind == .resetAll
    }
}

/// The effects of all statements of one query text.
public enum ScriptEffects: Equatable, Sendable {
    /// Nothing the proxy has to remember; by far the usual case.
    case plain
    /// One effect for each statement, in order, at least one of them not plain.
    case statements([StatementEffect])

    public var single: StatementEffect? {
        if case .statements(let effects) = self, effects.count == 1 { return effects[0] }
        return nil
    }

    /// All that is worth keeping for a Parse, whose text the server refuses if it has more than one statement.
    var first: ScriptEffects {
        guard case .statements(let effects) = self, effects.count > 1 else { return self }
        return .statements([effects[0]])
    }

    /// Returns the effects with the fingerprint of `text` set on each one that pins.
    func marked(with text: UnsafeRawBufferPointer, backslashes: Bool) -> ScriptEffects {
        guard case .statements(var effects) = self, effects.contains(where: { !$0.pins.isEmpty }) else { return self }
        let fingerprint = Fingerprint.of(text, backslashes: backslashes)
        for index in effects.indices where !effects[index].pins.isEmpty { effects[index].fingerprint = fingerprint }
        return .statements(effects)
    }
}
