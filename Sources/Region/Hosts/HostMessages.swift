// SPDX-License-Identifier: Apache-2.0

package import Endpoints
internal import Engines

/// A command from a supervisor to a host. All commands are idempotent.
package enum AgentCommand: Codable, Sendable {
    /// Saves the settings and keeps a process running with them. A running process reads them at its next start. If
    /// `isAnew` indicates that the host was unreachable, the process immediately gets the changes it may have missed.
    case run(RoleConfiguration, isAnew: Bool)
    /// Stops a process permanently, and kills it after `seconds`.
    case end(role: String, seconds: Int)
    /// Kills a process and keeps it down until the next `run`.
    case hold(role: String, fault: String)
    case signal(role: String, number: Int32)
    /// Signals every process of an instance's engine. The reply has their count.
    case signalEngine(instance: String, number: Int32)
    /// Removes all of an instance's files.
    case removeInstance(String)
    /// Makes an empty directory for a storage node.
    case makeNodeDirectory(String, besides: [String]?)
    /// Stores the files of the request's parcel.
    case keep
    /// Only replies, which tells a supervisor whether it has been superseded, and the version of the host's metadata.
    case report
    /// Stores the supervisor's heartbeat.
    case heartbeat(Heartbeat)
    /// Asks the host to treat the supervisor as silent. Repeated every second while the supervisor's disk fails.
    case resign
    /// Requests this host's vote for a machine that is taking over the region.
    case claim(Succession.Claim)
}

/// The heartbeat that a supervisor sends to all hosts at least once a second. If the supervisor falls silent, a host
/// acts on the last one.
package struct Heartbeat: Codable, Sendable, Equatable {
    /// Where each machine's endpoints listen, and what they route to.
    package var topology = EndpointTopology(clusters: [])
    /// Seconds of silence after which a host tries to take over the region; 0 means never.
    package var patienceSeconds = 0
    /// The zones whose hosts may take over, in order.
    package var successors: [String] = []
    /// Whether the region is being shut down, so that no host needs to take over.
    package var isLast = false
    /// The version of the metadata that the supervisor started with, which tells its runs apart.
    package var start: Knowledge?

    package init() {}
}

/// A host's status, reported twice a second.
package struct HostReport: Codable, Sendable {
    package struct Process: Codable, Sendable {
        package var role: String
        package var pid: Int32?
        package var restarts: Int
        package var residentBytes: UInt64?
        package var heldBy: String?
        package var reason: String?
        /// Whether the process has exited and awaits the supervisor's permission to restart.
        package var isWaiting: Bool
    }

    /// Increases with each report during the life of the host process.
    package var number: UInt64
    /// Identifies the host process. Nil from older builds.
    package var incarnation: UInt64?
    package var processes: [Process]
    /// The instances that have a directory on the host, each with the volume that it has filled (empty if none).
    package var instances: [String: String]
    /// Why the host could not read `instances`, which is then empty.
    package var instancesProblem: String?
    /// The latest report of the host's endpoint process.
    package var endpoints: EndpointReport?
    /// Nil while the host's disk works.
    package var disk: DiskTrouble?
    /// What was installed when the host process started. Nil from older builds.
    var engines: [EngineKind: [InstalledEngine]]?

    func lacks(_ kind: EngineKind, _ majorVersion: Int?) -> Bool {
        engines.map { $0[kind]?[majorVersion: majorVersion] == nil } ?? false
    }

    /// Whether this is a later report of the same host process.
    package func follows(_ other: HostReport?) -> Bool {
        other.map { incarnation == $0.incarnation && number > $0.number } ?? false
    }
}

extension RegionError {
    static func notInstalled(_ kind: EngineKind, _ majorVersion: Int?, inZone zone: String) -> RegionError {
        let title = kind.title + (majorVersion.map { " \($0)" } ?? "")
        return RegionError(
            "\(title) is not installed on the machine of zone \(zone)",
            remedy: "run `apt-get install \(kind.package(majorVersion))` there, and restart `borealis host`")
    }
}
