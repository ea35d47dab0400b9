// SPDX-License-Identifier: Apache-2.0
//
// The shared file table: which volume file id a local inode stands for. No lock; see the header for the protocol.
#include "shim.h"

#include <sys/mman.h>
#include <unistd.h>

#define REMOVED UINT64_MAX

static inline uint64_t place_of(uint64_t inode, uint64_t step) {
    return (bx_file_hash(inode) + step) & (bx.ring->file_table_slots - 1);
}

// A page of a large table gets memory when it is first touched, which raises SIGBUS if /dev/shm is full. False if
// that would happen; the page's slots are then all empty. Linux before 5.14 cannot tell.
static bool has_memory(uint64_t slot, uint64_t step) {
    const uintptr_t size = (uintptr_t)getpagesize(), at = (uintptr_t)&bx.files[slot];
    if (step > 0 && slot > 0 && at % size != 0) return true; // on the page of the last step
    const int saved = errno;
    const bool has = madvise((void *)(at - at % size), size, MADV_POPULATE_WRITE) == 0 || errno != EFAULT;
    errno = saved;
    return has;
}

static uint32_t slot_of(uint64_t inode) {
    for (uint64_t step = 0; step < BX_FILE_PROBE; step++) {
        uint64_t slot = place_of(inode, step);
        if (!has_memory(slot, step)) break;
        uint64_t held = bx_load(&bx.files[slot].inode);
        if (held == inode) return (uint32_t)slot;
        if (held == 0) break;
    }
    return BX_NO_SLOT;
}

uint64_t bx_table_find(uint64_t inode, uint32_t *slot) {
    *slot = slot_of(inode);
    if (*slot == BX_NO_SLOT) return 0;
    uint64_t id = bx_load(&bx.files[*slot].id);
    // The slot may have changed hands between the two loads.
    return bx_load(&bx.files[*slot].inode) == inode ? id : 0;
}

int bx_table_insert(uint64_t inode, uint64_t id, uint32_t *slot) {
    uint32_t at = slot_of(inode);
    // A slot that is there already was left by a process that could not remove it after its unlink; the kernel
    // has given the inode to us since. Otherwise claim a free one.
    for (uint64_t step = 0; at == BX_NO_SLOT && step < BX_FILE_PROBE; step++) {
        uint64_t try = place_of(inode, step);
        if (!has_memory(try, step)) {
            bx_complain("cannot register a file: /dev/shm is full");
            errno = ENOSPC;
            return -1;
        }
        uint64_t held = bx_load(&bx.files[try].inode);
        while (held == 0 || held == REMOVED) {
            if (__atomic_compare_exchange_n(&bx.files[try].inode, &held, inode, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE)) {
                at = (uint32_t)try;
                break;
            }
        }
    }
    if (at == BX_NO_SLOT) {
        bx_complain("the file table is full");
        errno = EIO;
        return -1;
    }
    bx_store(&bx.files[at].flags, 0);
    bx_store(&bx.files[at].map, 0);
    bx_store(&bx.files[at].id, id);
    *slot = at;
    return 0;
}

// The caller keeps the inode alive (an O_PATH descriptor), so it cannot be reused during the removal.
void bx_table_remove(uint32_t slot, uint64_t id) {
    if (__atomic_compare_exchange_n(&bx.files[slot].id, &id, 0, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE))
        bx_store(&bx.files[slot].inode, REMOVED);
}
