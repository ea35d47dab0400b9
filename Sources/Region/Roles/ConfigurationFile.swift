// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation

/// JSON files that only their owner can read: the settings of the region's processes, and user settings.
package enum ConfigurationFile {
    static func load<Settings: Decodable>(_ path: String) throws -> Settings {
        guard let data = FileManager.default.contents(atPath: path) else {
            throw RegionError("cannot read the configuration \(path)", remedy: "check the path and its mode")
        }
        do { return try JSONDecoder().decode(Settings.self, from: data) } catch let error as DecodingError {
            throw RegionError("the configuration \(path) is not valid: \(error.readable)", remedy: "correct it")
        }
    }

    package static func save(_ settings: some Encodable, to path: String) throws {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
        try write(try encoder.encode(settings), to: path)
    }

    /// Skips the write if the content is unchanged: a failover waits for all processes' files.
    /// - Returns: whether the content changed
    @discardableResult
    static func write(_ data: Data, to path: String) throws -> Bool {
        if FileManager.default.contents(atPath: path) == data { return false }
        try PrivateFile.write(data, to: path)
        return true
    }
}
