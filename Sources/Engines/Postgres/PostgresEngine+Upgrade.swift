// SPDX-License-Identifier: Apache-2.0

/// Major version upgrades with pg_upgrade: postgresql.org/docs/current/pgupgrade.html.
///
/// It creates a second data directory with the new catalogs, and hard-links the tables into it. A link is one record of
/// the volume's log, so no table is read or copied.
extension PostgresEngine {
    package func upgrade(from former: InstalledEngine, _ mount: EngineMount) throws -> Launch {
        let work = "\(mount.root)/upgrade"
        /// These servers listen only on a socket that is private to the engine's account. Their files may be discarded,
        /// so they must not act on the outside world: a subscription would confirm changes that are then lost.
        func options(forVersion major: Int?) -> String {
            var options = [
                "config_file=\(configurationFile)", "hba_file=\(work)/hba.conf", "max_worker_processes=0",
                "archive_mode=off", "default_transaction_read_only=off", "synchronous_standby_names=",
                // They do not run `PostgresStartScript`, which makes room for the slots and origins that exist.
                "wal_level=logical", "max_replication_slots=10000",
            ]
            // A login trigger would find its tables still empty.
            options += Self.exemptions(majorVersion: major).map { "\($0)=\($1)" }
            if major ?? 0 >= 18 { options += ["max_active_replication_origins=10000", "io_method=sync"] }
            return options.map { "-c \($0)" }.joined(separator: " ")
        }
        let arguments = [
            "\(mount.root)/\(dataDirectory)", work, former.binaries, settings.superuser, socketDirectory,
            options(forVersion: former.majorVersion), options(forVersion: settings.majorVersion),
            upgradeMark(in: mount.root),
        ]
        let initdb = try initdbArguments(creating: "\(work)/new")
        var launch = base(
            "/bin/sh", mount, arguments: ["-c", Self.upgradeScript] + arguments + initdb, output: creationLogFile)
        launch.environment["BOREALIS_CLIENTS"] = nil
        // A database's or a role's own settings would apply to pg_upgrade's sessions.
        launch.environment["PGOPTIONS"] = "-c role=none -c statement_timeout=0"
        return launch
    }

    /// `$0` is the data directory, `$1` a work directory in the volume, `$2` the former version's programs, `$3` the
    /// administrator, `$4` the socket directory, `$5` and `$6` the old and the new server's options, `$7` the upgrade's
    /// mark, and the rest the arguments of initdb.
    ///
    /// A cluster that has just left a global cluster may still have that one's mark, and parts from it afterwards.
    ///
    /// After a failure the volume is discarded, so pg_upgrade's reports are copied to the log. Its last line names the
    /// step that failed.
    private static let upgradeScript = """
        set -e
        work=$1 former=$2 user=$3 sockets=$4 old=$5 new=$6 mark=$7
        shift 7
        mkdir "$work"
        cd "$work"
        echo 'local all all trust' >hba.conf
        initdb "$@"
        for kept in "$0/postgresql.auto.conf" "$0"/\(PostgresStartScript.mark(ofMember: ""))*; do
            [ ! -e "$kept" ] || cp "$kept" new
        done
        said=$(pg_upgrade --link --username "$user" --socketdir "$sockets" --old-bindir "$former" \\
            --old-datadir "$0" --old-options "$old" --new-datadir new --new-options "$new" 2>&1) || {
            tail -n 30 new/pg_upgrade_output.d/*/*.txt new/pg_upgrade_output.d/*/log/*.log 2>/dev/null || :
            printf '%s\\n' "$said"
            printf '%s\\n' "$said" | awk '
                / ok$/ { lines = 0; step = ""; next }
                NF && lines++ < 2 { $1 = $1; step = step " " $0 }
                END { print "error:" step }'
            exit 1
        }
        printf '%s\\n' "$said"
        mv "$0" old
        mv new "$0"
        cd /
        rm -r "$work"
        : >"$mark"
        sync "$mark"
        """
}
