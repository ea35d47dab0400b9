// SPDX-License-Identifier: Apache-2.0

internal import Engines
internal import Foundation

/// Access to engine log files. Local files are read directly, so they are available even while an instance is stopped.
package struct InstanceLogs: Sendable {
    private let directory: String
    private let plane: any DataPlane

    /// - Parameter directory: contains a subdirectory for each local instance
    package init(directory: String, plane: any DataPlane) {
        self.directory = directory
        self.plane = plane
    }

    /// The longest name that a local instance's directory can have, at any port.
    var nameBytesMax: Int { PostgresEngine.socketRoom(in: engine(of: ""), port: Int(UInt16.max)) }

    private func engine(of name: String) -> String { "\(directory)/\(name)/engine" }

    func ask(_ question: LogQuestion, of instance: InstanceRecord) async throws -> InstanceFacts {
        let engine = engine(of: instance.planeID)
        guard FileManager.default.fileExists(atPath: engine) else {
            return try await plane.inspect(instance.planeID, .logs(question))
        }
        return try await Blocking.run { try question.answer(in: engine) }
    }
}
