// SPDX-License-Identifier: Apache-2.0

/// An engine problem that an operator can act on: one line, including the remedy.
package struct EngineError: Error, CustomStringConvertible, Equatable {
    package var problem: String
    package var remedy: String

    package init(_ problem: String, remedy: String) {
        self.problem = problem
        self.remedy = remedy
    }

    package var description: String { "\(problem) (\(remedy))" }

    static let sourceUnknown = EngineError(
        "the primary cluster's region has not reported its address", remedy: "the request will be retried")
}
