// SPDX-License-Identifier: Apache-2.0

/// What an instance sets up in MariaDB for readers: accounts and a heartbeat, as the SQL that the server runs at its start.
///
/// It runs before a client is let in, with all privileges, and out of the binlog: a reader has what was there when its files
/// were mounted, and makes the rest itself. Only the writer's start is logged. Statements end with their line.
package struct MariaReplication: Sendable {
    /// What the instance's own session logs in as, over the local socket only. A clients' account of that name does no harm:
    /// only this one is on `localhost`, and its socket is in a directory that only the engine's account may enter.
    static let link = "borealis_link"
    /// Here the writer says the time; what a reader says of it is how far the reader is. Another row says when the writer's
    /// engine started.
    static let heartbeat = "mysql.borealis_heartbeat"
    static let beatRow = 1
    static let startRow = 2
    /// Microseconds since 1970. Not by way of the server's time zone: for the hour that clocks repeat in autumn, readers would seem to
    /// be an hour behind.
    static let now = "TIMESTAMPDIFF(MICROSECOND, '1970-01-01', UTC_TIMESTAMP(6))"
    /// Replicas' server ids start here: an id that no writer has tells what a reader's own recovery put into its binlog.
    static let replicaServerIDs = 1_000_000

    /// The instance's statements do not depend on what users have chosen for theirs. They would be most of the general log, and one has the
    /// password with which the engine replicates. To wait for a client's lock, as for a dump's, would pass for a frozen engine. But the
    /// beat's row is held by a beat that does not become durable: to give up there would pass for an answer.
    static let ownSettings = """
        SET SESSION sql_log_off = 1, sql_mode = '', sql_safe_updates = 0, autocommit = 1, max_statement_time = 0, \
        lock_wait_timeout = 1, innodb_lock_wait_timeout = 60
        """

    let settings: ReplicationSettings
    /// Whether readers are let in over TLS only.
    var needsTLS = false

    /// The writer's goes into GTIDs and differs from instance to instance, so that no two transactions can have the same.
    var serverID: Int { settings.isReplica ? Self.replicaServerIDs + settings.serverNumber : settings.serverNumber }

    /// For `init_file`.
    var statements: String {
        let parts: [String] =
            if settings.isReader {
                [replicaStatements]
            } else if settings.isSecondary {
                [readersAccount, replicaStatements, secondaryStatements]
            } else {
                [readersAccount, writerStatements] + (settings.hasReaders ? [start] : [])
            }
        let first = ["\(Self.ownSettings), sql_log_bin = 0;", linkAccount]
        return (first + parts).joined(separator: "\n") + "\n"
    }

    /// It changes variables (`MariaVariables`). From MariaDB 11 on SUPER does not include the others.
    private var linkAccount: String {
        """
        CREATE OR REPLACE USER \(link) IDENTIFIED VIA mysql_native_password USING '\(hash)' PASSWORD EXPIRE NEVER;
        GRANT SUPER, BINLOG ADMIN, CONNECTION ADMIN, REPLICATION MASTER ADMIN, PROCESS ON *.* TO \(link);
        """
    }

    /// Readers log in over TCP: to be sent the binlog, and to have commits wait while they look where the log ends
    /// (`MariaHold`), which takes RELOAD. CONNECTION ADMIN spares them `init_connect` and `max_connections`.
    private var readersAccount: String {
        let account = "'\(settings.account.user)'@'%'"
        let requirement = needsTLS ? " REQUIRE SSL" : ""
        return """
            CREATE OR REPLACE USER \(account) IDENTIFIED VIA mysql_native_password USING '\(hash)'\(requirement) PASSWORD EXPIRE NEVER;
            GRANT REPLICATION SLAVE, RELOAD, CONNECTION ADMIN ON *.* TO \(account);
            """
    }

    private var writerStatements: String {
        """
        CREATE TABLE IF NOT EXISTS \(Self.heartbeat) (id TINYINT PRIMARY KEY, at BIGINT NOT NULL) ENGINE=InnoDB;
        INSERT IGNORE INTO \(Self.heartbeat) VALUES (\(Self.beatRow), 0);
        GRANT SELECT, UPDATE ON \(Self.heartbeat) TO \(link);
        """
    }

    /// Another server that replicates from a cluster without readers does not have the table.
    private var start: String {
        """
        SET SESSION sql_log_bin = 1;
        REPLACE INTO \(Self.heartbeat) VALUES (\(Self.startRow), \(Self.now));
        """
    }

    /// The position to replicate from is set here, because later the server is read-only (`MariaLink` says why it is this one).
    private var replicaStatements: String {
        """
        SET GLOBAL gtid_slave_pos = @@GLOBAL.gtid_binlog_pos;
        GRANT REPLICATION SLAVE ADMIN, SLAVE MONITOR ON *.* TO \(link);
        GRANT SELECT ON \(Self.heartbeat) TO \(link);
        """
    }

    /// The domain is for what clients make it log (`GTIDPosition`). What recovery has logged before stays in the primary cluster's, which
    /// then refuses it: so no statement is done twice. The privilege is for `MariaSecondary`, which may write no table.
    private var secondaryStatements: String {
        """
        SET GLOBAL gtid_domain_id = \(GTIDPosition.firstIdleDomain) + CAST(RAND() * 250000000 AS UNSIGNED);
        GRANT READ_ONLY ADMIN ON *.* TO \(link);
        """
    }

    /// Names the writer to a reader.
    ///
    /// With an authority, the path of its certificate, the reader logs in over TLS only, and at nobody whose certificate is not
    /// the authority's or does not name the address. It shows none itself: one that is good for clients would let its engine's
    /// account into the storage processes.
    package static func following(
        _ source: ReplicationSource, as account: ReplicationAccount, authority: String?
    ) -> String {
        let encryption = authority.map {
            ", MASTER_SSL = 1, MASTER_SSL_CA = \(MariaAccounts.literal($0)), MASTER_SSL_VERIFY_SERVER_CERT = 1"
        }
        return """
            CHANGE MASTER TO MASTER_HOST = '\(source.host)', MASTER_PORT = \(source.port), \
            MASTER_USER = '\(account.user)', MASTER_PASSWORD = '\(account.password)', \
            MASTER_USE_GTID = slave_pos, MASTER_CONNECT_RETRY = 1, MASTER_HEARTBEAT_PERIOD = 1\(encryption ?? "")
            """
    }

    private var link: String { "'\(Self.link)'@'localhost'" }
    private var hash: String { MariaAccounts.hash(of: settings.account.password) }
}
