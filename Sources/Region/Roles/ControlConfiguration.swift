// SPDX-License-Identifier: Apache-2.0

package import Engines
internal import Foundation
package import NetworkModel

/// The settings of the control plane's process, written by the supervisor.
package struct ControlConfiguration: Codable, Sendable {
    package static let role = "control"
    package static let defaultPort = 4566

    package struct Engine: Codable, Sendable {
        package var kind: EngineKind
        /// The directory of its programs.
        package var binaries: String
    }

    /// The region's certificate authority.
    package struct Authority: Codable, Sendable {
        /// SHA-1, hexadecimal.
        package var thumbprint: String
        /// Seconds since 1970.
        package var validFrom: Int64
        package var validTill: Int64
    }

    /// Files in PEM, for an etcd that is reached through TLS.
    package struct StoreFiles: Codable, Sendable, Equatable {
        package var authority: String?
        package var certificate: String?
        package var key: String?

        package init(authority: String? = nil, certificate: String? = nil, key: String? = nil) {
            self.authority = authority
            self.certificate = certificate
            self.key = key
        }
    }

    /// Where other machines reach the API, through TLS, at the same port.
    package struct Network: Codable, Sendable {
        /// All addresses of the region's network.
        package var range: AddressRange
        package var host: String
        /// Paths of PEM files.
        package var certificate: String
        package var key: String
    }

    /// The region's name.
    package var region: String
    package var host: String
    package var port: Int
    /// Nil if other machines cannot reach the API.
    package var network: Network?
    /// The addresses of the region's machines; nil if it has only one.
    package var machines: [String]?
    package var engines: [Engine]
    /// The supervisor's admin socket.
    package var regionSocket: String
    /// The desired state: a SQLite file, or the address of an etcd.
    package var store: String
    package var storeFiles: StoreFiles?
    /// The number of the supervisor's `Term`.
    package var term: Int?
    /// The access keys, for this process and for `borealis env`.
    package var accessKeys: String
    /// The regions that this one knows.
    package var peers: String
    /// Where the messages of SNS topics go.
    package var topics: String?
    package var instances: String
    /// Nil audits all calls.
    package var auditedCalls: AuditedCalls?
    package var authority: Authority
    package var lock: String
    package var failureFile: String
    package var logLevel: String

    package static func load(_ path: String) throws -> ControlConfiguration { try ConfigurationFile.load(path) }

    /// The directory of the region, which has the instances.
    private var directory: DataDirectory { DataDirectory(path: (instances as NSString).deletingLastPathComponent) }
    /// The directory of the audit trail.
    package var audit: String { directory.audit }
    /// The directory of Kinesis' streams.
    package var streams: String { directory.streams }
    /// The file of Performance Insights.
    package var insights: String { "\(directory.path)/insights.sqlite" }
    /// The file of CloudWatch Logs.
    package var exportedLogs: String { "\(directory.path)/logs.sqlite" }
    /// The file of CloudWatch's samples.
    package var metrics: String { directory.metrics }
    /// The certificate of the region's authority.
    package var authorityFile: String { directory.authorityFile }
    package var shim: String { directory.shim }
}

extension DataDirectory {
    package var accessKeys: String { "\(path)/keys/access.json" }
    package var peers: String { "\(path)/keys/regions.json" }
    package var controlLock: String { "\(run)/\(ControlConfiguration.role).lock" }
    package var controlStore: String { "\(path)/control.sqlite" }
    package var topics: String { "\(path)/topics.json" }
    /// The control plane's files other than its state store. A machine that takes over the region needs them too.
    var controlFiles: [String] { [accessKeys, peers, topics] }
    package var audit: String { "\(path)/audit" }
    package var metrics: String { "\(path)/metrics.sqlite" }
    package var streams: String { "\(path)/streams" }
    package var authorityFile: String { "\(tls)/authority.pem" }
}
