// SPDX-License-Identifier: Apache-2.0

internal import Files
internal import Foundation

/// One-time steps in a volume's life. The instance records each in a local file that holds the volume's id.
///
/// The files cover the gap until the metadata records the step, and are durable before the next step begins.
enum Milestone: String {
    /// The volume's first protection group is on its nodes. Creating it again would be refused, or worse, would mistake
    /// a node that lost its disk for a new one.
    case volumeMade = "volume-made"
    /// The conversion of its files to a newer major version has begun, and cannot be repeated.
    case upgradeBegun = "upgrade-begun"
    /// The engine's files are complete and synced. Before that, no client was let in.
    case volumeFilled = "volume-filled"

    private func path(_ directory: String) -> String { "\(directory)/\(rawValue)" }

    /// The volume for which the instance in `directory` has reached this milestone; empty if none.
    func volume(in directory: String) throws -> String {
        String(decoding: try PrivateFile.read(path(directory)) ?? Data(), as: UTF8.self)
    }

    func isReached(by role: RoleConfiguration.Instance) throws -> Bool { try volume(in: role.directory) == role.volume }

    /// Forgets that another volume has reached this milestone. A cluster that returns to it must reach it again.
    func forgetOthers(than role: RoleConfiguration.Instance) throws {
        guard try !["", role.volume].contains(volume(in: role.directory)) else { return }
        try PrivateFile.write(Data(), to: path(role.directory))
    }

    func reach(_ role: RoleConfiguration.Instance) throws {
        try PrivateFile.write(Data(role.volume.utf8), to: path(role.directory))
    }
}
