// SPDX-License-Identifier: Apache-2.0

/// The words with which an instance reports an exit that its settings may have caused. The control plane looks for them
/// in the instance's reason to detect incompatible parameters.
package enum ExitReason {
    package static let engine = "the engine ended"
    package static let filling = "filling the volume ended"
    package static let recovery = "the engine's recovery of the data ended"

    package static func isReported(in reason: String) -> Bool {
        [engine, filling, recovery].contains { reason.contains($0) }
    }
}
