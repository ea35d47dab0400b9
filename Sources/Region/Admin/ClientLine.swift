// SPDX-License-Identifier: Apache-2.0

internal import Foundation

/// The shell command with which a user connects.
package enum ClientLine {
    /// - Parameter url: a complete URL from an engine adapter
    package static func text(for url: String) -> String {
        guard let parts = URLComponents(string: url), parts.scheme == "mysql" else { return "psql '\(url)'" }
        let host = parts.host ?? RegionDefaults.host
        return "mysql -h \(host) -P \(parts.port ?? 3306) -u \(parts.user ?? "") -p\(parts.password ?? "")"
    }
}
