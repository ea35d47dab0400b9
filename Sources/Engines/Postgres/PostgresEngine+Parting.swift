// SPDX-License-Identifier: Apache-2.0

extension PostgresEngine {
    /// Statements for single-user mode that keep a copy of a cluster from harming its source, one per line.
    ///
    /// Subscriptions are disabled. Their slots are ahead of the copy, and may be in use: a source that is still running
    /// would miss whatever the copy confirms. The slot names are changed too, or DROP SUBSCRIPTION would drop the
    /// source's slot. pglogical's subscriptions are not in a shared catalog, but their replication origins are. A
    /// worker that does not find its origin exits before it connects. The id keeps the origin's new name unique in a
    /// copy of a copy.
    static let parting = """
        SET default_transaction_read_only = off
        SET lock_timeout = '1s'
        DO \(PostgresLink.literal(endingArchiving))
        UPDATE pg_catalog.pg_subscription SET subenabled = false
        UPDATE pg_catalog.pg_subscription SET subslotname = 'disabled_' || subslotname WHERE subslotname !~ '^disabled_'
        UPDATE pg_catalog.pg_replication_origin SET roname = pg_catalog.format('disabled_%s_%s', roident, roname) \
        WHERE roname ~ '^pgl_'

        """

    /// The copy writes other WAL under names that its source uses, and would archive the first such file before any
    /// client could prevent it. ALTER SYSTEM cannot run conditionally, so its file is appended to.
    private static let endingArchiving = """
        BEGIN IF pg_catalog.current_setting('archive_mode') <> 'off' \
        THEN COPY (VALUES (''), ('archive_mode = off')) TO PROGRAM 'cat >>postgresql.auto.conf'; \
        RAISE WARNING 'archive_mode is now off: give this cluster an archive of its own, then use ALTER SYSTEM'; \
        END IF; END
        """

    var isDetached: Bool { settings.replication?.isDetached == true }
    var partingFile: String { "\(settings.directory)/parting.sql" }
}
