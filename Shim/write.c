// SPDX-License-Identifier: Apache-2.0
//
// Writing. One engine write: copy the caller's buffer once (other processes may set hint bits in it meanwhile),
// compare the copy with the old local content, reserve an entry with just the changes, write the copy, commit.
#include "exports.h"

#include <linux/falloc.h>
#include <pthread.h>
#include <string.h>

// ---- Buffers, one set per thread. A signal handler that writes during its thread's write gets its own set.

struct buffers {
    char copy[BX_WRITE_MAX];
    char old[BX_WRITE_MAX];
    bx_range ranges[BX_MAX_RANGES];
};

static BX_THREAD struct buffers *own_buffers;
static BX_THREAD bool buffers_busy;
static pthread_key_t buffers_key;
static bool have_key;

static void free_buffers(void *buffers) {
    own_buffers = NULL;
    munmap(buffers, sizeof(struct buffers));
}

__attribute__((constructor(102))) static void make_key(void) { have_key = pthread_key_create(&buffers_key, free_buffers) == 0; }

static struct buffers *borrow_buffers(void) {
    if (BX_LIKELY(own_buffers && !buffers_busy)) {
        buffers_busy = true;
        return own_buffers;
    }
    void *made = bx_real.mmap(NULL, sizeof(struct buffers), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (made == MAP_FAILED) return NULL;
    if (!own_buffers && have_key) {
        own_buffers = made;
        buffers_busy = true;
        pthread_setspecific(buffers_key, made);
    }
    return made;
}

static void return_buffers(struct buffers *buffers) {
    if (buffers == own_buffers) buffers_busy = false;
    else munmap(buffers, sizeof *buffers);
}

// Makes the block present that `at` cuts in two, if any. The caller holds its range lock.
static int complete_block(int fd, struct bx_fd *file, off_t at) {
    return bx_make_present(fd, file, at - at % BX_BLOCK, (uint64_t)at % BX_BLOCK, true);
}

// ---- The end of a file. It moves only under the range lock of the chunk that it is in.

// Call before the end moves from `old` to `size`, with the range between them locked.
static int prepare_end(int fd, struct bx_fd *file, off_t old, off_t size) {
    if (complete_block(fd, file, old < size ? old : size) != 0) return -1;
    // A process that was killed during a truncation may have left bits beyond the end.
    bx_mark_present(file, old, size);
    return 0;
}

// Locks [from, to), starting earlier if the file ends before it. Returns the size, or -1; the caller unlocks either way.
static off_t lock_range(struct bx_lock_set *set, int fd, const struct bx_fd *file, off_t from, off_t to) {
    for (;;) {
        bx_lock_span(set, file->inode, (uint64_t)from, (uint64_t)to);
        const off_t size = bx_size(fd);
        if (size < 0 || size >= from) return size;
        bx_unlock_span(set);
        from = size;
    }
}

// Like `lock_range`, for everything between the end of the file and `size`.
static off_t lock_end(struct bx_lock_set *set, int fd, const struct bx_fd *file, off_t size) {
    for (off_t last = size;;) {
        const off_t old = lock_range(set, fd, file, size, last + 1);
        if (old <= last) return old;
        bx_unlock_span(set);
        last = old;
    }
}

// ---- One piece: at most BX_WRITE_MAX, within one aligned BX_WRITE_MAX.

struct piece {
    int fd;
    struct bx_fd *file;
    struct buffers *buffers;
    size_t length;
    off_t offset;
    bool positioned; // pwrite rather than write
    bool awaited;    // a sync is likely to follow
    size_t old;      // number of bytes before the old end of the file
    off_t old_end;   // the old end of the file
    size_t count;    // number of ranges
    uint32_t absent; // a bit for each absent block of the aligned BX_WRITE_MAX
};
_Static_assert(BX_WRITE_MAX / BX_BLOCK == 32, "a piece has one bit for each block");

// Writes it all, or sets errno and returns how much was written.
static size_t store(const struct piece *piece) {
    size_t done = 0;
    while (done < piece->length) {
        const char *from = piece->buffers->copy + done;
        size_t left = piece->length - done;
        ssize_t n = piece->positioned ? bx_real.pwrite(piece->fd, from, left, piece->offset + (off_t)done)
                                      : bx_real.write(piece->fd, from, left);
        if (n < 0 && errno == EINTR) continue;
        if (n <= 0) {
            if (n == 0) errno = ENOSPC;
            break;
        }
        done += (size_t)n;
    }
    if (BX_LIKELY(done == piece->length)) bx_mark_present(piece->file, piece->offset, piece->offset + (off_t)done);
    return done;
}

// Where the block that holds the piece's byte `at` ends in the piece, or `limit` if that comes first.
static size_t block_end(const struct piece *piece, size_t at, size_t limit) {
    const size_t end = at + BX_BLOCK - ((size_t)piece->offset + at) % BX_BLOCK;
    return end < limit ? end : limit;
}

static void find_absent(struct piece *piece) {
    const uint64_t from = (uint64_t)piece->offset;
    for (uint64_t chunk = bx_chunk_start(from); chunk < from + piece->length; chunk += BX_FETCH_BYTES) {
        const int absent = bx_absent(piece->fd, piece->file, (off_t)chunk);
        if (absent == BX_REST_PRESENT) return;
        piece->absent |= (uint32_t)absent << chunk % BX_WRITE_MAX / BX_BLOCK;
    }
}

static bool is_absent(const struct piece *piece, size_t at) {
    return piece->absent >> ((uint64_t)piece->offset + at) % BX_WRITE_MAX / BX_BLOCK & 1;
}

// Restores the old content after a failed write. False if the local file no longer matches the volume.
static bool restore(const struct piece *piece, size_t done) {
    int error = errno;
    const size_t before = done < piece->old ? done : piece->old;
    bool well = true;
    // An append has no old content, so the offsets are honoured.
    for (size_t at = 0, end; at < before && well; at = end) {
        end = block_end(piece, at, before);
        well = is_absent(piece, at) ||
               bx_write_all(bx_real.pwrite, piece->fd, piece->buffers->old + at, end - at, piece->offset + (off_t)at);
    }
    if (done > piece->old && bx_size(piece->fd) == piece->offset + (off_t)done)
        well = bx_real.ftruncate(piece->fd, piece->old_end) == 0 && well;
    else if (done > piece->old)
        well = false;
    if (!piece->positioned) lseek(piece->fd, piece->offset, SEEK_SET);
    errno = error;
    return well;
}

// Makes the blocks that the piece covers in part present; those it covers wholly are shipped whole.
static int complete_edges(struct piece *piece) {
    const off_t end = piece->offset + (off_t)piece->length, size = piece->old_end;
    if (size < piece->offset) return prepare_end(piece->fd, piece->file, size, piece->offset);
    if (complete_block(piece->fd, piece->file, piece->offset) != 0) return -1;
    return end < size ? complete_block(piece->fd, piece->file, end) : 0;
}

// Finds the changed ranges. The old content of an absent block is unknown, so all of it counts as changed.
static void compare(struct piece *piece) {
    const char *copy = piece->buffers->copy, *old = piece->buffers->old;
    bx_range *ranges = piece->buffers->ranges;
    size_t compared = 0;
    for (size_t at = 0, end; at < piece->old && piece->absent != 0; at = end) {
        end = block_end(piece, at, piece->length);
        if (!is_absent(piece, at)) continue;
        size_t count = bx_diff(copy, old, compared, at, ranges, piece->count);
        if (count == 0 || ranges[count - 1].at + ranges[count - 1].length < at) ranges[count++] = (bx_range){(uint32_t)at, 0};
        ranges[count - 1].length = (uint32_t)end - ranges[count - 1].at;
        piece->count = count;
        compared = end;
    }
    piece->count = bx_diff(copy, old, compared, piece->length, ranges, piece->count);
}

// Reserves and publishes the piece's entry. NULL with errno on failure.
static bx_entry *describe(const struct piece *piece) {
    const bx_range *ranges = piece->buffers->ranges;
    bool grows = piece->old < piece->length;
    if (grows && piece->count == 0) {
        bx_entry *entry = bx_reserve(BX_OP_ZERO, 0);
        if (!entry) return NULL;
        entry->file = piece->file->id;
        entry->offset = (uint64_t)piece->offset + piece->old;
        entry->length = piece->length - piece->old;
        bx_publish(entry);
        return entry;
    }
    size_t data = 0;
    for (size_t i = 0; i < piece->count; i++) data += ranges[i].length;
    size_t table = piece->count * sizeof(bx_range);
    bx_entry *entry = bx_reserve(BX_OP_WRITE, (uint32_t)(table + data));
    if (!entry) return NULL;
    entry->file = piece->file->id;
    entry->offset = (uint64_t)piece->offset;
    entry->length = piece->length;
    entry->ranges = (uint32_t)piece->count;
    entry->file_size = grows ? (uint64_t)piece->offset + piece->length : 0;
    char *body = (char *)(entry + 1);
    memcpy(body, ranges, table);
    body += table;
    for (size_t i = 0; i < piece->count; i++) {
        memcpy(body, piece->buffers->copy + ranges[i].at, ranges[i].length);
        body += ranges[i].length;
    }
    bx_publish(entry);
    bx_count(shipped_bytes, data);
    return entry;
}

// True, or false with errno.
static bool write_piece(struct piece *piece) {
    if (BX_UNLIKELY(bx_failed())) {
        errno = EIO;
        return false;
    }
    if (complete_edges(piece) != 0) return false;
    if (BX_UNLIKELY(!bx_shipping())) return store(piece) == piece->length;

    find_absent(piece);
    char *old = piece->buffers->old;
    const off_t inside = piece->old_end - piece->offset;
    piece->old = inside < 0 ? 0 : inside > (off_t)piece->length ? piece->length : (size_t)inside;
    const bool readable = piece->old == 0 || bx_real.pread(piece->fd, old, piece->old, piece->offset) == (ssize_t)piece->old;
    if (BX_UNLIKELY(!readable)) {
        // A bad sector, or write-only and not ours to reopen: everything counts as changed.
        piece->buffers->ranges[piece->count++] = (bx_range){0, (uint32_t)piece->length};
    } else {
        // Beyond the end there are zeros, so only what differs from zero is shipped.
        memset(old + piece->old, 0, piece->length - piece->old);
        compare(piece);
        if (piece->count == 0 && piece->old == piece->length) // nothing changes
            return piece->positioned || lseek(piece->fd, (off_t)piece->length, SEEK_CUR) >= 0;
    }
    bx_entry *entry = describe(piece);
    if (!entry) return false;
    if (piece->awaited) bx_expect_wait();
    size_t done = store(piece);
    if (BX_LIKELY(done == piece->length)) {
        bx_finish(entry, BX_COMMITTED);
        return true;
    }
    int error = errno;
    if (done > 0 && (!readable || !restore(piece, done))) {
        bx_complain("cannot undo a failed write (descriptor %d); the volume no longer accepts writes", piece->fd);
        bx_fail_volume();
    }
    bx_finish(entry, BX_ABANDONED);
    errno = error;
    return false;
}

static void gather(char *to, size_t length, const struct iovec **part, size_t *skip) {
    while (length > 0) {
        size_t n = (*part)->iov_len - *skip;
        if (n > length) n = length;
        memcpy(to, (const char *)(*part)->iov_base + *skip, n);
        to += n;
        length -= n;
        *skip += n;
        if (*skip == (*part)->iov_len) {
            ++*part;
            *skip = 0;
        }
    }
}

// Back-pressure from a nearly full disk. The pause is bounded, because the driver may be waiting for storage.
static void yield_to_eviction(void) {
    for (int round = 0; round < 10; round++) {
        const uint64_t most = bx_load(&bx.ring->write_bytes_max);
        if (BX_LIKELY(most == 0 || bx_load(&bx.ring->write_bytes) <= most)) return;
        usleep(1000);
    }
}

static ssize_t write_file(int fd, struct bx_fd *file, const struct iovec *parts, int count, off_t offset, bool positioned) {
    uint64_t total = 0;
    for (int i = 0; i < count; i++) total += parts[i].iov_len;
    if (!(file->flags & BX_FD_WRITABLE)) errno = EBADF;
    else if (count < 0 || count > 1024 || total > INT64_MAX || (positioned && offset < 0)) errno = EINVAL;
    else if (total == 0) return 0;
    else goto valid;
    return -1;
valid:;
    struct buffers *buffers = borrow_buffers();
    if (!buffers) {
        errno = ENOMEM;
        return -1;
    }
    const bool append = file->flags & BX_FD_APPEND;
    uint64_t done = 0;
    bool well = true;
    int saved = errno;
    yield_to_eviction();
    if (append) {
        // Keeps other appends from coming between the pieces.
        bx_lock_names();
        offset = bx_size(fd);
    } else if (!positioned) {
        offset = lseek(fd, 0, SEEK_CUR);
    }
    well = offset >= 0 && (uint64_t)offset + total <= BX_FILE_MAX;
    if (BX_UNLIKELY(!well) && offset >= 0) errno = EFBIG;
    size_t skip = 0;
    // A file that was synced after its last write is treated as a log: expect a sync after this write too.
    const bool is_log = __atomic_exchange_n(&file->synced, false, __ATOMIC_RELAXED) || file->flags & BX_FD_SYNC;
    while (well && done < total) {
        struct piece piece = {.fd = fd, .file = file, .buffers = buffers, .offset = offset + (off_t)done, .positioned = positioned};
        uint64_t room = BX_WRITE_MAX - (uint64_t)piece.offset % BX_WRITE_MAX;
        piece.length = total - done < room ? total - done : room;
        piece.awaited = is_log && done + piece.length == total;
        struct bx_lock_set set;
        piece.old_end = lock_range(&set, fd, file, piece.offset, piece.offset + (off_t)piece.length);
        // Until now, another thread could move the end of the file or the descriptor's offset.
        const off_t at = append ? piece.old_end : positioned ? piece.offset : lseek(fd, 0, SEEK_CUR);
        offset += at - piece.offset;
        well = piece.old_end >= 0 && at >= 0;
        if (well && at == piece.offset) {
            while (parts->iov_len == skip) parts++, skip = 0;
            gather(buffers->copy, piece.length, &parts, &skip);
            bx_note_use(file, piece.offset);
            well = write_piece(&piece);
            if (well) done += piece.length;
        }
        int error = errno;
        bx_unlock_span(&set);
        errno = error;
    }
    int error = errno;
    if (append) bx_unlock_names();
    return_buffers(buffers);
    errno = error;
    if (done == 0) return -1;
    bx_count(writes, 1);
    bx_count(write_bytes, done);
    if ((file->flags & BX_FD_SYNC) && bx_wait_durable() != 0) return -1;
    errno = saved;
    return (ssize_t)done;
}

ssize_t bx_write_plain(int fd, const void *from, size_t length) {
    struct bx_fd *file = bx_file_at(fd);
    if (BX_LIKELY(!file)) return bx_real.write(fd, from, length);
    struct iovec part = {(void *)from, length};
    return write_file(fd, file, &part, 1, 0, false);
}

static ssize_t pwrite_plain(int fd, const void *from, size_t length, off_t offset) {
    struct bx_fd *file = bx_file_at(fd);
    if (BX_LIKELY(!file)) return bx_real.pwrite(fd, from, length, offset);
    struct iovec part = {(void *)from, length};
    return write_file(fd, file, &part, 1, offset, true);
}

ssize_t write(int fd, const void *from, size_t length) { return bx_write_plain(fd, from, length); }
ssize_t pwrite(int fd, const void *from, size_t length, off_t offset) { return pwrite_plain(fd, from, length, offset); }
ssize_t pwrite64(int fd, const void *from, size_t length, off64_t offset) { return pwrite_plain(fd, from, length, offset); }
ssize_t writev(int fd, const struct iovec *parts, int count) {
    struct bx_fd *file = bx_file_at(fd);
    return file ? write_file(fd, file, parts, count, 0, false) : bx_real.writev(fd, parts, count);
}
ssize_t pwritev(int fd, const struct iovec *parts, int count, off_t offset) {
    struct bx_fd *file = bx_file_at(fd);
    return file ? write_file(fd, file, parts, count, offset, true) : bx_real.pwritev(fd, parts, count, offset);
}
ssize_t pwritev64(int fd, const struct iovec *parts, int count, off64_t offset) {
    struct bx_fd *file = bx_file_at(fd);
    return file ? write_file(fd, file, parts, count, offset, true) : bx_real.pwritev64(fd, parts, count, offset);
}

static ssize_t flagged_write(int fd, struct bx_fd *file, const struct iovec *parts, int count, off_t offset, int flags) {
    if (flags & ~(RWF_HIPRI | RWF_DSYNC | RWF_SYNC)) { // RWF_APPEND, RWF_NOWAIT and future flags
        errno = EOPNOTSUPP;
        return -1;
    }
    ssize_t n = write_file(fd, file, parts, count, offset, offset != -1);
    if (n > 0 && (flags & (RWF_DSYNC | RWF_SYNC)) && bx_wait_durable() != 0) return -1;
    return n;
}
ssize_t pwritev2(int fd, const struct iovec *parts, int count, off_t offset, int flags) {
    struct bx_fd *file = bx_file_at(fd);
    return file ? flagged_write(fd, file, parts, count, offset, flags) : bx_real.pwritev2(fd, parts, count, offset, flags);
}
ssize_t pwritev64v2(int fd, const struct iovec *parts, int count, off64_t offset, int flags) {
    struct bx_fd *file = bx_file_at(fd);
    return file ? flagged_write(fd, file, parts, count, offset, flags) : bx_real.pwritev64v2(fd, parts, count, offset, flags);
}

// ---- Import.

int bx_ship_content(int fd, uint64_t id, uint64_t size) {
    struct buffers *buffers = borrow_buffers();
    if (!buffers) return -1;
    struct bx_fd file = {.id = id};
    int status = 0;
    memset(buffers->old, 0, sizeof buffers->old);
    for (uint64_t at = 0; at < size;) {
        struct piece piece = {.fd = fd, .file = &file, .buffers = buffers, .offset = (off_t)at};
        size_t want = size - at < BX_WRITE_MAX ? size - at : BX_WRITE_MAX;
        ssize_t n = bx_real.pread(fd, buffers->copy, want, (off_t)at);
        if (n <= 0) {
            if (n == 0) errno = EIO; // the file was truncated concurrently
            status = -1;
            break;
        }
        piece.length = (size_t)n;
        piece.count = bx_diff(buffers->copy, buffers->old, 0, piece.length, buffers->ranges, 0);
        bx_entry *entry = describe(&piece);
        if (!entry) {
            status = -1;
            break;
        }
        bx_finish(entry, BX_COMMITTED);
        at += (uint64_t)n;
    }
    return_buffers(buffers);
    return status;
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
    const off_t old = may_shrink ? lock_end(&set, fd, file, size) : lock_range(&set, fd, file, size, size + 1);
    if (old < 0 || bx_failed()) {
        errno = EIO;
    } else if (size == old || (size < old && !may_shrink)) {
        status = 0;
    } else if (prepare_end(fd, file, old, size) == 0 && (!bx_shipping() || (entry = bx_reserve(BX_OP_SIZE, 0)))) {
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

int bx_set_size(int fd, struct bx_fd *file, off_t size) { return resize(fd, file, size, true); }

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
    const off_t size = lock_range(&set, fd, file, offset, end);
    if (size < 0) goto out;
    off_t inside = end < size ? end : size;
    const bool grows = !keep_size && end > size;
    if (complete_block(fd, file, offset) != 0) goto out;
    if ((grows ? prepare_end(fd, file, size, end) : complete_block(fd, file, inside)) != 0) goto out;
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

// ---- Copies inside the kernel become a read and a write.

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
        ssize_t put = to_offset ? pwrite_plain(to, buffer, (size_t)n, *to_offset) : bx_write_plain(to, buffer, (size_t)n);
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
