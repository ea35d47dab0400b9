// SPDX-License-Identifier: Apache-2.0

/// A log that a running engine appends to, by the name under which RDS exports it.
package enum EngineLog: String, CaseIterable, Codable, Sendable {
    case postgresql, error, general
    case slowQuery = "slowquery"

    /// - Parameter directory: the engine's local directory
    package func path(in directory: String) -> String {
        switch self {
        case .postgresql: "\(directory)/postgres.log"
        case .error: "\(directory)/mariadb.log"
        case .general: "\(directory)/general.log"
        case .slowQuery: "\(directory)/slow.log"
        }
    }
}
