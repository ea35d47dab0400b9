// SPDX-License-Identifier: Apache-2.0

internal import Engines

/// A machine of the region: this one (`LocalMachine`), or one where `borealis host` runs (`RemoteMachine`).
///
/// `LocalMachine` is what a host does its work with as well.
protocol Machine: Sendable {
    /// Keeps a process running from its `start` on. What is in its file of settings holds whenever it starts.
    ///
    /// - Parameter onExit: called when the process has ended, before it is started again
    func keeper(of role: String, onExit: @escaping @Sendable () -> Void) -> any RoleKeeper
    /// Signals every process of an instance's engine.
    /// - Returns: how many there were
    func signal(_ number: Int32, engineOf instance: RoleConfiguration.Instance) throws -> Int
    /// Whether an instance has filled its volume, which nobody else may know yet.
    func hasFilledVolume(_ instance: RoleConfiguration.Instance) throws -> Bool
    /// Removes all that there is of an instance whose process has ended.
    /// - Parameter engine: nil if that is not known any more
    func removeInstance(_ id: String, _ engine: EngineSettings?) throws
    /// Makes the directory that somebody has named for a new storage node.
    func makeNodeDirectory(_ path: String) throws
}

/// Keeps one process of the region running.
protocol RoleKeeper: AnyObject, Sendable {
    var role: String { get }
    /// Nil while the process does not run, or nobody knows of it.
    var pid: Int32? { get }
    /// How often it has ended.
    var restarts: Int { get }
    var residentBytes: UInt64? { get }
    /// The address of the machine that it is on; nil: this one.
    var machine: String? { get }
    /// The fault that keeps it down.
    var heldBy: String? { get }
    /// Why it is not running, or why it ended the last time.
    var reason: String? { get }
    /// Asks the process.
    var client: AdminClient { get }

    func start()
    /// Signals the process, if it runs. It is started again after any end.
    func signal(_ number: Int32)
    /// SIGKILL, and no new start until `release`.
    func hold(by fault: String)
    func release()
    /// Whether the caller is the first who wants it gone for good, and so the one to stop it.
    func beginEnd() -> Bool
    /// Whether somebody has wanted that.
    var isEnding: Bool { get }
    /// Asks the process to shut down and waits for its end; kills it after the time limit.
    func stop(timeoutSeconds: Int)
}

extension RoleKeeper {
    /// Whether its process has storage nodes, and in the layout compact the instances as well.
    var hostsNodes: Bool { role.hasPrefix("storage") }
}
