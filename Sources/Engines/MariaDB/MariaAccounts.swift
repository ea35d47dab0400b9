// SPDX-License-Identifier: Apache-2.0

internal import ClientText
internal import Crypto

/// The SQL that creates a new cluster's accounts before any client is admitted.
///
/// Like Aurora's master user, the administrator is not all-powerful. An account that can
/// `SET GLOBAL innodb_flush_log_at_trx_commit`, or keep a session out of the binlog, can have commits acknowledged that
/// are not durable. Both require SUPER or BINLOG ADMIN, which no client account has or can grant. FILE, SHUTDOWN, SET
/// USER, BINLOG REPLAY and writes to the schema `mysql` could circumvent this, and are withheld too.
struct MariaAccounts {
    /// The health check's user. It has no privileges.
    static let watcher = "borealis"

    let administrator: String
    let password: String
    var flavour = MySQLFlavour.mariadb

    /// For `init_file`: one statement per line.
    var statements: String { flavour == .mariadb ? mariaStatements : mysqlStatements }

    /// What the administrator may do to the server as a whole, and grant to others.
    private static let globalPrivileges = [
        "PROCESS", "RELOAD", "SHOW DATABASES", "CREATE USER", "CONNECTION ADMIN", "REPLICATION SLAVE", "BINLOG MONITOR",
        "SLAVE MONITOR",
        // For tools that dump or follow every database. None of these can change a grant table.
        "SELECT", "SHOW VIEW", "LOCK TABLES", "EVENT", "TRIGGER",
    ]

    private var hash: String { Self.hash(of: password) }

    /// Passwords are given as hashes: the plaintext exists only in the sealed metadata.
    ///
    /// Of two database grants the more specific one applies, so the administrator can only read `mysql`. The accounts
    /// that the package's script creates (root and mysql, authenticated by OS account) are removed.
    private var mariaStatements: String {
        """
        DELETE FROM mysql.global_priv WHERE User <> 'mariadb.sys';
        DELETE FROM mysql.proxies_priv;
        FLUSH PRIVILEGES;
        CREATE OR REPLACE USER '\(administrator)'@'%' IDENTIFIED VIA mysql_native_password USING '\(hash)';
        \(mariaGrants)
        \(logGrants)
        CREATE OR REPLACE USER '\(Self.watcher)'@'localhost' IDENTIFIED VIA mysql_native_password USING '\(hash)';

        """
    }

    private var mariaGrants: String {
        """
        GRANT \(Self.globalPrivileges.joined(separator: ", ")) ON *.* TO '\(administrator)'@'%' WITH GRANT OPTION;
        GRANT ALL PRIVILEGES ON `%`.* TO '\(administrator)'@'%' WITH GRANT OPTION;
        GRANT SELECT ON mysql.* TO '\(administrator)'@'%';
        \(timeZoneGrants.joined(separator: "\n"))
        """
    }

    /// For a writer's `init_file`. An administrator without any global privilege gets all of its own back, since no
    /// other account may be able to grant them. Readers get them through the binlog.
    ///
    /// If it was renamed or dropped, no account may be created in its place: that one would have no password. User
    /// names are case-sensitive, but the column is not.
    var restoration: String {
        """
        SET SESSION sql_log_bin = 1, sql_mode = 'NO_AUTO_CREATE_USER';
        IF EXISTS (SELECT 1 FROM information_schema.USER_PRIVILEGES \
        WHERE BINARY GRANTEE = "'\(administrator)'@'%'" AND PRIVILEGE_TYPE = 'USAGE') \
        THEN \(mariaGrants.replacing("\n", with: " ")) \
        BEGIN DECLARE CONTINUE HANDLER FOR \(Self.noSuchTable) BEGIN END; \(logGrants.replacing("\n", with: " ")) END; \
        END IF;

        """
    }

    /// Gives MariaDB's accounts this password. The administrator's is last, because it shows that the change is done.
    /// `ALTER USER` ignores the lock timeout.
    var passwordReset: [String] {
        ["IF EXISTS '\(Self.watcher)'@'localhost'", "'\(administrator)'@'%'"].map { account in
            "SET STATEMENT max_statement_time = 1 FOR "
                + "ALTER USER \(account) IDENTIFIED VIA mysql_native_password USING '\(hash)'"
        }
    }

    /// Lets the administrator update the time zones.
    private var timeZoneGrants: [String] {
        MariaTimeZones.tables.map { "GRANT INSERT, DELETE ON mysql.\($0) TO '\(administrator)'@'%';" }
    }

    private static let noSuchTable = 1146

