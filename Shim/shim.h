// SPDX-License-Identifier: Apache-2.0
//
// What the parts of the shim share: its one state, the descriptor table, and the functions each part offers.
#ifndef BOREALIS_SHIM_H
#define BOREALIS_SHIM_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <sys/uio.h>

#include "borealis_absent.h"
#include "borealis_ring.h"

#define BX_LIKELY(x) __builtin_expect(!!(x), 1)
#define BX_UNLIKELY(x) __builtin_expect(!!(x), 0)
#define BX_EXPORT __attribute__((visibility("default")))
// Initial-exec is safe because a preloaded library is loaded at start-up, and it spares a call for each access.
#define BX_THREAD __thread __attribute__((tls_model("initial-exec")))

// Not just acquire: on ARM, such a load may pass the update that announces a waiter or a pin.
#define bx_load(p) __atomic_load_n((p), __ATOMIC_SEQ_CST)
#define bx_store(p, v) __atomic_store_n((p), (v), __ATOMIC_RELEASE)
#define bx_count(field, n) __atomic_fetch_add(&bx.ring->field, (n), __ATOMIC_RELAXED)

// A CPU hint for spin loops.
static inline void bx_pause(void) {
#if defined(__x86_64__)
    __builtin_ia32_pause();
#endif
}

// ---- The real calls (real.c). Every member is callable at any time: before start-up it looks the call up first.

struct bx_real_calls {
#define BX_CALL(result, name, parameters, arguments, number) result(*name) parameters;
#define BX_CALL_VARIADIC(result, name, declared, parameters, arguments, number) result(*name) parameters;
#include "intercept.def"
#undef BX_CALL
#undef BX_CALL_VARIADIC
};
extern struct bx_real_calls bx_real;
void bx_find_real_calls(void);

// ---- The state (start.c).

#define BX_PATTERNS 64

struct bx_state {
    int ready;   // 0 not yet, 1 being initialised, 2 done
    bool active; // BOREALIS_RING was set
    bool no_openat2;
    bool is_engine; // this process, or one that it was forked from, has listened for clients
    bool has_served; // atomic: this process has read from a client. Other sockets, such as those of NSS, do not count.
    uint32_t pid;
    bx_ring *ring;
    uint8_t *usage;
    bx_file *files;
    bx_maps maps;
    bx_fetch *fetches;
    char *fetch_data;
    char *log;
    char root[4096];
    size_t root_length;
    dev_t root_device;
    char cwd[4096];
    char pattern_text[4096];
    const char *patterns[BX_PATTERNS];
    int pattern_count;
    char synced_name[256]; // files of this name are opened as if with O_SYNC, because the engine does not sync them
    char refused_path[256]; // a path in the volume at which open creates no file
    char vital_pattern[256]; // paths in the volume: see vital.c
};
extern struct bx_state bx;

void bx_start(void);
static inline bool bx_active(void) {
    if (BX_UNLIKELY(__atomic_load_n(&bx.ready, __ATOMIC_ACQUIRE) != 2)) bx_start();
    return bx.active;
}
// gettid, cached after the first call.
uint32_t bx_thread_id(void);
// One line on stderr, without stdio and without touching errno.
void bx_complain(const char *format, ...) __attribute__((format(printf, 1, 2)));

// ---- Paths (paths.c).

enum bx_where { BX_OUTSIDE, BX_LOCAL, BX_VOLUME };

struct bx_place {
    enum bx_where where;
    char path[4096];      // absolute and normalised
    const char *relative; // within path; "" is the root itself; valid unless outside
};

