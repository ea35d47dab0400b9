// SPDX-License-Identifier: Apache-2.0

/// An engine problem that an operator can act on: one line, including the remedy.
package struct EngineError: Error, CustomStringConvertible, Equatable {
    /// The failures of an `EngineLink` that callers treat specially.
    package enum Cause: Sendable {
        case loginRefused, databaseMissing
        /// PostgreSQL assigns no more transaction ids until old rows are frozen.
        case wraparound
        /// A statement gave up waiting for a client's lock. The link is still usable.
        case lockTimeout
    }

    package var problem: String
    package var remedy: String
    package var cause: Cause?

    package init(_ problem: String, remedy: String, cause: Cause? = nil) {
        self.problem = problem
        self.remedy = remedy
        self.cause = cause
    }

    package var description: String { "\(problem) (\(remedy))" }

    static let sourceUnknown = EngineError(
        "the primary cluster's region has not reported its address", remedy: "the request will be retried")
}
