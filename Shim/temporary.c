// SPDX-License-Identifier: Apache-2.0
//
// mkstemp and its kin. libc's own would create the file without passing through the shim.
#include "exports.h"

#include <string.h>
#include <time.h>

// Fills in the Xs and retries until a name is free.
static int temporary(char *path, int suffix, int flags, bool directory) {
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
    static uint64_t counter;
    size_t length = strlen(path);
    if (suffix < 0 || length < (size_t)suffix + 6 || strncmp(path + length - suffix - 6, "XXXXXX", 6) != 0) {
        errno = EINVAL;
        return -1;
    }
    char *at = path + length - suffix - 6;
    for (int attempt = 0; attempt < 10000; attempt++) {
        struct timespec now;
        clock_gettime(CLOCK_REALTIME, &now);
        uint64_t seed = (uint64_t)now.tv_nsec * 65521 + (uint64_t)now.tv_sec + ((uint64_t)bx.pid << 32) +
                        __atomic_fetch_add(&counter, 1, __ATOMIC_RELAXED);
        uint64_t value = bx_file_hash(seed);
        for (int i = 0; i < 6; i++, value /= 62) at[i] = letters[value % 62];
        int made = directory ? mkdir(path, 0700)
                             : bx_open_any(AT_FDCWD, path, (flags & ~O_ACCMODE) | O_RDWR | O_CREAT | O_EXCL, 0600);
        if (made >= 0 || errno != EEXIST) return made;
    }
    errno = EEXIST;
    return -1;
}

// Also true if that is unknown, as without a free descriptor. The call then fails in the shim.
static bool in_volume(const char *path) {
    struct bx_place place;
    return bx_active() && (bx_place_exactly(AT_FDCWD, path, &place) != 0 || place.where == BX_VOLUME);
}

int mkstemp(char *path) { return in_volume(path) ? temporary(path, 0, 0, false) : bx_real.mkstemp(path); }
int mkstemp64(char *path) { return in_volume(path) ? temporary(path, 0, 0, false) : bx_real.mkstemp64(path); }
int mkostemp(char *path, int flags) {
    return in_volume(path) ? temporary(path, 0, flags, false) : bx_real.mkostemp(path, flags);
}
int mkostemp64(char *path, int flags) {
    return in_volume(path) ? temporary(path, 0, flags, false) : bx_real.mkostemp64(path, flags);
}
int mkstemps(char *path, int suffix) {
    return in_volume(path) ? temporary(path, suffix, 0, false) : bx_real.mkstemps(path, suffix);
}
int mkstemps64(char *path, int suffix) {
    return in_volume(path) ? temporary(path, suffix, 0, false) : bx_real.mkstemps64(path, suffix);
}
int mkostemps(char *path, int suffix, int flags) {
    return in_volume(path) ? temporary(path, suffix, flags, false) : bx_real.mkostemps(path, suffix, flags);
}
int mkostemps64(char *path, int suffix, int flags) {
    return in_volume(path) ? temporary(path, suffix, flags, false) : bx_real.mkostemps64(path, suffix, flags);
}
char *mkdtemp(char *path) {
    if (!in_volume(path)) return bx_real.mkdtemp(path);
    return temporary(path, 0, 0, true) == 0 ? path : NULL;
}
