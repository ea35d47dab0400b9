// SPDX-License-Identifier: Apache-2.0

internal import ClientText

/// Queries the server for session state that the client's SQL does not reveal.
///
/// After a DO block, a CALL, `set_config`, a rollback to a savepoint and the like the proxy runs `script` between two
/// of the client's transactions. The answer replaces guesses: it gives the settings to replay elsewhere, and ends pins
/// whose cause is gone (a dropped temporary table, a released lock).
public enum Audit {
    /// Columns: kind, name, value. Only documented catalogs are read.
    private static let script = """
        WITH listed AS (SELECT name, setting, source, context FROM pg_catalog.pg_settings) \
        SELECT 's', name, setting FROM listed WHERE source \(op: "=") 'session' \
        AND name \(op: "<>") ALL ('{transaction_deferrable, transaction_isolation, transaction_read_only}') \
        AND context \(op: "=") ANY ('{user, superuser}') \
        UNION ALL SELECT 's', 'role', pg_catalog.current_setting('role') WHERE \(hasRole) \
        UNION ALL SELECT 'p', 'a', NULL WHERE EXISTS (SELECT FROM pg_catalog.pg_locks \
        WHERE locktype \(op: "=") 'advisory' AND pid \(op: "=") pg_catalog.pg_backend_pid() AND granted) \
        UNION ALL SELECT 'p', 'l', NULL WHERE EXISTS (SELECT FROM pg_catalog.pg_listening_channels()) \
        UNION ALL SELECT 'p', 'c', NULL WHERE EXISTS (SELECT FROM pg_catalog.pg_cursors WHERE is_holdable) \
        UNION ALL SELECT 'p', 't', NULL WHERE pg_catalog.pg_my_temp_schema() \(op: "<>") 0::pg_catalog.oid AND EXISTS \
        (SELECT FROM pg_catalog.pg_depend \
        WHERE refclassid \(op: "=") 'pg_catalog.pg_namespace'::pg_catalog.regclass::pg_catalog.oid \
        AND refobjid \(op: "=") pg_catalog.pg_my_temp_schema())
        """

    private static let hasRole = "pg_catalog.current_setting('role') \(op: "<>") 'none'"

    /// Yields a row if the user logs in with a role, so that having none is a change. Must come last.
    private static let defaultRole = "; SET LOCAL role TO DEFAULT; SELECT 'd', 'role', NULL WHERE \(hasRole)"

    /// The query, which also asks for parameters that no catalog lists.
    ///
    /// - Parameter customNames: names that may have been set. A listed one counts only if it was, because its default
    ///   could not always be replayed.
    public static func script(customNames: some Collection<String>) -> String {
        guard !customNames.isEmpty else { return script + defaultRole }
        let names = customNames.sorted().map { "(\(SQLText.literal($0)))" }.joined(separator: ", ")
        return script + """
             UNION ALL SELECT 's', name, pg_catalog.current_setting(name, true) \
            FROM (VALUES \(names)) AS custom (name) \
            WHERE NOT (name \(op: "=") ANY (SELECT pg_catalog.lower(name) FROM listed)) \
            AND pg_catalog.current_setting(name, true) IS NOT NULL\(defaultRole)
            """
    }

    /// Pins that the audit can see and therefore end.
    public static let visiblePins: PinReasons = [
        .advisoryLock, .listen, .holdCursor, .temporaryObject, .unknownState,
    ]

    public struct Finding: Equatable {
        public var settings: [String: String] = [:]
        public var pins: PinReasons = []
    }

    public static func read(_ rows: [[String?]]) -> Finding {
        var finding = Finding()
        for row in rows where row.count == 3 {
            guard let kind = row[0], let name = row[1] else { continue }
            if kind == "s" {
                finding.settings[name.lowercasedASCII] = row[2] ?? ""
                continue
            }
            switch name {
            case "role": finding.settings[name] = finding.settings[name] ?? "none"
            case "a": finding.pins.insert(.advisoryLock)
            case "l": finding.pins.insert(.listen)
            case "c": finding.pins.insert(.holdCursor)
            case "t": finding.pins.insert(.temporaryObject)
            default: break
            }
        }
        return finding
    }
}
