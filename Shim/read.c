// SPDX-License-Identifier: Apache-2.0
//
// Reading and mapping. For a block that is present, a `pread` costs a few loads more than the real call.
#include "exports.h"

// Runs `call` (which assigns `n`) with [at, at + size) present. If the driver evicts from the file in the meantime, the
// call is retried under the range locks, which prevent eviction.
#define BX_GUARDED_READ(fd, file, at, size, n, call)                               \
    do {                                                                           \
        bx_note_use(file, at);                                                     \
        const uint32_t before = bx_evictions(file);                                \
        if (!(before & 1)) {                                                       \
            n = bx_make_present(fd, file, at, size, false) == 0 ? call : -1;       \
            __atomic_thread_fence(__ATOMIC_ACQUIRE);                               \
            if (n < 0 || bx_evictions(file) == before) break;                      \
        }                                                                          \
        struct bx_lock_set set;                                                    \
        bx_lock_span(&set, file->inode, (uint64_t)(at), (uint64_t)(at) + (size));  \
        n = bx_make_present(fd, file, at, size, true) == 0 ? call : -1;            \
        const int error = errno;                                                   \
        bx_unlock_span(&set);                                                      \
        errno = error;                                                             \
    } while (0)

static uint64_t total_of(const struct iovec *parts, int count) {
    uint64_t total = 0;
    for (int i = 0; i < count; i++) total += parts[i].iov_len;
    return total;
}

// A real read. One that meets an error in its middle comes back short, which must not pass for the end of the file, so
// the next byte is tried. If a bad block is the cause, the driver is told to replace the cache.
static ssize_t checked_read(int fd, struct bx_fd *file, const struct iovec *parts, int count, off_t offset, int flags) {
    for (bool is_retry = false;; is_retry = true) {
        const ssize_t n = count == 1 && flags == 0 ? bx_real.pread(fd, parts->iov_base, parts->iov_len, offset)
                                                   : bx_real.preadv2(fd, parts, count, offset, flags);
        if (BX_LIKELY((uint64_t)n == total_of(parts, count))) return n;
        const off_t end = n < 0 ? offset : offset + n;
        if (n < 0 ? errno != EIO : n == 0 || end % 512 != 0) return n;
        const int saved = errno;
        ssize_t next = bx_real.pread(fd, &(char){0}, 1, end);
        // A single error is not worth a restart.
        if (next < 0) next = bx_real.pread(fd, &(char){0}, 1, end);
        if (next < 0 && errno == EIO && !bx_is_removed(file)) bx_store(&bx.ring->unreadable, 1);
        if (next < 0 && (errno == EIO || errno == ENOMEM)) return -1;
        errno = saved;
        // A file that keeps growing gives short reads too.
        if (n < 0 || next <= 0 || is_retry) return n;
    }
}

static ssize_t preadv_file(int fd, struct bx_fd *file, const struct iovec *parts, int count, off_t offset, int flags) {
    ssize_t n;
    if (offset < 0 || count <= 0 || count > 1024) return bx_real.preadv2(fd, parts, count, offset, flags);
    const uint64_t length = total_of(parts, count);
    BX_GUARDED_READ(fd, file, offset, length, n, checked_read(fd, file, parts, count, offset, flags));
    if (BX_UNLIKELY(n < 0)) bx_check_failed_read(fd);
    return n;
}

static ssize_t readv_file(int fd, struct bx_fd *file, const struct iovec *parts, int count) {
    if (count <= 0 || count > 1024) return bx_real.readv(fd, parts, count);
    const off_t offset = lseek(fd, 0, SEEK_CUR);
    if (offset >= 0) {
        const ssize_t n = preadv_file(fd, file, parts, count, offset, 0);
        if (n <= 0 || lseek(fd, offset + n, SEEK_SET) >= 0) return n;
    }
    bx_check_failed_read(fd);
    return -1;
}

ssize_t bx_read_plain(int fd, void *to, size_t length) {
    struct bx_fd *file = bx_file_at(fd);
    if (BX_LIKELY(!file)) return bx_real.read(fd, to, length);
    struct iovec part = {to, length};
    return readv_file(fd, file, &part, 1);
}

ssize_t bx_pread_plain(int fd, void *to, size_t length, off_t offset) {
    struct bx_fd *file = bx_file_at(fd);
    if (BX_LIKELY(!file) || offset < 0) return bx_real.pread(fd, to, length, offset);
    return preadv_file(fd, file, &(struct iovec){to, length}, 1, offset, 0);
}

ssize_t read(int fd, void *to, size_t length) { return bx_read_plain(fd, to, length); }
ssize_t pread(int fd, void *to, size_t length, off_t offset) { return bx_pread_plain(fd, to, length, offset); }
ssize_t pread64(int fd, void *to, size_t length, off64_t offset) { return bx_pread_plain(fd, to, length, offset); }

ssize_t __read_chk(int fd, void *to, size_t length, size_t room) {
    return bx_file_at(fd) && length <= room ? bx_read_plain(fd, to, length) : bx_real.__read_chk(fd, to, length, room);
}
ssize_t __pread_chk(int fd, void *to, size_t length, off_t offset, size_t room) {
    return bx_file_at(fd) && length <= room ? bx_pread_plain(fd, to, length, offset)
                                            : bx_real.__pread_chk(fd, to, length, offset, room);
}
ssize_t __pread64_chk(int fd, void *to, size_t length, off64_t offset, size_t room) {
    return bx_file_at(fd) && length <= room ? bx_pread_plain(fd, to, length, offset)
                                            : bx_real.__pread64_chk(fd, to, length, offset, room);
}