bool bx_pattern_matches(const char *pattern, const char *text, size_t length);
bool bx_is_utf8(const char *text);
// Writes `path`, taken relative to the absolute `base`, without ".", ".." and double slashes. False: too long.
bool bx_normalise(const char *base, const char *path, char *to, size_t room);
void bx_classify(struct bx_place *place);
// By text alone.
int bx_place_lexically(int dir, const char *path, struct bx_place *place);
// With symbolic links in the parent resolved; the last component is taken as it is.
int bx_place_exactly(int dir, const char *path, struct bx_place *place);
// Like bx_place_exactly, but follows a symbolic link in the last component too.
int bx_place_following(int dir, const char *path, struct bx_place *place);
void bx_note_directory_change(void);
int bx_path_of_descriptor(int fd, char *to, size_t room);
// Whether the last error is not the arguments' fault. It then says nothing about the file.
bool bx_is_transient(void);

// ---- Descriptors (descriptors.c, open.c).

enum bx_kind { BX_KIND_NONE = 0, BX_KIND_FILE = 1, BX_KIND_DIRECTORY = 2, BX_KIND_PRIVATE = 3, BX_KIND_CLIENT = 4 };
enum { BX_FD_APPEND = 1, BX_FD_SYNC = 2, BX_FD_WRITABLE = 4, BX_FD_VITAL = 8 };

#define BX_DESCRIPTORS 65536

// When a thread next checks its client's CPU (follow.c), counted in requests.
struct bx_following {
    uint16_t interval, left;
};

// A client's request pattern so far (receive.c).
struct bx_client {
    bool is_prompt;
    bool never_blocked;     // while prompt: the engine had set O_NONBLOCK on the socket
    bool is_awaited;        // the last look found nothing
    uint8_t doubt;          // consecutive times that it was misclassified as prompt
    uint16_t streak;        // consecutive timely requests since the last state change
    uint32_t awaited_since; // milliseconds of a monotonic clock
    struct bx_following following;
};

struct bx_fd {
    uint8_t kind;
    uint8_t flags;
    bool synced;        // atomic: the last operation other than a read was a sync
    uint8_t streak;     // atomic: how steadily chunks are read in ascending order, capped at the read-ahead
    int32_t private_fd; // companion descriptor plus one, closed with this one: a separate description for storing
                        // fetched blocks, or a client's knock; for BX_KIND_PRIVATE, the owner plus one
    uint32_t slot;      // in the file table
    uint32_t last_chunk; // atomic: the chunk read last, if blocks may be absent
    uint32_t last_extent; // atomic: the extent used last, plus one
    union {
        struct {
            uint64_t inode;
            uint64_t id;
        };
        struct bx_client client; // for BX_KIND_CLIENT; initially zero
    };
};
_Static_assert(sizeof(struct bx_client) <= 2 * sizeof(uint64_t), "clearing inode and id must clear all of client");
extern struct bx_fd bx_fds[BX_DESCRIPTORS];

static inline struct bx_fd *bx_tracked(int fd) {
    return (unsigned)fd < BX_DESCRIPTORS && bx_fds[fd].kind != BX_KIND_NONE ? &bx_fds[fd] : NULL;
}
static inline struct bx_fd *bx_file_at(int fd) {
    return (unsigned)fd < BX_DESCRIPTORS && bx_fds[fd].kind == BX_KIND_FILE ? &bx_fds[fd] : NULL;
}
// A file or directory of the volume.
static inline struct bx_fd *bx_volume_item_at(int fd) {
    struct bx_fd *item = bx_tracked(fd);
    return item && (item->kind == BX_KIND_FILE || item->kind == BX_KIND_DIRECTORY) ? item : NULL;
}
static inline struct bx_client *bx_client_at(int fd) {
    return (unsigned)fd < BX_DESCRIPTORS && bx_fds[fd].kind == BX_KIND_CLIENT ? &bx_fds[fd].client : NULL;
}
// The BX_FD_ flags for those of an open.
int bx_fd_flags(int flags);
// Enters a descriptor in the table. -1 with errno if it is beyond the table.
int bx_track(int fd, enum bx_kind kind, int flags, uint64_t inode, uint64_t id, uint32_t slot);
// 1 or 0, also for a descriptor that libc has opened itself, as for opendir. -1 with errno if that cannot be found out.
int bx_in_volume(int fd);
// Tracks a descriptor of unknown origin if it is a file or directory of the volume. Nonzero if it cannot be tracked.
int bx_track_if_in_volume(int fd);
int bx_classify_inherited(void);
// Stops tracking a descriptor that is being closed or reused.
void bx_forget_descriptor(int fd);
// Routes stdin, stdout or stderr through the shim (stream.c).
void bx_replace_standard_stream(int fd);
// A descriptor of the file that can write at any offset: `fd` itself, or its companion. -1 with errno.
int bx_writing_descriptor(int fd, struct bx_fd *file);
int bx_open_any(int dir, const char *path, int flags, mode_t mode);
int bx_close_descriptor(int fd);
// Tracks a client's connection. Takes ownership of `knock`, unless it is -1, and closes it with the connection.
void bx_track_client(int client, int knock);

