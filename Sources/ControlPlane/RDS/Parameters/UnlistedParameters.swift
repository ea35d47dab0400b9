// SPDX-License-Identifier: Apache-2.0

internal import Engines

/// Parameters that `CatalogQuestion` cannot learn from an engine: Aurora's, our own, and those of extensions that are
/// not loaded. `test_parameters.py` compares the latter with the extensions.
enum UnlistedParameters {
    typealias Parameter = ParameterCatalogRecord.Parameter

    static func of(_ kind: EngineKind) -> [Parameter] {
        switch kind {
        case .postgres: postgres + statementStatistics + autoExplain + audit
        case .mariadb: maria + MariaVariables.derived.map { parameter($0, nil) }
        }
    }

    private static let postgres = [
        flag(PostgresConfiguration.forceTLS),
        parameter(PostgresConfiguration.passwordMethods, "scram", allowed: "md5+scram,scram"),
        flag(PostgresConfiguration.logicalReplication, isDynamic: false),
        flag(PostgresConfiguration.resetAlterSystem, isDynamic: false),
    ]

    private static let statementStatistics = [
        parameter("pg_stat_statements.max", "5000", type: "integer", allowed: "100-1073741823", isDynamic: false),
        parameter("pg_stat_statements.track", "top", allowed: "none,top,all"),
        flag("pg_stat_statements.save", isOn: true),
        flag("pg_stat_statements.track_planning"),
        flag("pg_stat_statements.track_utility", isOn: true),
    ]

    private static let logLevels = "debug5,debug4,debug3,debug2,debug1,info,notice,warning,log"

    private static let autoExplain = [
        parameter("auto_explain.log_format", "text", allowed: "text,xml,json,yaml"),
        parameter("auto_explain.log_level", "log", allowed: logLevels),
        parameter("auto_explain.log_min_duration", "-1", type: "integer", allowed: "-1-2147483647"),
        parameter("auto_explain.sample_rate", "1", type: "float", allowed: "0-1"),
        flag("auto_explain.log_analyze"),
        flag("auto_explain.log_buffers"),
        flag("auto_explain.log_nested_statements"),
        flag("auto_explain.log_settings"),
        flag("auto_explain.log_timing", isOn: true),
        flag("auto_explain.log_triggers"),
        flag("auto_explain.log_verbose"),
        flag("auto_explain.log_wal"),
    ]

    private static let audit = [
        parameter("pgaudit.log", "none"),
        parameter("pgaudit.log_level", "log", allowed: logLevels),
        parameter("pgaudit.role", nil),
        flag("pgaudit.log_catalog", isOn: true),
        flag("pgaudit.log_client"),
        flag("pgaudit.log_parameter"),
        flag("pgaudit.log_relation"),
        flag("pgaudit.log_rows"),
        flag("pgaudit.log_statement", isOn: true),
        flag("pgaudit.log_statement_once"),
    ]

    private static let maria = [
        parameter("character_set_filesystem", "binary", isDynamic: false),
        parameter("default_storage_engine", "InnoDB", allowed: "InnoDB"),
        parameter("lc_time_names", "en_US", isDynamic: false),
        parameter(
            "transaction_isolation", "REPEATABLE-READ",
            allowed: "READ-UNCOMMITTED,READ-COMMITTED,REPEATABLE-READ,SERIALIZABLE"),
    ]

    private static func flag(_ name: String, isOn: Bool = false, isDynamic: Bool = true) -> Parameter {
        parameter(name, isOn ? "1" : "0", type: "boolean", allowed: "0,1", isDynamic: isDynamic)
    }

    private static func parameter(
        _ name: String, _ value: String?, type: String = "string", allowed: String? = nil, isDynamic: Bool = true
    ) -> Parameter {
        Parameter(name: name, value: value, dataType: type, allowed: allowed, isDynamic: isDynamic, isModifiable: true)
    }
}
