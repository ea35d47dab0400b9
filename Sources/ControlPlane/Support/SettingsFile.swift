// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Synchronization

/// Settings in a file that can be edited while the region runs. They are reloaded when the file changes.
package final class SettingsFile<Settings: Sendable>: Sendable {
    private struct State {
        var settings: Settings
        var written: Date?
    }

    private let path: String?
    private let load: @Sendable () throws -> Settings
    private let state: Mutex<State>

    /// - Parameter path: nil if there is no file, in which case `load` runs only once
    init(path: String?, load: @escaping @Sendable () throws -> Settings) throws {
        self.path = path
        self.load = load
        // Read the modification time first, so that a change during the load is noticed on the next access.
        let written = Self.written(path)
        state = Mutex(State(settings: try load(), written: written))
    }

    var current: Settings {
        let written = Self.written(path)
        return state.withLock { state in
            // A file that cannot be read, or is not complete, changes nothing.
            if written != state.written, let settings = try? load() {
                state = State(settings: settings, written: written)
            }
            return state.settings
        }
    }

    private static func written(_ path: String?) -> Date? {
        path.flatMap { try? FileManager.default.attributesOfItem(atPath: $0)[.modificationDate] as? Date }
    }
}
