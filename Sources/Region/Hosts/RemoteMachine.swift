// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Glibc
internal import Logging
internal import Synchronization
internal import Threads
internal import VolumeModel

/// The supervisor's view of a machine that runs `borealis host`, based on the reports that it sends twice a second.
///
/// A silent host counts as a lost zone, although its processes keep running. When it reconnects, `contact` changes and
/// the host is sent what it missed.
final class RemoteMachine: Machine {
    private struct State {
        var report: HostReport?
        /// How many times contact with the host has been established.
        var contacts = 0
        /// Why there is no report.
        var trouble: String?
    }

    private static let silenceSeconds = 5
    private static let pauseMicroseconds: UInt32 = 250_000
    /// Unlinking a large cache takes a while, and so does syncing copies of the metadata.
    private static let diskWorkSeconds = 120

    let line: HostLine
    private let directory: DataDirectory
    private let logger: Logger
    private let state = Mutex(State())
    /// Signalled when the host reports and when contact is lost.
    let news = EventCount()

    private init(_ line: HostLine, _ directory: DataDirectory, logger: Logger) {
        self.line = line
        self.directory = directory
        self.logger = logger
    }

    /// The machines of a region, by zone.
    static func all(of setup: RegionSetup, trustsEmptyHosts: Bool, logger: Logger) throws -> [String: RemoteMachine] {
        guard !setup.hosts.isEmpty else { return [:] }
        let lines = try HostLine.all(
            to: setup.hosts, from: setup.directory, setup.metadata, setup.authority, trustsEmptyHosts: trustsEmptyHosts)
        return Dictionary(
            uniqueKeysWithValues: lines.map { ($0.host.zone, RemoteMachine($0, setup.directory, logger: logger)) })
    }

    /// Watches the host for the life of this process.
    ///
    /// - Parameter superseded: called if the host reports that another machine has taken over the region
    func start(superseded: @escaping @Sendable (Superseded) -> Void) {
        startThread("host") { [self] in watch(superseded) }
    }

    private func watch(_ superseded: (Superseded) -> Void) {
        while true {
            var isNew = true
            do {
                _ = try AdminClient(line).send(AdminRequest(.watch), timeoutSeconds: Self.silenceSeconds) { reply in
                    guard let report = reply.report else { return }
                    take(report, isNew: isNew)
                    isNew = false
                }
                lose("\(line.name) has stopped")
            } catch {
                lose("\(error)")
                if let error = error as? Superseded { return superseded(error) }
            }
            usleep(Self.pauseMicroseconds)
        }
    }

    private func take(_ report: HostReport, isNew: Bool) {
        state.withLock { state in
            if isNew {
                state.contacts += 1
            } else if !report.follows(state.report) {
                // The report is stale: another has overtaken it, or the host has been lost or restarted since.
                return
            }
            state.report = report
        }
        if isNew { logger.notice("connected to a host", metadata: ["zone": "\(line.host.zone)"]) }
        news.signal()
    }

    private func lose(_ reason: String) {
        line.doubt()
        let isNews = state.withLock { state in
            defer { (state.report, state.trouble) = (nil, reason) }
            return state.report != nil
        }
        if isNews {
            logger.warning("lost contact with a host", metadata: ["zone": "\(line.host.zone)", "reason": "\(reason)"])
        }
        news.signal()
    }

    /// A number that changes each time the host reconnects. Nil while it is unreachable.
    var contact: Int? { state.withLock { $0.report == nil ? nil : $0.contacts } }

    /// Waits until the first attempt to reach the host has ended.
    func awaitFirstAttempt() {
        waitUntil(timeout: .seconds(Self.silenceSeconds)) { state.withLock { $0.contacts > 0 || $0.trouble != nil } }
    }

    /// Why the host's state is unknown. Nil if it is reachable.
    var trouble: String? { state.withLock { $0.report == nil ? $0.trouble ?? "connecting to the host" : nil } }

    /// The host's latest report. Nil while it is unreachable.
    var report: HostReport? { state.withLock { $0.report } }

