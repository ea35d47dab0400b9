// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation
internal import GRDB
internal import Logging

/// A local database for monitoring data. A crash may lose the latest data, which is not worth a disk flush.
enum LocalDatabase {
    static func open(_ path: String, _ migrator: DatabaseMigrator) throws -> DatabaseQueue {
        PrivateFile.reserve(path)
        var configuration = Configuration()
        configuration.busyMode = .timeout(5)
        configuration.journalMode = .wal
        let database = try DatabaseQueue(path: path, configuration: configuration)
        try migrator.migrate(database)
        return database
    }

    /// Falls back to an in-memory database if there is no path or the file is unusable, so that the API stays up.
    static func open(_ path: String?, _ migrator: DatabaseMigrator, logger: Logger) throws -> DatabaseQueue {
        do {
            if let path { return try open(path, migrator) }
        } catch {
            logger.warning(
                "cannot open a monitoring file, so data is kept in memory; if it is damaged, remove it and restart",
                metadata: ["file": "\(path ?? "")", "error": "\(error)"])
        }
        let database = try DatabaseQueue()
        try migrator.migrate(database)
        return database
    }
}