// ---- Failures that an engine must not survive (vital.c).

bool bx_is_vital(const char *relative);
// Reports errno and ends the process.
_Noreturn void bx_lose_vital(const char *action);
// Call when a read of a volume file has failed. Ends the process if it may be replaying that file.
void bx_check_failed_read(int fd);

// ---- The shared file table (table.c).

#define BX_NO_SLOT UINT32_MAX
// Finds the id of an inode. Returns 0 if it is unknown or still being filled in.
uint64_t bx_table_find(uint64_t inode, uint32_t *slot);
int bx_table_insert(uint64_t inode, uint64_t id, uint32_t *slot);
void bx_table_remove(uint32_t slot, uint64_t id);
static inline uint64_t bx_new_file_id(void) { return __atomic_fetch_add(&bx.ring->next_file_id, 1, __ATOMIC_RELAXED); }

// ---- The ring (ring.c).

static inline bool bx_shipping(void) { return !(__atomic_load_n(&bx.ring->mode, __ATOMIC_RELAXED) & BX_MODE_LOCAL); }
static inline bool bx_failed(void) { return __atomic_load_n(&bx.ring->state, __ATOMIC_RELAXED) == BX_FAILED; }
// Defer signals, except in the engine's own processes. May be nested.
void bx_hold_signals(void);
void bx_release_signals(void);
// Claims room for an entry with `body` bytes after the header. NULL with errno EIO when the volume has failed.
bx_entry *bx_reserve(uint16_t op, uint32_t body);
void bx_publish(bx_entry *entry);
// BX_COMMITTED or BX_ABANDONED. A null entry (nothing is shipped) is allowed.
void bx_finish(bx_entry *entry, uint32_t state);
// An entry that names one or two paths, published. `*entry` is NULL when nothing is shipped. -1 with errno on failure.
int bx_begin(bx_entry **entry, uint16_t op, uint64_t file, uint64_t offset, const char *path, const char *other);
// Finishes an entry from `bx_begin`. The names are locked in between.
void bx_end(bx_entry *entry, uint32_t state);
int bx_wait_durable(void);
// Announces that the caller is about to wait for all published entries. If it was also the last thread to wait, the
// driver wakes up while the last entry is still being written.
void bx_expect_wait(void);
bool bx_driver_is_dead(void);
void bx_fail_volume(void);
void bx_futex_sleep(uint32_t *word, uint32_t value, long milliseconds);
void bx_futex_rouse(uint32_t *word, int count);

// ---- Staying awake while waiting (watch.c).

// Before a blocking wait, may poll `came` for up to a millisecond. Returns true if the event came.
// `gap`: give up if other threads use the CPU for more than this many nanoseconds between two polls. With 0, the caller
// spins only if it was also the last thread to wait.
bool bx_stay_awake(bx_watch *watch, int64_t gap, bool (*came)(void *), void *context);

// ---- Clients' requests (receive.c, follow.c).

// Gives a client's socket back the mode that the engine gave it. Any other descriptor is left alone, and so is errno.
void bx_make_ordinary(int fd);
// Before a thread sleeps for its client's next request.
void bx_follow_client(int fd, struct bx_following *following);

