// SPDX-License-Identifier: Apache-2.0
//
// Thin C helpers for what Swift on Linux cannot do directly: CRC32C in hardware, atomics on shared memory, futexes,
// spawning a process under another account.
#ifndef CBOREALIS_H
#define CBOREALIS_H

#include <stddef.h>
#include <stdint.h>
#include <sys/eventfd.h> /* which Swift's Glibc lacks */
#include <sys/types.h>

#include "borealis_absent.h"
#include "borealis_ring.h"

/* CRC32C (Castagnoli), continuing from `crc` (0 to start). Uses SSE4.2 where available, otherwise a lookup table. */
uint32_t bx_crc32c(uint32_t crc, const void *data, size_t length);

/* RFC 1952. Both return the output length, or 0 if `room` is too small or the data to decompress is not valid gzip. For
   compression, a `room` of length + length / 8 + 64 is enough. */
size_t bx_gzip(const void *data, size_t length, void *out, size_t room);
size_t bx_gunzip(const void *data, size_t length, void *out, size_t room);

/* Atomics on shared memory. A load never passes an earlier read-modify-write, as an acquiring one may on ARM. */
static inline uint32_t bx_load32(const uint32_t *p) { return __atomic_load_n(p, __ATOMIC_SEQ_CST); }
static inline uint64_t bx_load64(const uint64_t *p) { return __atomic_load_n(p, __ATOMIC_SEQ_CST); }
static inline void bx_store32(uint32_t *p, uint32_t v) { __atomic_store_n(p, v, __ATOMIC_RELEASE); }
static inline void bx_store64(uint64_t *p, uint64_t v) { __atomic_store_n(p, v, __ATOMIC_RELEASE); }
static inline uint32_t bx_exchange32(uint32_t *p, uint32_t v) { return __atomic_exchange_n(p, v, __ATOMIC_SEQ_CST); }
static inline uint32_t bx_add32(uint32_t *p, uint32_t v) { return __atomic_fetch_add(p, v, __ATOMIC_SEQ_CST); }
static inline void bx_or32(uint32_t *p, uint32_t v) { __atomic_fetch_or(p, v, __ATOMIC_SEQ_CST); }
static inline _Bool bx_compare_exchange32(uint32_t *p, uint32_t expected, uint32_t v) {
    return __atomic_compare_exchange_n(p, &expected, v, 0, __ATOMIC_SEQ_CST, __ATOMIC_ACQUIRE);
}
static inline void bx_fence(void) { __atomic_thread_fence(__ATOMIC_SEQ_CST); }

/* Wakes up to `count` processes that sleep on the shared word. */
void bx_futex_wake(uint32_t *word, int count);
/* Sleeps while *word == value, at most `milliseconds` (negative: no limit). */
void bx_futex_wait(uint32_t *word, uint32_t value, int milliseconds);

/* Maps a file shared and writable. Returns NULL with errno on failure. If the file is truncated or a page cannot be
   allocated, the access does not crash: the whole mapping is replaced with private zero pages. */
void *bx_map_shared(int fd, size_t length);
void bx_unmap(void *address, size_t length);

/* What to start: NULL-terminated argv and envp. */
typedef struct bx_spawn {
    const char *path;
    char *const *argv;
    char *const *envp;
    const char *directory; /* NULL: inherit */
    int uid, gid;          /* -1: keep */
    int streams[3];        /* stdin, stdout and stderr; -1: inherit */
    int kept_fd;           /* an extra descriptor that the child inherits under the same number; -1: none */
    int die_with_parent;   /* SIGKILL when the calling thread exits */
    int new_session;
    int is_batch; /* SCHED_BATCH: the child does not preempt running tasks when it wakes */
} bx_spawn;
/* Returns the process id, or -1 with errno set (also when exec itself failed). */
pid_t bx_spawn_process(const bx_spawn *what);
/* Whether a process has exited, even if it has not been reaped yet. */
_Bool bx_has_ended(pid_t process);
/* An empty, close-on-exec file in memory (memfd_create(2)), or -1 with errno set. */
int bx_memory_file(void);

/* Looks up a user's uid and gid. Returns 0, or -1 if there is no such user. */
int bx_user_ids(const char *name, int *uid, int *gid);
/* Sets the calling thread's file system uid and gid, if it runs as root. -1 leaves an id unchanged. Preserves the
   parent-death signal. */
void bx_files_as(int uid, int gid);
/* Resets the calling thread's file system uid and gid to those of the process. */
void bx_files_as_process(void);
/* Configures a TCP connection between a region's machines: sets TCP_NODELAY, and times out once the peer has been
   silent or has accepted no data for `limit_seconds`. A machine that loses power never closes its connections. */
