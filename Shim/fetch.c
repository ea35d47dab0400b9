// SPDX-License-Identifier: Apache-2.0
//
// Fetching absent blocks from the driver: on demand, and ahead of a scan.
#include "shim.h"

#include <string.h>
#include <time.h>
#include <unistd.h>

// Claims a free slot among the first `count`. NULL if there is none.
static bx_fetch *claim_free_slot(uint64_t count) {
    for (uint64_t i = 0; i < count; i++) {
        bx_fetch *slot = &bx.fetches[(i + bx.pid) % count];
        uint32_t free = BX_FETCH_FREE;
        if (bx_load(&slot->state) == BX_FETCH_FREE &&
            __atomic_compare_exchange_n(&slot->state, &free, BX_FETCH_CLAIMED, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE))
            return slot;
    }
    return NULL;
}

// Claims a slot whose requester has died, as when a program that the engine runs is interrupted. NULL if there is none.
static bx_fetch *claim_abandoned_slot(void) {
    for (bx_fetch *slot = bx.fetches; slot < bx.fetches + bx.ring->fetch_slots; slot++) {
        uint32_t pid = bx_load(&slot->pid);
        if (!bx_has_ended(pid)) continue;
        // A requester stores its pid first, so the answer belongs to the dead process if the pid is unchanged.
        uint32_t state = bx_load(&slot->state);
        if ((state == BX_FETCH_DONE || state == BX_FETCH_ERROR) &&
            __atomic_compare_exchange_n(&slot->pid, &pid, bx.pid, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE))
            return slot;
    }
    return NULL;
}

static bx_fetch *claim_slot(void) {
    struct timespec pause = {0, 50000};
    for (uint32_t round = 0;; round++) {
        bx_fetch *slot = claim_free_slot(bx.ring->fetch_slots);
        if (!slot && round % 16 == 0) slot = claim_abandoned_slot();
        if (slot) return slot;
        if (round % 20000 == 19999 && bx_driver_is_dead()) {
            errno = EIO;
            return NULL;
        }
        nanosleep(&pause, NULL);
    }
}

// Fills in a claimed slot and hands it to the driver.
static void post(bx_fetch *slot, struct bx_fd *file, off_t offset, uint32_t length, uint32_t state) {
    slot->pid = bx.pid;
    slot->file = file->id;
    slot->offset = (uint64_t)offset;
    slot->length = length;
    slot->error = 0;
    __atomic_store_n(&slot->state, state, __ATOMIC_SEQ_CST);
    __atomic_fetch_add(&bx.ring->fetch_seq, 1, __ATOMIC_SEQ_CST);
    bx_futex_rouse(&bx.ring->fetch_seq, 1);
}

// Asks for [offset, offset + length) and waits. On success the slot is the caller's to release.
static bx_fetch *ask(struct bx_fd *file, off_t offset, uint32_t length) {
    bx_fetch *slot = claim_slot();
    if (!slot) return NULL;
    post(slot, file, offset, length, BX_FETCH_ASKED);
    bx_count(fetches, 1);
    for (;;) {
        uint32_t state = bx_load(&slot->state);
        if (state == BX_FETCH_DONE) return slot;
        if (state == BX_FETCH_ERROR) {
            int error = slot->error ? (int)slot->error : EIO;
            bx_store(&slot->state, BX_FETCH_FREE);
            errno = error;
            return NULL;
        }
        bx_futex_sleep(&slot->state, state, 1000);
        // The slot is leaked on purpose when the driver is gone: nobody will serve it.
        if (bx_load(&slot->state) == state && bx_driver_is_dead()) {
            bx_complain("the driver (process %u) has exited; cannot fetch a missing block", bx.ring->driver_pid);
            errno = EIO;
            return NULL;
        }
    }
}

// Fetches the absent ones among `blocks` of a chunk. The caller holds the chunk's lock.
static int fill(int fd, struct bx_fd *file, off_t chunk, bx_mask blocks) {
    const int absent = bx_absent(fd, file, chunk);
    if (absent == BX_REST_PRESENT || !(blocks &= absent)) return 0;
    // Storage has dropped the content.
    if (bx_is_removed(file)) {
        errno = EIO;
        return -1;
    }
    const int own = bx_writing_descriptor(fd, file);
    const off_t size = own < 0 ? -1 : bx_size(own);
    if (size < 0) return -1;
    const off_t from = chunk + __builtin_ctz(blocks) * (off_t)BX_BLOCK;
    const off_t end = chunk + (32 - __builtin_clz(blocks)) * (off_t)BX_BLOCK, to = end < size ? end : size;
    if (from >= to) return 0;
    bx_fetch *slot = ask(file, from, (uint32_t)(to - from));
    if (!slot) return -1;
    const char *data = bx.fetch_data + (uint64_t)(slot - bx.fetches) * BX_FETCH_BYTES;
    const bool is_stored = bx_store_blocks(bx_real.pwrite, own, blocks, data, (uint64_t)from, (uint64_t)to);
    bx_store(&slot->state, BX_FETCH_FREE);
    if (!is_stored) {
        bx_complain("cannot store a fetched block: %s", strerror(errno));
        if (errno == EBADF) errno = EIO;
        return -1;
    }
    bx_mark_present(file, from, to);
    return 0;
}

