// SPDX-License-Identifier: Apache-2.0

extension PostgresEngine {
    /// Statements for single-user mode that keep a copy of a cluster from harming its source, one per line.
    static let parting = """
        SET default_transaction_read_only = off
        SET lock_timeout = '1s'
        DO \(PostgresLink.literal(endingArchiving))
        DO \(PostgresLink.literal(endingSubscriptions))

        """

    /// The copy writes other WAL under names that its source uses, and would archive the first such file before any
    /// client could prevent it.
    private static let endingArchiving = """
        BEGIN IF pg_catalog.current_setting('archive_mode') <> 'off' THEN \(alterSystem("archive_mode = off")); \
        RAISE WARNING 'archive_mode is now off: give this cluster an archive of its own, then use ALTER SYSTEM'; \
        END IF; END
        """

    /// The subscriptions' slots are ahead of the copy, and may be in use: a source that is still running would miss
    /// whatever the copy confirms. Their names are changed too, or DROP SUBSCRIPTION would drop the source's slot.
    ///
    /// pglogical's subscriptions are not in a shared catalog, but their replication origins are. A worker that does not
    /// find its origin exits before it connects. The id keeps the origin's new name unique in a copy of a copy.
    ///
    /// A prepared transaction holds its locks until a client can connect and end it.
    private static let endingSubscriptions = """
        BEGIN IF EXISTS (SELECT FROM pg_catalog.pg_locks WHERE classid = 'pg_catalog.pg_subscription'::regclass) \
        THEN \(alterSystem("max_logical_replication_workers = 0")); \
        RAISE WARNING 'a prepared transaction locks a subscription, so max_logical_replication_workers is now 0'; \
        ELSE UPDATE pg_catalog.pg_subscription SET subenabled = false; \
        UPDATE pg_catalog.pg_subscription SET subslotname = 'disabled_' || subslotname \
        WHERE subslotname !~ '^disabled_'; END IF; \
        UPDATE pg_catalog.pg_replication_origin SET roname = pg_catalog.format('disabled_%s_%s', roident, roname) \
        WHERE roname ~ '^pgl_'; END
        """

    /// ALTER SYSTEM cannot run conditionally, so this appends to its file.
    private static func alterSystem(_ line: String) -> String {
        "COPY (VALUES (''), ('\(line)')) TO PROGRAM 'cat >>postgresql.auto.conf'"
    }

    var isDetached: Bool { settings.replication?.detachedFrom != nil }
    var partingFile: String { "\(settings.directory)/parting.sql" }
}
