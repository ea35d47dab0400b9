// SPDX-License-Identifier: Apache-2.0

/// A problem that an operator can fix, described in one line together with its remedy.
package struct ControlError: Error, CustomStringConvertible, Equatable {
    package var problem: String
    package var remedy: String

    package init(_ problem: String, remedy: String) {
        self.problem = problem
        self.remedy = remedy
    }

    package var description: String { "\(problem) (\(remedy))" }
}
