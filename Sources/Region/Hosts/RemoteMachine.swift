// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation
internal import Glibc
internal import Logging
internal import StorageNode
internal import Synchronization

/// A machine where `borealis host` runs, as the supervisor knows it: by what the host says twice a second.
///
/// One that falls silent is a lost zone. What it runs goes on without us; when it answers again it is told what it has missed, which
/// `contact` is known by.
final class RemoteMachine: Machine {
    private struct State {
        var report: HostReport?
        /// How often it has been found.
        var contacts = 0
        /// Why nothing is known of it.
        var trouble: String?
    }

    private static let silenceSeconds = 5
    private static let pauseMicroseconds: UInt32 = 250_000
    /// Unlinking a large cache takes a while.
    private static let removalSeconds = 120

    let line: HostLine
    private let directory: DataDirectory
    private let logger: Logger
    private let state = Mutex(State())
    /// Signalled when it has said something, and when it has fallen silent.
    let news = EventCount()

    private init(_ line: HostLine, _ directory: DataDirectory, logger: Logger) {
        self.line = line
        self.directory = directory
        self.logger = logger
    }

    /// The machines of a region, by zone.
    static func all(of setup: RegionSetup, logger: Logger) throws -> [String: RemoteMachine] {
        guard !setup.hosts.isEmpty else { return [:] }
        let (context, term) = (try HostLine.context(setup.authority), try RegionSetup.term(setup.metadata))
        let machines = setup.hosts.map { host in
            let line = HostLine(host, context, from: setup.directory, in: term)
            return (host.zone, RemoteMachine(line, setup.directory, logger: logger))
        }
        return Dictionary(uniqueKeysWithValues: machines)
    }

    /// Listens to the host for as long as this process lives.
    ///
    /// - Parameter superseded: called once it says that another machine has the region
    func start(superseded: @escaping @Sendable (Superseded) -> Void) {
        Thread.detachNewThread { [self] in watch(superseded) }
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
                lose("\(line.name) has ended")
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
            } else if report.number <= state.report?.number ?? .max {
                // The answer to an order has overtaken it, or the host is lost again.
                return
            }
            state.report = report
        }
        if isNew { logger.notice("a host answers", metadata: ["zone": "\(line.host.zone)"]) }
        news.signal()
    }

    private func lose(_ reason: String) {
        let isNews = state.withLock { state in
            defer { (state.report, state.trouble) = (nil, reason) }
            return state.report != nil
        }
        if isNews {
            logger.warning("a host is lost", metadata: ["zone": "\(line.host.zone)", "reason": "\(reason)"])
        }
        news.signal()
    }

    /// Another number each time the host has been away; nil while it is.
    var contact: Int? { state.withLock { $0.report == nil ? nil : $0.contacts } }

    /// Why it is not known how the host is; nil: it answers.
    var trouble: String? { state.withLock { $0.report == nil ? $0.trouble ?? "it is looked for" : nil } }

    /// What it has said last; nil while it does not answer.
    var report: HostReport? { state.withLock { $0.report } }

    func process(_ role: String) -> HostReport.Process? { report?.processes.first { $0.role == role } }

    /// Has the host do something. How it is then is known when this returns.
    ///
    /// - Parameter files: what it needs for that
    @discardableResult
    func perform(_ order: HostOrder, files: Parcel? = nil, timeoutSeconds: Int = 10) throws -> AdminReply {
        var request = AdminRequest(.host)
        request.order = order
        request.parcel = files
        let reply = try AdminClient(line).send(request, timeoutSeconds: timeoutSeconds)
        take(try reply.required(\.report, "report"), isNew: false)
        return reply
    }

    /// Says one word after the other, for as long as there is another one and the host answers.
    func tell(_ next: () -> SupervisorWord?) throws {
        try AdminClient(line).converse(timeoutSeconds: Self.silenceSeconds) {
            next().map { word in
                var request = AdminRequest(.host)
                request.order = .heed(word)
                return request
            }
        } answer: { reply in
            take(try reply.required(\.report, "report"), isNew: false)
        }
    }

    /// Brings copies of what the region is there, and what it takes besides to make that machine the region's own.
    func keep(_ copies: [String: Data]) throws {
        let others = [directory.keyring, "\(directory.tls)/authority.key"] + directory.controlFiles
        var parcel = try Parcel(others.filter { access($0, F_OK) == 0 }, in: directory)
        parcel.files.merge(copies) { $1 }
        try perform(.keep, files: parcel)
    }

    // MARK: - Machine

    func keeper(of role: String, onExit: @escaping @Sendable () -> Void) -> any RoleKeeper {
        RemoteKeeper(role, on: self, settings: directory, logger: logger, onExit: onExit)
    }

    func signal(_ number: Int32, engineOf instance: RoleConfiguration.Instance) throws -> Int {
        try perform(.signalEngine(instance: instance.id, number: number)).required(\.count, "number")
    }

    func hasFilledVolume(_ instance: RoleConfiguration.Instance) throws -> Bool {
        guard let report else {
            throw RegionError(
                "only \(line.name) knows whether \(instance.id) has filled its volume", remedy: "start it again")
        }
        return report.instances[instance.id] == instance.volume
    }

    /// On a host that is lost it waits until that is back: see `Supervisor.tidy`.
    func removeInstance(_ id: String, _ engine: EngineSettings?) throws {
        try? FileManager.default.removeItem(atPath: directory.configuration("instance-\(id)"))
        if contact != nil { try perform(.removeInstance(id), timeoutSeconds: Self.removalSeconds) }
    }

    func makeNodeDirectory(_ path: String) throws { try perform(.makeNodeDirectory(path)) }
}