ssize_t readv(int fd, const struct iovec *parts, int count) {
    struct bx_fd *file = bx_file_at(fd);
    return file ? readv_file(fd, file, parts, count) : bx_real.readv(fd, parts, count);
}
ssize_t preadv(int fd, const struct iovec *parts, int count, off_t offset) {
    struct bx_fd *file = bx_file_at(fd);
    return file ? preadv_file(fd, file, parts, count, offset, 0) : bx_real.preadv(fd, parts, count, offset);
}
ssize_t preadv64(int fd, const struct iovec *parts, int count, off64_t offset) {
    struct bx_fd *file = bx_file_at(fd);
    return file ? preadv_file(fd, file, parts, count, offset, 0) : bx_real.preadv64(fd, parts, count, offset);
}
ssize_t preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags) {
    struct bx_fd *file = bx_file_at(fd);
    if (!file) return bx_real.preadv2(fd, parts, count, offset, flags);
    return offset == -1 ? readv_file(fd, file, parts, count) : preadv_file(fd, file, parts, count, offset, flags);
}
ssize_t preadv64v2(int fd, const struct iovec *parts, int count, off64_t offset, int flags) {
    struct bx_fd *file = bx_file_at(fd);
    if (!file) return bx_real.preadv64v2(fd, parts, count, offset, flags);
    return offset == -1 ? readv_file(fd, file, parts, count) : preadv_file(fd, file, parts, count, offset, flags);
}

// Reports absent blocks as data. Programs that the engine runs, such as `cp` in an archive_command, would skip a hole.
static off_t seek(int fd, off_t offset, int whence) {
    struct bx_fd *file = whence == SEEK_DATA || whence == SEEK_HOLE ? bx_file_at(fd) : NULL;
    if (BX_LIKELY(!file)) {
        const off_t at = bx_real.lseek(fd, offset, whence);
        if (BX_UNLIKELY(at < 0) && (file = bx_file_at(fd)) && (file->flags & BX_FD_VITAL)) bx_lose_vital("seek in");
        return at;
    }
    const off_t size = bx_size(fd);
    if (size < 0) return -1;
    if (offset < 0 || offset >= size) {
        errno = ENXIO;
        return -1;
    }
    return bx_real.lseek(fd, whence == SEEK_DATA ? offset : size, SEEK_SET);
}
off_t lseek(int fd, off_t offset, int whence) { return seek(fd, offset, whence); }
off64_t lseek64(int fd, off64_t offset, int whence) { return seek(fd, offset, whence); }

// POSIX_FADV_WILLNEED goes to the driver first. All other advice concerns only the local cache.
static int advise(int fd, off_t offset, off_t length, int advice) {
    struct bx_fd *file = bx_file_at(fd);
    if (file && advice == POSIX_FADV_WILLNEED) bx_hint(fd, file, offset, length);
    return bx_real.posix_fadvise(fd, offset, length, advice);
}
int posix_fadvise(int fd, off_t offset, off_t length, int advice) { return advise(fd, offset, length, advice); }
int posix_fadvise64(int fd, off64_t offset, off64_t length, int advice) { return advise(fd, offset, length, advice); }

// Makes [offset, offset + length) present permanently, because reads through a mapping bypass the shim.
static int hold_present(int fd, struct bx_fd *file, off_t offset, size_t length) {
    bx_pin(file);
    int present;
    BX_GUARDED_READ(fd, file, offset, length, present, 0);
    return present;
}

// A shared mapping of a read-only description can never be made writable: the kernel refuses that mprotect.
static void *map_shared(void *at, size_t length, int protection, int flags, int fd, off_t offset) {
    char link[40];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    int held = bx_real.open(link, O_RDONLY | O_CLOEXEC, 0);
    if (held < 0) return MAP_FAILED;
    void *map = bx_real.mmap64(at, length, protection, flags, held, offset);
    int error = errno;
    bx_real.close(held);
    errno = error;
    return map;
}

// A control group without huge pages, as in Kubernetes, may let the mapping succeed and raise SIGBUS at its first use.
// If the mapping fails instead, both engines use normal pages. Linux before 5.14 cannot tell.
static void *usable(void *map, size_t length, int flags) {
    if (BX_LIKELY(!(flags & MAP_HUGETLB)) || map == MAP_FAILED) return map;
    if (madvise(map, (size_t)getpagesize(), MADV_POPULATE_WRITE) == 0 || errno != EFAULT) return map;
    munmap(map, length);
    errno = ENOMEM;
    return MAP_FAILED;
}

void *mmap64(void *at, size_t length, int protection, int flags, int fd, off64_t offset) {
    struct bx_fd *file = flags & MAP_ANONYMOUS ? NULL : bx_file_at(fd);
    if (BX_LIKELY(!file)) return usable(bx_real.mmap64(at, length, protection, flags, fd, offset), length, flags);
    int sharing = flags & MAP_TYPE;
    bool shared = sharing == MAP_SHARED || sharing == MAP_SHARED_VALIDATE;
    if (shared && (protection & PROT_WRITE)) {
        bx_complain("cannot map a volume file (descriptor %d) shared and writable: writes would bypass the log", fd);
        errno = EACCES;
        return MAP_FAILED;
    }
    if (hold_present(fd, file, offset, length) != 0) return MAP_FAILED;
    if (shared) return map_shared(at, length, protection, flags, fd, offset);
    return bx_real.mmap64(at, length, protection, flags, fd, offset);
}
void *mmap(void *at, size_t length, int protection, int flags, int fd, off_t offset) {
    if (BX_LIKELY((flags & MAP_ANONYMOUS) || !bx_file_at(fd)))
        return usable(bx_real.mmap(at, length, protection, flags, fd, offset), length, flags);
    return mmap64(at, length, protection, flags, fd, offset);
}
