// SPDX-License-Identifier: Apache-2.0

internal import Foundation

/// Runs what blocks away from the threads that serve tasks, each call on one of its own: Dispatch shares as many as there are
/// processors, and an object store may keep some of them for an hour.
package enum Blocking {
    package static func run<Result: Sendable>(_ body: @escaping @Sendable () throws -> Result) async throws -> Result {
        try await withCheckedThrowingContinuation { continuation in
            Thread.detachNewThread { continuation.resume(with: Swift.Result { try body() }) }
        }
    }
}
