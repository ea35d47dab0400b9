// SPDX-License-Identifier: Apache-2.0

internal import Foundation

/// What a machine of a region of several is: that may change while nobody looks, and `up` and `host` start it as what it is.
package enum MachineRole: Sendable {
    case host
    /// - Parameter arguments: of `borealis up`, as the region was started with them last
    case supervisor(arguments: [String])

    static let argumentsSetting = "startArguments"

    /// Nil: it is no machine of such a region, or not yet.
    package init?(_ directory: DataDirectory) throws {
        if directory.isOfHost {
            self = .host
            return
        }
        guard directory.hasMetadata else { return nil }
        // Not for reading alone: a crash may have left a transaction to roll back, or migrations to do.
        let metadata = try MetadataStore(path: directory.metadata)
        guard try !metadata.hosts().isEmpty else { return nil }
        self = .supervisor(
            arguments: try metadata.setting(Self.argumentsSetting).map { try MetadataStore.document($0) } ?? [])
    }
}

extension UpOptions {
    /// What a region is not started with again unless somebody says so.
    var lastingArguments: [String] {
        (demo ? [] : ["--no-demo"]) + (api ? [] : ["--no-api"]) + (engine.map { ["--engine", $0.rawValue] } ?? [])
    }
}
