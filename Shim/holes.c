// SPDX-License-Identifier: Apache-2.0
//
// Absent blocks. In a file whose table slot says BX_FILE_HOLES, a hole in the local file is a block that the driver
// has to deliver first. Present data is never a hole, because fills write real bytes, zeros included.
#include "shim.h"

#include <sched.h>
#include <signal.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

// The file's slot in the shared table; NULL once it has been unlinked.
static const bx_file *slot_of(struct bx_fd *file) {
    if (BX_UNLIKELY(bx_load(&bx.files[file->slot].inode) != file->inode)) {
        uint32_t slot;
        if (bx_table_find(file->inode, &slot) != file->id) return NULL;
        file->slot = slot;
    }
    return &bx.files[file->slot];
}

bool bx_may_have_holes(struct bx_fd *file) {
    const bx_file *slot = slot_of(file);
    if (BX_LIKELY(slot)) return bx_load(&slot->flags) & BX_FILE_HOLES;
    // Any eviction since the open may have affected this file.
    return (file->flags & BX_FD_HOLES) || (bx_load(&bx.ring->mode) & BX_MODE_EVICTED);
}

bool bx_may_lack_blocks(struct bx_fd *file) {
    if (BX_LIKELY(!bx_may_have_holes(file))) return false;
    const bx_file *slot = slot_of(file);
    return !slot || !(bx_load(&slot->flags) & BX_FILE_WHOLE);
}

// Consecutive calls within an extent count once, so that a scan weighs no more than a single lookup.
void bx_note_use(struct bx_fd *file, off_t offset) {
    const uint32_t extent = (uint32_t)(offset / BX_EXTENT_BYTES) + 1;
    if (bx_load(&file->last_extent) == extent) return;
    bx_store(&file->last_extent, extent);
    uint8_t *usage = &bx.usage[bx_usage_index(file->inode, (uint64_t)offset)];
    const uint8_t count = bx_load(usage);
    if (count < UINT8_MAX) bx_store(usage, count + 1);
}

uint32_t bx_evictions(struct bx_fd *file) {
    const bx_file *slot = slot_of(file);
    return slot ? bx_load(&slot->evictions) : 0;
}

ssize_t bx_pwrite_all(int fd, const char *from, size_t length, off_t offset) {
    size_t done = 0;
    while (done < length) {
        const off_t at = offset + (off_t)done;
        const size_t count = bx_within_block(at, length - done);
        // Fault the source in. ext4 reserves the block first, and leaves zeros there if we are killed during the fault.
        const volatile char *source = from + done;
        (void)source[0];
        (void)source[count - 1];
        ssize_t n = bx_real.pwrite(fd, from + done, count, at);
        if (n < 0 && errno == EINTR) continue;
        if (n < 0) return done > 0 ? (ssize_t)done : -1;
        done += (size_t)n;
    }
    return (ssize_t)done;
}

// Probes block by block. SEEK_HOLE would walk every extent or page up to the next hole, which in a fully fetched file
// is its end.
int bx_find_hole(int fd, off_t from, off_t to, off_t *begin, off_t *end) {
    for (off_t at = from; at < to; at = (at | (BX_HOLE - 1)) + 1) {
        const off_t data = bx_real.lseek(fd, at, SEEK_DATA);
        if (data == at) continue;
        if (data < 0 && errno != ENXIO) return -1;
        *begin = at;
        *end = data < 0 || data > to ? to : data;
        return 1;
    }
    return 0;
}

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
        if (kill((pid_t)pid, 0) == 0 || errno != ESRCH) continue;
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

// Fetches [from, to), widened to multiples of `unit`, and fills the holes there. The caller holds the lock of the chunk
// that it lies in, so holes only vanish through us.
static int fill(struct bx_fd *file, int fd, off_t from, off_t to, off_t unit) {
    off_t begin, end;
    const off_t size = bx_size(fd);
    if (size < 0) return -1;
    if (to > size) to = size;
    int status = bx_find_hole(fd, from, to, &begin, &end);
    if (status <= 0) return status;
    const off_t start = begin & ~(unit - 1);
    off_t limit = (to + unit - 1) & ~(unit - 1);
    if (limit > size) limit = size;
    bx_fetch *slot = ask(file, start, (uint32_t)(limit - start));
    if (!slot) return -1;
    const char *data = bx.fetch_data + (uint64_t)(slot - bx.fetches) * BX_FETCH_BYTES;
    for (off_t at = start; status > 0 && (status = bx_find_hole(fd, at, limit, &begin, &end)) > 0; at = end)
        if (bx_pwrite_all(fd, data + (begin - start), (size_t)(end - begin), begin) != end - begin) status = -1;
    int error = errno;
    bx_store(&slot->state, BX_FETCH_FREE);
    if (status != 0) {
        bx_complain("cannot store a fetched block: %s", strerror(error));
        errno = error == EBADF ? EIO : error;
    }
    return status;
}

