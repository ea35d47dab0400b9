// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Files
internal import Foundation
internal import Region
internal import Threads

extension BackupCommand {
    struct Verify: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "verify", abstract: "Read all backups and check them for missing or damaged objects.",
            discussion: """
                Decrypts every object that a snapshot or a restore point needs, and exits with an error if one is \
                missing or damaged. Nothing is changed. With --backups and --keyring no region is needed, so you can \
                test your copy of the key ring on another machine. S3 credentials are read as for `borealis up`.
                """)

        @OptionGroup var region: RegionOptions
        @Option(help: ArgumentHelp("Check only this cluster's backups.", valueName: "name")) var cluster: String?
        @Option(help: ArgumentHelp("A directory or bucket. Default: the running region's.", valueName: "place"))
        var backups: String?
        @Option(help: ArgumentHelp("The key ring. Default: the one in the data directory.", valueName: "file"))
        var keyring: String?
        @Flag(help: "Print JSON.") var json = false

        func run() throws {
            let volumes = try check()
            json ? try ["volumes": volumes].printJSON() : Self.show(volumes)
            guard volumes.allSatisfy(\.problems.isEmpty) else {
                // With the wrong key ring, the objects are intact and must stay.
                let hasDamagedLayer = volumes.contains { $0.problems.values.contains { $0.hasPrefix("damaged:") } }
                throw RegionError(
                    "some backups could not be verified",
                    remedy: hasDamagedLayer
                        ? "if their cluster still exists, move the damaged layers out of the store, keep them, and run "
                            + "`borealis backup create`; older backups that need them cannot be restored without them"
                        : "check the key ring, and put back any missing objects or run `borealis backup create`")
            }
        }

        private func check() throws -> [BackupCheck.Volume] {
            let staging = FileManager.default.temporaryDirectory.appending(path: "borealis-verify-\(UUID())")
            // It may hold a layer of gigabytes.
            let signals = SignalWaiter()
            startThread("signals") {
                let number = signals.wait()
                try? FileManager.default.removeItem(at: staging)
                _exit(128 + number)
            }
            // A region that has just started has no cached report.
            let store =
                try backups ?? (try? BackupCommand.report(region, isFresh: false))?.store
                ?? BackupCommand.report(region, isFresh: true).store
            let check = try BackupCheck(
                store: store,
                keyring: keyring ?? region.directory.keyring, environment: ProcessInfo.processInfo.environment)
            guard mkdir(staging.path, 0o700) == 0 else {
                let reason = Errno.text(errno)
                throw RegionError("cannot create \(staging.path): \(reason)", remedy: "check $TMPDIR")
            }
            defer { try? FileManager.default.removeItem(at: staging) }
            var shown = ContinuousClock.now
            return try check.run(cluster: cluster, staging: staging.path) { cluster, bytes in
                guard !json, shown + .seconds(2) < .now else { return }
                shown = .now
                Terminal.note("\(cluster): \(bytes >> 20) MB verified")
            }
        }

        private static func show(_ volumes: [BackupCheck.Volume]) {
            Terminal.table(
                ["CLUSTER", "VOLUME", "RESTORE POINTS", "SNAPSHOTS", "VERIFIED", "RESULT"],
                volumes.map {
                    [
                        $0.cluster, $0.volume, "\($0.restorePoints)", "\($0.snapshots.count)", "\($0.bytes >> 20) MB",
                        !$0.problems.isEmpty ? "failed" : $0.restorePoints == 0 ? "no backup" : "ok",
                    ]
                })
            for volume in volumes where !volume.problems.isEmpty {
                let affected =
                    (volume.isLatestAffected ? ["the latest backup"] : [])
                    + volume.affectedSnapshots.map { "snapshot \($0)" }
                let rest = volume.restorePoints == 0 ? "what these objects describe" : "earlier restore points"
                let text = affected.isEmpty ? rest : affected.joined(separator: ", ")
                print("\nAffected in \(volume.cluster): \(text)")
                for (object, reason) in volume.problems.sorted(by: <) { print("  \(object): \(reason)") }
            }
        }
    }
}
