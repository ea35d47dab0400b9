// SPDX-License-Identifier: Apache-2.0
//
// Native asynchronous I/O, whose requests the kernel takes from shared memory, cannot be intercepted. Its setup is made
// to fail, so that an engine falls back to synchronous I/O instead of bypassing the shim.
#include "exports.h"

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
