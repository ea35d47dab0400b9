// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation

/// A machine's role in a multi-machine region. It can change unattended, so both `up` and `host` start the machine in
/// its current role.
package enum MachineRole: Sendable {
    case host
    /// - Parameter arguments: the `borealis up` arguments of the region's last start
    case supervisor(arguments: [String])

    static let argumentsSetting = "startArguments"

    /// Nil if the machine is not, or not yet, part of a multi-machine region.
    package init?(_ directory: DataDirectory) throws {
        if directory.isOfHost {
            self = .host
            return
        }
        guard directory.hasMetadata else { return nil }
        // Open read-write: a crash may have left a transaction to roll back, or pending migrations.
        let metadata = try MetadataStore(path: directory.metadata)
        guard try !metadata.hosts().isEmpty else { return nil }
        let saved: [String] = try metadata.setting(Self.argumentsSetting).map { try MetadataStore.document($0) } ?? []
        let engines = try metadata.clusters().filter { !$0.isManaged }.map(\.engine.rawValue)
        self = .supervisor(arguments: Self.narrowing(saved, to: engines))
    }

    /// `--engine` would also create a cluster that has been deleted since, or fail if another one has its name.
    private static func narrowing(_ arguments: [String], to engines: [String]) -> [String] {
        guard let place = arguments.dropLast().firstIndex(of: "--engine") else { return arguments }
        let asked = arguments[place + 1]
        let left = engines.filter { asked == $0 || asked == EngineChoice.both.rawValue }
        guard left.count < 2 else { return arguments }
        return arguments[..<place] + (left.first.map { ["--engine", $0] } ?? ["--no-demo"]) + arguments[(place + 2)...]
    }

    /// Whether the invitation is for the address that this supervisor's directory has already, like the one that its
    /// machine joined with before it took over. Such a file does not show that another machine runs the region.
    package static func isRedundant(invitation path: String, in directory: DataDirectory) -> Bool {
        guard directory.hasMetadata, let invitation = try? Invitation.load(path), invitation.isOfRegion(in: directory)
        else { return false }
        return (try? RegionSetup.address(MetadataStore(path: directory.metadata))) == invitation.address
    }
}

extension UpOptions {
    /// The options that a later start applies only if they are passed again.
    var lastingArguments: [String] {
        (demo ? [] : ["--no-demo"]) + (api ? [] : ["--no-api"]) + (engine.map { ["--engine", $0.rawValue] } ?? [])
    }
}
