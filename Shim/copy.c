// SPDX-License-Identifier: Apache-2.0
//
// Copies inside the kernel become a read and a write.
#include "exports.h"

static ssize_t copy(int from, off_t *from_offset, int to, off_t *to_offset, size_t length) {
    const size_t room = BX_WRITE_MAX;
    char *buffer = bx_real.mmap(NULL, room, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (buffer == MAP_FAILED) return -1;
    size_t done = 0;
    ssize_t status = 0;
    while (done < length) {
        size_t want = length - done < room ? length - done : room;
        ssize_t n = from_offset ? bx_pread_plain(from, buffer, want, *from_offset) : bx_read_plain(from, buffer, want);
        if (n <= 0) {
            status = n;
            break;
        }
        ssize_t put = to_offset ? bx_pwrite_plain(to, buffer, (size_t)n, *to_offset) : bx_write_plain(to, buffer, (size_t)n);
        if (put > 0) {
            done += (size_t)put;
            if (from_offset) *from_offset += put;
            if (to_offset) *to_offset += put;
        }
        if (put < n) {
            if (!from_offset) lseek(from, (put > 0 ? put : 0) - n, SEEK_CUR);
            status = put;
            break;
        }
    }
    int error = errno;
    munmap(buffer, room);
    errno = error;
    return done > 0 ? (ssize_t)done : status;
}

ssize_t copy_file_range(int from, off64_t *from_offset, int to, off64_t *to_offset, size_t length, unsigned int flags) {
    if (!bx_file_at(from) && !bx_file_at(to)) return bx_real.copy_file_range(from, from_offset, to, to_offset, length, flags);
    if (bx_real.fcntl(to, F_GETFL, NULL) & O_APPEND) {
        errno = EBADF;
        return -1;
    }
    return copy(from, from_offset, to, to_offset, length);
}
ssize_t sendfile(int to, int from, off_t *offset, size_t length) {
    if (bx_file_at(to) || bx_file_at(from)) return copy(from, offset, to, NULL, length);
    return bx_real.sendfile(to, from, offset, length);
}
ssize_t sendfile64(int to, int from, off64_t *offset, size_t length) {
    if (bx_file_at(to) || bx_file_at(from)) return copy(from, offset, to, NULL, length);
    return bx_real.sendfile64(to, from, offset, length);
}
ssize_t splice(int from, off64_t *from_offset, int to, off64_t *to_offset, size_t length, unsigned int flags) {
    if (bx_file_at(to) || bx_file_at(from)) {
        errno = EINVAL; // as on a file system without splice; programs fall back to read and write
        return -1;
    }
    return bx_real.splice(from, from_offset, to, to_offset, length, flags);
}
