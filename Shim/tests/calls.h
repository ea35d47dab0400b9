// SPDX-License-Identifier: Apache-2.0
//
// What the files of the `calls` program share.
#ifndef BOREALIS_CALLS_H
#define BOREALIS_CALLS_H

#include <fcntl.h>
#include <stdbool.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "borealis_ring.h"
#include "must.h"

// calls_absent.c
void check_mapping(bool absent);
// Runs the check that a command-line option names. False if there is none.
bool check_absent_blocks(const char *option);

// calls_sockets.c
void check_requests(void);
void check_clients(void);

static inline long size_of(const char *path) {
    struct stat st;
    MUST(stat(path, &st) == 0);
    return (long)st.st_size;
}

// The byte of `mapped` at offset `i`, which is never zero.
static inline char mapped_at(size_t i) { return (char)(1 + (i * 31 + i / 4096) % 255); }

static inline const volatile bx_ring *map_ring(void) {
    int shared = open(getenv("BOREALIS_RING"), O_RDONLY);
    const volatile bx_ring *ring = mmap(NULL, sizeof *ring, PROT_READ, MAP_SHARED, shared, 0);
    MUST(ring != MAP_FAILED && close(shared) == 0);
    return ring;
}

#endif