    /// Lets the administrator truncate the log tables. This fails with `noSuchTable` once one is dropped.
    private var logGrants: String {
        ["general_log", "slow_log"].map { "GRANT DROP ON mysql.\($0) TO '\(administrator)'@'%';" }
            .joined(separator: "\n")
    }

    /// MySQL: granted on every database, partially revoked on `mysql`. The variables that durability depends on require
    /// SUPER, SYSTEM_VARIABLES_ADMIN or SESSION_VARIABLES_ADMIN, which are not here; FILE, SHUTDOWN, SET_USER_ID and
    /// BINLOG_ADMIN are withheld as for MariaDB.
    private static let mysqlPrivileges = [
        "SELECT", "INSERT", "UPDATE", "DELETE", "CREATE", "DROP", "REFERENCES", "INDEX", "ALTER",
        "CREATE TEMPORARY TABLES",
        "LOCK TABLES", "EXECUTE", "CREATE VIEW", "SHOW VIEW", "CREATE ROUTINE", "ALTER ROUTINE", "EVENT", "TRIGGER",
        "PROCESS", "RELOAD", "SHOW DATABASES", "CREATE USER", "CREATE ROLE", "DROP ROLE", "REPLICATION SLAVE",
        "REPLICATION CLIENT",
    ]
    private static let mysqlDynamicPrivileges = ["CONNECTION_ADMIN", "ROLE_ADMIN", "XA_RECOVER_ADMIN"]
    private static let mysqlRevoked = [
        "INSERT", "UPDATE", "DELETE", "CREATE", "DROP", "REFERENCES", "INDEX", "ALTER", "CREATE VIEW", "CREATE ROUTINE",
        "ALTER ROUTINE", "EVENT", "TRIGGER",
    ]

    private var mysqlGrants: String {
        """
        GRANT \(Self.mysqlPrivileges.joined(separator: ", ")) ON *.* TO '\(administrator)'@'%' WITH GRANT OPTION;
        GRANT \(Self.mysqlDynamicPrivileges.joined(separator: ", ")) ON *.* TO '\(administrator)'@'%' WITH GRANT OPTION;
        REVOKE \(Self.mysqlRevoked.joined(separator: ", ")) ON mysql.* FROM '\(administrator)'@'%';
        """
    }

    /// The `init_file` for files restored from a backup, which may predate the current password: one statement per
    /// line. If a statement fails, the rest are skipped and the server starts serving.
    var adoption: String {
        let proof =
            flavour == .mariadb
            ? "VIA mysql_native_password USING '\(hash)'"
            : "WITH caching_sha2_password BY \(Self.literal(password))"
        let accounts = ["'\(administrator)'@'%'", "'\(Self.watcher)'@'localhost'"].flatMap { account in
            [
                "CREATE USER IF NOT EXISTS \(account) IDENTIFIED \(proof);",
                "ALTER USER \(account) IDENTIFIED \(proof) ACCOUNT UNLOCK;",
            ]
        }
        // Under a reuse policy, MySQL would refuse the password that an account already has.
        let forgetting =
            "DELETE FROM mysql.password_history WHERE User IN ('\(administrator)', '\(Self.watcher)');"
        let patience = "SET SESSION max_statement_time = 0;"
        let statements =
            flavour == .mariadb ? [patience] + accounts + [mariaGrants] : [forgetting] + accounts + [mysqlGrants]
        return (statements + ["SHUTDOWN;\n"]).joined(separator: "\n")
    }

    /// MySQL's hash of a password takes thousands of rounds, and the server computes it. The plaintext is therefore in
    /// the file, which only the engine's account may read and which is removed before the first start.
    private var mysqlStatements: String {
        let text = Self.literal(password)
        return """
            CREATE USER '\(administrator)'@'%' IDENTIFIED WITH caching_sha2_password BY \(text);
            \(mysqlGrants)
            \(logGrants)
            CREATE USER '\(Self.watcher)'@'localhost' IDENTIFIED WITH caching_sha2_password BY \(text) \
            PASSWORD EXPIRE NEVER PASSWORD HISTORY 0 PASSWORD REUSE INTERVAL 0 DAY;
            DROP USER 'root'@'localhost';

            """
    }

    /// An SQL string literal.
    static func literal(_ text: String) -> String {
        text.quoted(by: "'", doublingBackslashes: true)
    }

    /// The format of mysql.global_priv: an asterisk, then the double SHA-1 in uppercase hex.
    static func hash(of password: String) -> String {
        "*" + Insecure.SHA1.hash(data: Array(Insecure.SHA1.hash(data: Array(password.utf8)))).uppercaseHexadecimal
    }
}
