// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import GRDB
internal import Logging

/// A file of this machine for what monitoring collects. A crash may lose the newest: that is not worth a flush of the disk.
enum LocalDatabase {
    static func open(_ path: String, _ migrator: DatabaseMigrator) throws -> DatabaseQueue {
        if !FileManager.default.fileExists(atPath: path) {
            _ = FileManager.default.createFile(atPath: path, contents: nil, attributes: [.posixPermissions: 0o600])
        }
        var configuration = Configuration()
        configuration.busyMode = .timeout(5)
        configuration.journalMode = .wal
        let database = try DatabaseQueue(path: path, configuration: configuration)
        try migrator.migrate(database)
        return database
    }

    /// One in memory if there is no path, or the file cannot be used: the API is to answer all the same.
    static func open(_ path: String?, _ migrator: DatabaseMigrator, logger: Logger) throws -> DatabaseQueue {
        do {
            if let path { return try open(path, migrator) }
        } catch {
            logger.warning(
                "a file of monitoring cannot be used, so that is kept in memory; remove it if it is damaged, and restart",
                metadata: ["file": "\(path ?? "")", "error": "\(error)"])
        }
        let database = try DatabaseQueue()
        try migrator.migrate(database)
        return database
    }
}
