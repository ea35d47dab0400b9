// SPDX-License-Identifier: Apache-2.0

internal import ClientText
import NIOCore
import PostgresWire

/// What completed statements leave in the session: settings to replay, and reasons to keep the backend.
extension PostgresClientSession {
    /// Each name adds a row to every audit, and even a statement that fails can leave one.
    private static let customNamesMax = 1000
    private static let customNameBytesMax = 1024

    /// A client statement has completed.
    func completed(_ effect: StatementEffect, rolledBack: Bool, on backend: PostgresBackendSession) {
        if !effect.pins.isEmpty { pin(effect.pins, by: effect.fingerprint) }
        if effect.pins.contains(.processState) { backend.hasProcessState = true }
        if effect.needsAudit {
            needsAudit = true
            noteCustomNames(effect.customNames)
        }
        if effect.changesSchema {
            registry.schemaChanged()
            // It may be rolled back, so what this transaction parses is not for others.
            isChangingParsing = true
        }
        switch effect.kind {
        case .plain, .transactionControl: break
        case .commit:
            if rolledBack { rollBack() } else { commit() }
        case .rollback: rollBack()
        case .rollbackToSavepoint:
            guard !uncommitted.isEmpty || isPinned else { break }
            needsAudit = true
            // This may undo a RESET, which `applyChanges` will still apply.
            noteCustomNames(settings.values.keys)
            noteCustomNames((committed.assignments + uncommitted.assignments).map(\.name))
        case .set(let name, let assignment):
            if assignment.isLossy || isBeyondUser(name) {
                pin(.processState, by: "SET \(name)")
            }
            // The text would be replayed under the previous client's encoding and standard_conforming_strings.
            if !assignment.isASCII || assignment.contains("\\") { needsAudit = true }
            uncommitted.assign(name, .text(assignment))
            if hasTooManySettings { pin(.unknownSetting, by: "too many custom parameters") }
        case .reset(let name):
            uncommitted.assign(name, nil)
            backend.isInitialQueryUndone = true
        case .resetAll:
            noteCustomNames(uncommitted.assignments.map(\.name))
            uncommitted.resetAll()
            backend.isInitialQueryUndone = true
        case .discardAll:
            backend.isInitialQueryUndone = true
            uncommitted.resetAll()
            uncommitted.assign("role", nil)
            uncommitted.assign("session_authorization", nil)
            // The server commits this at once, even in the middle of a batch.
            commit()
            statements.removeAll()
            backend.forgetPrepared()
            backend.unnamedSerial = nil
            pins = []
        case .prepare, .execute: break
        case .deallocate(let name, _):
            if let id = effect.deallocatedID ?? statements.find(name)?.id { backend.forget(id: id) }
            statements.remove(Array(name.utf8))
        case .deallocateAll:
            statements.removeAll()
            backend.forgetPrepared()
        }
    }

    /// Whether a role or a function may have allowed a setting that the user could neither replay nor undo.
    func isBeyondUser(_ name: String) -> Bool {
        SessionSettings.isPrivileged(name) && (defaults["is_superuser"] == "off" || hasRole)
    }

    private var hasTooManySettings: Bool {
        let changes = committed.assignments + uncommitted.assignments
        return settings.values.count + changes.count { settings.values[$0.name] == nil } > Self.customNamesMax
    }

    private var hasRole: Bool {
        settings.values["role"] != nil
            || (committed.assignments + uncommitted.assignments).contains { $0.name == "role" }
    }

    func pin(_ reasons: PinReasons, by statement: @autoclosure () -> String) {
        if pins.isEmpty { pinnedBy = statement() }
        pins.formUnion(reasons)
    }

    private func noteCustomNames(_ names: some Sequence<String>) {
        for name in names where name.contains(".") && !customNames.contains(name) {
            guard customNames.count < Self.customNamesMax, name.utf8.count <= Self.customNameBytesMax else {
                return pin(.unknownSetting, by: "too many custom parameters, or too long a name")
            }
            customNames.insert(name)
        }
    }

    private func commit() {
        if uncommitted.isEmpty { return }
        committed.append(uncommitted)
        uncommitted = SettingChanges()
    }

    private func rollBack() {
        uncommitted = SettingChanges()
        if isPinned { needsAudit = true }
    }

    /// The client is being sent an error.
    func failed(code: String) {
        // A cancelled or timed-out read must not start over on the writer.
        if code != ServerError.cancelled.code { detour?.failed = true }
        if !uncommitted.isEmpty {
            // Settings made before a savepoint may survive the error.
            noteCustomNames(uncommitted.assignments.map(\.name))
            uncommitted = SettingChanges()
            needsAudit = true
        }
        backend?.unnamedSerial = nil
    }

