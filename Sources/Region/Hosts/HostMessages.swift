// SPDX-License-Identifier: Apache-2.0

package import Endpoints

/// What a supervisor wants of a host. Every order can be repeated with the same effect.
package enum HostOrder: Codable, Sendable {
    /// Keeps settings, and a process running with them. One that runs reads them when it starts again, unless `isAnew` says that the
    /// host was away: then it is told now what it may have missed.
    case run(RoleConfiguration, isAnew: Bool)
    /// Ends a process for good; kills it after so many seconds.
    case end(role: String, seconds: Int)
    /// Kills a process, which stays down until it is to run.
    case hold(role: String, fault: String)
    case signal(role: String, number: Int32)
    /// Answered with how many there were: every process of an instance's engine.
    case signalEngine(instance: String, number: Int32)
    /// Removes all that there is of an instance.
    case removeInstance(String)
    /// Makes an empty directory for a storage node.
    case makeNodeDirectory(String)
    /// Keeps the files of the request's parcel.
    case keep
    /// Only answers: whoever does not have the region any more is told so.
    case report
    /// Keeps what the supervisor says to all hosts.
    case heed(SupervisorWord)
    /// Gives this host's word to a machine that takes the region over.
    case claim(Succession.Claim)
}

/// What a supervisor says to all hosts, at least once a second. A host goes by its last word when it falls silent.
package struct SupervisorWord: Codable, Sendable, Equatable {
    /// What their endpoints lead to, and where each of the machines has some.
    package var topology = EndpointTopology(clusters: [])
    /// After how many seconds of silence a host tries to take the region over; 0: it does not.
    package var patienceSeconds = 0
    /// The zones whose hosts do that, in their order.
    package var successors: [String] = []
    /// Whether the region is shut down, and nobody has to take it over.
    package var isLast = false

    package init() {}
}

/// How a host is, as it says twice a second.
package struct HostReport: Codable, Sendable {
    package struct Process: Codable, Sendable {
        package var role: String
        package var pid: Int32?
        package var restarts: Int
        package var residentBytes: UInt64?
        package var heldBy: String?
        package var reason: String?
        /// Whether it has ended, and is started again once the supervisor says so.
        package var isWaiting: Bool
    }

    /// Grows with each report of one host's process.
    package var number: UInt64
    package var processes: [Process]
    /// The instances that it has a directory of, each with the volume that it has filled; empty: none.
    package var instances: [String: String]
    /// What its endpoints' process said last.
    package var endpoints: EndpointReport?
}
