// SPDX-License-Identifier: Apache-2.0
//
// Which blocks of a file the local cache lacks. The maps and their rules are in borealis_absent.h.
//
// A file that loses its last name leaves the file table, and its map goes with it. Other processes may still have it
// open. If it lacked blocks, its inode therefore gets the sticky bit, and all of its blocks count as absent.
#include "shim.h"

#include <unistd.h>

// The file's slot in the shared table; NULL once it has been removed.
static bx_file *slot_of(struct bx_fd *file) {
    if (BX_UNLIKELY(bx_load(&bx.files[file->slot].id) != file->id)) {
        uint32_t slot;
        if (bx_table_find(file->inode, &slot) != file->id) return NULL;
        file->slot = slot;
    }
    return &bx.files[file->slot];
}

bool bx_is_removed(struct bx_fd *file) { return !slot_of(file); }

bool bx_may_lack_blocks(struct bx_fd *file) {
    const bx_file *slot = slot_of(file);
    return !slot || bx_load(&slot->map) != 0 || bx_load(&slot->id) != file->id;
}

static int absent_after_removal(int fd, off_t offset) {
    struct statx found;
    if (statx(fd, "", AT_EMPTY_PATH, STATX_MODE | STATX_NLINK | STATX_SIZE, &found) != 0) return UINT16_MAX;
    const bool is_marked = bx_is_marked_incomplete(found.stx_mode, found.stx_nlink);
    const uint64_t chunk = bx_chunk_start((uint64_t)offset);
    return is_marked && chunk < found.stx_size ? bx_mask_of(chunk, found.stx_size) : BX_REST_PRESENT;
}

int bx_absent(int fd, struct bx_fd *file, off_t offset) {
    for (const bx_file *slot; (slot = slot_of(file));) {
        const bx_mask *mask = bx_find_mask(bx.maps, slot, (uint64_t)offset);
        const int absent = mask ? bx_load_mask(mask) : BX_REST_PRESENT;
        // If the file was removed meanwhile, that may have been another file's map.
        __atomic_thread_fence(__ATOMIC_ACQUIRE);
        if (BX_LIKELY(bx_load(&slot->id) == file->id)) return absent;
    }
    return absent_after_removal(fd, offset);
}

void bx_mark_present(struct bx_fd *file, off_t from, off_t to) {
    const bx_file *slot = slot_of(file);
    for (uint64_t at = (uint64_t)from; slot && at < (uint64_t)to; at = bx_chunk_start(at) + BX_FETCH_BYTES) {
        bx_mask *mask = bx_find_mask(bx.maps, slot, at);
        if (!mask || bx_load(&slot->id) != file->id) return;
        const bx_mask absent = bx_load_mask(mask), blocks = bx_mask_of(at, (uint64_t)to);
        if (absent & blocks) bx_store_mask(mask, absent & ~blocks);
    }
}

// ---- Eviction.

uint32_t bx_evictions(struct bx_fd *file) {
    const bx_file *slot = slot_of(file);
    // An eviction may precede the removal, so a reader must see a change.
    return slot ? bx_load(&slot->evictions) : UINT32_MAX - 1;
}

bool bx_was_evicted_from(struct bx_fd *file) {
    const bx_file *slot = slot_of(file);
    return slot && (bx_load(&slot->flags) & BX_FILE_EVICTED);
}

// The driver marks an eviction and then checks the flag. We do the reverse, so at least one side sees the other.
static void pin(bx_file *slot) { __atomic_fetch_or(&slot->flags, BX_FILE_PINNED, __ATOMIC_SEQ_CST); }

void bx_pin(struct bx_fd *file) {
    bx_file *slot = slot_of(file);
    if (slot) pin(slot);
}

// Consecutive calls within an extent count once, so that a scan weighs no more than a single lookup. They count again
// once the count has aged to zero, or a descriptor that never leaves its extent would make it look unused.
void bx_note_use(struct bx_fd *file, off_t offset) {
    const uint32_t extent = (uint32_t)(offset / BX_EXTENT_BYTES) + 1;
    uint8_t *usage = &bx.usage[bx_usage_index(file->inode, (uint64_t)offset)];
    const uint8_t count = bx_load(usage);
    if (count > 0 && bx_load(&file->last_extent) == extent) return;
    bx_store(&file->last_extent, extent);
    if (count < UINT8_MAX) bx_store(usage, count + 1);
}

// ---- Removal.

static bool lacks_blocks(const bx_file *slot) {
    const bx_mask *mask;
    for (uint64_t at = 0; (mask = bx_find_mask(bx.maps, slot, at)); at += BX_FETCH_BYTES)
        if (bx_load_mask(mask) != 0) return true;
    return false;
}

bool bx_prepare_removal(int fd, mode_t mode, bx_file *slot) {
    pin(slot);
    // The slot must not go to another file while the driver is changing it, which takes a moment and no lock.
    while (__atomic_load_n(&slot->evictions, __ATOMIC_SEQ_CST) % 2 != 0 && !bx_failed() && !bx_driver_is_dead())
        usleep(100);
    if (!lacks_blocks(slot)) return true;
    char link[40];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    return bx_real.chmod(link, mode | S_ISVTX) == 0;
}
