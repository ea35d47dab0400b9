// SPDX-License-Identifier: Apache-2.0

/// One client action: an entry of an activity stream's `databaseActivityEventList`.
///
/// The fields are those of
/// <https://docs.aws.amazon.com/AmazonRDS/latest/AuroraUserGuide/DBActivityStreams.AuditLog.databaseActivityEventList.html>.
struct ActivityEvent {
    /// Longer text is truncated: a statement can be a gigabyte long, but a Kinesis record holds one megabyte.
    static let textBytesMax = 64 << 10

    /// `READ`, `WRITE`, `DDL` and so on for PostgreSQL; for MariaDB `MAIN`, or `AUX` for a statement's table.
    var kind = "MISC"
    var command = ""
    var text: String?
    /// Formatted as `2026-12-20 14:03:00.123+00`.
    var time = ""
    var database: String?
    var user: String?
    var host: String?
    var port: String?
    var application: String?
    var session = ""
    var process = 0
    var statement = 0
    var substatement = 1
    var objectType: String?
    var objectName: String?
    var parameters: [String]?
    var exitCode: String?
    var error: String?
}

/// The same for all events of an engine's run.
struct ActivityServer {
    var host: String
    /// Such as `15.14`.
    var version: String
    var type: String
    var service: String
    var dbProtocol: String
}
