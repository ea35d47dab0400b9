// SPDX-License-Identifier: Apache-2.0

/// Lets binlog files expire although the volume stores no file times.
///
/// The server purges by modification time, which in a new cache is that of the attach. On a machine that is turned off
/// every night, no file would ever be a day old. So before the server starts, files that have expired get back the time
/// at which they were closed. That is when the next file began: mariadb.com/kb/en/2-binlog-event-header.
enum BinlogExpiry {
    static let secondsDefault = 86400
    /// A file's first four bytes, as a little-endian number. The first event's time follows.
    private static let magic = 0x6E69_62FE

    /// Shell commands for the data directory `$0`; empty if files never expire.
    ///
    /// They stop at the first file that has not expired, as the server does, because each costs a fetch. A time in the
    /// future, or before that of an earlier file, comes from a wrong clock or a `SET timestamp`, and is skipped.
    static func script(overrides: [String: String]) -> String {
        let days = overrides["expire_logs_days"].flatMap { Double($0) }
        let given = overrides["binlog_expire_logs_seconds"].flatMap { Double($0) } ?? days.map { $0 * 86400 }
        guard let seconds = given.map({ UInt32(exactly: $0.rounded()) }) ?? UInt32(secondsDefault), seconds > 0 else {
            return ""
        }
        return """
            (
                cd "$0" && exec <binlog.index || exit
                now=$(date +%s) latest=0 closed=
                while read -r name; do
                    start=$(od -An -tu4 -N8 "$name")
                    case $start in " \(magic) "*) began=${start##* } ;; *) break ;; esac
                    [ "$began" -le "$now" ] || began=-1
                    [ "$began" -lt $((now - \(seconds))) ] || break
                    if [ "$began" -ge "$latest" ]; then
                        [ -z "$closed" ] || touch -c -m -d "@$began" $closed
                        latest=$began closed=
                    fi
                    closed="$closed $name"
                done
            ) 2>/dev/null

            """
    }
}
