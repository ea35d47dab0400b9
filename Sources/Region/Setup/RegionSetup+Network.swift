// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Endpoints
internal import Engines
internal import Glibc
internal import NetworkModel

/// The addresses at which other machines reach the region: a range of their network that is otherwise free, or an address that this
/// machine has. Endpoints, proxies and the AWS API listen there besides their loopback addresses; engines do not.
extension RegionSetup {
    private static let rangeSetting = "network"
    /// The range that Linux has from us.
    private static let routeSetting = "networkRoute"
    private static let none = "none"
    /// The addresses that the region's machines have among themselves.
    private static let machines = "machines"

    /// Reads what was asked for; nil: to be without a range.
    static func readNetwork(_ text: String) throws -> AddressRange? {
        if [none, machines].contains(text) { return nil }
        guard let range = AddressRange(text) else {
            throw RegionError(
                "`\(text)` is no range of addresses",
                remedy: "write it as 192.168.1.224/28; or give an address of this machine, or none")
        }
        if let obstacle = MachineNetwork.read().obstacle(to: range) { throw obstacle }
        guard text.prefix(while: { $0 != "/" }) == range.address(at: 0) else {
            throw RegionError("\(text) is not the first address of a range", remedy: "write \(range)")
        }
        return range
    }

    /// What was asked for last.
    static func network(_ wanted: String?, _ metadata: MetadataStore) throws -> AddressRange? {
        if let wanted { try metadata.set(rangeSetting, to: try readNetwork(wanted).map { "\($0)" } ?? wanted) }
        return try metadata.setting(rangeSetting).flatMap { AddressRange($0) }
    }

    /// Whether each of several machines has the clusters' endpoints at its own address: unless somebody wants something else.
    static func servesAtMachines(_ hosts: [HostRecord], _ metadata: MetadataStore) throws -> Bool {
        try !hosts.isEmpty && metadata.setting(rangeSetting) ?? machines == machines
    }

    /// The endpoints of clusters' writers at the machines' addresses, by cluster. Of several clusters with one port the oldest has them.
    func machineEndpoints() throws -> [String: [(id: String, host: String)]] {
        guard servesAtMachines else { return [:] }
        let addresses = RegionDefaults.zones.compactMap { zone in machine(ofZone: zone).map { (zone, $0.host) } }
        let clusters = try metadata.oldestClusters().map { cluster in
            (cluster, addresses.map { (id: EndpointRecord.id(machineOfZone: $0, of: cluster), host: $1) })
        }
        return Dictionary(uniqueKeysWithValues: clusters)
    }

    /// The addresses of the region's machines; nil: there is only this one.
    var machineHosts: [String]? {
        hosts.isEmpty ? nil : ([address].compactMap { $0 } + hosts.compactMap(\.address)).map(\.host).sorted()
    }

    /// Who may come to the ports that a cluster's engines have at their machines' addresses; nil: they are on loopback.
    func guests(of cluster: ClusterRecord) -> [AddressRange]? {
        guard let machineHosts else { return nil }
        let own =
            machineHosts + ["127.0.0.1", LocalSocket.regionHost]
            + (isPublic && cluster.allowed == nil ? ["0.0.0.0/0"] : [])
        return own.compactMap { AddressRange($0) } + (isPublic ? cluster.allowed ?? [] : [])
    }

    // MARK: - Who has which address

    /// Gives every cluster's endpoints their addresses, as long as there are any: writers first. Repeatable.
    func assignNetworkHosts() throws {
        for known in try metadata.networkAddresses() where !isOurs(known) {
            try metadata.removeNetworkAddress(of: known.owner)
        }
        let ports = Dictionary(uniqueKeysWithValues: try metadata.clusters().map { ($0.id, $0.port) })
        let endpoints = try metadata.endpoints()
        for endpoint in endpoints.filter({ $0.kind == .writer }) + endpoints.filter({ $0.kind != .writer }) {
            if let port = ports[endpoint.cluster] { _ = try networkHost(of: endpoint.id, port: port) }
        }
    }

    /// Whether it is of this network, and not of an earlier one.
    private func isOurs(_ address: NetworkAddressRecord) -> Bool {
        guard let network else { return false }
        return address.host.map { network.contains($0) } ?? true
    }

    /// The address of the network that somebody has, and keeps; nil: there is none left, or no network.
    func networkHost(of owner: String, port: Int) throws -> String? {
        guard let network else { return nil }
        let all = try metadata.networkAddresses()
        let (known, others) = (all.first { $0.owner == owner }, all.filter { $0.owner != owner })
        if let host = known?.host, !others.contains(where: { $0.host == host && $0.port == port }) {
            if known?.port != port { try metadata.save(NetworkAddressRecord(owner: owner, host: host, port: port)) }
            return host
        }
        let chosen = network.choose(
            for: owner, region: directory.path, port: port, besides: others, except: MachineNetwork.read().edges
        ) { !Ports.isTaken(port, host: $0) }
        let record = NetworkAddressRecord(owner: owner, host: chosen, port: port)
        if record != known { try metadata.save(record) }
        return chosen
    }

    // MARK: - Linux

    /// Has Linux take the network's addresses for this machine's own, unless it does already, or nobody may who runs the region.
    ///
    /// It then answers for them on the local network, too: ip-sysctl's `arp_ignore`, where that is 0.
    func openNetwork() throws {
        // One that was killed, or had another network, has left its own.
        if try Self.routedRange(metadata) != network { try closeNetwork() }
        guard let network, network.count > 1, MachineNetwork.read().obstacle(to: network) == nil,
            bx_change_local_range(network.address(at: 0), CInt(network.bits), true) == 0
        else { return }
        try metadata.set(Self.routeSetting, to: "\(network)")
    }

    /// Tells other machines that the addresses in use are this one's, whoever had them before. Not every packet arrives.
    func announceNetwork() {
        guard let network, network.count > 1, let hosts = try? Set(metadata.networkHosts().values) else { return }
        for _ in 1...3 {
            for host in hosts { _ = bx_announce_address(host) }
            sleep(1)
        }
    }

    /// Takes back what `openNetwork` has done.
    func closeNetwork() throws { try Self.closeNetwork(metadata) }

    static func closeNetwork(_ metadata: MetadataStore) throws {
        guard let range = try routedRange(metadata) else { return }
        _ = bx_change_local_range(range.address(at: 0), CInt(range.bits), false)
        try metadata.set(routeSetting, to: none)
    }

    private static func routedRange(_ metadata: MetadataStore) throws -> AddressRange? {
        try metadata.setting(routeSetting).flatMap { AddressRange($0) }
    }

    /// Why other machines do not reach the region, as far as this one can tell; nil: they do, or there is no network.
    func networkObstacle() -> RegionError? {
        guard let network else { return nil }
        if let obstacle = MachineNetwork.read().obstacle(to: network) { return obstacle }
        guard !Ports.isFree(0, host: network.address(at: network.count / 2)) else { return nil }
        return RegionError(
            "this machine does not take the addresses \(network) for its own",
            remedy: "as root, run `ip route replace local \(network) dev lo`")
    }
}
