// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation

/// Named time zones, which Aurora has and a stock server lacks. Without them, `CONVERT_TZ` returns NULL.
///
/// A new cluster gets this machine's zones: mariadb.com/kb/en/mariadb-tzinfo-to-sql.
package enum MariaTimeZones {
    private static let database = "/usr/share/zoneinfo"

    /// The tables in the `mysql` database that hold them.
    static let tables = ["time_zone", "time_zone_name", "time_zone_transition", "time_zone_transition_type"]

    /// The names of the zones and their aliases, from the `Z` and `L` lines described in zic(8).
    package static var names: [String] {
        let text = (try? String(contentsOfFile: "\(database)/tzdata.zi", encoding: .utf8)) ?? ""
        let names = text.matches(of: /(?m)^(?:Z|L \S+) (\S+)/).map { String($0.1) }
        // A placeholder that MariaDB does not load.
        return names.filter { $0 != "Factory" }.sorted()
    }

    /// Wraps the command that runs `script`, to append the zones to that file first. If the zones or their converter
    /// are not installed, the cluster is created without them.
    static func loading(into script: String, before command: [String], binaries: String) -> [String] {
        // Where `posix` exists, its parent has every zone three times.
        guard let zones = ["\(database)/posix", database].first(where: { !PrivateFile.isAbsent($0) }),
            let converter = MariaEngine.program("mariadb-tzinfo-to-sql", in: binaries)
        else { return command }
        let append = #"{ echo 'USE mysql;' && "$1" "$2"; } >> "$0" && shift 2 && exec "$@""#
        return ["/bin/sh", "-c", append, script, converter, zones] + command
    }
}
