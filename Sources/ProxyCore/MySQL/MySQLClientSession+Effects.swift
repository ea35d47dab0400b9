// SPDX-License-Identifier: Apache-2.0

import MySQLWire
import NIOCore

/// What completed statements leave in the session: settings to replay, and reasons to keep the backend.
extension MySQLClientSession {
    func apply(_ effects: MySQLEffects, _ report: MySQLBackendSession.Report, on backend: MySQLBackendSession) {
        let succeeded = report.error == nil
        // A failed text may have run in part, so its pins hold until an audit or a DROP clears them.
        pin(effects.pins.subtracting(succeeded ? [] : .largeStatement))
        // Never subject to `excusedPins`: the next client's changes would not be reported.
        if effects.flags.contains(.changesTracking) { pin(.processState) }
        if effects.flags.contains(.setsSystemVariable), !backend.tracks { pin(.unknownSetting) }
        if effects.flags.contains(.truncated), report.track.stateChanged { pin(.largeStatement) }
        if effects.flags.contains(.definition) { registry.forgetAll() }
        if effects.flags.contains(.renames), pins.contains(.temporaryObject) { unknownTemporary = true }
        if effects.flags.contains(.dropsDatabase) { droppedDatabase = true }
        if effects.flags.contains(.oneShot), succeeded || effects.isScript { oneShot = true }
        if effects.flags.contains(.setsTransaction), succeeded || effects.isScript { pin(.nextTransaction) }
        if effects.flags.contains(.setsRole) {
            backend.hasRole = true
            // Always pins, regardless of `excusedPins`: the next client would inherit the role's privileges.
            if !pins.contains(.unknownSetting) { pin(.processState) }
        }
        if !effects.flags.isDisjoint(with: [.assignsVariables, .returnsVariables, .releasesLock]) { needsAudit = true }
        if effects.flags.contains(.changesInsertID) { needsInsertID = true }
        let before = settings
        noteTrack(backend) { name in
            effects.statementVariables.contains(name)
                || (succeeded && effects.setsNames && MySQLSettings.isCoveredByNames(name))
        }
        if !effects.flags.isDisjoint(with: [.setsSystemVariable, .calls, .returnsVariables]) {
            // Another statement of the text may have set the same variables for the session.
            for name in effects.statementVariables { note(.unreported(name)) }
        }
        if succeeded {
            settings = settings.changed { content in
                if let database = current.database, report.track.schema == nil { content.database = database }
                for change in effects.changes { record(change, in: &content) }
            }
            for change in effects.changes { note(change) }
            if effects.flags.contains(.unlocksTables) { pins.remove(.tableLock) }
            if effects.flags.contains(.endsXA) { pins.remove(.distributedTransaction) }
        } else {
            noteFailure(of: effects)
        }
        noteNamelessPins(effects)
        // On another backend, the prepared statements would be replayed in the new database.
        if !before.content.prepared.isEmpty, settings.content.database != before.content.database { pin(.processState) }
        let explained =
            !effects.changes.isEmpty || !effects.pins.isEmpty || settings != before
            || effects.flags.contains(.setsSystemVariable) || report.track.schema != nil
            || report.track.variables.contains { !MySQLClientSession.isNotReplayed($0.name) }
        let shown =
            !effects.changes.isEmpty || effects.flags.contains(.setsSystemVariable) || report.track.schema != nil
        if report.track.stateChanged, !shown {
            // A procedure changed the session. Variables can be queried, but temporary tables cannot.
            needsAudit = true
            suspicious = !explained && !effects.flags.contains(.assignsVariables)
        }
        // An error does not report the state changes that preceded it.
        if effects.flags.contains(.calls), !succeeded || report.track.stateChanged {
            (needsAudit, hasCalled) = (true, true)
        }
        // Only the server knows whether the lock was granted.
        if effects.pins.contains(.advisoryLock) { needsAudit = true }
    }

    /// Statements before the one that failed have been carried out. The audit finds their variables and locks.
    private func noteFailure(of effects: MySQLEffects) {
        if effects.flags.contains(.calls) { hasCallFailed = true }
        for change in effects.changes {
            if case .userVariable = change { needsAudit = true }
            if case .lock = change { note(change) }
            if case .createTemporary = change { note(change) }
            // A PREPARE deallocates the previous statement of that name even if it fails.
            if case .prepare(let name, _) = change { settings = settings.changed { $0.prepared[name] = nil } }
            if effects.isScript, change.needsCertainty { pin(.processState) }
        }
    }

