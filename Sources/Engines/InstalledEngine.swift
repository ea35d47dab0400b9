// SPDX-License-Identifier: Apache-2.0

/// One installed version of an engine.
package struct InstalledEngine: Codable, Hashable, Sendable {
    /// The directory of its programs.
    package var binaries: String
    /// The major version of PostgreSQL, which cannot open the files of any other. Nil for MariaDB and MySQL, of which a
    /// machine has one version.
    package var majorVersion: Int?

    package init(binaries: String, majorVersion: Int?) {
        self.binaries = binaries
        self.majorVersion = majorVersion
    }
}

extension [InstalledEngine] {
    /// - Parameter majorVersion: nil for the default, which is the first
    package subscript(majorVersion majorVersion: Int?) -> InstalledEngine? {
        first { majorVersion == nil || $0.majorVersion == majorVersion }
    }
}
