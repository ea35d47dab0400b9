// SPDX-License-Identifier: Apache-2.0

package import NetworkModel

/// A region's endpoints and the instances behind them: everything that the endpoint process needs to know.
package struct EndpointTopology: Codable, Sendable, Equatable {
    /// Which instances an endpoint leads to.
    package enum Kind: String, Codable, Sendable {
        /// The cluster endpoint: the writer, whichever instance that is.
        case writer
        /// Any reader, or the writer if there is none.
        case reader
        /// The readers among a custom endpoint's members.
        case customReader = "custom-reader"
        /// The writer, if it is among a custom endpoint's members.
        case customWriter = "custom-writer"
        /// Any of a custom endpoint's members.
        case customAny = "custom-any"
    }

    package struct Instance: Codable, Sendable, Equatable {
        package var id: String
        package var host: String
        package var port: Int
        /// The path of the socket on which the engine receives clients. Nil if it is on another machine.
        package var mailbox: String?
        package var isWriter: Bool
        /// Whether it accepts connections, as far as the supervisor knows.
        package var isAvailable: Bool

        package init(id: String, host: String, port: Int, mailbox: String?, isWriter: Bool, isAvailable: Bool) {
            self.id = id
            self.host = host
            self.port = port
            self.mailbox = mailbox
            self.isWriter = isWriter
            self.isAvailable = isAvailable
        }
    }

    package struct Endpoint: Codable, Sendable, Equatable {
        /// Unique in the region.
        package var id: String
        package var kind: Kind
        package var host: String
        package var port: Int
        /// The address for other machines. Nil if they cannot reach the endpoint.
        package var networkHost: String?
        /// The member instances. Nil means all except `excluded`.
        package var members: [String]?
        package var excluded: [String]
        /// The client addresses that may connect (see `AddressRange.admits`). Nil allows all.
        package var allowed: [AddressRange]?
        /// Whether only clients already accepted are routed, as when another process listens on this address. Nil means
        /// false.
        package var isShut: Bool?
        /// Whether clients know other machines' addresses to try if this one refuses them. Nil means false.
        package var hasAlternatives: Bool?

        package init(
            id: String, kind: Kind, host: String, port: Int, networkHost: String? = nil, members: [String]? = nil,
            excluded: [String] = [], allowed: [AddressRange]? = nil
        ) {
            self.id = id
            self.kind = kind
            self.host = host
            self.port = port
            self.networkHost = networkHost
            self.members = members
            self.excluded = excluded
            self.allowed = allowed
        }
    }

    package struct Cluster: Codable, Sendable, Equatable {
        package var id: String
        package var endpoints: [Endpoint]
        package var instances: [Instance]
        /// Whether a reader is about to be available, so that its clients should not go to the writer. Nil means false.
        package var awaitsReader: Bool?
        /// Whether its clients send the first message, as PostgreSQL's do. Nil means false.
        package var clientsSpeakFirst: Bool?

        package init(
            id: String, endpoints: [Endpoint], instances: [Instance], awaitsReader: Bool? = nil,
            clientsSpeakFirst: Bool? = nil
        ) {
            self.clientsSpeakFirst = clientsSpeakFirst
            self.id = id
            self.endpoints = endpoints
            self.instances = instances
            self.awaitsReader = awaitsReader
        }
    }

    package var clusters: [Cluster]

    package init(clusters: [Cluster]) { self.clusters = clusters }
}

