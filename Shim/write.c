// SPDX-License-Identifier: Apache-2.0
//
// Writing. One engine write: copy the caller's buffer once (other processes may set hint bits in it meanwhile),
// compare the copy with the old local content, reserve an entry with just the changes, write the copy, commit.
#include "exports.h"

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

// ---- One piece: at most BX_WRITE_MAX, within one aligned BX_WRITE_MAX.

struct piece {
    int fd;
    struct bx_fd *file;
    struct buffers *buffers;
    size_t length;
    off_t offset;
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
        // Never write(2): a concurrent read or seek would move the bytes away from where they are logged.
        ssize_t n = bx_real.pwrite(piece->fd, from, left, piece->offset + (off_t)done);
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

// Undoes a failed write, which the engine may repeat. False if the local file no longer matches the volume.
static bool restore(const struct piece *piece, size_t done) {
    int error = errno;
    // A mount has not read the old content, so it gets only its size back.
    const size_t before = !bx_shipping() ? 0 : done < piece->old ? done : piece->old;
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
    errno = error;
    return well;
}

// Makes the blocks that the piece covers in part present; those it covers wholly are shipped whole.
static int complete_edges(struct piece *piece) {
    const off_t end = piece->offset + (off_t)piece->length, size = piece->old_end;
    if (size < piece->offset) return bx_prepare_end(piece->fd, piece->file, size, piece->offset);
    if (bx_complete_block(piece->fd, piece->file, piece->offset) != 0) return -1;
    return end < size ? bx_complete_block(piece->fd, piece->file, end) : 0;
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
    const off_t inside = piece->old_end - piece->offset;
    piece->old = inside < 0 ? 0 : inside > (off_t)piece->length ? piece->length : (size_t)inside;
    if (BX_UNLIKELY(!bx_shipping())) {
        const size_t done = store(piece);
        if (done < piece->length) restore(piece, done);
        return done == piece->length;
    }

    find_absent(piece);
    char *old = piece->buffers->old;
    const bool readable = piece->old == 0 || bx_real.pread(piece->fd, old, piece->old, piece->offset) == (ssize_t)piece->old;
    if (BX_UNLIKELY(!readable)) {
        // A bad sector, or write-only and not ours to reopen: everything counts as changed.
        piece->buffers->ranges[piece->count++] = (bx_range){0, (uint32_t)piece->length};
    } else {
        // Beyond the end there are zeros, so only what differs from zero is shipped.
        memset(old + piece->old, 0, piece->length - piece->old);
        compare(piece);
        if (piece->count == 0 && piece->old == piece->length) return true; // nothing changes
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

// A full disk is no exception for a vital file: MariaDB waits for room, but gives up if the statement is killed.
static ssize_t failure(const struct bx_fd *file) {
    if (file->flags & BX_FD_VITAL) bx_lose_vital("write");
    return -1;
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
        return failure(file);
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
        struct piece piece = {.fd = fd, .file = file, .buffers = buffers, .offset = offset + (off_t)done};
        uint64_t room = BX_WRITE_MAX - (uint64_t)piece.offset % BX_WRITE_MAX;
        piece.length = total - done < room ? total - done : room;
        piece.awaited = is_log && done + piece.length == total;
        struct bx_lock_set set;
        piece.old_end = bx_lock_range(&set, fd, file, piece.offset, piece.offset + (off_t)piece.length);
        // Until now, another thread could move the end of the file or the descriptor's offset.
        const off_t at = append ? piece.old_end : positioned ? piece.offset : lseek(fd, 0, SEEK_CUR);
        offset += at - piece.offset;
        well = piece.old_end >= 0 && at >= 0;
        if (well && at == piece.offset) {
            while (parts->iov_len == skip) parts++, skip = 0;
            gather(buffers->copy, piece.length, &parts, &skip);
            bx_note_use(file, piece.offset);
            well = write_piece(&piece);
            // If the offset stays, the next write lands on this piece, which must then not count. An append does not.
            if (well && !positioned) well = lseek(fd, at + (off_t)piece.length, SEEK_SET) >= 0 || append;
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
    if (done == 0) return failure(file);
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

ssize_t bx_pwrite_plain(int fd, const void *from, size_t length, off_t offset) {
    struct bx_fd *file = bx_file_at(fd);
    if (BX_LIKELY(!file)) return bx_real.pwrite(fd, from, length, offset);
    struct iovec part = {(void *)from, length};
    return write_file(fd, file, &part, 1, offset, true);
}

ssize_t write(int fd, const void *from, size_t length) { return bx_write_plain(fd, from, length); }
ssize_t pwrite(int fd, const void *from, size_t length, off_t offset) { return bx_pwrite_plain(fd, from, length, offset); }
ssize_t pwrite64(int fd, const void *from, size_t length, off64_t offset) { return bx_pwrite_plain(fd, from, length, offset); }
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
