// SPDX-License-Identifier: Apache-2.0

internal import ArgumentParser
internal import Foundation
internal import Glibc
internal import Region

/// Options that select a command's region.
struct RegionOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            """
            The region's data directory. Default: $XDG_STATE_HOME/borealis or ~/.local/state/borealis; \
            /var/lib/borealis for root.
            """,
            valueName: "dir")) var data: String?

    /// An unset shell variable would otherwise select the current directory.
    func validate() throws { if data == "" { throw ValidationError("--data is empty") } }

    var directory: DataDirectory {
        let environment = ProcessInfo.processInfo.environment
        return DataDirectory(path: DataDirectory.resolve(data ?? DataDirectory.standard(environment: environment)))
    }

    /// For commands that read the directory directly. Without this check, an unreadable directory would look empty.
    func readableDirectory() throws -> DataDirectory {
        let found = directory
        guard access(found.path, R_OK) == 0 || errno != EACCES else {
            throw RegionError(
                "cannot read \(found.path): permission denied", remedy: "run as the owner of the data directory")
        }
        return found
    }

    /// Without this check, a mistyped directory would look like a region in which nothing has happened.
    func existingDirectory() throws -> DataDirectory {
        let found = try readableDirectory()
        guard FileManager.default.fileExists(atPath: found.path) else {
            throw RegionError(
                "there is no region in \(found.path)", remedy: "start one with `borealis up`, or specify --data")
        }
        return found
    }

    /// For commands on files that count only on the supervisor's machine.
    func supervisorsDirectory() throws -> DataDirectory {
        let found = try existingDirectory()
        try found.checkIsNoHost()
        return found
    }

    /// For commands that change such files. The region must still be able to read them afterwards.
    func settingsDirectory() throws -> DataDirectory {
        let found = try supervisorsDirectory()
        try found.checkOwner()
        return found
    }

    /// For commands that read the control plane's records. A host has those only from when it was the supervisor.
    func recordsDirectory() throws -> DataDirectory {
        let found = try existingDirectory()
        if found.isOfHost { Terminal.note("this machine is a host: the current records are on the supervisor's") }
        return found
    }

    /// The supervisor's admin socket.
    var client: AdminClient { AdminClient(path: directory.regionSocket) }

    /// Fetches the region's current status.
    func status() throws -> StatusReport { try client.send(AdminRequest(.status)).required(\.region, "status") }

    /// Fetches the status of the region's clusters.
    func clusters() throws -> [StatusReport.Cluster] { try supervisorStatus().clusters }

    /// Fetches the status of the cluster that an operator means.
    func cluster(_ name: String?) throws -> StatusReport.Cluster { try supervisorStatus().cluster(typed: name) }

    /// - Throws: on a host, whose status lists no clusters
    func supervisorStatus() throws -> StatusReport {
        let report = try status()
        if let host = report.host { throw RegionError.isHost(of: host.zone) }
        return report
    }
}
