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
    package var engines: [Engine]
    /// The supervisor's admin socket.
    package var regionSocket: String
    /// The desired state: a SQLite file, or the address of an etcd.
    package var store: String
    package var storeFiles: StoreFiles?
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

extension RegionSetup {
    private static let portSetting = "apiPort"
    private static let nameSetting = "regionName"
    static let stateSetting = "controlState"
    private static let filesSetting = "controlStateFiles"
    private static let auditSetting = "auditedCalls"
    static let sqlite = "sqlite"

    private var name: String { get throws { try metadata.setting(Self.nameSetting) ?? RegionDefaults.name } }

    /// The region's name cannot change, because it is part of ARNs and signatures that clients have stored.
    func chooseName() throws {
        let isUsed = FileManager.default.fileExists(atPath: directory.accessKeys)
        let known = try metadata.setting(Self.nameSetting) ?? (isUsed ? RegionDefaults.name : nil)
        if let known, let wanted = options.regionName, wanted != known {
            throw RegionError(
                "this region is called \(known), which cannot be changed",
                remedy: "omit --region-name, or create another region with --data")
        }
        try metadata.set(Self.nameSetting, to: known ?? options.regionName ?? RegionDefaults.name)
    }

    /// Chooses the API's port and writes the settings of its process.
    /// - Returns: whether the region is to have an API
    func prepareControl() throws -> Bool {
        guard options.api else {
            // Remember these options for a later start with the API.
            if options.state != nil { _ = try store() }
            _ = try (storeFiles(), auditedCalls())
            return false
        }
        let port = try apiPort()
        let configuration = ControlConfiguration(
            region: try name, host: RegionDefaults.host, port: port, network: try apiNetwork(port: port),
            engines: engines.sorted { $0.key.rawValue < $1.key.rawValue }.flatMap { kind, installation in
                installation.versions.map { ControlConfiguration.Engine(kind: kind, binaries: $0.binaries) }
            },
            regionSocket: directory.regionSocket, store: try store(), storeFiles: try storeFiles(),
            accessKeys: directory.accessKeys, peers: directory.peers, topics: directory.topics,
            instances: "\(directory.path)/instances", auditedCalls: try auditedCalls(),
            authority: ControlConfiguration.Authority(
                thumbprint: try authority.thumbprint(), validFrom: Int64(authority.validFrom.timeIntervalSince1970),
                validTill: Int64(authority.validTill.timeIntervalSince1970)), lock: directory.controlLock,
            failureFile: directory.failure(ControlConfiguration.role), logLevel: options.logLevel ?? "info")
        try ConfigurationFile.save(configuration, to: directory.configuration(ControlConfiguration.role))
        return true
    }

    /// The store is fixed when the region is created: two stores would be two sources of truth.
    private func store() throws -> String {
        let known = try metadata.setting(Self.stateSetting)
        let isUsed = known != nil || FileManager.default.fileExists(atPath: directory.controlStore)
        let remembered = known ?? (isUsed ? Self.sqlite : nil)
        if let remembered, let wanted = options.state, wanted != remembered {
            throw RegionError(
                "this region keeps its control plane's state in \(remembered), which cannot be changed",
                remedy: "omit --state, or create another region with --data")
        }
        let chosen = remembered ?? options.state ?? Self.sqlite
        try metadata.set(Self.stateSetting, to: chosen)
        return chosen == Self.sqlite ? directory.controlStore : chosen
    }

    /// The files most recently passed to `up`. Their paths may change when certificates are renewed.
    private func storeFiles() throws -> ControlConfiguration.StoreFiles? {
        let known = try metadata.setting(Self.filesSetting)
        var files =
            try known.map { try JSONDecoder().decode(ControlConfiguration.StoreFiles.self, from: Data($0.utf8)) }
            ?? ControlConfiguration.StoreFiles()
        let before = files
        files.authority = options.stateFiles.authority ?? files.authority
        files.certificate = options.stateFiles.certificate ?? files.certificate
        files.key = options.stateFiles.key ?? files.key
        if files != before {
            try metadata.set(Self.filesSetting, to: String(decoding: try JSONEncoder().encode(files), as: UTF8.self))
        }
        return files == ControlConfiguration.StoreFiles() ? nil : files
    }

    private func apiNetwork(port: Int) throws -> ControlConfiguration.Network? {
        guard let network, let host = try networkHost(of: NetworkAddressRecord.api, port: port) else { return nil }
        let identity = try authority.serverIdentity(role: "api", hosts: [host])
        return ControlConfiguration.Network(
            range: network, host: host, certificate: identity.certificate, key: identity.key)
    }

    private func auditedCalls() throws -> AuditedCalls? {
        if let wanted = options.auditedCalls { try metadata.set(Self.auditSetting, to: wanted.rawValue) }
        return try metadata.setting(Self.auditSetting).flatMap { AuditedCalls(rawValue: $0) }
    }

    /// A requested port must be free. If the remembered and the default port are taken, another one is chosen.
    private func apiPort() throws -> Int {
        if let wanted = options.apiPort {
            guard Ports.isFree(wanted) else {
                throw RegionError("port \(wanted) is in use", remedy: "choose another with --api-port, or --no-api")
            }
            try metadata.set(Self.portSetting, to: "\(wanted)")
            return wanted
        }
        let remembered = try metadata.setting(Self.portSetting).flatMap { Int($0) }
        let taken = Set(try metadata.nodes().map(\.port) + runnableClusters().map(\.port))
        for port in [remembered, ControlConfiguration.defaultPort] {
            if let port, !taken.contains(port), Ports.isFree(port) {
                try metadata.set(Self.portSetting, to: "\(port)")
                return port
            }
        }
        let port = try Ports.choose(except: taken)
        try metadata.set(Self.portSetting, to: "\(port)")
        return port
    }
}
