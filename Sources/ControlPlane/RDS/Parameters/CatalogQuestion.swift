// SPDX-License-Identifier: Apache-2.0

internal import Engines

/// The query that lists an engine's parameters, and the interpretation of its rows.
struct CatalogQuestion {
    /// Incremented when the interpretation of the rows changes, so that engines are queried again.
    static let revision = 6

    let kind: EngineKind
    /// Whether the engine is given `MariaTimeZones`.
    var hasNamedZones = true

    /// One query without a semicolon, whose rows `catalog` understands.
    var sql: String {
        switch kind {
        case .postgres:
            """
            SELECT name, coalesce(boot_val, ''), vartype, coalesce(min_val, ''), coalesce(max_val, ''),
                coalesce(array_to_string(enumvals, ','), ''), context
            FROM pg_settings WHERE context <> 'internal' AND name NOT LIKE '%.%' ORDER BY name
            """
        case .mariadb:
            """
            SELECT LOWER(VARIABLE_NAME), COALESCE(DEFAULT_VALUE, ''), VARIABLE_TYPE, COALESCE(NUMERIC_MIN_VALUE, ''),
                COALESCE(NUMERIC_MAX_VALUE, ''), COALESCE(ENUM_VALUE_LIST, ''), READ_ONLY
            FROM information_schema.SYSTEM_VARIABLES
            WHERE VARIABLE_SCOPE <> 'SESSION ONLY' AND COALESCE(COMMAND_LINE_ARGUMENT, 'NULL') <> 'NULL'
                OR VARIABLE_NAME IN ('CHARACTER_SET_SERVER', 'COLLATION_SERVER', 'TIME_ZONE', 'TX_ISOLATION') ORDER BY 1
            """
        }
    }

    func catalog(of offer: EngineOffer, _ rows: [[String]]) -> ParameterCatalogRecord {
        let told = rows.filter { $0.count == 7 }
        let parameters =
            switch kind {
            case .postgres: told.map(postgres)
            case .mariadb: told.map(maria)
            }
        let names = Set(parameters.map(\.name))
        let unlisted = UnlistedParameters.of(kind).filter { !names.contains($0.name) }
        return ParameterCatalogRecord(
            id: offer.family, engineVersion: offer.version, parameters: parameters + unlisted, revision: Self.revision)
    }

    private func postgres(_ row: [String]) -> ParameterCatalogRecord.Parameter {
        let types = ["bool": "boolean", "integer": "integer", "real": "float", "string": "string", "enum": "string"]
        let range = row[3].isEmpty ? nil : "\(row[3])-\(row[4])"
        // Choices that include on and off also take the other spellings of a boolean.
        let values = row[5].isEmpty ? nil : row[5] + (row[5].contains("on,off") ? ",0,1" : "")
        return parameter(
            row[0], value: row[1], type: types[row[2]] ?? "string",
            allowed: row[2] == "bool" ? "0,1" : range ?? values, isDynamic: row[6] != "postmaster")
    }

    /// The server lists no allowed values, but an unknown zone prevents its start.
    private var timeZones: String {
        let offsets = (-25...28).map { halves in
            let (sign, minutes) = (halves < 0 ? "-" : "+", abs(halves) * 30)
            let (hours, rest) = minutes.quotientAndRemainder(dividingBy: 60)
            return "\(sign)\(hours < 10 ? "0" : "")\(hours):\(rest == 0 ? "00" : "30")"
        }
        return (["SYSTEM"] + offsets + (hasNamedZones ? MariaTimeZones.names : [])).joined(separator: ",")
    }

    private func maria(_ row: [String]) -> ParameterCatalogRecord.Parameter {
        let type =
            switch row[2] {
            case "BOOLEAN": "boolean"
            case "DOUBLE": "float"
            case "INTEGER": "integer"
            case "SET", "FLAGSET": "list"
            case "ENUM", "VARCHAR", "VARCHAR(0)": "string"
            default: row[3].isEmpty ? "string" : "integer"
            }
        let range = row[3].isEmpty ? nil : "\(row[3])-\(row[4])"
        var (value, values) = (row[1], row[5].isEmpty ? nil : row[5])
        if row[0] == "time_zone" { values = timeZones }
        if row[0] == "binlog_format" { (value, values) = ("OFF", row[5] + ",OFF") }
        return parameter(
            row[0], value: value, type: type, allowed: type == "boolean" ? "0,1" : values ?? range,
            isDynamic: row[6] == "NO" && MariaVariables.isDynamic(row[0]))
    }

    private func parameter(
        _ name: String, value: String, type: String, allowed: String?, isDynamic: Bool
    ) -> ParameterCatalogRecord.Parameter {
        var value: String? = value.isEmpty ? nil : value
        if type == "boolean", value != nil { value = kind.isOn(value) ? "1" : "0" }
        // The engine adapter rejects settings that durability depends on, whatever their value.
        let isModifiable =
            (try? kind.parseSetting("\(name)=\(Self.unlikely)")) != nil && !Self.isPrivileged(name.lowercased())
            && !Self.harmful.contains(name)
        return ParameterCatalogRecord.Parameter(
            name: name, value: value, dataType: type, allowed: allowed, isDynamic: isDynamic,
            isModifiable: isModifiable)
    }

    private static let unlikely = "borealis"

    /// With the first, WAL piles up for an archiver that a group cannot name. The second could take another cluster's
    /// port. With the third, anyone could lock the readers' account.
    private static let harmful: Set = ["archive_mode", "extra_port", "max_password_errors"]

    /// Whether the setting makes the engine run code, use files or trust addresses of its author's choice. Permission
    /// to edit a group must not amount to the engine's privileges.
    private static func isPrivileged(_ name: String) -> Bool {
        name.hasSuffix("_command") || name.hasPrefix("wsrep_") || privileged.contains(name)
    }

    private static let privileged: Set = [
        // PostgreSQL
        "archive_library", "dynamic_library_path", "extension_control_path", "extension_destdir", "jit_provider",
        "krb_server_keyfile", "ssl_ca_file", "ssl_crl_dir", "ssl_crl_file", "ssl_dh_params_file",
        // MariaDB
        "character_sets_dir", "core_file", "ft_stopword_file", "init_slave", "innodb_tmpdir", "lc_messages_dir",
        "plugin_dir", "proxy_protocol_networks", "slave_load_tmpdir", "ssl_ca", "ssl_capath", "ssl_crl", "ssl_crlpath",
    ]
}

extension ParameterCatalogRecord {
    func isCurrent(for offer: EngineOffer) -> Bool {
        engineVersion == offer.version && revision == CatalogQuestion.revision
    }
}
