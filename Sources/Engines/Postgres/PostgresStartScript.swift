// SPDX-License-Identifier: Apache-2.0

/// The shell script that starts every PostgreSQL server. It makes the decisions that depend on the volume's files,
/// which can only be read through the shim.
///
/// `$0` is the data directory, `$1` the binary directory, `$2` the requested limits, `$3` a file of statements for
/// single-user mode, `$4` whether to discard ALTER SYSTEM settings, and `$5` the `Standing`. The rest are the server's
/// arguments. `$3` and `$4` may be empty.
enum PostgresStartScript {
    /// Where the server's files come from, which decides how it recovers them.
    enum Standing: String {
        case ordinary
        /// It is a secondary cluster's server.
        case secondary
        /// It may have been one.
        case primary
        /// See `GlobalPart.detachedFrom`.
        case detached
        /// It runs on a copy of the files.
        case copy
    }

    /// The exit code of a reader whose writer has not completed a checkpoint since its promotion.
    static let awaitsCheckpoint: Int32 = 75

    /// A file in the data directory of every server that has been in a global cluster, until it is detached from that.
    /// The id may come from another region.
    static func mark(ofMember globalCluster: String) -> String {
        "member_of_" + globalCluster.filter { $0.isASCII && ($0.isLetter || $0.isNumber) }.prefix(64)
    }

    /// - Parameters:
    ///   - isAudited: whether to load pgaudit
    ///   - originsLimit: the name of the setting that limits replication origins
    static func text(isAudited: Bool, originsLimit: String, _ replication: ReplicationSettings?) -> String {
        let (joined, left) = (replication?.globalCluster.map(mark), replication?.detachedFrom.map(mark))
        let head = ["joined=\(joined ?? "") left=\(left ?? "") origins_limit=\(originsLimit)", "run() {"]
        let steps = [
            readControlFile, dropLeftovers, resetSettings, chooseRecovery, chooseLimits, admitSlots, pinRecovery,
        ]
        return (head + steps + (isAudited ? [loadAuditing] : []) + [start, "}", main]).joined(separator: "\n")
    }

    /// A detached secondary is a copy of a cluster that may still be running, so it must not even briefly use that
    /// cluster's archive or subscriptions. It is therefore promoted in single-user mode, where the statements end them.
    /// That is repeated until it has succeeded once.
    private static let main = """
        [ -z "$joined" ] || [ "$5" = copy ] || : >"$0/$joined"
        if [ "$5" = detached ]; then
            mark=$0/$left
            [ ! -e "$mark" ] || { rm -f "$0/standby.signal" && (run "$@") >/dev/null && rm "$mark"; } || exit
            binaries=$1 limits=$2 reset=$4
            shift 5
            set -- "$binaries" "$limits" '' "$reset" primary "$@"
        fi
        run "$@"
        """

    /// Until a promoted writer's first checkpoint, pg_control calls the files consistent as of the promotion. A reader
    /// would believe that, and serve newer pages under older snapshots. A reader therefore does not start if
    /// pg_control cannot be read, nor does a server that needs it in `chooseRecovery`. Others report that themselves.
    private static let readControlFile = """
        facts=$("$1/pg_controldata" "$0") || { [ ! -s "$0/standby.signal" ] && [ "$5" = ordinary ]; } || exit
        is_shut_down() { printf '%s\\n' "$facts" | grep -q '^Database cluster state: *shut down$'; }
        postgres=$1/postgres limits=$2 statements=$3 reset=$4 standing=$5 altered=$0/postgresql.auto.conf
        shift 5
        [ ! -s "$0/standby.signal" ] ||
            printf '%s\\n' "$facts" | grep -Eq 'in archive recovery|down in recovery|ending location: *0/0+$' ||
            exit \(awaitsCheckpoint)
        """

    /// The server's command line is not recorded. `pg_ctl restart` would run it without the shim, at the instance's
    /// address, and its commits would never reach the volume.
    ///
    /// There are statements to run only for files restored from a backup. Their replication slots have no consumers:
    /// the retained WAL would fill the volume, and a server with a lower `wal_level` would not start. The slots are
    /// therefore removed: postgresql.org/docs/15/continuous-archiving.html. So are a reader's, which would retain WAL
    /// there and dead rows on the writer. That must happen through the shim, or the file table would keep their inodes.
    private static let dropLeftovers = """
        [ -h "$0/postmaster.opts" ] || { rm -f "$0/postmaster.opts"; ln -s /dev/null "$0/postmaster.opts"; }
        if [ -s "$statements" ] || [ -s "$0/standby.signal" ]; then rm -rf "$0"/pg_replslot/* || exit; fi
        """

    /// Archiving stays off if it was turned off, because the archive may be another cluster's: see `parting`.
    private static let resetSettings = """
        kept="^archive_mode = '?off'?$"
        if [ -n "$reset" ] && grep -Evqs "$kept" "$altered"; then
            { grep -E "$kept" "$altered" || [ $? = 1 ]; } >"$altered.new" &&
                cp "$altered" "$altered.old" && mv "$altered.new" "$altered" || exit
        fi
        """

    /// A secondary cluster's server replays the primary's log until it is promoted. If it exited before that, it needs
    /// archive recovery, which begins a new timeline and so distinguishes its log from the old primary cluster's. As a
    /// standby, it might wait for the lost primary before it accepts the connection that promotes it. Any other writer
    /// keeps its timeline, although a shutdown during crash recovery leaves the same state.
    ///
    /// For a while after a switchover, a secondary's pg_control still names the old timeline. Crash recovery of a copy
    /// would end there and lose the later commits. Archive recovery follows the history files in pg_wal instead. It also
    /// begins a new timeline, as a detached secondary's readers expect of a promotion.
    private static let chooseRecovery = """
        case $facts in
            *'in archive recovery'* | *'shut down in recovery'*)
                [ "$standing" != secondary ] || : >"$0/standby.signal"
                [ "$standing" != primary ] || rm -f "$0/standby.signal" || exit
                if [ "$standing" = primary ] || [ "$standing" = detached ] ||
                    { [ "$standing" = copy ] && ls "$0"/pg_wal/*.history >/dev/null 2>&1; }; then
                    : >"$0/recovery.signal" || exit
                    set -- "$@" -c hot_standby=off -c recovery_min_apply_delay=0
                fi ;;
        esac
        """

