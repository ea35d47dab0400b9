// SPDX-License-Identifier: Apache-2.0

internal import ClientText
import MySQLWire

/// The audit: asking the server for session state that neither the statements nor their responses show.
///
/// MySQL shows an ordinary user neither the types of user variables nor whether temporary tables exist. There, the
/// possibility of either pins the session.
extension MySQLClientSession {
    /// User variables with their types, `unreported` system variables, and which named locks this connection holds.
    func auditText(for backend: MySQLBackendSession) -> String {
        var text = backend.isMariaDB ? userVariableAuditText : "SELECT '','','','','' FROM DUAL WHERE FALSE"
        for name in lockNames.sorted() {
            text += " UNION ALL SELECT 'l',HEX(\(name)),IS_USED_LOCK(\(name))<=>CONNECTION_ID(),'',''"
        }
        if !unreported.isEmpty {
            let schema = backend.isMariaDB ? "information_schema" : "performance_schema"
            text += """
                 UNION ALL SELECT 's',HEX(VARIABLE_NAME),HEX(VARIABLE_VALUE),'','' \
                FROM \(schema).session_variables WHERE VARIABLE_NAME IN (\(Self.list(unreported)))
                """
        }
        if backend.isMariaDB { text += procedureAuditText }
        // Otherwise the client's sql_select_limit would apply.
        return text + " LIMIT \(MySQLBackendSession.capturedRowsMost)"
    }

    private var userVariableAuditText: String {
        var text = """
            SELECT 'v',HEX(VARIABLE_NAME),HEX(VARIABLE_VALUE),VARIABLE_TYPE,CHARACTER_SET_NAME \
            FROM information_schema.USER_VARIABLES
            """
        for name in textVariables {
            text += " UNION ALL SELECT 'o','\(name.hexUTF8)','',COLLATION(@\(MySQLText.identifier(name))),''"
        }
        return text
    }

    private var procedureAuditText: String {
        var text = ""
        if hasCalled {
            text += """
                 UNION ALL SELECT 't','','','','' FROM information_schema.SESSION_STATUS \
                HAVING SUM(IF(VARIABLE_NAME='COM_CREATE_TEMPORARY_TABLE',VARIABLE_VALUE,0))>0 \
                OR SUM(IF(VARIABLE_NAME='COM_PREPARE_SQL',VARIABLE_VALUE,0))\
                >SUM(IF(VARIABLE_NAME='COM_DEALLOC_SQL',VARIABLE_VALUE,0)) \
                UNION ALL SELECT 't','','','','' FROM DUAL WHERE NOT (CURRENT_ROLE()<=>\
                (SELECT MAX(ROLE_NAME) FROM information_schema.APPLICABLE_ROLES WHERE IS_DEFAULT='YES'))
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
        return text
    }

    /// Variable names for IN, whose list must not be empty.
    private static func list(_ names: some Sequence<String>) -> String {
        names.sorted().map { MySQLText.value($0, of: $0) + "," }.joined() + "NULL"
    }

    /// A session with more text variables than this is pinned.
    private static let textVariablesMost = 100
    /// A session that takes more locks without ever holding none stays pinned. Each name adds a row to every audit.
    static let lockNamesMost = 100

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
        defer { forgetAuditQuestions() }
        // Not `.userVariable`, which may be excused: anything could be left in the session.
        guard backend.internalError == nil else { return pin(.processState) }
        if !backend.isMariaDB {
            if hasCalled || suspicious { pin(.processState) } else if hasAssigned { pin(.userVariable) }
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
                guard let value = row[2] else {
                    if hasInitialQuery, name.isASCII { variables["@" + name] = "NULL" }
                    continue
                }
                let literal = MySQLText.literal(
                    hex: value, type: row[3] ?? "", characterSet: row[4] ?? "", collation: collations[name] ?? "")
                // The table shows a name's bytes that are not UTF-8 as question marks.
                if let literal, name.isASCII, !name.contains("?") {
                    variables["@" + name] = literal
                } else {
                    pin(.userVariable)
                }
            }
        }
        if pins.contains(.advisoryLock), !unknownLock, !held {
            pins.remove(.advisoryLock)
            lockNames = []
        }
        let before = settings
        settings = settings.changed { content in
            if backend.isMariaDB { content.variables = content.variables.filter { !$0.key.hasPrefix("@") } }
            content.variables.merge(variables) { $1 }
        }
        if suspicious, settings == before { pin(.processState) }
        if variables.reduce(0, { $0 + $1.value.utf8.count }) > 64 << 10 { pin(.userVariable) }
    }

    func forgetAuditQuestions() {
        unreported = []
        (suspicious, hasAssigned, hasCalled, hasCallFailed) = (false, false, false, false)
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
        [UInt8](hexadecimal: text.utf8).map { String(decoding: $0, as: UTF8.self).boundingMarks }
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