// The read-ahead distance, and the number of sequential chunks that triggers read-ahead.
#define READ_AHEAD_CHUNKS 8

// Notes where the file is read, and whether that continues a scan.
static bool follow_scan(int fd, struct bx_fd *file, off_t offset) {
    const uint32_t chunk = (uint32_t)(offset / BX_FETCH_BYTES);
    const uint32_t last = __atomic_exchange_n(&file->last_chunk, chunk, __ATOMIC_RELAXED);
    if (chunk == last) return true;
    const uint8_t streak = chunk == last + 1 ? bx_load(&file->streak) + 1 : 0;
    if (streak < READ_AHEAD_CHUNKS) bx_store(&file->streak, streak);
    else bx_hint(fd, file, ((off_t)chunk + READ_AHEAD_CHUNKS) * BX_FETCH_BYTES, 1);
    return chunk == last + 1 || chunk + 1 == last;
}

int bx_make_present(int fd, struct bx_fd *file, off_t offset, uint64_t length, bool locked) {
    if (length == 0 || !bx_may_lack_blocks(file)) return 0;
    int own = bx_private_descriptor(fd, file);
    if (own < 0) return -1;
    int saved = errno;
    off_t end = offset + (off_t)length;
    if (end < offset) end = INT64_MAX;
    // Fetch whole chunks for a scan and while the cache is filling. In a full cache, the rest of a random read's chunk
    // would only displace blocks that are just as likely to be needed.
    const off_t unit = follow_scan(fd, file, offset) || bx_evictions(file) == 0 ? BX_FETCH_BYTES : BX_BLOCK;
    for (off_t at = offset, from, stop, to;; at = to) {
        const int found = bx_find_hole(own, at, end, &from, &stop);
        if (found < 0) return -1;
        if (found == 0) break;
        const off_t size = bx_size(own), chunk = from & ~(off_t)(BX_FETCH_BYTES - 1);
        if (size < 0) return -1;
        if (from >= size) break;
        to = chunk + (off_t)BX_FETCH_BYTES < end ? chunk + (off_t)BX_FETCH_BYTES : end;
        uint32_t index = bx_lock_index(file->inode, (uint64_t)chunk);
        if (!locked) bx_lock(index);
        int status = fill(file, own, from, to, unit);
        int error = errno;
        if (!locked) bx_unlock(index);
        errno = error;
        if (status != 0) return -1;
    }
    errno = saved;
    return 0;
}

int bx_make_whole(const char *path) {
    struct stat st;
    if (lstat(path, &st) != 0) return -1;
    if (!S_ISREG(st.st_mode)) return 0;
    int fd = bx_open_any(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0), status = 0;
    if (fd < 0) return -1;
    struct bx_fd *file = bx_file_at(fd);
    if (file) {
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
    int saved = errno;
    int own = bx_private_descriptor(fd, file);
    const off_t size = own < 0 ? -1 : bx_size(own);
    if (offset >= size) goto out;
    off_t end = length == 0 || length > HINT_BYTES ? offset + HINT_BYTES : offset + length;
    if (end > size) end = size;
    for (off_t at = offset, chunk_end, begin, stop; at < end; at = chunk_end) {
        chunk_end = (at & ~(off_t)(BX_FETCH_BYTES - 1)) + (off_t)BX_FETCH_BYTES;
        if (bx_find_hole(own, at, chunk_end < end ? chunk_end : end, &begin, &stop) <= 0) continue;
        // Half of the slots are reserved for blocking fetches.
        bx_fetch *slot = claim_free_slot(bx.ring->fetch_slots / 2);
        if (!slot) break;
        post(slot, file, chunk_end - (off_t)BX_FETCH_BYTES, BX_FETCH_BYTES, BX_FETCH_HINTED);
    }
out:
    errno = saved;
}
