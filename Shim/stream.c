// SPDX-License-Identifier: Apache-2.0
//
// stdio. The writes of an ordinary stream happen inside libc, where they cannot be intercepted. A stream on a volume
// file is therefore a cookie stream on top of a descriptor: whenever libc flushes it (fflush, fclose, a full buffer,
// exit), the bytes arrive at the same code as any other write, in the right order. A cookie stream has no
// descriptor as far as libc knows, so fileno is intercepted as well.
#include "exports.h"

#include <pthread.h>
#include <stdio_ext.h>
#include <string.h>

struct cookie {
    FILE *stream;
    int fd;
    struct cookie *next;
};

static struct cookie *cookies;
static pthread_mutex_t cookies_lock = PTHREAD_MUTEX_INITIALIZER;

// A child of a threaded process must not inherit the lock in the middle of a change.
static void lock_cookies(void) { pthread_mutex_lock(&cookies_lock); }
static void unlock_cookies(void) { pthread_mutex_unlock(&cookies_lock); }
__attribute__((constructor(102))) static void guard_fork(void) { pthread_atfork(lock_cookies, unlock_cookies, unlock_cookies); }

static ssize_t cookie_read(void *cookie, char *to, size_t length) { return bx_read_plain(((struct cookie *)cookie)->fd, to, length); }

static ssize_t cookie_write(void *cookie, const char *from, size_t length) {
    // libc does not advance its cached position past a cookie's write, and would count a relative seek from there.
    ((struct cookie *)cookie)->stream->_offset = -1;
    // The stream takes a short count for an error, so go on until errno says which.
    size_t done = 0;
    while (done < length) {
        ssize_t n = bx_write_plain(((struct cookie *)cookie)->fd, from + done, length - done);
        if (n <= 0) break;
        done += (size_t)n;
    }
    return (ssize_t)done;
}

static int cookie_seek(void *cookie, off64_t *offset, int whence) {
    off_t at = lseek(((struct cookie *)cookie)->fd, *offset, whence);
    if (at < 0) return -1;
    *offset = at;
    return 0;
}

static int cookie_close(void *opaque) {
    struct cookie *cookie = opaque;
    lock_cookies();
    for (struct cookie **link = &cookies; *link; link = &(*link)->next) {
        if (*link == cookie) {
            __atomic_store_n(link, cookie->next, __ATOMIC_RELEASE);
            break;
        }
    }
    unlock_cookies();
    int status = bx_close_descriptor(cookie->fd);
    free(cookie);
    return status;
}

static FILE *stream_on(int fd, const char *mode) {
    static const cookie_io_functions_t calls = {cookie_read, cookie_write, cookie_seek, cookie_close};
    struct cookie *cookie = malloc(sizeof *cookie);
    if (!cookie) return NULL;
    char plain[4] = {mode[0], strchr(mode, '+') ? '+' : 0, 0, 0};
    cookie->fd = fd;
    cookie->stream = fopencookie(cookie, plain, calls);
    if (!cookie->stream) {
        free(cookie);
        return NULL;
    }
    lock_cookies();
    cookie->next = cookies;
    __atomic_store_n(&cookies, cookie, __ATOMIC_RELEASE);
    unlock_cookies();
    return cookie->stream;
}

// Standard streams are replaced for cases like `zstd < %p` in PostgreSQL's archive_command. The replacement stays if
// the descriptor is reused, which costs little.
static FILE *originals[3];
static FILE **standard_stream(int fd) { return fd == STDIN_FILENO ? &stdin : fd == STDOUT_FILENO ? &stdout : &stderr; }

void bx_replace_standard_stream(int fd) {
    FILE *stream = originals[fd] ? NULL : stream_on(fd, fd == STDIN_FILENO ? "r" : "w");
    if (!stream) return;
    if (fd == STDERR_FILENO) setvbuf(stream, NULL, _IONBF, 0);
    FILE *original = originals[fd] = *standard_stream(fd);
    *standard_stream(fd) = stream;
    // libc would write what is still buffered to the new file, without the shim.
    if (fd == STDIN_FILENO || __fpending(original) == 0) return;
    fwrite(original->_IO_write_base, 1, __fpending(original), stream);
    __fpurge(original);
}

// libc cannot reopen a cookie stream, so restore the original standard stream.
static FILE *reopenable(FILE *stream) {
    for (int fd = 0; fd < 3; fd++) {
        if (!originals[fd] || stream != *standard_stream(fd)) continue;
        fflush(stream);
        stream = *standard_stream(fd) = originals[fd];
        originals[fd] = NULL;
        bx_forget_descriptor(fd);
    }
    return stream;
}

