// SPDX-License-Identifier: Apache-2.0

internal import Engines
package import Foundation

/// A record of an activity stream: client activity, gzipped and sealed, and its data key, sealed by KMS.
///
/// <https://docs.aws.amazon.com/AmazonRDS/latest/AuroraUserGuide/DBActivityStreams.AuditLog.html>
package struct ActivityRecord: Codable, Sendable {
    private var type = "DatabaseActivityMonitoringRecords"
    private var version: String
    private var databaseActivityEvents: Data
    private var key: Data

    /// - Parameters:
    ///   - batch: gzipped
    ///   - plainKey: 32 bytes
    ///   - sealedKey: `plainKey` as sealed by KMS under the stream's encryption context
    init(_ batch: Data, of engine: EngineKind, under plainKey: Data, sealed sealedKey: Data) throws {
        version = engine == .postgres ? "1.1" : "1.2"
        databaseActivityEvents = try EncryptedMessage.seal(batch, under: plainKey)
        key = sealedKey
    }

    /// KMS's encryption context for the keys of a cluster's records.
    ///
    /// - Parameter resource: `DbClusterResourceId`
    static func context(of resource: String) -> [String: String] { ["aws:rds:dbc-id": resource] }

    /// The JSON of a `DatabaseActivityMonitoringRecord`.
    ///
    /// - Parameter open: KMS's `Decrypt`
    package func contents(
        of resource: String, open: (_ sealed: Data, _ context: [String: String]) throws -> Data
    ) throws -> Data {
        let packed = try EncryptedMessage.open(databaseActivityEvents, under: open(key, Self.context(of: resource)))
        guard let text = Gzip.unpack(packed) else {
            throw ControlError("a record of the activity stream is damaged", remedy: "resume reading after that record")
        }
        return text
    }
}
