// SPDX-License-Identifier: Apache-2.0

internal import Synchronization

/// A check that a task has passed, and must pass again just before it first changes the desired state.
///
/// `StateKeeper` repeats it while no other task can write, so it holds for the very state that is changed. A task's
/// later changes are exempt, because its own first one may have removed what the check looks at.
package final class Precondition: Sendable {
    @TaskLocal private static var current: Precondition?

    private let pending: Mutex<(@Sendable () async throws -> Void)?>

    private init(_ check: @escaping @Sendable () async throws -> Void) { pending = Mutex(check) }

    /// Runs `check`, and then `body`. The check must not change the state.
    package static func require<Result>(
        _ check: @escaping @Sendable () async throws -> Void, for body: () async throws -> Result
    ) async throws -> Result {
        try await check()
        return try await $current.withValue(Precondition(check), operation: body)
    }

    static func recheck() async throws { try await current?.pending.withLock { $0 }?() }

    static func noteChange() { current?.pending.withLock { $0 = nil } }
}
