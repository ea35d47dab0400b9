// SPDX-License-Identifier: Apache-2.0

internal import Foundation
internal import Threads

/// Runs blocking work off the task threads, on a new thread per call. Dispatch's shared pool has only one thread per
/// processor, and object store calls could hold some of them for an hour.
package enum Blocking {
    package static func run<Result: Sendable>(_ body: @escaping @Sendable () throws -> Result) async throws -> Result {
        try await withCheckedThrowingContinuation { continuation in
            startThread("blocking") { continuation.resume(with: Swift.Result { try body() }) }
        }
    }
}
