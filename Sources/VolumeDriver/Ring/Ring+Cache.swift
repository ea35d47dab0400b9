// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc

/// What the driver and the shim share about the local cache: range locks, which keep the engine away from blocks while
/// the driver fills or evicts them, and usage counts.
extension Ring {
    // MARK: Range locks

    private func tryLock(inode: UInt64, offset: UInt64) -> Bool {
        bx_compare_exchange32(locks + Int(bx_lock_index(inode, offset)), 0, Self.lockOwner)
    }

    private func unlock(inode: UInt64, offset: UInt64) {
        let word = locks + Int(bx_lock_index(inode, offset))
        if bx_exchange32(word, 0) & 0x8000_0000 != 0 { bx_futex_wake(word, 1) }
    }

    /// Locks whichever of a file's chunks are free, and runs `body` on their offsets. Never waits for a lock: its
    /// holder may be waiting for the driver.
    func withFreeChunks<Result>(_ offsets: [UInt64], of file: File, _ body: ([UInt64]) throws -> Result) rethrows
        -> Result
    {
        let locked = offsets.filter { tryLock(inode: file.inode, offset: $0) }
        defer { for offset in locked { unlock(inode: file.inode, offset: offset) } }
        return try body(locked)
    }

    private static let lockOwner = UInt32(getpid())

    // MARK: Usage counts

    /// Halves the usage count of the extent that holds `offset`, and returns whether it was above zero.
    func age(inode: UInt64, offset: UInt64) -> Bool {
        // Not atomic: any value is valid, and a lost update only changes what is evicted first.
        let count = usage + Int(bx_usage_index(inode, offset))
        return exchange(&count.pointee, with: count.pointee / 2) > 0
    }
}
