// SPDX-License-Identifier: Apache-2.0

internal import VolumeModel

/// Which machine a zone is on. That is chosen when the region is made; a host may get another address later.
extension RegionSetup {
    static let addressSetting = "address"
    static let termSetting = "term"
    /// The zone whose machine has had the region, until its host is found.
    static let absentSetting = "absentZone"
    static let patienceSetting = "patienceSeconds"

    /// This machine's address and the others, as they were asked for or else as they are known, and notes them.
    static func machines(_ options: UpOptions, _ metadata: MetadataStore) throws -> (MachineAddress?, [HostRecord]) {
        let known = try self.address(metadata)
        let (address, hosts) = try machines(
            options, known, metadata.hosts(), isNew: metadata.allNodes().isEmpty)
        if let address { try metadata.set(addressSetting, to: "\(address)") }
        try metadata.replace(hosts: hosts)
        return (address, hosts)
    }

    /// - Parameters:
    ///   - known: this machine's address
    ///   - isNew: whether the region has no storage nodes yet
    static func machines(
        _ options: UpOptions, _ known: MachineAddress?, _ hosts: [HostRecord], isNew: Bool
    ) throws -> (MachineAddress?, [HostRecord]) {
        guard options.address != nil || !options.hosts.isEmpty else { return (known, hosts) }
        guard isNew ? options.layout != .compact : known != nil else {
            throw RegionError(
                "all zones of this region are on this machine, which is fixed when it is made",
                remedy: "leave --host and --address out, or make another region with --data")
        }
        guard let address = options.address ?? known else {
            throw RegionError("the hosts do not know where this machine is", remedy: "name its address with --address")
        }
        var hosts = hosts
        for host in options.hosts {
            guard isNew || hosts.contains(where: { $0.zone == host.zone }) else {
                throw RegionError(
                    "zone \(host.zone) is on this machine, and its data are", remedy: "leave --host \(host.zone) out")
            }
            hosts.removeAll { $0.zone == host.zone }
            hosts.append(host)
        }
        guard (1..<RegionDefaults.zones.count).contains(hosts.count) else {
            throw RegionError(
                "\(hosts.isEmpty ? "no" : "every") zone would be on another machine",
                remedy: "name one or two zones with --host")
        }
        let all = [address] + hosts.compactMap(\.address)
        guard Set(all).count == all.count else {
            throw RegionError("two machines have the same address and port", remedy: "correct --host or --address")
        }
        return (address, hosts)
    }

    /// Where the machine that the metadata are of is reached.
    static func address(_ metadata: MetadataStore) throws -> MachineAddress? {
        try metadata.setting(addressSetting).flatMap { MachineAddress(argument: $0) }
    }

    /// By which hosts know whose orders to follow.
    static func term(_ metadata: MetadataStore) throws -> Term {
        if let known = try metadata.setting(termSetting) { return try MetadataStore.document(known) }
        let first = Term(number: 1, holder: try address(metadata)?.description ?? "")
        try metadata.set(termSetting, to: try MetadataStore.text(first))
        return first
    }

    /// The zone whose machine had the region before this one, and was not found since.
    func absentZone() throws -> String? { try metadata.setting(Self.absentSetting) }

    func noteReturn(ofZone zone: String) throws {
        if try absentZone() == zone { try metadata.set(Self.absentSetting, to: "") }
    }

    /// How long hosts bear that the supervisor is silent, before one of them takes its place; 0: for ever.
    func patienceSeconds() throws -> Int {
        try metadata.setting(Self.patienceSetting).flatMap { Int($0) } ?? RegionDefaults.patienceSeconds
    }

    /// The first zone on a machine whose region has these hosts.
    static func ownZone(_ hosts: [HostRecord]) -> String? {
        RegionDefaults.zones.first { zone in !hosts.contains { $0.zone == zone } }
    }

    /// Nil: the zone is on this machine.
    func host(ofZone zone: String) -> HostRecord? { hosts.first { $0.zone == zone } }

    /// Nil: a process with nodes or an instance is on this machine.
    func host(ofRole role: String) throws -> HostRecord? {
        guard !hosts.isEmpty else { return nil }
        if let node = try metadata.nodes().first(where: { $0.role == role }) { return host(ofZone: node.id.zoneName) }
        return try metadata.instances().first { "instance-\($0.id)" == role }.flatMap { host(ofZone: $0.zone) }
    }

    /// Where a zone's machine is reached; nil: the region has only this one, or that one is lost.
    func machine(ofZone zone: String) -> MachineAddress? {
        if let host = host(ofZone: zone) { return host.address }
        return address
    }

    /// Writes down what the hosts have to be given.
    func writeInvitations() throws {
        guard !hosts.isEmpty else { return }
        try directory.make("\(directory.path)/hosts", mode: 0o700)
        for host in hosts {
            guard let address = host.address else { continue }
            try ConfigurationFile.save(
                try Invitation(zone: host.zone, address: address, authority), to: directory.invitation(host.zone))
        }
    }
}
