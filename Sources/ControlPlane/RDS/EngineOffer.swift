// SPDX-License-Identifier: Apache-2.0

package import Engines
internal import Foundation

/// An engine that the region offers, under the name by which AWS's clients ask for it.
package struct EngineOffer: Sendable {
    package var kind: EngineKind
    /// The version of the installed binaries: `15.14`, `10.11.11`.
    package var version: String
    /// The directory of its programs.
    package var binaries: String
    /// The shim, which gives the engine's programs a user name for an account that has none.
    package var shim: String?

    package init(kind: EngineKind, version: String, binaries: String, shim: String? = nil) {
        self.shim = shim
        self.kind = kind
        self.version = version
        self.binaries = binaries
    }

    /// `aurora-postgresql` or `aurora-mysql`.
    package var name: String { kind.awsName }

    package var majorVersion: String { kind.major(of: version) }
    /// The data plane's name for the version: see `InstalledEngine`.
    var majorNumber: Int? { kind == .postgres ? Int(majorVersion) : nil }
    package var family: String { name + majorVersion }
    package var defaultGroup: String { "default.\(family)" }

    /// A custom group's name has no dot.
    static func isDefaultGroup(_ name: String) -> Bool { name.hasPrefix("default.") }

    /// Whether a client that asks for `wanted` gets this version.
    func satisfies(_ wanted: String) -> Bool { wanted == version || wanted == majorVersion }

    /// The engine's server program.
    static func server(of kind: EngineKind, binaries: String) throws -> String {
        let found = kind == .postgres ? "\(binaries)/postgres" : MariaEngine.serverProgram(binaries: binaries)
        guard let program = found, FileManager.default.isExecutableFile(atPath: program) else {
            throw ControlError("cannot find the server program in \(binaries)", remedy: "install \(kind.package())")
        }
        return program
    }

    /// Asks the engine's server program for its version. Blocks for as long as that runs.
    package static func version(of kind: EngineKind, binaries: String) throws -> String {
        let program = try server(of: kind, binaries: binaries)
        let output = try ProgramRun(program, arguments: ["--version"]).text()
        // MySQL and MariaDB print the program's path first, and it may contain numbers too.
        let said = output.range(of: " Ver ").map { output[$0.upperBound...] } ?? output[...]
        guard let match = said.firstMatch(of: /\d+\.\d+(\.\d+)?/) else {
            throw ControlError("\(program) --version printed no version number", remedy: "reinstall \(kind.package())")
        }
        return String(match.0)
    }
}

extension [EngineOffer] {
    /// - Parameter majorNumber: nil for the engine's default version, which comes first
    func offer(_ kind: EngineKind, _ majorNumber: Int?) -> EngineOffer? {
        first { $0.kind == kind && (majorNumber == nil || $0.majorNumber == majorNumber) }
    }

    /// The programs that run a cluster; nil if they are not installed.
    func offer(for cluster: ClusterRecord) -> EngineOffer? { offer(cluster.engine, cluster.majorNumber) }
}

extension ClusterRecord {
    /// The cluster's engine and version, without any programs.
    var offer: EngineOffer { EngineOffer(kind: engine, version: engineVersion, binaries: "") }
    /// The parameter group family of the cluster's engine.
    var family: String { offer.family }
    var majorNumber: Int? { offer.majorNumber }
}

extension EngineKind {
    package var awsName: String {
        switch self {
        case .postgres: "aurora-postgresql"
        case .mariadb: "aurora-mysql"
        }
    }

    /// The major version, which determines compatibility: `15`, `10.11`.
    func major(of version: String) -> String {
        version.split(separator: ".").prefix(self == .postgres ? 1 : 2).joined(separator: ".")
    }

    var defaultAPIPort: Int {
        switch self {
        case .postgres: 5432
        case .mariadb: 3306
        }
    }

    var licenseModel: String {
        switch self {
        case .postgres: "postgresql-license"
        case .mariadb: "general-public-license"
        }
    }

    /// Logs that can be exported at AWS.
    var logTypes: [String] {
        switch self {
        case .postgres: ["iam-db-auth-error", "instance", "postgresql"]
        case .mariadb: ["audit", "error", "general", "iam-db-auth-error", "instance", "slowquery"]
        }
    }
}

extension EngineOffer {
    /// Whether the server is MySQL rather than MariaDB. An instance keeps no session of its own with MySQL.
    var isMySQL: Bool { !kind.hasReaders(binaries: binaries) }
}
