// SPDX-License-Identifier: Apache-2.0
//
// Changing a file's size or zeroing a range, and the rules for the end of a file that writes follow too.
#include "exports.h"

#include <linux/falloc.h>

// Avoids fstat, which also queries the timestamps. The kernel then gives the file's next write a fine-grained
// timestamp, and later writes to any file get one at least as new. Every journal append therefore changed the journal's
// timestamp and had to write the inode as well as the data.
off_t bx_size(int fd) {
    struct statx found;
    return statx(fd, "", AT_EMPTY_PATH, STATX_SIZE, &found) == 0 ? (off_t)found.stx_size : -1;
}

// Makes the block present that `at` cuts in two, if any. The caller holds its range lock.
int bx_complete_block(int fd, struct bx_fd *file, off_t at) {
    return bx_make_present(fd, file, at - at % BX_BLOCK, (uint64_t)at % BX_BLOCK, true);
}

// ---- The end of a file. It moves only under the range lock of the chunk that it is in.

// Call before the end moves from `old` to `size`, with the range between them locked.
int bx_prepare_end(int fd, struct bx_fd *file, off_t old, off_t size) {
    if (bx_complete_block(fd, file, old < size ? old : size) != 0) return -1;
    // A process that was killed during a truncation may have left bits beyond the end.
    bx_mark_present(file, old, size);
    return 0;
}

// Locks [from, to), starting earlier if the file ends before it. Returns the size, or -1; the caller unlocks either way.
off_t bx_lock_range(struct bx_lock_set *set, int fd, const struct bx_fd *file, off_t from, off_t to) {
    for (;;) {
        bx_lock_span(set, file->inode, (uint64_t)from, (uint64_t)to);
        const off_t size = bx_size(fd);
        if (size < 0 || size >= from) return size;
        bx_unlock_span(set);
        from = size;
    }
}

// Like `bx_lock_range`, for everything between the end of the file and `size`.
static off_t lock_end(struct bx_lock_set *set, int fd, const struct bx_fd *file, off_t size) {
    for (off_t last = size;;) {
        const off_t old = bx_lock_range(set, fd, file, size, last + 1);
        if (old <= last) return old;
        bx_unlock_span(set);
        last = old;
    }
}

// ---- Size.

static int resize(int fd, struct bx_fd *file, off_t size, bool may_shrink) {
    struct bx_lock_set set;
    bx_entry *entry = NULL;
    int status = -1;
    if (!(file->flags & BX_FD_WRITABLE) || size < 0) {
        errno = EINVAL;
        return -1;
    }
    if ((uint64_t)size > BX_FILE_MAX) {
        errno = EFBIG;
        return -1;
    }
    // Filling a truncated chunk would extend the file again.
    const off_t old = may_shrink ? lock_end(&set, fd, file, size) : bx_lock_range(&set, fd, file, size, size + 1);
    if (old < 0 || bx_failed()) {
        errno = EIO;
    } else if (size == old || (size < old && !may_shrink)) {
        status = 0;
    } else if (bx_prepare_end(fd, file, old, size) == 0 && (!bx_shipping() || (entry = bx_reserve(BX_OP_SIZE, 0)))) {
        if (entry) {
            entry->file = file->id;
            entry->offset = (uint64_t)size;
            bx_publish(entry);
        }
        status = bx_real.ftruncate(fd, size);
        if (status == 0) bx_mark_present(file, size, old);
        int error = errno;
        bx_finish(entry, status == 0 ? BX_COMMITTED : BX_ABANDONED);
        errno = error;
    }
    int error = errno;
    bx_unlock_span(&set);
    errno = error;
    return status;
}

// About how much of the cache one step of a truncation frees.
#define SHRINK_BYTES (8 << 20)

// The size after the next step towards `size`: whole extents, and so whole pages of any engine. Holes cost nothing, so
// a sparse file shrinks in longer steps.
static off_t next_size(int fd, off_t size) {
    struct statx found;
    if (size < 0 || statx(fd, "", AT_EMPTY_PATH, STATX_SIZE | STATX_BLOCKS, &found) != 0) return size;
    const uint64_t steps = found.stx_blocks * 512 / SHRINK_BYTES;
    if (steps < 2) return size;
    const off_t next = (off_t)((found.stx_size - found.stx_size / steps) / BX_EXTENT_BYTES * BX_EXTENT_BYTES);
    return next > size && (uint64_t)next < found.stx_size ? next : size;
}

// Freeing a GiB takes the kernel up to half a second, and no later entry can become durable meanwhile. So a long file
// shrinks in steps, between which commits go on. A crash may leave it at any of those sizes.
int bx_set_size(int fd, struct bx_fd *file, off_t size) {
    for (;;) {
        const off_t next = next_size(fd, size);
        if (resize(fd, file, next, true) != 0) return -1;
        if (next == size) return 0;
    }
}

static int truncate_descriptor(int fd, off_t size) {
    struct bx_fd *file = bx_file_at(fd);
    if (!file) return bx_real.ftruncate(fd, size);
    int status = bx_set_size(fd, file, size);
    if (status == 0 && (file->flags & BX_FD_SYNC)) return bx_wait_durable();
    return status;
}

