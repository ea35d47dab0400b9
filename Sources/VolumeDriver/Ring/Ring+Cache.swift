// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc

/// What the driver and the shim share about the local cache: range locks, which keep the engine away from blocks while
/// the driver fills or evicts them, the files' flags, and usage counts.
extension Ring {
    /// How long `withFileLocked` waits for the engine's calls, which may be waiting for it in turn.
    private static let lockingNanoseconds: Int64 = 2_000_000

    // MARK: Range locks

    /// Takes a chunk's range lock if it is free. Never waits: its holder may be waiting for the consumer.
    func tryLock(inode: UInt64, offset: UInt64) -> Bool { tryLock(bx_lock_index(inode, offset)) }

    func unlock(inode: UInt64, offset: UInt64) { unlock(bx_lock_index(inode, offset)) }

    /// Runs `body` while nothing changes a file of that size. Skips it if a lock stays taken.
    func withFileLocked(inode: UInt64, size: UInt64, _ body: () -> Void) {
        let chunks = stride(from: 0, through: size, by: Int(BX_FETCH_BYTES))
        let isLarge = size / UInt64(BX_FETCH_BYTES) >= BX_LOCKS
        let needed = isLarge ? Array(1..<BX_LOCKS) : Set(chunks.map { bx_lock_index(inode, $0) }).sorted()
        let deadline = bx_monotonic_ns() + Self.lockingNanoseconds
        var held = 0
        while held < needed.count, bx_monotonic_ns() < deadline {
            if tryLock(needed[held]) { held += 1 } else { usleep(50) }
        }
        if held == needed.count { body() }
        for index in needed[..<held] { unlock(index) }
    }

    private static let lockOwner = UInt32(getpid())

    private func tryLock(_ index: UInt32) -> Bool { bx_compare_exchange32(locks + Int(index), 0, Self.lockOwner) }

    private func unlock(_ index: UInt32) {
        let word = locks + Int(index)
        if bx_exchange32(word, 0) & 0x8000_0000 != 0 { bx_futex_wake(word, 1) }
    }

    // MARK: Whole files

    /// Whether the shim looks for holes before each read and write of the file.
    func mayLackBlocks(inode: UInt64) -> Bool {
        guard let slot = slot(inode: inode) else { return true }
        return bx_load32(&files[slot].flags) & UInt32(BX_FILE_HOLES | BX_FILE_WHOLE) == UInt32(BX_FILE_HOLES)
    }

    /// Spares the shim those looks until the file's next eviction.
    func markWhole(inode: UInt64) {
        if let slot = slot(inode: inode) { bx_or32(&files[slot].flags, UInt32(BX_FILE_WHOLE)) }
    }

    // MARK: Eviction

    /// Halves the usage count of the extent that holds `offset`, and returns whether it was above zero.
    func age(inode: UInt64, offset: UInt64) -> Bool {
        // Not atomic: any value is valid, and a lost update only changes what is evicted first.
        let count = usage + Int(bx_usage_index(inode, offset))
        return exchange(&count.pointee, with: count.pointee / 2) > 0
    }

    /// From here until `endEviction` readers of the file take range locks. False if the file is gone, or read through a
    /// mapping.
    func beginEviction(inode: UInt64) -> Bool {
        guard let slot = slot(inode: inode) else { return false }
        // Mark the eviction, then check the flag. The shim does the reverse: it sets the flag, then checks the mark.
        _ = bx_add32(&files[slot].evictions, 1)
        guard bx_load32(&files[slot].flags) & UInt32(BX_FILE_MAPPED) == 0 else {
            endEviction(inode: inode)
            return false
        }
        bx_or32(modeField, UInt32(BX_MODE_EVICTED))
        bx_or32(&files[slot].flags, UInt32(BX_FILE_HOLES))
        bx_and32(&files[slot].flags, ~UInt32(BX_FILE_WHOLE))
        return true
    }

    func endEviction(inode: UInt64) {
        guard let slot = slot(inode: inode) else { return }
        _ = bx_add32(&files[slot].evictions, 1)
    }
}
