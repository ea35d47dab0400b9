// SPDX-License-Identifier: Apache-2.0

public import NIOConcurrencyHelpers

/// A `Mutex` for short critical sections that many threads enter at a high rate.
///
/// On Linux, `Synchronization.Mutex` is a priority-inheritance futex: an unlock hands it to a sleeping waiter, and
/// until that one runs, every other thread spins and then queues too. With more threads than CPUs this convoy never
/// dissolves; it halved the rate of block reads. Here a running thread may take the lock ahead of a sleeping one. Where
/// a lock is held across a flush, fairness matters more: use `Mutex`.
///
/// `NIOLockedValueBox` uses the same lock, but supports neither noncopyable values nor typed errors.
public final class UnfairMutex<Value: ~Copyable>: @unchecked Sendable {  // The value is reached under the lock only.
    @usableFromInline let lock = NIOLock()
    @usableFromInline var value: Value

    @inlinable
    public init(_ value: consuming sending Value) { self.value = value }

    /// Not reentrant.
    @inlinable
    public func withLock<Result: ~Copyable, Failure>(
        _ body: (inout Value) throws(Failure) -> sending Result
    ) throws(Failure) -> sending Result {
        lock.lock()
        defer { lock.unlock() }
        return try body(&value)
    }
}
