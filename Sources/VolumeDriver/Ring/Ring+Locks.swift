// SPDX-License-Identifier: Apache-2.0

internal import CBorealis
internal import Glibc

/// Locks that keep the engine away from blocks while the driver fills or evicts them.
extension Ring {
    /// Takes a chunk's range lock if it is free. Never waits: its holder may be waiting for the consumer.
    func tryLock(inode: UInt64, offset: UInt64) -> Bool {
        bx_compare_exchange32(lockWord(inode, offset), 0, UInt32(getpid()))
    }

    func unlock(inode: UInt64, offset: UInt64) {
        let word = lockWord(inode, offset)
        if bx_exchange32(word, 0) & 0x8000_0000 != 0 { bx_futex_wake(word, 1) }
    }

    private func lockWord(_ inode: UInt64, _ offset: UInt64) -> UnsafeMutablePointer<UInt32> {
        locks + Int(bx_lock_index(inode, offset))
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
        return true
    }

    func endEviction(inode: UInt64) {
        guard let slot = slot(inode: inode) else { return }
        _ = bx_add32(&files[slot].evictions, 1)
    }
}