static uint64_t next_chunk(uint64_t offset) { return bx_chunk_start(offset) + BX_FETCH_BYTES; }

// Skips the chunks in which nothing of [at, end) is absent. The result is `end` or more if that is all of them.
static uint64_t skip_present(int fd, struct bx_fd *file, uint64_t at, uint64_t end) {
    for (; at < end; at = next_chunk(at)) {
        const int absent = bx_absent(fd, file, (off_t)at);
        if (absent == BX_REST_PRESENT) return end;
        if (absent & bx_mask_of(at, end)) break;
    }
    return at;
}

// The read-ahead distance, and the number of sequential chunks that triggers read-ahead.
#define READ_AHEAD_CHUNKS 8

// Notes where the file is read, and whether that continues a scan. A jump only weakens the streak, because the workers
// of a parallel scan take turns of a few chunks each.
static bool follow_scan(int fd, struct bx_fd *file, off_t offset) {
    const uint32_t chunk = (uint32_t)(offset / BX_FETCH_BYTES);
    const uint32_t last = __atomic_exchange_n(&file->last_chunk, chunk, __ATOMIC_RELAXED);
    if (chunk == last) return true;
    const uint8_t streak = bx_load(&file->streak);
    if (chunk != last + 1) {
        if (streak > 0) bx_store(&file->streak, streak - 1);
        return chunk + 1 == last;
    }
    if (streak < READ_AHEAD_CHUNKS) bx_store(&file->streak, streak + 1);
    if (streak + 1 >= READ_AHEAD_CHUNKS) bx_hint(fd, file, ((off_t)chunk + READ_AHEAD_CHUNKS) * BX_FETCH_BYTES, 1);
    return true;
}

int bx_make_present(int fd, struct bx_fd *file, off_t offset, uint64_t length, bool locked) {
    if (length == 0 || !bx_may_lack_blocks(file)) return 0;
    const int saved = errno;
    uint64_t end = (uint64_t)offset + length;
    if (end < length || end > BX_FILE_MAX) end = BX_FILE_MAX;
    // Fetch whole chunks for a scan and while the cache is filling. In a full cache, the rest of a random read's chunk
    // would only displace blocks that are just as likely to be needed.
    const bool whole = follow_scan(fd, file, offset) || !bx_was_evicted_from(file);
    for (uint64_t at = (uint64_t)offset; (at = skip_present(fd, file, at, end)) < end; at = next_chunk(at)) {
        const uint32_t index = bx_lock_index(file->inode, at);
        if (!locked) bx_lock(index);
        const int status = fill(fd, file, (off_t)bx_chunk_start(at), whole ? UINT16_MAX : bx_mask_of(at, end)), error = errno;
        if (!locked) bx_unlock(index);
        errno = error;
        if (status != 0) return -1;
    }
    errno = saved;
    return 0;
}

int bx_make_whole(const char *path, bool pin) {
    struct stat st;
    if (lstat(path, &st) != 0) return -1;
    if (!S_ISREG(st.st_mode)) return 0;
    int fd = bx_open_any(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0), status = 0;
    if (fd < 0) return -1;
    struct bx_fd *file = bx_file_at(fd);
    if (file) {
        if (pin) bx_pin(file);
        const uint32_t evictions = bx_evictions(file);
        status = bx_make_present(fd, file, 0, (uint64_t)st.st_size, false);
        if (status == 0 && (evictions % 2 != 0 || bx_evictions(file) != evictions)) {
            errno = EAGAIN;
            status = -1;
        }
    }
    int error = errno;
    bx_close_descriptor(fd);
    errno = error;
    return status;
}

// Longer hints are truncated: a sequential read of that length fetches whole chunks anyway.
#define HINT_BYTES (8 * (off_t)BX_FETCH_BYTES)

void bx_hint(int fd, struct bx_fd *file, off_t offset, off_t length) {
    if (offset < 0 || length < 0 || !bx_may_lack_blocks(file) || bx_failed()) return;
    const int saved = errno;
    const uint64_t end = (uint64_t)offset + (uint64_t)(length == 0 || length > HINT_BYTES ? HINT_BYTES : length);
    for (uint64_t at = (uint64_t)offset; (at = skip_present(fd, file, at, end)) < end; at = next_chunk(at)) {
        // Half of the slots are reserved for blocking fetches.
        bx_fetch *slot = claim_free_slot(bx.ring->fetch_slots / 2);
        if (!slot) break;
        post(slot, file, (off_t)bx_chunk_start(at), BX_FETCH_BYTES, BX_FETCH_HINTED);
    }
    errno = saved;
}
