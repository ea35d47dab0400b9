// SPDX-License-Identifier: Apache-2.0

package import SimulationKit

/// Fuzzes a component that parses bytes from the network.
///
/// An input is a whole conversation. It depends only on `random`, so a seed reproduces it.
package protocol FuzzTarget: SendableMetatype {
    static var name: String { get }
    /// Runs one input and returns the violation, if any. A trap also counts as a failure.
    static func run(_ random: inout SimulationRandom) -> String?
}

/// Runs inputs of all targets in turn.
package enum FuzzRun {
    package struct Failure: Sendable {
        package var target: String
        package var seed: UInt64
        package var violation: String
    }

    package static let targets: [any FuzzTarget.Type] = [
        PostgresRelayFuzz.self, MySQLRelayFuzz.self, PostgresLoginFuzz.self, MySQLLoginFuzz.self, TextFuzz.self,
    ]

    /// Runs one seed. The seed modulo the number of targets selects the target.
    package static func run(seed: UInt64) -> Failure? {
        let target = targets[Int(seed % UInt64(targets.count))]
        var random = SimulationRandom(seed: seed)
        return target.run(&random).map { Failure(target: target.name, seed: seed, violation: $0) }
    }

    /// Runs seeds until the first failure. Calls `note` before each one, so that a crash can report its seed.
    package static func run(_ seeds: some Sequence<UInt64>, note: (UInt64) -> Void = { _ in }) -> Failure? {
        for seed in seeds {
            note(seed)
            if let failure = run(seed: seed) { return failure }
        }
        return nil
    }
}
