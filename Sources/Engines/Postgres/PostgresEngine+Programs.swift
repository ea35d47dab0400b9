// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
internal import Glibc

extension PostgresEngine {
    /// The oldest major version that has all the settings in `PostgresConfiguration`.
    static let oldestVersion = 15
    /// The programs that an instance requires.
    private static let needed = ["postgres", "initdb"]
    /// Debian has a directory for each major version here.
    private static let debian = "/usr/lib/postgresql"

    /// Finds the installed major versions, the default first: those in `requested` or else $BOREALIS_PG_BIN, which are
    /// lists like $PATH, and then Debian's, oldest first. If there are none, asks pg_config.
    ///
    /// Throws an error that says what to install.
    static func locate(requested: String?, environment: [String: String]) throws -> [InstalledEngine] {
        let named = (requested ?? environment["BOREALIS_PG_BIN"] ?? "").split(separator: ":")
        var found: [InstalledEngine] = []
        for engine in try named.map({ try examine(String($0)) }) + packaged()
        where found[majorVersion: engine.majorVersion] == nil {
            found.append(engine)
        }
        guard found.isEmpty else { return found }
        let run = ProgramRun("/usr/bin/env", arguments: ["pg_config", "--bindir"], environment: environment)
        guard let configured = try? run.text().trimmingCharacters(in: .whitespacesAndNewlines),
            firstMissing(in: configured) == nil
        else {
            throw EngineError(
                "PostgreSQL's server programs are not installed",
                remedy: "run `apt-get install postgresql-15`, or specify their directory with --pg-bin")
        }
        return [try examine(configured)]
    }

    private static func packaged() -> [InstalledEngine] {
        let versions = ((try? Directory.names(in: debian)) ?? []).compactMap { Int($0) }.sorted()
        return versions.filter { $0 >= oldestVersion }
            .map { InstalledEngine(binaries: "\(debian)/\($0)/bin", majorVersion: $0) }
            .filter { firstMissing(in: $0.binaries) == nil }
    }

    private static func examine(_ directory: String) throws -> InstalledEngine {
        let remedy = "specify the programs of PostgreSQL \(oldestVersion) or newer with --pg-bin or BOREALIS_PG_BIN"
        if let missing = firstMissing(in: directory) {
            throw EngineError("there is no program \(directory)/\(missing)", remedy: remedy)
        }
        // For example, `postgres (PostgreSQL) 18beta1`.
        let said = try ProgramRun("\(directory)/postgres", arguments: ["--version"]).text()
        guard let version = said.firstMatch(of: /\) (\d+)/).flatMap({ Int($0.1) }), version >= oldestVersion else {
            let text = said.trimmingCharacters(in: .whitespacesAndNewlines)
            throw EngineError("\(directory) has an unsupported server: \(text)", remedy: remedy)
        }
        return InstalledEngine(binaries: directory, majorVersion: version)
    }

    /// Whether a version certainly has no setting of this name.
    package static func lacks(setting name: String, in engine: InstalledEngine) -> Bool {
        let files = ["config_file", "hba_file", "ident_file"].flatMap { ["-c", "\($0)=/dev/null"] }
        let run = ProgramRun("\(engine.binaries)/postgres", arguments: ["-C", name, "-c", "data_directory=/"] + files)
        do { _ = try run.text() } catch { return "\(error)".contains("unrecognized configuration parameter") }
        return false
    }

    private static func firstMissing(in directory: String) -> String? {
        needed.first { access("\(directory)/\($0)", X_OK) != 0 }
    }
}
