// SPDX-License-Identifier: Apache-2.0
//
// Shell commands that an engine runs, such as PostgreSQL's `archive_command`. A program that makes its own system calls,
// as Go programs do, bypasses the shim and would read absent blocks as zeros. So the files that a command names are
// fetched before it starts.
#include "exports.h"

#include <string.h>

// What surrounds a path in a command, as in `dd if="pg_wal/0001"`.
static const char separators[] = " \t\n\"'`=;&|<>()";

static int fetch_named_files(const char *command) {
    for (size_t length; *command; command += length) {
        char word[BX_PATH_MAX];
        struct bx_place place;
        const size_t gap = strspn(command, separators);
        // A log that the command appends to may be larger than the cache.
        const bool is_output = memchr(command, '>', gap);
        command += gap;
        length = strcspn(command, separators);
        if (is_output || length >= sizeof word) continue;
        *(char *)mempcpy(word, command, length) = 0;
        if (access(word, R_OK) != 0) continue;
        if (bx_place_following(AT_FDCWD, word, &place) != 0) return -1;
        if (place.where == BX_VOLUME && bx_make_whole(place.path) != 0) return -1;
    }
    return 0;
}

int system(const char *command) {
    if (!command || !bx_active() || fetch_named_files(command) == 0) return bx_real.system(command);
    bx_complain("cannot fetch the files that a command names: %s", strerror(errno));
    return -1;
}
