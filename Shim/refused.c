// SPDX-License-Identifier: Apache-2.0
//
// Features that would change the local files behind the log's back. They fail as on a system that lacks them, and
// programs fall back to calls that the shim captures.
#include "exports.h"

// ---- Native asynchronous I/O. The kernel takes its requests from shared memory.

int io_setup(int events, void *context) {
    if (!bx_active()) return bx_real.io_setup(events, context);
    return -ENOSYS;
}
int io_uring_queue_init(unsigned int entries, void *ring, unsigned int flags) {
    if (!bx_active()) return bx_real.io_uring_queue_init(entries, ring, flags);
    return -ENOSYS;
}
int io_uring_queue_init_params(unsigned int entries, void *ring, void *parameters) {
    if (!bx_active()) return bx_real.io_uring_queue_init_params(entries, ring, parameters);
    return -ENOSYS;
}
int io_uring_queue_init_mem(unsigned int entries, void *ring, void *parameters, void *memory, size_t size) {
    if (!bx_active()) return bx_real.io_uring_queue_init_mem(entries, ring, parameters, memory, size);
    return -ENOSYS;
}

// ---- Extended attributes. The volume has none, and an access control list also sets the mode, as in `cp -p`.

static bool refuses_attributes(int (*locate)(int, const char *, struct bx_place *), const char *path) {
    struct bx_place place;
    if (!bx_active()) return false;
    if (locate(AT_FDCWD, path, &place) != 0) return true;
    if (place.where == BX_VOLUME) errno = ENOTSUP;
    return place.where == BX_VOLUME;
}

int setxattr(const char *path, const char *name, const void *value, size_t size, int flags) {
    return refuses_attributes(bx_place_following, path) ? -1 : bx_real.setxattr(path, name, value, size, flags);
}
int lsetxattr(const char *path, const char *name, const void *value, size_t size, int flags) {
    return refuses_attributes(bx_place_exactly, path) ? -1 : bx_real.lsetxattr(path, name, value, size, flags);
}
int fsetxattr(int fd, const char *name, const void *value, size_t size, int flags) {
    if (bx_in_volume(fd) == 0) return bx_real.fsetxattr(fd, name, value, size, flags);
    errno = ENOTSUP;
    return -1;
}
