// SPDX-License-Identifier: Apache-2.0

import MySQLWire
import NIOCore

/// What completed statements leave in the session: settings to replay, and reasons to keep the backend.
extension MySQLClientSession {
    /// Limits on what is remembered of a session, which stays pinned beyond them. Even a statement that the server
    /// rejects can leave a name here. A real name has at most 64 characters.
    private static let namesMost = 1000
    private static let nameBytesMost = 256
    private static let replayedBytesMost = 1 << 20

    func apply(_ effects: MySQLEffects, _ report: MySQLBackendSession.Report, on backend: MySQLBackendSession) {
        notePins(effects, report, on: backend)
        // The server does not report what a query assigns, and the end of a long one is unread.
        let mayAssign = effects.flags.contains(.truncated) && backend.isMariaDB
        if mayAssign || !effects.flags.isDisjoint(with: [.assignsVariables, .returnsVariables]) {
            (needsAudit, hasAssigned) = (true, true)
        }
        if effects.flags.contains(.releasesLock) { needsAudit = true }
        if effects.flags.contains(.changesInsertID) { needsInsertID = true }
        let before = settings
        updateSettings(effects, report, on: backend)
        // On another backend, the prepared statements would be replayed in the database that is current now.
        let prepares = effects.changes.contains { if case .prepare = $0 { true } else { false } }
        if settings.content.database != before.content.database || prepares && report.track.schema != nil,
            !settings.content.prepared.isEmpty
        {
            pin(.processState)
        }
        noteUnexplainedChanges(effects, report, since: before)
        // An error does not report the state changes that preceded it.
        if effects.flags.contains(.calls), report.error != nil || report.track.stateChanged {
            (needsAudit, hasCalled) = (true, true)
        }
        // Only the server knows whether the lock was granted.
        if effects.pins.contains(.advisoryLock) { needsAudit = true }
    }

    /// Reasons to keep the backend, and facts that keep a pin from being cleared.
    private func notePins(
        _ effects: MySQLEffects, _ report: MySQLBackendSession.Report, on backend: MySQLBackendSession
    ) {
        let succeeded = report.error == nil
        // A failed text may have run in part, so its pins hold until an audit or a DROP clears them.
        pin(effects.pins)
        // Never subject to `excusedPins`: the next client's changes would not be reported.
        if effects.flags.contains(.changesTracking) { pin(.processState) }
        if effects.flags.contains(.setsSystemVariable), !backend.tracks { pin(.unknownSetting) }
        // The server does not report the locks that an unread statement takes.
        let mayHaveRunMore = report.hasSeveralResults && settings.content.multiStatements
        if effects.flags.contains(.truncated), report.track.stateChanged || mayHaveRunMore { pin(.largeStatement) }
        if effects.flags.contains(.definition) { registry.forgetAll() }
        // If a script changes the current database, it is not known which tables its names refer to.
        let blursNames = effects.flags.contains(.renames) || effects.isScript && report.track.schema != nil
        if blursNames, pins.contains(.temporaryObject) { unknownTemporary = true }
        if effects.flags.contains(.dropsDatabase) { droppedDatabase = true }
        if effects.flags.contains(.oneShot), succeeded || effects.isScript { oneShot = true }
        if effects.flags.contains(.setsTransaction), succeeded || effects.isScript { pin(.nextTransaction) }
        let hasUnknownStatements = effects.flags.contains(.definesRoutine) && report.hasSeveralResults
        if effects.flags.contains(.setsRole) || hasUnknownStatements {
            backend.mayHaveRole = true
            // Always pins, regardless of `excusedPins`: the next client would inherit the role's privileges.
            if !pins.contains(.unknownSetting) { pin(.processState) }
        }
    }