static int open_flags(const char *mode) {
    int flags;
    switch (mode[0]) {
    case 'r': flags = O_RDONLY; break;
    case 'w': flags = O_WRONLY | O_CREAT | O_TRUNC; break;
    case 'a': flags = O_WRONLY | O_CREAT | O_APPEND; break;
    default: return -1;
    }
    for (const char *c = mode + 1; *c && *c != ','; c++) {
        if (*c == '+') flags = (flags & ~O_ACCMODE) | O_RDWR;
        else if (*c == 'e') flags |= O_CLOEXEC;
        else if (*c == 'x') flags |= O_EXCL;
    }
    return flags;
}

// True, with errno, if the path may be in the volume.
static bool refused(const char *what, const char *path) {
    struct bx_place place;
    if (!path || !bx_active()) return false;
    if (bx_place_following(AT_FDCWD, path, &place) != 0) return true;
    if (place.where != BX_VOLUME) return false;
    bx_complain("%s of %s is not supported: move it out of the volume or list it in BOREALIS_LOCAL", what, path);
    errno = EOPNOTSUPP;
    return true;
}

// As in glibc, a stream that only appends starts at the end, and one that also reads does not.
static void position(int fd, int flags) {
    if ((flags & (O_APPEND | O_ACCMODE)) == (O_APPEND | O_WRONLY)) lseek(fd, 0, SEEK_END);
}

static FILE *open_stream(const char *path, const char *mode) {
    int flags = open_flags(mode);
    struct bx_place place;
    if (strchr(mode, ',') && refused("a wide-character stream", path)) return NULL;
    if (flags < 0 || strchr(mode, ',') || !bx_active()) return bx_real.fopen(path, mode);
    if (bx_place_lexically(AT_FDCWD, path, &place) != 0) return NULL;
    if (place.where == BX_LOCAL) return bx_real.fopen(path, mode);
    int fd = bx_open_any(AT_FDCWD, path, flags, 0666);
    if (fd < 0) return NULL;
    FILE *stream = bx_file_at(fd) ? stream_on(fd, mode) : bx_real.fdopen(fd, mode);
    if (!stream) {
        int error = errno;
        bx_close_descriptor(fd);
        errno = error;
    } else {
        position(fd, flags);
    }
    return stream;
}

FILE *fopen(const char *path, const char *mode) { return open_stream(path, mode); }
FILE *fopen64(const char *path, const char *mode) { return open_stream(path, mode); }

FILE *fdopen(int fd, const char *mode) {
    struct bx_fd *file = bx_file_at(fd);
    if (!file) return bx_real.fdopen(fd, mode);
    if (mode[0] == 'a' && !(file->flags & BX_FD_APPEND)) {
        // Not in the kernel, where other processes that share the descriptor would get the flag without knowing.
        file->flags |= BX_FD_APPEND;
        position(fd, open_flags(mode));
    }
    return stream_on(fd, mode);
}

static struct cookie *cookie_of(FILE *stream) {
    if (BX_LIKELY(!__atomic_load_n(&cookies, __ATOMIC_ACQUIRE))) return NULL;
    lock_cookies();
    struct cookie *cookie = cookies;
    while (cookie && cookie->stream != stream) cookie = cookie->next;
    unlock_cookies();
    return cookie;
}

// freopen changes a stream in place, which cannot turn it into a cookie stream or back.
FILE *freopen(const char *path, const char *mode, FILE *stream) {
    if (!path && bx_file_at(fileno(stream))) return stream; // only a mode change, such as to binary
    if (refused("freopen", path)) return NULL;
    stream = reopenable(stream);
    if (!cookie_of(stream)) return bx_real.freopen(path, mode, stream);
    bx_complain("freopen of a stream on a volume file is not supported: use fclose and fopen");
    errno = EOPNOTSUPP;
    return NULL;
}
FILE *freopen64(const char *path, const char *mode, FILE *stream) { return freopen(path, mode, stream); }

int fileno(FILE *stream) {
    const struct cookie *cookie = cookie_of(stream);
    return cookie ? cookie->fd : bx_real.fileno(stream);
}
int fileno_unlocked(FILE *stream) {
    const struct cookie *cookie = cookie_of(stream);
    return cookie ? cookie->fd : bx_real.fileno_unlocked(stream);
}

// libc never frees its standard streams, and C++ flushes them at exit even if they are closed.
int fclose(FILE *stream) {
    struct cookie *cookie = stream == stdin || stream == stdout || stream == stderr ? cookie_of(stream) : NULL;
    if (!cookie) return bx_real.fclose(stream);
    const int flushed = fflush(stream), closed = bx_close_descriptor(cookie->fd);
    cookie->fd = -1;
    return flushed == 0 && closed == 0 ? 0 : EOF;
}