    private func record(_ change: MySQLEffects.Change, in content: inout MySQLSettings.Content) {
        switch change {
        case .names(let text):
            registry.accept(names: text)
            content.set(names: text)
        case .userVariable(let name, let constant):
            content.variables["@" + name] = constant.lowercased() == "null" ? nil : constant
        case .forget(let name): content.variables[name] = nil
        case .prepare(let name, let text): content.prepared[name] = text
        case .deallocate(let name): content.prepared[name] = nil
        case .unreported, .lock, .unlockAll, .createTemporary, .drop: break
        }
    }

    private func note(_ change: MySQLEffects.Change) {
        switch change {
        // Locks and temporary tables pin again, because an earlier statement in the text may have cleared the pin.
        case .lock(let name):
            lockNames.insert(name)
            pin(.advisoryLock)
        case .unlockAll:
            lockNames = []
            unknownLock = false
            pins.remove(.advisoryLock)
        case .createTemporary(let name):
            temporaryTables.insert(name)
            pin(.temporaryObject)
        case .drop(let name):
            temporaryTables.remove(name)
            if temporaryTables.isEmpty, !unknownTemporary { pins.remove(.temporaryObject) }
        case .unreported(let name):
            unreported.insert(name)
            needsAudit = true
        case .forget(let name): unreported.remove(name)
        case .names, .userVariable, .prepare, .deallocate: break
        }
    }

    /// Locks and temporary tables whose names the text does not show end only with the session.
    private func noteNamelessPins(_ effects: MySQLEffects) {
        if effects.pins.contains(.advisoryLock),
            !effects.changes.contains(where: { if case .lock = $0 { true } else { false } })
        {
            unknownLock = true
        }
        if effects.pins.contains(.temporaryObject),
            !effects.changes.contains(where: { if case .createTemporary = $0 { true } else { false } })
        {
            unknownTemporary = true
        }
    }

    func pin(_ reasons: PinReasons) {
        let reasons = reasons.subtracting(excusedPins)
        if reasons.isEmpty { return }
        if pins.isEmpty { pinnedBy = frontFingerprint }
        pins.formUnion(reasons)
    }

    /// Variables and schema the server reported.
    func noteTrack(_ backend: MySQLBackendSession, ignoring isIgnored: (String) -> Bool = { _ in false }) {
        let track = backend.report.track
        if track.variables.isEmpty, track.schema == nil { return }
        settings = settings.changed { content in
            if let schema = track.schema { content.database = schema.isEmpty ? nil : schema }
            for (name, value) in track.variables {
                if MySQLClientSession.isNotReplayed(name) || isIgnored(name) { continue }
                content.variables[name] = MySQLText.value(value, of: name)
            }
        }
        backend.clearTrack()
    }

    /// Values that belong to one statement, or to the proxy.
    private static func isNotReplayed(_ name: String) -> Bool {
        switch name {
        case "last_insert_id", "identity", "insert_id", "rand_seed1", "rand_seed2", "gtid_seq_no", "last_gtid": true
        // MySQL reports this read-only counter after every statement.
        case "statement_id": true
        default: name.hasPrefix("session_track")
        }
    }

    // MARK: Audit

    /// User variables with their types, `unreported` system variables, and which named locks this connection holds.
    var auditText: String {
        var text = """
            SELECT 'v',HEX(VARIABLE_NAME),HEX(VARIABLE_VALUE),VARIABLE_TYPE,CHARACTER_SET_NAME \
            FROM information_schema.USER_VARIABLES
            """
        for name in lockNames.sorted() {
            text += " UNION ALL SELECT 'l',HEX(\(name)),IS_USED_LOCK(\(name))<=>CONNECTION_ID(),'',''"
        }
        for name in textVariables {
            text += " UNION ALL SELECT 'o','\(name.hexUTF8)','',COLLATION(@\(MySQLText.identifier(name))),''"
        }
        if !unreported.isEmpty {
            text += """
                 UNION ALL SELECT 's',HEX(VARIABLE_NAME),HEX(VARIABLE_VALUE),'','' \
                FROM information_schema.SESSION_VARIABLES WHERE VARIABLE_NAME IN (\(Self.list(unreported)))
                """
        }
        if hasCalled {
            text += """
                 UNION ALL SELECT 't','','','','' FROM information_schema.SESSION_STATUS \
                WHERE VARIABLE_NAME='COM_CREATE_TEMPORARY_TABLE' AND VARIABLE_VALUE>0
                """
        }
        if hasCallFailed {
            let known = Self.list(settings.content.variables.keys.filter { !$0.hasPrefix("@") })
            text += """
                 UNION ALL SELECT 'c',HEX(VARIABLE_NAME),HEX(SESSION_VALUE),'','' \
                FROM information_schema.SYSTEM_VARIABLES WHERE VARIABLE_SCOPE='SESSION' \
                AND VARIABLE_NAME NOT RLIKE '^(CHARACTER_SET|COLLATION|SESSION_TRACK)_' \
                AND (SESSION_VALUE<>GLOBAL_VALUE OR VARIABLE_NAME IN (\(known)))
                """
        }
        // Otherwise the client's sql_select_limit would apply.
        return text + " LIMIT \(MySQLBackendSession.capturedRowsMost)"
    }

