// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Foundation
internal import Region

struct Down: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "down", abstract: "Shut the region down cleanly. All data is kept.")
    /// How long to wait for snapshots. A cluster's first one can take hours.
    private static let snapshotSeconds = 30
    /// How long the process may take to accept the request.
    private static let silenceSeconds = 30

    @OptionGroup var region: RegionOptions
    @Option(help: ArgumentHelp("How long to wait for the shutdown.", valueName: "seconds")) var timeout = 180
    @Flag(help: "Stop only this machine of a region on three. A host always stops only itself.") var machine = false

    func validate() throws {
        guard timeout > 0 else { throw ValidationError("--timeout \(timeout) is not a positive number") }
    }

    func run() throws {
        let directory = try region.readableDirectory()
        guard let pid = FileLock.holder(directory.lock) else {
            guard FileLock.isFree(directory.lock) else {
                throw RegionError("cannot examine \(directory.lock)", remedy: "try again, or check its disk")
            }
            return print("nothing is running in \(directory.path)")
        }
        awaitSnapshots()
        let reply = try requestStop(of: pid)
        for zone in reply?.silentZones ?? [] {
            Terminal.note("the machine of zone \(zone) does not answer: if it is running, run `borealis down` there")
        }
        for name in reply?.incompleteSnapshots ?? [] {
            Terminal.note("the snapshot \(name) is incomplete: if it came from `backup create`, create it again")
        }
        let end = ContinuousClock.now + .seconds(timeout)
        var patience = ContinuousClock.now + .seconds(3)
        while !FileLock.isFree(directory.lock) {
            guard ContinuousClock.now < end else {
                throw RegionError(
                    "process \(pid) is still shutting down", remedy: "wait, or stop it with `kill -9 \(pid)`")
            }
            if ContinuousClock.now >= patience {
                Terminal.note("waiting for the engines to flush their data; without a write quorum, for a minute")
                patience = end
            }
            Thread.sleep(forTimeInterval: 0.05)
        }
        // A supervisor removes its socket last. If it is killed, only the processes on its own machine die with it.
        if !machine, directory.hasMetadata, FileManager.default.fileExists(atPath: directory.regionSocket) {
            throw RegionError(
                "process \(pid) ended before it had shut the region down",
                remedy: "if the region has other machines, they may still run: run `borealis down` on each")
        }
        print("stopped")
    }

    /// Repeats the request while the process does not listen, because it is starting or already stopping.
    /// - Returns: nil if the process has exited without a reply, as a host with little to stop may
    private func requestStop(of pid: Int32) throws -> AdminReply? {
        let end = ContinuousClock.now + .seconds(min(timeout, Self.silenceSeconds))
        while !FileLock.isFree(region.directory.lock) {
            do { return try region.client.send(AdminRequest(machine ? .leave : .stop)) } catch is RegionError {
                guard ContinuousClock.now < end else {
                    throw RegionError(
                        "process \(pid) is running the region but does not respond",
                        remedy: "stop it with `kill \(pid)`")
                }
                Thread.sleep(forTimeInterval: 0.05)
            }
        }
        return nil
    }

    /// Waits for snapshots that are being created, because the supervisor keeps their requests only in memory.
    private func awaitSnapshots() {
        let end = ContinuousClock.now + .seconds(min(timeout, Self.snapshotSeconds))
        var announced: Set<String> = []
        while true {
            let report = try? region.client.send(AdminRequest(.backups), timeoutSeconds: 2).backups
            let running = (report?.snapshots ?? []).filter { $0.state == .creating && $0.reason == nil }.map(\.name)
            guard !running.isEmpty, ContinuousClock.now < end else { return }
            for name in running where announced.insert(name).inserted {
                Terminal.note("waiting for the snapshot \(name); ^C leaves the region running")
            }
            Thread.sleep(forTimeInterval: 0.1)
        }
    }
}