static int truncate_path(const char *path, off_t size) {
    struct bx_place place;
    if (!bx_active()) return bx_real.truncate(path, size);
    if (bx_place_following(AT_FDCWD, path, &place) != 0) return -1;
    if (place.where != BX_VOLUME) return bx_real.truncate(path, size);
    int fd = bx_open_any(AT_FDCWD, path, O_RDWR | O_CLOEXEC, 0);
    if (fd < 0) return -1;
    int status = truncate_descriptor(fd, size), error = errno;
    bx_close_descriptor(fd);
    errno = error;
    return status;
}

int ftruncate(int fd, off_t length) { return truncate_descriptor(fd, length); }
int ftruncate64(int fd, off64_t length) { return truncate_descriptor(fd, length); }
int truncate(const char *path, off_t length) { return truncate_path(path, length); }
int truncate64(const char *path, off64_t length) { return truncate_path(path, length); }

// ---- Allocation.

static bool write_zeros(int fd, struct bx_fd *file, off_t from, off_t to) {
    static const char zeros[65536];
    if ((fd = bx_writing_descriptor(fd, file)) < 0) return false;
    for (; from < to; from += sizeof zeros) {
        const size_t length = to - from < (off_t)sizeof zeros ? (size_t)(to - from) : sizeof zeros;
        if (!bx_write_all(bx_real.pwrite, fd, zeros, length, from)) return false;
    }
    return true;
}

// Zeroes [offset, offset + length). Locally that is a punched hole, if the file system supports them.
static int zero_range(int fd, struct bx_fd *file, off_t offset, off_t length, bool keep_size) {
    struct bx_lock_set set;
    bx_entry *entry = NULL;
    int status = -1;
    off_t end = offset + length;
    if (bx_failed()) {
        errno = EIO;
        return -1;
    }
    const off_t size = bx_lock_range(&set, fd, file, offset, end);
    if (size < 0) goto out;
    off_t inside = end < size ? end : size;
    const bool grows = !keep_size && end > size;
    if (bx_complete_block(fd, file, offset) != 0) goto out;
    if ((grows ? bx_prepare_end(fd, file, size, end) : bx_complete_block(fd, file, inside)) != 0) goto out;
    if (bx_shipping()) {
        if (!(entry = bx_reserve(BX_OP_ZERO, 0))) goto out;
        entry->file = file->id;
        entry->offset = (uint64_t)offset;
        entry->length = (uint64_t)length;
        entry->flags = keep_size ? BX_KEEP_SIZE : 0;
        bx_publish(entry);
    }
    bool well = true, touched = false;
    if (offset < inside) {
        if (bx_real.fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, inside - offset) != 0)
            well = write_zeros(fd, file, offset, inside);
        if (well) bx_mark_present(file, offset, inside);
        touched = true;
    }
    if (well && grows) well = bx_real.ftruncate(fd, end) == 0;
    int error = errno;
    if (!well && touched) {
        bx_complain("zeroing a range failed partway; the volume no longer accepts writes");
        bx_fail_volume();
    }
    bx_finish(entry, well ? BX_COMMITTED : BX_ABANDONED);
    errno = error;
    status = well ? 0 : -1;
out:;
    int last = errno;
    bx_unlock_span(&set);
    errno = last;
    return status;
}

static int allocate(int fd, struct bx_fd *file, int mode, off_t offset, off_t length) {
    if (offset < 0 || length <= 0) {
        errno = EINVAL;
        return -1;
    }
    if (!(file->flags & BX_FD_WRITABLE)) {
        errno = EBADF;
        return -1;
    }
    if ((uint64_t)offset + (uint64_t)length > BX_FILE_MAX) {
        errno = EFBIG;
        return -1;
    }
    int status;
    switch (mode) {
    case 0:
        // Room in the local cache is not worth reserving.
        status = resize(fd, file, offset + length, false);
        break;
    case FALLOC_FL_KEEP_SIZE:
        return 0;
    case FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE:
        status = zero_range(fd, file, offset, length, true);
        break;
    case FALLOC_FL_ZERO_RANGE:
    case FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE:
        status = zero_range(fd, file, offset, length, mode & FALLOC_FL_KEEP_SIZE);
        break;
    default:
        errno = EOPNOTSUPP;
        return -1;
    }
    if (status == 0 && (file->flags & BX_FD_SYNC)) return bx_wait_durable();
    return status;
}

int fallocate(int fd, int mode, off_t offset, off_t length) {
    struct bx_fd *file = bx_file_at(fd);
    return file ? allocate(fd, file, mode, offset, length) : bx_real.fallocate(fd, mode, offset, length);
}
int fallocate64(int fd, int mode, off64_t offset, off64_t length) {
    struct bx_fd *file = bx_file_at(fd);
    return file ? allocate(fd, file, mode, offset, length) : bx_real.fallocate64(fd, mode, offset, length);
}
// These two return the error and leave errno alone.
static int allocate_returning(int fd, struct bx_fd *file, off_t offset, off_t length) {
    int saved = errno;
    int error = allocate(fd, file, 0, offset, length) == 0 ? 0 : errno;
    errno = saved;
    return error;
}
int posix_fallocate(int fd, off_t offset, off_t length) {
    struct bx_fd *file = bx_file_at(fd);
    return file ? allocate_returning(fd, file, offset, length) : bx_real.posix_fallocate(fd, offset, length);
}
int posix_fallocate64(int fd, off64_t offset, off64_t length) {
    struct bx_fd *file = bx_file_at(fd);
    return file ? allocate_returning(fd, file, offset, length) : bx_real.posix_fallocate64(fd, offset, length);
}