    /// A standby with lower limits than its writer does not start: postgresql.org/docs/15/hot-standby.html. The last
    /// server's limits are in pg_control, and ALTER SYSTEM may have lowered them since. Prepared transactions are in
    /// the volume, whichever instance ran the server, so a writer may lower their limit, or those that size the lock
    /// table, only if the last server shut down cleanly and left none. Nor may ALTER SYSTEM leave the readers without
    /// WAL senders.
    ///
    /// `postgres -C` prints the value that a server would use. It costs a process, so cheaper conditions come first.
    private static let chooseLimits = """
        setting() { last=${facts#*"$1 setting:"}; last=$((${last%%[!0-9\\ ]*} + 0)); }
        setting max_prepared_xacts
        prepared=$last
        [ $prepared = 0 ] || ! is_shut_down || [ -n "$(ls "$0/pg_twophase")" ] || prepared=0
        for limit in $limits; do
            name=${limit%=*} asked=${limit#*=}
            case $name in
                max_prepared_transactions) fact=max_prepared_xacts ;;
                max_locks_per_transaction) fact=max_locks_per_xact ;;
                max_replication_slots) continue ;;
                *) fact=$name ;;
            esac
            setting $fact
            if [ -e "$0/standby.signal" ]; then
                set -- "$@" -c "$name=$((last > asked ? last : asked))"
            elif [ $fact != max_wal_senders ] && [ $prepared -gt 0 ] && [ $last -gt 0 ]; then
                [ "$("$postgres" "$@" -C $name || echo 0)" -ge $last ] || set -- "$@" -c "$name=$last"
            elif [ $fact = max_wal_senders ] && grep -iqs $name "$altered"; then
                [ "$("$postgres" "$@" -C $name || echo 0)" -ge \(PostgresConfiguration.walSenders) ] ||
                    [ "$("$postgres" "$@" -C wal_level)" = minimal ] || set -- "$@" -c "$name=$asked"
            fi
        done
        """

    /// Replication slots and the origins of subscriptions are in the volume too, and a server whose settings have no
    /// room for them does not start. Up to version 17, one setting limits both. The WAL that is to be replayed may bring
    /// more origins than the checkpoint has, under another server's limit. So a server that has some, or whose WAL may
    /// be another cluster's, gets plenty of room. So does any from version 18, whose limit the instances do not share.
    ///
    /// A slot's state has its database at byte 80, or zero if the slot is physical (`ReplicationSlotOnDisk`). The
    /// checkpoint has 16 bytes for each origin, and 8 more (`CheckPointReplicationOrigin`).
    private static let admitSlots = """
        slots=0 database= origins=$(($(stat -c %s "$0/pg_logical/replorigin_checkpoint" 2>/dev/null || echo 0) / 16))
        if [ $origins -gt 0 ] || [ "$standing" != ordinary ] || [ $origins_limit != max_replication_slots ]; then
            is_shut_down && [ ! -e "$0/standby.signal" ] || origins=$((origins + 1000))
        fi
        for state in "$0"/pg_replslot/*/state; do
            [ -e "$state" ] || continue
            slots=$((slots + 1)) database=${database:-$(od -An -j80 -N4 -tu4 "$state" | tr -d ' 0')}
        done
        [ -z "$database" ] || set -- "$@" -c wal_level=logical
        for need in max_replication_slots=$slots $origins_limit=$origins; do
            [ ${need#*=} = 0 ] || [ "$("$postgres" "$@" -C ${need%=*} || echo 0)" -ge ${need#*=} ] ||
                set -- "$@" -c $need
        done
        """

    /// The source of the WAL and the end of recovery are the region's choice, whatever ALTER SYSTEM says. An archive
    /// is no source: after a backtrack, it has another history under the same file names. Archive recovery insists on
    /// a command, so it gets one that finds nothing.
    private static let pinRecovery = """
        if [ -e "$0/standby.signal" ] || [ -e "$0/recovery.signal" ]; then
            ours='^(primary_|recovery_target|promote_trigger_file)'
            ! grep -Eqs "$ours" "$altered" || sed -Ei "/$ours/d" "$altered" || exit
            [ -e "$0/standby.signal" ] && restore= || restore=false
            set -- "$@" -c restore_command=$restore -c archive_cleanup_command= -c recovery_end_command=
        fi
        """

    /// Adds pgaudit to the configured libraries. The list is rewritten, because after a syntax error, such as a comma
    /// at its end, the server starts without any library.
    private static let loadAuditing = """
        libraries=$("$postgres" "$@" -C shared_preload_libraries) || exit
        libraries=$(printf '%s\\n' "$libraries" | tr '",' '\\n\\n' |
            sed -E 's/^[[:space:]]+|[[:space:]]+$//g; /^$/d' | tr '\\n' ,)
        set -- "$@" -c "shared_preload_libraries=${libraries}pgaudit"
        """

    /// In single-user mode, the settings may name a synchronous standby, but none exists.
    private static let start = """
        [ -n "$statements" ] || exec "$postgres" "$@"
        exec "$postgres" --single -c exit_on_error=on -c synchronous_commit=local "$@" -c statement_timeout=0 \
            template0 <"$statements"
        """
}
