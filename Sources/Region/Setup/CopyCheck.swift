// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Files
internal import Foundation

/// Stops a copied data directory from using the original's external resources, which it would overwrite or delete.
///
/// The metadata records the path where it was last used. If the same region is still there, this directory is a copy;
/// otherwise it was moved. A copy on another machine cannot be distinguished from a move.
struct CopyCheck {
    static let homeSetting = "home"

    let directory: DataDirectory
    let metadata: MetadataStore

    /// - Parameter backups: the backup location passed to this start
    func run(backups: String?) throws {
        // In a multi-machine region, the metadata is copied on purpose.
        guard let home = try metadata.setting(Self.homeSetting), isCopy(of: DataDirectory(path: home)),
            try metadata.hosts().isEmpty, let (place, remedy) = try shared(backups: backups)
        else { return }
        throw RegionError("\(directory.path) is a copy of \(home), and would use its \(place)", remedy: remedy)
    }

    private func isCopy(of other: DataDirectory) -> Bool {
        FileIdentity(directory.path) != FileIdentity(other.path)
            && FileManager.default.contentsEqual(atPath: directory.authorityFile, andPath: other.authorityFile)
    }

    private func shared(backups: String?) throws -> (place: String, remedy: String)? {
        let replace = "to replace the original and lose its later commits and keys, move the original away first"
        if let path = try metadata.nodes().compactMap(\.directory).first { return ("storage node in \(path)", replace) }
        if let state = try metadata.setting(RegionSetup.stateSetting), state != RegionSetup.sqlite {
            return ("state in \(state)", replace)
        }
        guard let address = try metadata.setting("backups"), backups ?? address == address else { return nil }
        return ("backups in \(address)", "give the copy its own location with --backups")
    }
}