    /// Variable names for IN, whose list must not be empty.
    private static func list(_ names: some Sequence<String>) -> String {
        names.sorted().map { MySQLText.value($0, of: $0) + "," }.joined() + "NULL"
    }

    /// A session with more text variables than this is pinned.
    private static let textVariablesMost = 100

    private static func name(in row: [String?]) -> String { row[1].flatMap(MySQLText.unhex)?.lowercased() ?? "" }

    func readAudit(_ backend: MySQLBackendSession) {
        let rows = backend.internalRows.filter { $0.count == 5 }
        let asked = Set(textVariables)
        textVariables = rows.filter { $0[0] == "v" && $0[2] != nil && $0[3] == "VARCHAR" }
            .prefix(Self.textVariablesMost).map(Self.name)
        guard asked.isSuperset(of: textVariables) else {
            needsAudit = true
            return
        }
        let collations = Dictionary(rows.filter { $0[0] == "o" }.map { (Self.name(in: $0), $0[3] ?? "") }) { $1 }
        (hasCalled, hasCallFailed) = (false, false)
        unreported = []
        guard backend.internalError == nil else {
            // MySQL has no such table.
            pin(suspicious ? .processState : .userVariable)
            suspicious = false
            return
        }
        var variables: [String: String] = [:]
        var held = false
        for row in rows where row[0] != "o" {
            let name = Self.name(in: row)
            var setting: String { MySQLText.value(row[2].flatMap(MySQLText.unhex) ?? "", of: name) }
            switch row[0] {
            case "l": held = held || row[2] == "1"
            case "t": pin(.processState)
            case "s": variables[name] = setting
            case "c":
                // Not replayed: the client may lack the privilege to set it.
                if setting != variables[name] ?? settings.content.variables[name] { pin(.unknownSetting) }
            default:
                guard let value = row[2] else { continue }
                let literal = MySQLText.literal(
                    hex: value, type: row[3] ?? "", characterSet: row[4] ?? "", collation: collations[name] ?? "")
                if let literal { variables["@" + name] = literal } else { pin(.userVariable) }
            }
        }
        if pins.contains(.advisoryLock), !unknownLock, !held {
            pins.remove(.advisoryLock)
            lockNames = []
        }
        let before = settings
        settings = settings.changed { content in
            content.variables = content.variables.filter { !$0.key.hasPrefix("@") }
                .merging(variables) { $1 }
        }
        if suspicious, settings == before { pin(.processState) }
        if variables.reduce(0, { $0 + $1.value.utf8.count }) > 64 << 10 { pin(.userVariable) }
        suspicious = false
    }

    func readInsertID(_ backend: MySQLBackendSession) {
        guard let row = backend.internalRows.first, let value = row.first, let id = value.flatMap({ UInt64($0) }) else {
            return pin(.processState)
        }
        lastInsertID = id
    }
}

extension MySQLText {
    static func unhex(_ text: String) -> String? {
        var bytes: [UInt8] = []
        var rest = Substring(text)
        while let high = rest.popFirst()?.hexDigitValue {
            guard let low = rest.popFirst()?.hexDigitValue else { return nil }
            bytes.append(UInt8(high << 4 | low))
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// An expression that reproduces the variable's value and type; nil if that cannot be guaranteed.
    static func literal(hex: String, type: String, characterSet: String, collation: String) -> String? {
        guard let text = unhex(hex) else { return nil }
        let isNumber = !text.isEmpty && text.utf8.allSatisfy { "+-.0123456789eE".utf8.contains($0) }
        switch type.uppercased() {
        case "INT", "INT UNSIGNED", "DECIMAL": return isNumber ? text : nil
        case "DOUBLE": return isNumber ? (text.lowercased().contains("e") ? text : text + "e0") : nil
        default:
            // The table shows text as three-byte UTF-8, replaces other characters with a question mark, and truncates
            // at 2048 characters. Binary strings have no such collation.
            let name = characterSet.lowercased()
            guard collation.hasPrefix(name + "_"), !text.contains("?"), text.unicodeScalars.count < 2048 else {
                return nil
            }
            return "CONVERT(_utf8mb3 x'\(hex)' USING \(name)) COLLATE \(collation)"
        }
    }
}
