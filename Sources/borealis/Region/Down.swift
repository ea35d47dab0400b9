// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Foundation
internal import Region

struct Down: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "down", abstract: "Shut the region down cleanly. All data is kept.")

    @OptionGroup var region: RegionOptions
    @Option(help: ArgumentHelp("How long to wait for the shutdown.", valueName: "seconds")) var timeout = 180
    @Flag(help: "Stop only this machine of a region on three. A host always stops only itself.") var machine = false

    func run() throws {
        let directory = try region.readableDirectory()
        guard let pid = FileLock.holder(directory.lock) else {
            return print("nothing is running in \(directory.path)")
        }
        do {
            _ = try region.client.send(AdminRequest(machine ? .leave : .stop))
        } catch is RegionError {
            throw RegionError(
                "process \(pid) is running the region but does not respond", remedy: "stop it with `kill \(pid)`")
        }
        let end = ContinuousClock.now + .seconds(timeout)
        var patience = ContinuousClock.now + .seconds(3)
        while FileLock.holder(directory.lock) != nil {
            guard ContinuousClock.now < end else {
                throw RegionError(
                    "process \(pid) is still shutting down", remedy: "wait, or stop it with `kill -9 \(pid)`")
            }
            if ContinuousClock.now >= patience {
                Terminal.note("waiting for the engines to flush their data")
                patience = end
            }
            Thread.sleep(forTimeInterval: 0.05)
        }
        print("stopped")
    }
}
