// SPDX-License-Identifier: Apache-2.0
//
// Thin C helpers for what Swift on Linux cannot say directly: CRC32C in hardware, atomics on shared memory, futexes,
// spawning a process under another account.
#ifndef CBOREALIS_H
#define CBOREALIS_H

#include <stddef.h>
#include <stdint.h>
#include <sys/eventfd.h> /* which Swift's Glibc lacks */
#include <sys/types.h>

#include "borealis_ring.h"

/* CRC32C (Castagnoli), continuing from `crc` (0 to start). Uses SSE4.2 or ARMv8 CRC instructions where there are any. */
uint32_t bx_crc32c(uint32_t crc, const void *data, size_t length);

/* RFC 1952. Both give the length of what they have written, or 0: `room` was too little, or `data` is not of gzip's. To compress, 64
   bytes more than `length` and an eighth of it are enough. */
size_t bx_gzip(const void *data, size_t length, void *out, size_t room);
size_t bx_gunzip(const void *data, size_t length, void *out, size_t room);

/* Atomics on shared memory. */
static inline uint32_t bx_load32(const uint32_t *p) { return __atomic_load_n(p, __ATOMIC_ACQUIRE); }
static inline uint64_t bx_load64(const uint64_t *p) { return __atomic_load_n(p, __ATOMIC_ACQUIRE); }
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

/* Maps a file shared and writable; NULL and errno on failure. Where somebody truncates the file, or there is no memory for a page,
   no access fails: all of the mapping is zeros of this process's own from then on. */
void *bx_map_shared(int fd, size_t length);
void bx_unmap(void *address, size_t length);

/* What to start: NULL-terminated argv and envp. */
typedef struct bx_spawn {
    const char *path;
    char *const *argv;
    char *const *envp;
    const char *directory; /* NULL: inherit */
    int uid, gid;          /* -1: keep */
    int output_fd;         /* stdout and stderr; -1: inherit */
    int kept_fd;           /* a descriptor that it has as well, under the same number; -1: none */
    int die_with_parent;   /* SIGKILL when the calling thread's process ends */
    int new_session;
    int is_batch; /* SCHED_BATCH: when woken, it interrupts nobody who runs */
} bx_spawn;
/* Returns the process id, or -1 with errno set (also when exec itself failed). */
pid_t bx_spawn_process(const bx_spawn *what);
/* Whether a process is gone, or only waits for its parent. */
_Bool bx_has_ended(pid_t process);

/* Account and group ids of a user name; 0, or -1 if there is none. */
int bx_user_ids(const char *name, int *uid, int *gid);
/* The calling thread, if it is root's, has an account's rights to files from now on; -1 changes nothing. A process that is to die
   with its parent still does. */
void bx_files_as(int uid, int gid);
/* It has the process's own again. */
void bx_files_as_process(void);
/* For a TCP connection between a region's machines: nothing waits for more to send, and it ends when the other machine has not been
   heard for so long, or has taken nothing. One that has lost its power says nothing. */
void bx_watch_peer(int fd, int limit_seconds);
/* Sets the effective user of the calling thread alone, which System V's shared memory goes by. */
void bx_thread_acts_as(int uid);
/* A descriptor N by which /proc/self/fd/N is what an absolute path names now. Neither of its last two parts is followed if it is a link:
   an engine's account has put there what it likes. -1 with errno. */
int bx_open_place(const char *path);

/* Whether a text is among some bytes. */
_Bool bx_contains(const void *bytes, size_t count, const char *text);

/* fallocate and lseek modes Glibc's module does not export. */
int bx_punch_hole(int fd, int64_t offset, int64_t length);
/* Where there is data, or a hole, at or after an offset; -1 if there is none. The end of a file counts as a hole. */
int64_t bx_next_data(int fd, int64_t offset);
int64_t bx_next_hole(int fd, int64_t offset);
/* Has room for a part of a file; 0, or -1 with errno. */
int bx_preallocate(int fd, int64_t offset, int64_t length);
/* Whether the device has refused something that was written to the file, and nobody was told so before. Flushes nothing. */
_Bool bx_has_lost_writes(int fd);
/* Opens a file for direct I/O, or without on a file system that cannot do that; the descriptor, or -1 with errno. */
int bx_open_direct(const char *path, int flags);

/* Encryption by the file system that `fd`, a directory, is on. All give 0, or -1 with errno; EOPNOTSUPP or ENOTTY: it has none. */
#define BX_FSCRYPT_KEY_BYTES 64
typedef struct bx_key_id {
    uint64_t high, low;
} bx_key_id;
/* Every account can use the files under a key from when it is added until it is removed, or the file system is unmounted. To remove
   one writes out what is dirty there, whoever's it is. */
int bx_fscrypt_add_key(int fd, const void *key, bx_key_id *id);
int bx_fscrypt_remove_key(int fd, bx_key_id id);
/* Has all that will be in an empty directory encrypted under a key that was added. */
int bx_fscrypt_encrypt(int fd, bx_key_id id);
/* ENODATA: the directory is not encrypted. The id is zero if its policy is of version 1. */
int bx_fscrypt_key_of(int fd, bx_key_id *id);

/* Has this machine take all IPv4 addresses that begin with so many bits of `first` for its own, or not any more; 0, or -1 with errno.
   EEXIST, ESRCH: that was so already. It takes CAP_NET_ADMIN. */
int bx_change_local_range(const char *first, int bits, _Bool is_wanted);
/* Tells the local network that an IPv4 address is this machine's, if it is of one; 0, or -1 with errno. It takes CAP_NET_RAW. */
int bx_announce_address(const char *address);
int64_t bx_monotonic_ns(void);
/* Bounds glibc's malloc arenas and lets it give memory back early. */
void bx_limit_malloc_arenas(int arenas);
/* Names the calling thread, of which Linux keeps 15 bytes, and gives it the niceness and the processors of the process's first
   one, and the process's rights to files: it has inherited those of the thread that started it. */
void bx_thread_begins(const char *name);
/* What the calling thread does is for later: it gives way to others, and back-pressure has to see to it that it gets enough.
   (Linux: niceness is per thread.) */
void bx_thread_is_background(void);
/* Every commit waits for the calling thread, which works for microseconds at a time: on a busy machine it goes before the engine's
   processes. Where that is not allowed (root, CAP_SYS_NICE or RLIMIT_NICE is) nothing changes. */
void bx_thread_is_commit_path(void);
/* Keeps the calling thread on one of `shares` equal shares of the processors that it may use, numbered from 0. If there is none
   for it, as for the last of three shares of two processors, it stays free. */
void bx_thread_takes_share(int share, int shares);

#endif
