// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Files
internal import Foundation
internal import Glibc
internal import Logging
internal import StorageNode
internal import VolumeModel

/// The machine that this process runs on, with the data directory that it has there.
struct LocalMachine: Machine {
    let directory: DataDirectory
    let executable: String
    let environment: [String: String]
    let logger: Logger
    /// Why no instance's process may start now, if there is a reason.
    var instanceObstacle: @Sendable () -> String? = { nil }

    func keeper(of role: String, onExit: @escaping @Sendable () -> Void) -> any RoleKeeper {
        if role.hasPrefix("storage") { return child(role, subcommand: "storage", onExit: onExit) }
        return child(role, subcommand: "instance", obstacle: instanceObstacle, onExit: onExit)
    }

    /// Keeps a process of any kind running.
    func child(
        _ role: String, subcommand: String, longestPause: Duration = Backoff.longest,
        obstacle: @escaping @Sendable () -> String? = { nil }, onExit: @escaping @Sendable () -> Void = {}
    ) -> ChildKeeper {
        var launch = Launch(
            path: executable, arguments: [subcommand, "--config", directory.configuration(role)],
            environment: Executable.environment(from: environment).filter { !$0.key.hasPrefix("PG") })
        launch.isOwnProgram = true
        launch.outputFile = directory.log(role)
        launch.directory = directory.path
        return ChildKeeper(
            role: role, launch: launch, directory: directory, longestPause: longestPause, logger: logger,
            obstacle: obstacle, onExit: onExit)
    }

    func signal(_ number: Int32, engineOf instance: RoleConfiguration.Instance) throws -> Int {
        let account = instance.engine.account
        let processes = try EngineProcesses(directory: instance.directory, ring: nil, account: account).list()
        for pid in processes { kill(pid, number) }
        return processes.count
    }

    func hasFilled(_ volume: VolumeID, instance: String) throws -> Bool {
        try Milestone.volumeFilled.volume(in: directory.instance(instance)) == "\(volume)"
    }

    func activity(of instance: String, without done: [String]) throws -> [ActivityBatch] {
        try ActivitySpool(ofInstance: directory.instance(instance)).take(without: done)
    }

    /// The directory holds only a cache, configuration and logs. Everything else is in the volume.
    func removeInstance(_ id: String, _ engine: EngineSettings?) throws {
        DataDirectory.emptyInstance(directory.instance(id), of: engine)
        // What the engine's account could not remove may still be under its control.
        EngineFile.removeDirectory(directory.instance(id), of: nil)
        // The process's settings contain the master password.
        try? FileManager.default.removeItem(atPath: directory.configuration(RoleKind.instance.role(id)))
    }

    func makeNodeDirectory(_ path: String, besides places: [String]) throws {
        let temporary = ["\(directory.path)/instances", directory.run]
        if let place = temporary.first(where: { path.hasPrefix($0 + "/") }) {
            throw RegionError("files in \(place) are temporary", remedy: "choose another --directory")
        }
        try DataDirectory.checkUnused(path)
        try directory.make(path, mode: 0o700)
        let own = FileIdentity(path)
        for other in places.map({ $0.hasPrefix("/") ? $0 : directory.storage($0) }) {
            // The disk of the node that is being replaced may hang.
            guard WatchedDisk(timeoutSeconds: 2, onTimeout: {}).perform({ FileIdentity(other) == own }) != true else {
                throw RegionError("\(path) is the same directory as \(other)", remedy: "choose a subdirectory of it")
            }
        }
    }
}