    private func updateSettings(
        _ effects: MySQLEffects, _ report: MySQLBackendSession.Report, on backend: MySQLBackendSession
    ) {
        let succeeded = report.error == nil
        // A procedure has its definer's privileges, which a replay on another backend would lack.
        if effects.flags.contains(.calls), report.track.variables.contains(where: { Self.isPrivileged($0.name) }) {
            pin(.processState)
        }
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
            limitReplay()
            for change in effects.changes { note(change) }
            if effects.flags.contains(.unlocksTables) { pins.remove(.tableLock) }
            if effects.flags.contains(.endsXA) { pins.remove(.distributedTransaction) }
        } else {
            noteFailure(of: effects)
        }
    }

    /// Gives up on replaying user variables and SQL prepared statements if there are too many.
    private func limitReplay() {
        let entries = [settings.content.variables, settings.content.prepared].joined()
        let bytes = entries.reduce(0) { $0 + $1.key.utf8.count + $1.value.utf8.count }
        guard entries.count > Self.namesMost || bytes > Self.replayedBytesMost else { return }
        // Not `.userVariable`, which may be excused.
        pin(.processState)
        settings = settings.changed { content in
            content.variables = content.variables.filter { !$0.key.hasPrefix("@") }
            content.prepared = [:]
        }
    }

    /// Asks for an audit if the server reports a change of state that the text does not show.
    private func noteUnexplainedChanges(
        _ effects: MySQLEffects, _ report: MySQLBackendSession.Report, since before: MySQLSettings
    ) {
        let explained =
            !effects.changes.isEmpty || !effects.pins.isEmpty || settings != before
            || effects.flags.contains(.setsSystemVariable) || report.track.schema != nil
            || report.track.variables.contains { !MySQLClientSession.isNotReplayed($0.name) }
        let shown =
            !effects.changes.isEmpty || effects.flags.contains(.setsSystemVariable) || report.track.schema != nil
        // In a script, a trigger's change may hide behind another statement's.
        if report.track.stateChanged, !shown || effects.isScript && effects.changesRows {
            // A procedure changed the session. Variables can be queried, but temporary tables cannot.
            (needsAudit, hasAssigned) = (true, true)
            suspicious = !explained && !effects.flags.contains(.assignsVariables)
        }
    }

    /// Statements before the one that failed have been carried out. The audit finds their variables and locks.
    private func noteFailure(of effects: MySQLEffects) {
        if effects.flags.contains(.calls) { hasCallFailed = true }
        for change in effects.changes {
            if case .userVariable = change { (needsAudit, hasAssigned) = (true, true) }
            if case .lock = change { note(change) }
            if case .createTemporary = change { note(change) }
            // A PREPARE deallocates the previous statement of that name even if it fails.
            if case .prepare(let name, _) = change { settings = settings.changed { $0.prepared[name] = nil } }
            if effects.isScript, change.needsCertainty { pin(.processState) }
        }
    }

    private func record(_ change: MySQLEffects.Change, in content: inout MySQLSettings.Content) {
        switch change {
        case .names(let text) where text.utf8.count > Self.nameBytesMost:
            // Padded with a comment that the server skips. Each prepared statement would keep a copy.
            pin(.processState)
            content.set(names: String(decoding: text.utf8.prefix(Self.nameBytesMost), as: UTF8.self))
        case .names(let text):
            registry.accept(names: text)
            content.set(names: text)
        case .userVariable(let name, let constant):
            content.variables["@" + name] = constant.lowercased() == "null" && !hasInitialQuery ? nil : constant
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
            if let name, lockNames.count < Self.lockNamesMost || lockNames.contains(name) {
                lockNames.insert(name)
            } else {
                unknownLock = true
            }
            pin(.advisoryLock)
        case .unlockAll:
            lockNames = []
            unknownLock = false
            pins.remove(.advisoryLock)
        case .createTemporary(let table):
            if let table, temporaryTables.count < Self.namesMost,
                max(table.name.utf8.count, table.database?.utf8.count ?? 0) <= Self.nameBytesMost
            {
                temporaryTables.insert(qualified(table))
            } else {
                unknownTemporary = true
            }
            pin(.temporaryObject)
        case .drop(let table):
            temporaryTables.remove(qualified(table))
            if temporaryTables.isEmpty, !unknownTemporary { pins.remove(.temporaryObject) }
        case .unreported(let name):
            guard unreported.count < Self.namesMost, name.utf8.count <= Self.nameBytesMost else {
                return pin(.processState)
            }
            unreported.insert(name)
            needsAudit = true
        case .forget(let name): unreported.remove(name)
        case .names, .userVariable, .prepare, .deallocate: break
        }
    }

    private func qualified(_ table: MySQLEffects.Table) -> MySQLEffects.Table {
        MySQLEffects.Table(table.name, in: table.database ?? settings.content.database)
    }

    func pin(_ reasons: PinReasons) {
        let reasons = reasons.subtracting(excusedPins)
        if reasons.isEmpty { return }
        if pins.isEmpty { pinnedBy = frontFingerprint }
        // These stand for changes that the proxy could not see.
        if !reasons.isDisjoint(with: [.processState, .largeStatement]) { backend?.mayHaveRole = true }
        pins.formUnion(reasons)
    }

    /// Variables and schema the server reported.
    func noteTrack(_ backend: MySQLBackendSession, ignoring isIgnored: (String) -> Bool = { _ in false }) {
        let track = backend.report.track
        if track.variables.isEmpty, track.schema == nil { return }
        // The next client could not turn the one off, and would see the statements that the other has recorded.
        if track.variables.contains(where: { ["require_row_format", "profiling"].contains($0.name) }) {
            pin(.processState)
        }
        settings = settings.changed { content in
            if let schema = track.schema { content.database = schema.isEmpty ? nil : schema }
            for (name, value) in track.variables {
                if MySQLClientSession.isNotReplayed(name) || isIgnored(name) { continue }
                content.variables[name] = MySQLText.value(value, of: name)
            }
        }
        backend.clearTrack()
    }

    private static func isPrivileged(_ name: String) -> Bool {
        switch name {
        case "sql_log_bin", "sql_log_off", "gtid_domain_id", "server_id", "pseudo_thread_id": true
        // In MySQL.
        case "sql_require_primary_key", "default_table_encryption", "default_collation_for_utf8mb4": true
        default: name.hasPrefix("binlog_")
        }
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
}
