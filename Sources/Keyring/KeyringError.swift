// SPDX-License-Identifier: Apache-2.0

/// A problem with keys that an operator can do something about: one line, with what to do.
package struct KeyringError: Error, CustomStringConvertible, Equatable {
    package var problem: String
    package var remedy: String
    /// Whether the master key is there, but the secret was not sealed under it with the given context.
    package var isMismatch: Bool

    package init(_ problem: String, remedy: String, isMismatch: Bool = false) {
        self.problem = problem
        self.remedy = remedy
        self.isMismatch = isMismatch
    }

    package var description: String { "\(problem) (\(remedy))" }
}
