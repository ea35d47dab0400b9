// SPDX-License-Identifier: Apache-2.0

/// A problem with a database engine that an operator can do something about: one line, with what to do.
package struct EngineError: Error, CustomStringConvertible, Equatable {
    package var problem: String
    package var remedy: String

    package init(_ problem: String, remedy: String) {
        self.problem = problem
        self.remedy = remedy
    }

    package var description: String { "\(problem) (\(remedy))" }

    static let sourceUnknown = EngineError(
        "the primary cluster's region has not said where it is", remedy: "it is asked again")
}
