// SPDX-License-Identifier: Apache-2.0

/// What an instance sets up in MariaDB for readers: accounts and a heartbeat, as the SQL that the server runs at its
/// start.
///
/// The SQL runs before any client is admitted, with all privileges, and is kept out of the binlog: a reader inherits
/// what existed when it was mounted, and creates the rest itself. Only the writer's start is logged. Each statement is
/// one line.
package struct MariaReplication: Sendable {
    /// The user of the instance's own session, over the local socket only. A client account of that name does no harm:
    /// only this one is on `localhost`, and its socket is in a directory that only the engine's account may enter.
    static let link = "borealis_link"
    /// The writer stores the current time in this table, and the value on a reader shows how far it has replayed.
    /// Another row holds the start time of the writer's engine.
    static let heartbeat = "mysql.borealis_heartbeat"
    static let beatRow = 1
    static let startRow = 2
    /// The range of ids of a third row, which is moved to the next id after each `RESET MASTER` (`MariaLink`).
    static let historyRows = 3...127
    /// The server id of one heartbeat in each history of the binlog. No server has it.
    static let historyServerID = replicaServerIDs - 1
    /// Microseconds since 1970. Avoids the server's time zone: for the hour that clocks repeat in autumn, readers would
    /// seem to be an hour behind.
    static let now = "TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))"
    /// Replicas' server ids start here. No writer has such an id, so it identifies what a reader's own recovery put
    /// into its binlog.
    static let replicaServerIDs = 1_000_000

    /// Makes the instance's statements independent of user settings. They stay out of the general and slow logs:
    /// they would dominate them, and one contains the replication password. Waiting for a client's lock, such as a
    /// dump's, would look like a frozen engine.
    static let ownSettings = """
        SET SESSION sql_log_off = 1, slow_query_log = 0, sql_mode = '', sql_safe_updates = 0, autocommit = 1, \
        max_statement_time = 0, lock_wait_timeout = 1, innodb_lock_wait_timeout = 1
        """

    let settings: ReplicationSettings
    /// Whether readers must use TLS.
    var needsTLS = false

    /// The writer's id is part of its GTIDs and differs between instances, so that no two transactions share a GTID.
    var serverID: Int { settings.isReplica ? Self.replicaServerIDs + settings.serverNumber : settings.serverNumber }

    /// For `init_file`.
    var statements: String {
        let parts: [String] =
            if settings.isReader {
                [replicaStatements]
            } else if settings.isSecondary {
                [readersAccount, replicaStatements, secondaryStatements]
                    + (settings.source == nil ? [] : [Self.disablingEvents])
            } else {
                [readersAccount, writerStatements] + (settings.hasReaders ? [start] : [])
            }
        // After a crash, transactions keep their locks while they roll back. A timeout would skip all later statements.
        let first = [
            "\(Self.ownSettings), sql_log_bin = 0;", "SET SESSION innodb_lock_wait_timeout = 3600;", linkAccount,
        ]
        return (first + parts).joined(separator: "\n") + "\n"
    }

    /// This account changes variables (`MariaVariables`), and resets a lost master password. From MariaDB 11 on SUPER
    /// does not include the other privileges.
    private var linkAccount: String {
        """
        CREATE OR REPLACE USER \(link) IDENTIFIED VIA mysql_native_password USING '\(hash)' PASSWORD EXPIRE NEVER;
        GRANT SUPER, BINLOG ADMIN, CONNECTION ADMIN, REPLICATION MASTER ADMIN, PROCESS ON *.* TO \(link);
        GRANT BINLOG MONITOR, BINLOG REPLAY, CREATE USER ON *.* TO \(link);
        """
    }

    /// Readers log in over TCP to receive the binlog, and to block commits while they find the end of the log
    /// (`MariaHold`), which requires RELOAD. CONNECTION ADMIN exempts them from `init_connect`.
    private var readersAccount: String {
        let account = "'\(settings.account.user)'@'%'"
        let requirement = needsTLS ? " REQUIRE SSL" : ""
        return """
            CREATE OR REPLACE USER \(account) IDENTIFIED VIA mysql_native_password USING '\(hash)'\(requirement) PASSWORD EXPIRE NEVER;
            GRANT REPLICATION SLAVE, RELOAD, CONNECTION ADMIN ON *.* TO \(account);
            """
    }

    /// The row is looked for without a lock, because a heartbeat that is rolling back would keep all clients waiting.
    private var writerStatements: String {
        """
        CREATE TABLE IF NOT EXISTS \(Self.heartbeat) (id TINYINT PRIMARY KEY, at BIGINT NOT NULL) ENGINE=InnoDB;
        SELECT COUNT(*) INTO @found FROM \(Self.heartbeat) WHERE id = \(Self.beatRow);
        INSERT IGNORE INTO \(Self.heartbeat) SELECT \(Self.beatRow), 0 FROM DUAL WHERE @found = 0;
        GRANT SELECT, INSERT, UPDATE ON \(Self.heartbeat) TO \(link);
        """
    }

    /// Run only if there are readers: an external replica of a cluster without readers does not have the table.
    private var start: String {
        """
        SET SESSION sql_log_bin = 1;
        REPLACE INTO \(Self.heartbeat) VALUES (\(Self.startRow), \(Self.now));
        """
    }

    /// The position to replicate from is set here, because later the server is read-only (`MariaLink` explains the
    /// choice of position).
    private var replicaStatements: String {
        """
        SET GLOBAL gtid_slave_pos = @@GLOBAL.gtid_binlog_pos;
        GRANT REPLICATION SLAVE ADMIN, SLAVE MONITOR ON *.* TO \(link);
        GRANT SELECT ON \(Self.heartbeat) TO \(link);
        """
    }

    /// The domain is for statements that clients cause to be logged (`GTIDPosition`). Anything that recovery logged
    /// earlier stays in the primary cluster's domain, and the primary then refuses that position, so no statement is
    /// applied twice. The privilege is for `MariaSecondary`, which cannot write to any table.
    private var secondaryStatements: String {
        """
        SET GLOBAL gtid_domain_id = \(GTIDPosition.firstIdleDomain) + CAST(RAND() * 250000000 AS UNSIGNED);
        GRANT READ_ONLY ADMIN ON *.* TO \(link);
        """
    }

    /// A one-time event that is preserved leaves no trace in the binlog when it runs, so a promotion would repeat it.
    /// It gets the status of the events that arrive by replication. A primary that is handing over keeps its own: they
    /// run nowhere else until a replicated ALTER EVENT enables them there.
    private static let disablingEvents = """
        UPDATE mysql.event SET status = 'SLAVESIDE_DISABLED', modified = modified \
        WHERE status = 'ENABLED' AND execute_at IS NOT NULL AND on_completion = 'PRESERVE';
        """

    /// The statement that points a reader at its writer.
    ///
    /// Given `authority`, the path of a CA certificate, the reader requires TLS and a server certificate issued by that
    /// CA for the address. It presents no certificate itself: a valid client certificate would give the engine's
    /// account access to the storage processes.
    package static func following(
        _ source: ReplicationSource, as account: ReplicationAccount, authority: String?
    ) -> String {
        let encryption = authority.map {
            ", MASTER_SSL = 1, MASTER_SSL_CA = \(MariaAccounts.literal($0)), MASTER_SSL_VERIFY_SERVER_CERT = 1"
        }
        return """
            CHANGE MASTER TO MASTER_HOST = \(MariaAccounts.literal(source.host)), MASTER_PORT = \(source.port), \
            MASTER_USER = \(MariaAccounts.literal(account.user)), \
            MASTER_PASSWORD = \(MariaAccounts.literal(account.password)), \
            MASTER_USE_GTID = slave_pos, MASTER_CONNECT_RETRY = 1, MASTER_HEARTBEAT_PERIOD = 1\(encryption ?? "")
            """
    }

    private var link: String { "'\(Self.link)'@'localhost'" }
    private var hash: String { MariaAccounts.hash(of: settings.account.password) }
}
