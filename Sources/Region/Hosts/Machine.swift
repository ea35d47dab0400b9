// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import VolumeModel

/// A machine of the region: this one (`LocalMachine`), or one where `borealis host` runs (`RemoteMachine`).
///
/// Hosts also use `LocalMachine` to carry out their commands.
protocol Machine: Sendable {
    /// Returns a keeper that, once started, keeps a process running. The process reads its settings file at every
    /// start.
    ///
    /// - Parameter onExit: called after the process exits and before it is restarted
    func keeper(of role: String, onExit: @escaping @Sendable () -> Void) -> any RoleKeeper
    /// Signals every process of an instance's engine.
    /// - Returns: the number of processes signalled
    func signal(_ number: Int32, engineOf instance: RoleConfiguration.Instance) throws -> Int
    /// Whether an instance has filled its volume, which may not be recorded anywhere else yet.
    func hasFilled(_ volume: VolumeID, instance: String) throws -> Bool
    /// Like `ActivitySpool.take`, for an instance whose process has exited.
    func activity(of instance: String, without done: [String]) throws -> [ActivityBatch]
    /// Removes all files of an instance whose process has exited.
    /// - Parameter engine: nil if the engine's settings are no longer known
    func removeInstance(_ id: String, _ engine: EngineSettings?) throws
    /// Creates a user-specified directory for a new storage node.
    /// - Parameter places: `NodeRecord.place` of the other nodes. No link or mount may lead from one of them to `path`
    func makeNodeDirectory(_ path: String, besides places: [String]) throws
}

/// Keeps one process of the region running.
protocol RoleKeeper: AnyObject, Sendable {
    var role: String { get }
    /// Nil while the process is not running or its state is unknown.
    var pid: Int32? { get }
    /// How many times the process has exited.
    var restarts: Int { get }
    var residentBytes: UInt64? { get }
    /// The address of the process's machine, or nil for this machine.
    var machine: String? { get }
    /// Whether the process is on another machine, whose disk has failed.
    var hasFailedDisk: Bool { get }
    /// The fault that keeps it down.
    var heldBy: String? { get }
    /// Why the process is not running, or why it last exited.
    var reason: String? { get }
    /// A client for the process's admin socket.
    var client: AdminClient { get }

    func start()
    /// Signals the process if it is running. It is restarted after any exit.
    func signal(_ number: Int32)
    /// Sends SIGKILL and suppresses restarts until `release`.
    func hold(by fault: String)
    func release()
    /// Marks the process for permanent shutdown. Returns true only to the first caller, which must then stop it.
    func beginEnd() -> Bool
    /// Whether `beginEnd` has been called.
    var isEnding: Bool { get }
    /// Asks the process to shut down and waits for it to exit. Kills it after the timeout.
    func stop(timeoutSeconds: Int)
}

extension RoleKeeper {
    var hasFailedDisk: Bool { false }

    /// Whether the process hosts storage nodes (and, in the `compact` layout, the instances too).
    var hostsNodes: Bool { role.hasPrefix("storage") }
}
