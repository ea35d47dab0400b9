// SPDX-License-Identifier: Apache-2.0
//
// Durability. The local files are a cache and are never synced: a sync waits for the volume instead.
#include "exports.h"

static int sync_any(int fd, int (*real)(int)) {
    const int inside = bx_in_volume(fd);
    if (inside <= 0) return inside < 0 ? -1 : real(fd);
    struct bx_fd *file = bx_file_at(fd);
    if (file) __atomic_store_n(&file->synced, true, __ATOMIC_RELAXED);
    return bx_wait_durable();
}

int fsync(int fd) { return sync_any(fd, bx_real.fsync); }
int fdatasync(int fd) { return sync_any(fd, bx_real.fdatasync); }
// Advice to start write-back, which a cache does not need.
int sync_file_range(int fd, off64_t offset, off64_t length, unsigned int flags) {
    return bx_file_at(fd) ? 0 : bx_real.sync_file_range(fd, offset, length, flags);
}
int syncfs(int fd) { return sync_any(fd, bx_real.syncfs); }
void sync(void) {
    if (bx_active()) bx_wait_durable();
    bx_real.sync();
}
