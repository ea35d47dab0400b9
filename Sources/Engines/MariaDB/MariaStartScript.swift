// SPDX-License-Identifier: Apache-2.0

/// The shell script that starts every MariaDB or MySQL server. It checks that the volume's files match the server,
/// since they can only be read through the shim.
///
/// `$0` is the data directory, `$1` the server's flavour, `$2` the newest allowed version of the directory, the
/// rest the server's command line. Only MySQL 8 has a `mysql.ibd`. MariaDB may corrupt the files of a newer
/// version, but notes only the version that created them, so the script notes the newest that it starts. (MySQL
/// itself refuses such files.)
///
/// If a server exited without closing its binlog, only the binlog says whether some transactions committed, and the
/// server does not start without it. So if the binlog has since been turned off, it stays on for one more run. The
/// flag is in the file's first event: mariadb.com/kb/en/2-binlog-event-header, LOG_EVENT_BINLOG_IN_USE_F.
/// A server without a binlog expires no old files, so the script deletes them. The last has the GTID position.
enum MariaStartScript {
    static let text = """
        flavour=$1
        limit=$2
        shift 2
        if [ -e "$0/mysql.ibd" ]; then maker=MySQL; elif [ -d "$0/mysql" ]; then maker=MariaDB; else maker=; fi
        [ "$maker" = "$flavour" ] || {
            echo "[ERROR] $0 is not a data directory of $flavour${maker:+, but of $maker} (start the engine that created the volume)" >&2
            exit 1
        }
        for note in "$0/mariadb_upgrade_info" "$0/mysql_upgrade_info" "$0/borealis_server_info"; do
            [ -e "$note" ] || continue
            IFS=. read -r major minor rest < "$note"
            case "$major$minor" in '' | *[!0-9]*) continue ;; esac
            [ $((major * 1000 + minor)) -le "$limit" ] || {
                echo "[ERROR] the data directory is from MariaDB $major.$minor, newer than this server (start it with that version: --mariadb-bin)" >&2
                exit 1
            }
        done
        version=$((limit / 1000)).$((limit % 1000))
        [ "$flavour" != MariaDB ] || [ "$limit" -ge 1000000 ] || [ "$(cat "$note" 2>/dev/null)" = "$version" ] ||
            echo "$version" >"$note" || exit
        last=$(tail -n 1 "$0/binlog.index" 2>/dev/null) && [ -n "$last" ] || exec "$@"
        case " $* " in *" --log-bin="*) exec "$@" ;; esac
        last=${last##*/}
        flags=$(od -An -tu1 -j21 -N1 "$0/$last" 2>/dev/null)
        [ "$((${flags:-1} & 1))" = 0 ] ||
            exec "$@" --log-bin=binlog --sync-binlog=1 --binlog-format=ROW --log-bin-trust-function-creators=1 \\
                --binlog-expire-logs-seconds=\(BinlogExpiry.secondsDefault) --loose-slave-connections-needed-for-purge=0
        if [ "$(wc -l <"$0/binlog.index")" -le 1 ] || sed -i '$!d' "$0/binlog.index"; then
            for file in "$0"/binlog.[0-9]*; do
                case ${file##*/} in "$last"*) ;; *) rm -f "$file" ;; esac
            done
        fi
        exec "$@"
        """
}
