// SPDX-License-Identifier: Apache-2.0

internal import Foundation

/// The shell command with which a user connects.
package enum ClientLine {
    /// - Parameter url: a complete URL from an engine adapter
    package static func text(for url: String) -> String {
        guard let parts = URLComponents(string: url), parts.scheme == "mysql" else { return "psql \(quoted(url))" }
        let host = parts.host ?? RegionDefaults.host
        return "mysql -h \(host) -P \(parts.port ?? 3306) -u \(word(parts.user ?? "")) -p\(word(parts.password ?? ""))"
    }

    /// Whoever sets a password must not be able to plant a command in a line that an operator pastes.
    private static func word(_ text: String) -> String {
        text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber) || "-_.".contains($0) } ? text : quoted(text)
    }

    private static func quoted(_ text: String) -> String {
        "'" + text.unicodeScalars.map { $0 == "'" ? #"'\''"# : String($0) }.joined() + "'"
    }
}
