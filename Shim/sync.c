// SPDX-License-Identifier: Apache-2.0
//
// Durability. The local files are a cache and are never synced: a sync waits for the volume instead.
#include "exports.h"

static int sync_file(int fd) {
    struct bx_fd *file = bx_file_at(fd);
    if (file) __atomic_store_n(&file->synced, true, __ATOMIC_RELAXED);
    return bx_wait_durable();
}

int fsync(int fd) { return bx_is_in_volume(fd) ? sync_file(fd) : bx_real.fsync(fd); }
int fdatasync(int fd) { return bx_is_in_volume(fd) ? sync_file(fd) : bx_real.fdatasync(fd); }
// Advice to start write-back, which a cache does not need.
int sync_file_range(int fd, off64_t offset, off64_t length, unsigned int flags) {
    return bx_file_at(fd) ? 0 : bx_real.sync_file_range(fd, offset, length, flags);
}
int syncfs(int fd) { return bx_is_in_volume(fd) ? bx_wait_durable() : bx_real.syncfs(fd); }
void sync(void) {
    if (bx_active()) bx_wait_durable();
    bx_real.sync();
}