/// The status of the endpoints, as reported by the endpoint process.
package struct EndpointReport: Codable, Sendable, Equatable {
    package struct Endpoint: Codable, Sendable, Equatable {
        package var id: String
        package var isListening: Bool
        /// Why the endpoint is not listening.
        package var reason: String?
        /// Why the endpoint is not listening on its network address. Nil if it is, or if it has no such address.
        package var networkReason: String?
        /// Clients that are connected to an instance.
        package var connections: Int
        /// Clients that are waiting for an instance.
        package var waiting: Int
        /// Clients rejected by the access rules since the process started.
        package var refused: Int
        /// Whether no instance is available, so that new clients have to wait.
        package var isHeld: Bool
        /// Time since the last client left, or since the process started if there was none. Nil while there are
        /// clients.
        package var quietMilliseconds: Int?
    }

    package var endpoints: [Endpoint]

    package init(endpoints: [Endpoint]) { self.endpoints = endpoints }

    /// Waiting clients across all endpoints.
    package var waiting: Int { endpoints.reduce(0) { $0 + $1.waiting } }

    /// The report as it stands when no other has followed it for this long. The process reports four times a second,
    /// but waits for each answer for up to 10 s.
    package func aged(by silence: Duration) -> EndpointReport {
        guard silence > .seconds(12) else { return self }
        return EndpointReport(
            endpoints: endpoints.map { endpoint in
                var endpoint = endpoint
                (endpoint.isListening, endpoint.reason) = (false, "the endpoint process does not answer")
                return endpoint
            })
    }
}

extension EndpointTopology {
    /// Returns a copy with only the matching endpoints.
    package func limited(to isWanted: (Endpoint) -> Bool) -> EndpointTopology {
        EndpointTopology(
            clusters: clusters.map { cluster in
                var cluster = cluster
                cluster.endpoints = cluster.endpoints.filter(isWanted)
                return cluster
            })
    }

    /// Returns a copy in which the instances at these `host:port` addresses get no clients.
    ///
    /// If one is a writer, the endpoints with alternatives are shut: clients move on to the next address only if they
    /// cannot connect.
    package func avoiding(_ addresses: Set<String>) -> EndpointTopology {
        EndpointTopology(
            clusters: clusters.map { cluster in
                var cluster = cluster
                for (index, instance) in cluster.instances.enumerated()
                where instance.isAvailable && addresses.contains("\(instance.host):\(instance.port)") {
                    cluster.instances[index].isAvailable = false
                    guard instance.isWriter else { continue }
                    for index in cluster.endpoints.indices where cluster.endpoints[index].hasAlternatives == true {
                        cluster.endpoints[index].isShut = true
                    }
                }
                return cluster
            })
    }

    /// The endpoints on which the endpoint process listens.
    package var openEndpoints: [Endpoint] { clusters.flatMap(\.endpoints).filter { $0.isShut != true } }

    func endpoint(_ id: String) -> (endpoint: Endpoint, cluster: Cluster)? {
        for cluster in clusters {
            if let endpoint = cluster.endpoints.first(where: { $0.id == id }) { return (endpoint, cluster) }
        }
        return nil
    }

    /// Whether a client's first message decides where it goes: a `CancelRequest` must not be balanced.
    func awaitsFirstMessage(at id: String) -> Bool {
        guard let (endpoint, cluster) = endpoint(id) else { return false }
        return cluster.clientsSpeakFirst == true && endpoint.kind != .writer && endpoint.kind != .customWriter
    }

    func instance(_ id: String) -> Instance? {
        for cluster in clusters {
            if let instance = cluster.instances.first(where: { $0.id == id }) { return instance }
        }
        return nil
    }

    /// The instances that a new connection may go to, the best first.
    ///
    /// - Parameter load: returns an instance's current number of connections
    package func targets(of id: String, load: (String) -> Int) -> [Instance] {
        guard let (endpoint, cluster) = endpoint(id) else { return [] }
        let available = cluster.instances.filter(\.isAvailable)
        let writer = available.filter(\.isWriter)
        // Break ties by name. The next connection then sees a higher load on the chosen instance.
        let readers = available.filter { !$0.isWriter }.sorted { (load($0.id), $0.id) < (load($1.id), $1.id) }
        switch endpoint.kind {
        case .writer: return writer
        case .reader: return cluster.awaitsReader == true ? readers : readers + writer
        case .customReader: return readers.filter(endpoint.has)
        case .customWriter: return writer.filter(endpoint.has)
        case .customAny:
            return (readers + writer).filter(endpoint.has).sorted { (load($0.id), $0.id) < (load($1.id), $1.id) }
        }
    }
}

extension EndpointTopology.Endpoint {
    fileprivate func has(_ instance: EndpointTopology.Instance) -> Bool {
        members?.contains(instance.id) ?? !excluded.contains(instance.id)
    }
}
