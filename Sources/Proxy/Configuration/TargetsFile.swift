// SPDX-License-Identifier: Apache-2.0

import Foundation

/// A file that lists a group's targets. A region replaces it to tell a proxy that its instances have changed.
///
/// The proxy asks the servers themselves for their roles, so it follows a failover without outside help.
final class TargetsFile {
    private let path: String
    private var content: Data?

    init(path: String) { self.path = path }

    /// The list, if it is readable and has changed since the last call. The file is small and on a local disk.
    func changed() -> [ProxyConfiguration.Address]? {
        guard let found = FileManager.default.contents(atPath: path), found != content,
            let targets = try? JSONDecoder().decode([ProxyConfiguration.Address].self, from: found)
        else { return nil }
        content = found
        return targets
    }
}
