// SPDX-License-Identifier: Apache-2.0
//
// Absence maps: which blocks the local cache lacks. Part of the ring's ABI.
//
// The map alone decides. What a local file holds in an absent block does not matter, and a hole in a present block is
// zeros. So nothing depends on how a file system allocates, or on what a failed write leaves behind.
//
// A file's map is a chain of sections in the ring's map area, starting at `bx_file.map`. Together they hold one mask
// for each of the file's first chunks, with a bit set for each absent block. All later blocks are present. No bit is
// set beyond the end of the file by the time that it grows.
//
//   - A mask changes only under its chunk's range lock, and is read without one.
//   - The driver sets bits, before it frees their blocks. It does so only if the storage nodes have the blocks' current
//     content, so a fetch never has to wait for the log.
//   - Whoever stores a block's content, or truncates it away, clears its bit afterwards.
//   - Only the driver adds sections. They never move, and are reused only after the file has left the file table.
#ifndef BOREALIS_ABSENT_H
#define BOREALIS_ABSENT_H

#include <errno.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "borealis_ring.h"

// Blocks of one chunk; the lowest bit is the first.
typedef uint16_t bx_mask;
_Static_assert(BX_FETCH_BYTES / BX_BLOCK == 16, "a mask has one bit for each block of a chunk");

typedef struct bx_section { /* the masks follow */
    uint32_t next;          /* atomic: the next section's place, or 0 */
    uint32_t chunks;
} bx_section;

// The map area. A place is an index into `sections`, and place 0 is never used.
typedef struct bx_maps {
    bx_section *sections;
    uint64_t places;
} bx_maps;

// Each section at least doubles a map, so no valid chain is longer.
#define BX_SECTIONS_MAX 32

// The mask of the chunk that holds `offset`, or NULL beyond the map. Stays within the area whatever that contains.
static inline bx_mask *bx_find_mask(bx_maps maps, const bx_file *file, uint64_t offset) {
    uint64_t chunk = offset / BX_FETCH_BYTES, place = __atomic_load_n(&file->map, __ATOMIC_ACQUIRE);
    for (int step = 0; step < BX_SECTIONS_MAX && place != 0 && place < maps.places; step++) {
        bx_section *section = &maps.sections[place];
        const uint32_t chunks = __atomic_load_n(&section->chunks, __ATOMIC_RELAXED);
        if (chunk < chunks) {
            const uint64_t room = (maps.places - place - 1) * (sizeof *section / sizeof(bx_mask));
            return chunk < room ? (bx_mask *)(section + 1) + chunk : NULL;
        }
        chunk -= chunks;
        place = __atomic_load_n(&section->next, __ATOMIC_ACQUIRE);
    }
    return NULL;
}

static inline bx_mask bx_load_mask(const bx_mask *mask) { return __atomic_load_n(mask, __ATOMIC_ACQUIRE); }
static inline void bx_store_mask(bx_mask *mask, bx_mask value) { __atomic_store_n(mask, value, __ATOMIC_RELEASE); }

static inline uint64_t bx_chunk_start(uint64_t offset) { return offset - offset % BX_FETCH_BYTES; }

// The blocks that [from, to) touches in the chunk that holds `from`.
static inline bx_mask bx_mask_of(uint64_t from, uint64_t to) {
    if (to <= from) return 0;
    const uint64_t first = from % BX_FETCH_BYTES, length = to - bx_chunk_start(from);
    const uint64_t last = length < BX_FETCH_BYTES ? length - 1 : BX_FETCH_BYTES - 1;
    return (bx_mask)((2u << last / BX_BLOCK) - (1u << first / BX_BLOCK));
}

// libc's pwrite. The shim has to go round its own.
typedef ssize_t (*bx_pwrite)(int, const void *, size_t, off_t);

// Writes it all, or sets errno.
static inline bool bx_write_all(bx_pwrite put, int fd, const char *from, size_t length, off_t offset) {
    for (size_t done = 0; done < length;) {
        const ssize_t n = put(fd, from + done, length - done, offset + (off_t)done);
        if (n == 0) errno = ENOSPC;
        if (n > 0) done += (size_t)n;
        else if (errno != EINTR) return false;
    }
    return true;
}

// Writes the given blocks of fetched content, one call for each run, or sets errno.
// `data` is the file's [from, to), which starts at a block and lies within a chunk.
static inline bool bx_store_blocks(bx_pwrite put, int fd, bx_mask blocks, const void *data, uint64_t from, uint64_t to) {
    for (uint64_t at = from, end; at < to; at = end + BX_BLOCK) {
        for (end = at; end < to && (blocks & bx_mask_of(end, end + 1));) end += BX_BLOCK;
        if (!bx_write_all(put, fd, (const char *)data + (at - from), (end < to ? end : to) - at, (off_t)at)) return false;
    }
    return true;
}

#endif