// ---- The engine's program (program.c).

void bx_enlarge_program_pages(void);

// ---- Range locks (locks.c).

struct bx_lock_set {
    uint64_t bits[BX_LOCKS / 64];
};
// Takes a thread or process id. A zombie counts as ended: in a container without init, an orphan is never reaped.
bool bx_has_ended(uint32_t owner);
void bx_lock(uint32_t index);
void bx_unlock(uint32_t index);
// Orders changes to names, and appends. Taken before any range lock. May be nested, also by a signal handler.
void bx_lock_names(void);
void bx_unlock_names(void);
void bx_lock_span(struct bx_lock_set *set, uint64_t inode, uint64_t from, uint64_t to);
void bx_unlock_span(const struct bx_lock_set *set);

// ---- Absent blocks (absent.c). The driver may evict at any time, so an answer holds only under the chunk's range lock,
// or for as long as `bx_evictions` stays even and unchanged.

// False if all of the file's blocks are present.
bool bx_may_lack_blocks(struct bx_fd *file);
// The mask of the chunk that holds `offset`, or BX_REST_PRESENT if no block is absent from that chunk on.
#define BX_REST_PRESENT (-1)
int bx_absent(int fd, struct bx_fd *file, off_t offset);
// Marks the blocks that [from, to) touches as present. The caller holds their range locks.
void bx_mark_present(struct bx_fd *file, off_t from, off_t to);
uint32_t bx_evictions(struct bx_fd *file);
bool bx_was_evicted_from(struct bx_fd *file);
// Lets no further eviction from the file begin.
void bx_pin(struct bx_fd *file);
// Counts a read or write towards keeping its extent in the cache.
void bx_note_use(struct bx_fd *file, off_t offset);
bool bx_is_removed(struct bx_fd *file);
// Call when a file has lost its last name. False if it must stay in the file table. `fd` may be an O_PATH descriptor.
bool bx_prepare_removal(int fd, mode_t mode, bx_file *slot);
// Whether an inode is that of a file that lacked blocks when it was removed.
static inline bool bx_is_marked_incomplete(mode_t mode, nlink_t links) { return links == 0 && (mode & S_ISVTX); }

// ---- Fetching (fetch.c).

// Makes [offset, offset + length) present. `locked`: the caller holds the range locks.
int bx_make_present(int fd, struct bx_fd *file, off_t offset, uint64_t length, bool locked);
// Makes all of a file present. Fails with EAGAIN if blocks were evicted meanwhile. `pin`: keep it so.
int bx_make_whole(const char *path, bool pin);
// Tells the driver that [offset, offset + length) is about to be read. Does not wait, and the hint may be lost. A
// length of 0 means to the end of the file.
void bx_hint(int fd, struct bx_fd *file, off_t offset, off_t length);

// ---- Data (diff.c, write.c, size.c, read.c).

size_t bx_diff(const char *new, const char *old, size_t from, size_t to, bx_range *ranges, size_t count);
#define BX_MAX_RANGES (BX_WRITE_MAX / 8)

ssize_t bx_write_plain(int fd, const void *from, size_t length);
ssize_t bx_pwrite_plain(int fd, const void *from, size_t length, off_t offset);
// The file's size, or -1 with errno.
off_t bx_size(int fd);
int bx_complete_block(int fd, struct bx_fd *file, off_t at);
int bx_prepare_end(int fd, struct bx_fd *file, off_t old, off_t size);
off_t bx_lock_range(struct bx_lock_set *set, int fd, const struct bx_fd *file, off_t from, off_t to);
int bx_set_size(int fd, struct bx_fd *file, off_t size);
ssize_t bx_read_plain(int fd, void *to, size_t length);
ssize_t bx_pread_plain(int fd, void *to, size_t length, off_t offset);
// Ships everything in a file that the volume does not know yet, under its new id.
int bx_ship_content(int fd, uint64_t id, uint64_t size);

#endif
