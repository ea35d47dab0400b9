// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Foundation
internal import Region

/// Options that select the engine binaries on this machine and the account that runs them.
struct EnginePrograms: UpSection {
    @Option(
        help: ArgumentHelp(
            """
            The binary directories of PostgreSQL 15 or newer, separated by colons. Default: $BOREALIS_PG_BIN. Debian's \
            installed versions are always added. New clusters get the first version, and each cluster keeps its own.
            """, valueName: "dirs"
        ))
    var pgBin: String?
    @Option(
        name: .customLong("mariadb-bin"),
        help: ArgumentHelp(
            """
            The directory of mariadbd 10.4 or newer, or of mysqld 8.0 or newer. Default: $BOREALIS_MARIADB_BIN, then \
            Debian's MariaDB.
            """,
            valueName: "dir"))
    var mariaBin: String?
    @Option(
        help: ArgumentHelp(
            """
            When running as root, run all engines under this account. Default: a separate account for each cluster, \
            which isolates clusters from each other.
            """,
            valueName: "account"))
    var engineUser: String?

    private var postgresDirectories: String? {
        pgBin?.split(separator: ":").map { DataDirectory.resolve(String($0)) }.joined(separator: ":")
    }

    /// These options as arguments for a background process.
    var arguments: [(String, String?)] {
        [
            ("--pg-bin", postgresDirectories), ("--mariadb-bin", mariaBin.map(DataDirectory.resolve)),
            ("--engine-user", engineUser),
        ]
    }

    func apply(to options: inout UpOptions) {
        options.binaries = postgresDirectories
        options.mariaBinaries = mariaBin.map(DataDirectory.resolve)
        options.engineUser = engineUser
    }
}
