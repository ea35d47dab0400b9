// SPDX-License-Identifier: Apache-2.0

internal import ClientText
import PostgresWire

/// Replaces what the session's statements suggested with what an `Audit` finds on its backend.
extension PostgresClientSession {
    func auditScript(for backend: PostgresBackendSession) -> String {
        let known = Set(backend.initialValues.keys).union(settings.values.keys).filter { $0.contains(".") }
        return Audit.script(customNames: known.union(customNames).union(guessedNames))
    }

    func finishAudit(_ backend: PostgresBackendSession) {
        if let error = backend.internalError {
            pin(.unknownState, by: "audit: \(error.message)")
            // Retry at the end of the next transaction.
            needsAudit = true
            return
        }
        isChangingParsing = false
        guessedNames = []
        let finding = Audit.read(backend.internalRows)
        let known = backend.settings.values
        var values = audited(finding.settings, on: backend)
        if let authorization = settings.values["session_authorization"] {
            values["session_authorization"] = authorization
        }
        let hasDroppedRole = known["role"]?.isNoRole == true && values["role"]?.isNoRole != false
        // Only SET ROLE NONE outlasts its transaction if the session began with a role. Anything else may be a RESET.
        if hasDroppedRole, base.values["role"] != nil || backend.initialValues["role"] != nil {
            values["role"] = .noRole
        }
        backend.settings = SessionSettings(values)
        // Startup parameters that the server no longer has were reset. A reset leaves a dotted parameter empty.
        for (name, value) in base.values {
            let isEmptied = known[name] == nil && values[name] == .value("")
            let isRoleReset = name == "role" && values[name] == .noRole && !hasDroppedRole
            if values[name] == nil || isEmptied || isRoleReset { values[name] = value }
        }
        let wanted = SessionSettings(values)
        if wanted != settings { settings = wanted }
        pins.subtract(Audit.visiblePins)
        pins.formUnion(finding.pins)
        if pins.isEmpty { pinnedBy = "" }
    }

    /// The settings that an audit has found, without those that are still as the initial query made them. Pins the
    /// session if they cannot be replayed.
    private func audited(
        _ found: [String: String], on backend: PostgresBackendSession
    ) -> [String: SessionSettings.Assignment] {
        if backend.initialValues.keys.contains(where: { found[$0] == nil }) { backend.isInitialQueryUndone = true }
        let isUTF8 = backend.reported["client_encoding"] == "UTF8"
        var values: [String: SessionSettings.Assignment] = [:]
        for (name, value) in found {
            let isNew = settings.values[name] == nil
            if isNew, let initial = backend.initialValues[name] {
                if initial.exact == value.exact { continue }
                let isEmptied = value.isEmpty && name.contains(".") && !customNames.contains(name)
                if isEmptied || (name == "role" && value == "none") {
                    backend.isInitialQueryUndone = true
                    continue
                }
            }
            values[name] = .value(value)
            if value.isLossy || (!value.isASCII && !isUTF8) || (isNew && isBeyondUser(name)) {
                pin(.processState, by: "SET \(name)")
            }
        }
        return values
    }
}