void bx_watch_peer(int fd, int limit_seconds);
/* Sets the effective uid of the calling thread only. System V shared memory checks this id. */
void bx_thread_acts_as(int uid);
/* Opens an absolute path with O_PATH, for use as /proc/self/fd/N. Symbolic links in the last two components are not
   followed, because an engine's account controls them. Returns N, or -1 with errno. */
int bx_open_place(const char *path);

/* Whether `bytes` contains the string `text`. */
_Bool bx_contains(const void *bytes, size_t count, const char *text);

/* fallocate and lseek modes Glibc's module does not export. */
int bx_punch_hole(int fd, int64_t offset, int64_t length);
/* Shortens a file at its start, by whole blocks. Works on ext4 and XFS. */
int bx_remove_start(int fd, int64_t length);
/* The offset of the next data at or after `offset`, or -1 if there is none. */
int64_t bx_next_data(int fd, int64_t offset);
/* The id of the mount that holds a path, unique until a reboot. 0 if there is none, as before Linux 6.8. */
uint64_t bx_mount_id(const char *path);
/* Flushes the whole file system that holds a directory. Returns 0, or -1. */
int bx_sync_file_system(const char *directory);
/* Allocates disk space for a range of a file. Returns 0, or -1 with errno. */
int bx_preallocate(int fd, int64_t offset, int64_t length);
/* Whether the file has a writeback error that has not been reported yet. Flushes nothing. */
_Bool bx_has_lost_writes(int fd);
/* Opens a file for direct I/O, or for buffered I/O if the file system lacks support. Returns the descriptor, or -1 with
   errno. */
int bx_open_direct(const char *path, int flags);

/* Encryption by the file system that holds the directory `fd`. All functions return 0, or -1 with errno. EOPNOTSUPP or
   ENOTTY means that the file system does not support encryption. */
#define BX_FSCRYPT_KEY_BYTES 64
typedef struct bx_key_id {
    uint64_t high, low;
} bx_key_id;
/* An added key unlocks its files for every account until it is removed or the file system is unmounted. Removing a key
   flushes all dirty data on the file system, regardless of owner. */
int bx_fscrypt_add_key(int fd, const void *key, bx_key_id *id);
int bx_fscrypt_remove_key(int fd, bx_key_id id);
/* Encrypts all future contents of an empty directory under a previously added key. */
int bx_fscrypt_encrypt(int fd, bx_key_id id);
/* Fails with ENODATA if the directory is not encrypted. The id is zero for a version 1 policy. */
int bx_fscrypt_key_of(int fd, bx_key_id *id);

/* Adds or removes a route that makes the IPv4 range `first`/`bits` local to this machine. Returns 0, or -1 with errno
   (EEXIST or ESRCH if it was already added or removed). Requires CAP_NET_ADMIN. */
int bx_change_local_range(const char *first, int bits, _Bool is_wanted);
/* Sends a gratuitous ARP for an IPv4 address, if it belongs to a directly attached network. Returns 0, or -1 with
   errno. Requires CAP_NET_RAW. */
int bx_announce_address(const char *address);
/* Removes all that is in a directory, however deep and whatever its names, without following a link. Removes as much as
   it can. Returns 0, or -1 with errno. */
int bx_empty_directory(const char *path);
int64_t bx_monotonic_ns(void);
/* Bounds glibc's malloc arenas and lets it give memory back early. */
void bx_limit_malloc_arenas(int arenas);
/* Asks Linux to map the code of the program and of Swift's runtime on huge pages. They are in the page cache, so all
   processes share them. May read the files. Has no effect unless the kernel and the file system support it:
   MADV_COLLAPSE in madvise(2). */
void bx_map_code_on_huge_pages(void);
/* Names the calling thread (Linux keeps 15 bytes) and resets what it inherited from its creator: niceness and CPU
   affinity to the main thread's, and file system ids to the process's. */
void bx_thread_begins(const char *name);
/* Lowers the calling thread's priority for background work (niceness is per thread on Linux). Back-pressure must ensure
   that the thread still gets enough CPU time. */
void bx_thread_is_background(void);
/* Raises the calling thread's priority above the engine's processes. Meant for threads that every commit waits for and
   that run for microseconds at a time. Has no effect without root, CAP_SYS_NICE or a sufficient RLIMIT_NICE. */
void bx_thread_is_commit_path(void);
/* Pins the calling thread to one of `shares` equal shares of its allowed CPUs, numbered from 0. If that share is empty,
   like the last of three shares of two CPUs, the thread stays unpinned. */
void bx_thread_takes_share(int share, int shares);

#endif