    func process(_ role: String) -> HostReport.Process? { report?.processes.first { $0.role == role } }

    /// Runs a command on the host. On return, `report` reflects the result.
    ///
    /// - Parameter files: the files that the command needs
    @discardableResult
    func perform(_ command: AgentCommand, files: Parcel? = nil, timeoutSeconds: Int = 10) throws -> AdminReply {
        var request = AdminRequest(.host, order: command)
        request.parcel = files
        let reply = try AdminClient(line).send(request, timeoutSeconds: timeoutSeconds)
        take(try reply.required(\.report, "report"), isNew: false)
        return reply
    }

    /// Sends heartbeats until `next` returns nil or the host stops answering.
    func tell(_ next: () -> Heartbeat?) throws {
        try AdminClient(line).converse(timeoutSeconds: Self.silenceSeconds) {
            next().map { AdminRequest(.host, order: .heartbeat($0)) }
        } answer: { reply in
            take(try reply.required(\.report, "report"), isNew: false)
        }
    }

    /// Sends the host copies of the region's state, and the other files that it needs to become the supervisor.
    func keep(_ copies: [String: Data]) throws {
        let others = [directory.keyring, "\(directory.tls)/authority.key"] + directory.controlFiles
        var parcel = try line.parcel(of: others.filter { access($0, F_OK) == 0 })
        parcel.files.merge(copies) { $1 }
        try perform(.keep, files: parcel, timeoutSeconds: Self.diskWorkSeconds)
    }

    // MARK: - Machine

    func keeper(of role: String, onExit: @escaping @Sendable () -> Void) -> any RoleKeeper {
        RemoteKeeper(role, on: self, settings: directory, logger: logger, onExit: onExit)
    }

    func signal(_ number: Int32, engineOf instance: RoleConfiguration.Instance) throws -> Int {
        try perform(.signalEngine(instance: instance.id, number: number)).required(\.count, "number")
    }

    func hasFilled(_ volume: VolumeID, instance: String) throws -> Bool {
        guard let report else {
            throw RegionError(
                "only \(line.name) knows whether \(instance) has initialized its volume", remedy: "restart the host")
        }
        if let problem = report.instancesProblem {
            throw RegionError(problem, remedy: "check the disk of \(line.name)")
        }
        return report.instances[instance] == "\(volume)"
    }

    func activity(of instance: String, without done: [String]) throws -> [ActivityBatch] {
        var request = AdminRequest(.activity, instance: instance)
        request.done = done
        return try AdminClient(line).send(request, timeoutSeconds: ActivitySpool.fetchSeconds)
            .required(\.activity, "activity")
    }

    /// On a lost host, removal is deferred until the host is back: see `Supervisor.tidy`.
    func removeInstance(_ id: String, _ engine: EngineSettings?) throws {
        try? FileManager.default.removeItem(atPath: directory.configuration(RoleKind.instance.role(id)))
        if contact != nil { try removeFiles(ofInstance: id) }
    }

    /// A new instance must not inherit the process, logs and activity records of a namesake whose removal was deferred.
    func checkIsUnused(instance id: String) throws {
        let zone = line.host.zone
        guard let report, report.instancesProblem == nil else {
            throw RegionError("zone \(zone) is down", remedy: "choose another zone, or wait until it is back")
        }
        guard report.instances[id] == nil, process(RoleKind.instance.role(id)) == nil else {
            throw RegionError("zone \(zone) is still removing a former instance \(id)", remedy: "try again in a moment")
        }
    }

    /// Touches only the host's files: the name may belong to an instance on another machine by now.
    func removeFiles(ofInstance id: String) throws {
        try perform(.removeInstance(id), timeoutSeconds: Self.diskWorkSeconds)
    }

    func makeNodeDirectory(_ path: String, besides places: [String]) throws {
        try perform(.makeNodeDirectory(path, besides: places), timeoutSeconds: Self.diskWorkSeconds)
    }
}