    /// Undoes the bookkeeping of a request that was not carried out.
    func failed(_ detail: ExpectationDetail) {
        if let name = detail.clientName {
            statements.remove(name)
            if name == unnamedPreparation { unnamedPreparation = nil }
        }
        // A lock acquired before the statement failed stays held, and a procedure's committed changes persist.
        if let effect = detail.effects.dropFirst(detail.completed).first, effect.needsAudit || !effect.pins.isEmpty {
            needsAudit = true
            noteCustomNames(effect.customNames)
            if effect.pins.contains(.processState) { backend?.hasProcessState = true }
            // A DO block may have committed a parameter that the audit has no name for.
            if effect.pins.contains(.unknownSetting) { pin(.unknownSetting, by: effect.fingerprint) }
        }
    }

    func readyForQuery(_ status: TransactionStatus) {
        guard status == .idle else { return }
        commit()
        if needsAudit { hasUnreadSettings = true }
        // Portals end with their transaction.
        if !namedPortalEffects.isEmpty, backend?.queue.isEmpty == true { namedPortalEffects = [:] }
    }

    // MARK: Settings

    /// The settings under which statements sent now are parsed.
    var parsingKey: ParsingKey {
        isChangingParsing ? .transaction(transactions) : .settings(settings.parsingKey)
    }

    func serverReported(_ name: String, _ value: String, previous: String) {
        reported[name] = value
        if observed[name] == nil { observed[name] = previous }
        if SessionSettings.affectsParsing(name) { isChangingParsing = true }
    }

    /// Applies committed changes to the client's and the backend's settings. The two then differ by the startup
    /// parameters that a RESET cleared on the server.
    func applyChanges(_ backend: PostgresBackendSession) {
        var values = settings.values
        var lost: Set<String> = []
        if committed.resetsAll {
            let kept = values.filter { $0.key == "role" || $0.key == "session_authorization" }
            values = base.values.merging(kept) { $1 }
            lost = Set(base.values.keys).subtracting(kept.keys)
        }
        func assign(_ name: String, _ assignment: SessionSettings.Assignment?) {
            values[name] = assignment ?? base.values[name]
            if assignment == nil, base.values[name] != nil { lost.insert(name) } else { lost.remove(name) }
        }
        for (name, assignment) in committed.assignments {
            assign(name, assignment)
            guard name == "session_authorization" else { continue }
            // Resetting the session user resets the role. Setting it leaves no role.
            assign("role", nil)
            if assignment != nil { values["role"] = nil }
        }
        for (name, value) in backend.reported where PostgresClientSession.isSettable(name) {
            let key = name.lowercased()
            let last = committed.assignments.last(where: { $0.name == key })
            // A rollback to a savepoint may have undone the RESET, and the audit does not read this parameter.
            let isOtherUser = key == "session_authorization" && last != nil && value != defaults[name]
            if last?.assignment != nil || isOtherUser {
                values[key] = .value(value)
            } else if last != nil || (committed.resetsAll && key != "session_authorization") {
                // Either the default has changed, or a function has set the parameter after the RESET.
                if observed[name] != nil, defaults[name] != value { needsAudit = true }
            } else if let previous = observed[name], previous.exact != value.exact {
                values[key] = .value(value)
            }
        }
        committed = SettingChanges()
        observed = [:]
        let changed = SessionSettings(values)
        if changed != settings { settings = changed }
        backend.settings = lost.isEmpty ? settings : SessionSettings(values.filter { !lost.contains($0.key) })
    }

    /// Whether a parameter that servers report is one that clients set.
    private static func isSettable(_ name: String) -> Bool {
        switch name.lowercased() {
        case "application_name", "client_encoding", "datestyle", "intervalstyle", "timezone",
            "standard_conforming_strings", "default_transaction_read_only", "search_path", "session_authorization":
            true
        default: false
        }
    }

    /// Normalizes startup parameter values to the server's spelling, so that later reports compare equal.
    func canonicalise() {
        var values = settings.values
        for (name, value) in reported where PostgresClientSession.isSettable(name) {
            let key = name.lowercased()
            // Reports are in the client's encoding, and startup parameters are not converted.
            if values[key] != nil, value.isASCII || reported["client_encoding"] == "UTF8" {
                values[key] = .value(value)
            }
        }
        settings = SessionSettings(values)
        base = settings
    }

    func reconcileReported(_ backend: PostgresBackendSession, _ out: inout RelayOutput) {
        guard backend.reported != reported else { return }
        for (name, value) in backend.reported.sorted(by: { $0.key < $1.key }) where reported[name] != value {
            out.write { $0.writePostgresParameterStatus(name, value) }
        }
        reported = backend.reported
    }
}
