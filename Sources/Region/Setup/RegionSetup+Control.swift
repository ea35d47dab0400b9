// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Files
internal import Foundation

/// The control plane's settings.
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
        let isUsed = !PrivateFile.isAbsent(directory.accessKeys)
        let known = try metadata.setting(Self.nameSetting) ?? (isUsed ? RegionDefaults.name : nil)
        if let known, let wanted = options.regionName, wanted != known {
            throw RegionError(
                "this region is called \(known), which cannot be changed",
                remedy: "omit --region-name, or create another region with --data")
        }
        try metadata.set(Self.nameSetting, to: known ?? options.regionName ?? RegionDefaults.name)
    }

    /// Checks and saves the API's options, also for a later start if this one has no API.
    func takeControlOptions() throws {
        if options.state != nil { _ = try store() }
        _ = try (storeFiles(), auditedCalls())
        guard options.api, let port = options.apiPort else { return }
        guard Ports.claim(port) else {
            throw RegionError("port \(port) is in use", remedy: "choose another with --api-port, or --no-api")
        }
        try metadata.set(Self.portSetting, to: "\(port)")
    }

    /// Chooses the API's port and writes the settings of its process.
    /// - Returns: whether the region is to have an API
    func prepareControl() throws -> Bool {
        guard options.api else { return false }
        let port = try apiPort()
        let configuration = ControlConfiguration(
            region: try name, host: RegionDefaults.host, port: port, network: try apiNetwork(port: port),
            machines: machineHosts,
            engines: engines.sorted { $0.key.rawValue < $1.key.rawValue }.flatMap { kind, installation in
                installation.versions.map { ControlConfiguration.Engine(kind: kind, binaries: $0.binaries) }
            },
            regionSocket: directory.regionSocket, store: try store(), storeFiles: try storeFiles(),
            term: try metadata.knowledge().term, accessKeys: directory.accessKeys, peers: directory.peers,
            topics: directory.topics,
            instances: "\(directory.path)/instances", auditedCalls: try auditedCalls(),
            authority: ControlConfiguration.Authority(
                thumbprint: try authority.thumbprint(), validFrom: Int64(authority.validFrom.timeIntervalSince1970),
                validTill: Int64(authority.validTill.timeIntervalSince1970)), lock: directory.controlLock,
            failureFile: directory.failure(ControlConfiguration.role), logLevel: options.logLevel ?? "info")
        try ConfigurationFile.save(configuration, to: directory.configuration(ControlConfiguration.role))
        return true
    }

    /// The store is fixed once it has been used: two stores would be two sources of truth.
    private func store() throws -> String {
        let isLocal = !PrivateFile.isAbsent(directory.controlStore)
        let remembered = try metadata.setting(Self.stateSetting) ?? (isLocal ? Self.sqlite : nil)
        // The metrics are opened after the store. A machine that takes over has no copy of them.
        let isUsed = isLocal || !PrivateFile.isAbsent(directory.metrics) || !hosts.isEmpty
        if isUsed, let remembered, let wanted = options.state, wanted != remembered {
            throw RegionError(
                "this region keeps its control plane's state in \(remembered), which cannot be changed",
                remedy: "omit --state, or create another region with --data")
        }
        let chosen = options.state ?? remembered ?? Self.sqlite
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

    /// If none was requested, and the remembered and the default port are taken, another one is chosen.
    private func apiPort() throws -> Int {
        if let wanted = options.apiPort { return wanted }
        let remembered = try metadata.setting(Self.portSetting).flatMap { Int($0) }
        let taken = Set(try metadata.nodes().map(\.port) + runnableClusters().map(\.port))
        for port in [remembered, ControlConfiguration.defaultPort] {
            if let port, !taken.contains(port), Ports.claim(port) {
                try metadata.set(Self.portSetting, to: "\(port)")
                return port
            }
        }
        let port = try Ports.choose(except: taken)
        try metadata.set(Self.portSetting, to: "\(port)")
        return port
    }
}
