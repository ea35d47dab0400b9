// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Glibc

extension PostgresEngine {
    /// The programs that an instance requires.
    private static let needed = ["postgres", "initdb"]

    /// Finds the directory of PostgreSQL's programs: `requested`, else $BOREALIS_PG_BIN, else Debian's, else
    /// pg_config's.
    ///
    /// Throws an error that says what to install.
    package static func locateBinaries(requested: String?, environment: [String: String]) throws -> String {
        if let named = requested ?? environment["BOREALIS_PG_BIN"] {
            if let missing = firstMissing(in: named) {
                throw EngineError(
                    "there is no program \(named)/\(missing)",
                    remedy: "specify the directory of PostgreSQL 15's programs with --pg-bin or BOREALIS_PG_BIN")
            }
            return named
        }
        let debian = "/usr/lib/postgresql/15/bin"
        if firstMissing(in: debian) == nil { return debian }
        if let configured = configuredDirectory(environment), firstMissing(in: configured) == nil { return configured }
        throw EngineError(
            "PostgreSQL's server programs are not installed",
            remedy: "run `apt-get install postgresql-15`, or specify their directory with --pg-bin")
    }

    private static func firstMissing(in directory: String) -> String? {
        needed.first { access("\(directory)/\($0)", X_OK) != 0 }
    }

    private static func configuredDirectory(_ environment: [String: String]) -> String? {
        let run = ProgramRun("/usr/bin/env", arguments: ["pg_config", "--bindir"], environment: environment)
        let directory = (try? run.text())?.trimmingCharacters(in: .whitespacesAndNewlines) ?? ""
        return directory.isEmpty ? nil : directory
    }
}
