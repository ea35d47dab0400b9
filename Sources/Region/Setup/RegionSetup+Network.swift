// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Endpoints
internal import Engines
internal import Glibc
internal import NetworkModel

/// A cluster's writer endpoint at the address of one of the region's machines.
typealias MachineEndpoint = (id: String, host: String)

/// The addresses at which other machines reach the region: an unused range of their network, or one of this machine's
/// addresses. Endpoints, proxies and the AWS API listen there in addition to loopback; engines do not.
extension RegionSetup {
    private static let rangeSetting = "network"
    /// The range for which the region has installed a local route.
    private static let routeSetting = "networkRoute"
    private static let none = "none"
    /// Selects the addresses at which the region's machines reach each other.
    private static let machines = "machines"

    /// Parses the `--network` argument. Returns nil if it selects no range.
    static func readNetwork(_ text: String) throws -> AddressRange? {
        if [none, machines].contains(text) { return nil }
        guard let range = AddressRange(text) else {
            throw RegionError(
                "`\(text)` is not an address range",
                remedy: "write it as 192.168.1.224/28; or give an address of this machine, `machines` or `none`")
        }
        if let obstacle = MachineNetwork.read().obstacle(to: range) { throw obstacle }
        guard text.prefix(while: { $0 != "/" }) == range.address(at: 0) else {
            throw RegionError("\(text) is not the first address of a range", remedy: "write \(range)")
        }
        return range
    }

    /// The most recently requested range.
    static func network(_ wanted: String?, besides hosts: [HostRecord], _ metadata: MetadataStore) throws
        -> AddressRange?
    {
        let range = try wanted.map(readNetwork) ?? metadata.setting(rangeSetting).flatMap { AddressRange($0) }
        // The range's local route would cut this machine off from that host.
        if let range, range.count > 1, let host = hosts.compactMap(\.address?.host).first(where: range.contains) {
            throw RegionError("\(range) contains the host at \(host)", remedy: "set --network to an unused range")
        }
        if let wanted { try metadata.set(rangeSetting, to: range.map { "\($0)" } ?? wanted) }
        return range
    }

    /// For a takeover, before the supervisor's address is changed. If that is the network, the new one replaces it.
    static func moveNetwork(to new: MachineAddress, _ metadata: MetadataStore) throws {
        guard let range = try metadata.setting(rangeSetting).flatMap({ AddressRange($0) }),
            try range == address(metadata).flatMap({ AddressRange($0.host) })
        else { return }
        try metadata.set(rangeSetting, to: new.host)
    }

    /// Whether each machine of a multi-machine region serves cluster endpoints at its own address, which is the
    /// default.
    static func servesAtMachines(_ hosts: [HostRecord], _ metadata: MetadataStore) throws -> Bool {
        try !hosts.isEmpty && metadata.setting(rangeSetting) ?? machines == machines
    }

    /// The writer endpoints at the machines' addresses, by cluster. If clusters share a port, the oldest gets them.
    func machineEndpoints() throws -> [String: [MachineEndpoint]] {
        guard servesAtMachines else { return [:] }
        let addresses = RegionDefaults.zones.compactMap { zone in machine(ofZone: zone).map { (zone, $0.host) } }
        let clusters = try metadata.oldestClusters().map { cluster in
            (cluster, addresses.map { (id: EndpointRecord.id(machineOfZone: $0, of: cluster), host: $1) })
        }
        return Dictionary(uniqueKeysWithValues: clusters)
    }

    /// The addresses of the region's machines. Nil in a single-machine region.
    var machineHosts: [String]? {
        hosts.isEmpty ? nil : ([address].compactMap { $0 } + hosts.compactMap(\.address)).map(\.host).sorted()
    }

    /// The clients allowed on a cluster's engine ports at the machines' addresses. Nil if the engines are on loopback.
    func guests(of cluster: ClusterRecord) -> [AddressRange]? {
        guard let machineHosts else { return nil }
        let own =
            machineHosts + ["127.0.0.1", LocalSocket.regionHost]
            + (isPublic && cluster.allowed == nil ? ["0.0.0.0/0"] : [])
        return own.compactMap { AddressRange($0) } + (isPublic ? cluster.allowed ?? [] : [])
    }

    // MARK: - Address assignment

    /// Assigns addresses to all cluster endpoints, writers first, until the range is exhausted. Idempotent.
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

    /// Whether the address belongs to the current network rather than an earlier one.
    private func isOurs(_ address: NetworkAddressRecord) -> Bool {
        guard let network else { return false }
        return address.host.map { network.contains($0) } ?? true
    }

    /// Returns or assigns an owner's permanent network address. Nil if none is free or there is no network.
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

    /// Installs a local route so that Linux treats the range as this machine's own. Does nothing if the route exists or
    /// the region lacks the privilege.
    ///
    /// Linux then also answers ARP requests for the range, provided that `arp_ignore` is 0 (see ip-sysctl).
    func openNetwork() throws {
        // A supervisor that was killed, or used another range, may have left its route behind.
        if try Self.routedRange(metadata) != network { try closeNetwork() }
        guard let network, network.count > 1, MachineNetwork.read().obstacle(to: network) == nil,
            bx_change_local_range(network.address(at: 0), CInt(network.bits), true) == 0
        else { return }
        try metadata.set(Self.routeSetting, to: "\(network)")
    }

    /// Announces that the assigned addresses belong to this machine.
    func announceNetwork() {
        guard let network, network.count > 1, let hosts = try? Set(metadata.networkHosts().values) else { return }
        for host in hosts { _ = bx_announce_address(host) }
    }

    /// Undoes `openNetwork`.
    func closeNetwork() throws { try Self.closeNetwork(metadata) }

    /// Stops answering for the network's addresses, without touching the disk.
    func dropRoute() {
        guard let network, network.count > 1 else { return }
        _ = bx_change_local_range(network.address(at: 0), CInt(network.bits), false)
    }

    static func closeNetwork(_ metadata: MetadataStore) throws {
        guard let range = try routedRange(metadata) else { return }
        _ = bx_change_local_range(range.address(at: 0), CInt(range.bits), false)
        try metadata.set(routeSetting, to: none)
    }

    private static func routedRange(_ metadata: MetadataStore) throws -> AddressRange? {
        try metadata.setting(routeSetting).flatMap { AddressRange($0) }
    }

    /// A locally detectable reason why other machines cannot reach the region. Nil if there is none, or no network.
    func networkObstacle() -> RegionError? {
        guard let network else { return nil }
        if let obstacle = MachineNetwork.read().obstacle(to: network) { return obstacle }
        guard !Ports.isFree(0, host: network.address(at: network.count / 2)) else { return nil }
        return RegionError(
            "this machine has no local route for \(network)",
            remedy: "as root, run `ip route replace local \(network) dev lo`")
    }
}
