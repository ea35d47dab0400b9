// SPDX-License-Identifier: Apache-2.0
//
// Opening and creating files.
#include "exports.h"

#include <linux/openat2.h>
#include <sched.h>
#include <stdarg.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>

// Where an open with these flags leads.
static int resolve(int dir, const char *path, int flags, struct bx_place *place) {
    return (flags & (O_NOFOLLOW | O_EXCL) ? bx_place_exactly : bx_place_following)(dir, path, place);
}

// openat2 tells in the same system call whether the path meant what its text says: it fails with ELOOP when any
// component is a symbolic link.
static int open_strictly(int dir, const char *path, int flags, mode_t mode) {
    if (!bx.no_openat2) {
        struct open_how how = {
            .flags = (uint64_t)(unsigned)flags | O_LARGEFILE,
            .mode = flags & O_CREAT ? mode & 07777 : 0,
            .resolve = RESOLVE_NO_SYMLINKS,
        };
        int fd = (int)syscall(SYS_openat2, dir, path, &how, sizeof how);
        if (fd >= 0 || (errno != ENOSYS && errno != EPERM && errno != EINVAL)) return fd;
        // A container's filter may refuse the call; from then on ask the kernel where each path leads.
        if (errno != EINVAL) bx.no_openat2 = true;
    }
    struct bx_place text, truth;
    if (bx_place_lexically(dir, path, &text) != 0 || resolve(dir, path, flags, &truth) != 0) return -1;
    if (strcmp(text.path, truth.path) != 0) {
        errno = ELOOP;
        return -1;
    }
    return bx_real.openat(dir, path, flags, mode);
}

// The file table knows only inode numbers, which on another file system may be those of other files.
static int check_device(const struct stat *st, const char *path) {
    if (st->st_dev == bx.ring->file_device) return 0;
    bx_complain("%s is on another file system than the volume's other files", path);
    errno = EXDEV;
    return -1;
}

// Tracks what an open returned. 1: the file was unlinked meanwhile, open again.
static int take(int fd, int flags, const char *path, struct stat *st) {
    struct timespec pause = {0, 100000};
    uint64_t id = 0;
    uint32_t slot = 0;
    for (int round = 0; round < 11000; round++) {
        if (fstat(fd, st) != 0) return -1;
        if (S_ISDIR(st->st_mode)) return bx_track(fd, BX_KIND_DIRECTORY, 0, st->st_ino, 0, 0);
        if (!S_ISREG(st->st_mode)) return 0;
        if (check_device(st, path) != 0) return -1;
        if ((id = bx_table_find(st->st_ino, &slot))) return bx_track(fd, BX_KIND_FILE, bx_fd_flags(flags), st->st_ino, id, slot);
        if (st->st_nlink == 0) return 1;
        // Another thread or process has created the file but not yet entered it in the table.
        if (round < 1000) sched_yield();
        else nanosleep(&pause, NULL);
    }
    bx_complain("%s is in the volume's directory but not in the volume", path);
    errno = EIO;
    return -1;
}

static int create(int dir, const char *path, const char *relative, int flags, int asked, mode_t mode) {
    // The log needs the true name, but the current directory may have been renamed since it was entered.
    struct bx_place truth;
    if (bx_place_exactly(dir, path, &truth) != 0) return -1;
    if (truth.where != BX_VOLUME || strcmp(truth.relative, relative) != 0) {
        errno = ELOOP;
        return -1;
    }
    if (bx.refused_path[0] && strcmp(relative, bx.refused_path) == 0) {
        errno = EPERM;
        return -1;
    }
    const uint64_t id = bx_new_file_id();
    bx_entry *entry;
    if (bx_begin(&entry, BX_OP_CREATE, id, mode & 07777, relative, NULL) != 0) return -1;
    int fd = open_strictly(dir, path, flags | O_CREAT | O_EXCL, mode);
    struct stat st;
    uint32_t slot;
    if (fd >= 0 && (fstat(fd, &st) != 0 || check_device(&st, relative) != 0 || bx_table_insert(st.st_ino, id, &slot) != 0 ||
                    bx_track(fd, BX_KIND_FILE, bx_fd_flags(asked), st.st_ino, id, slot) != 0)) {
        int error = errno;
        bx_real.unlinkat(dir, path, 0);
        bx_real.close(fd);
        errno = error;
        fd = -1;
    }
    int error = errno;
    if (entry && fd >= 0) entry->offset = st.st_mode & 07777;
    bx_end(entry, fd >= 0 ? BX_COMMITTED : BX_ABANDONED);
    if (fd >= 0) bx_count(creates, 1);
    errno = error;
    return fd;
}

static bool is_fifo(int dir, const char *path) {
    struct stat st;
    return fstatat(dir, path, &st, 0) == 0 && S_ISFIFO(st.st_mode);
}

// `path` is what the caller gave, `relative` what its text names in the volume. ELOOP if it leads elsewhere.
static int open_volume(int dir, const char *path, const char *relative, int flags, mode_t mode) {
    if ((flags & O_TMPFILE) == O_TMPFILE) {
        errno = EOPNOTSUPP;
        return -1;
    }
    if ((flags & O_TRUNC) && (flags & O_ACCMODE) == O_RDONLY) {
        errno = EINVAL;
        return -1;
    }
    if (bx.synced_name[0] && strcmp(basename(relative), bx.synced_name) == 0) flags |= O_SYNC;
    int plain = flags & ~(O_CREAT | O_EXCL | O_TRUNC | O_DIRECT | O_SYNC | O_DSYNC);
    // The old content is read for the comparison, so a write-only descriptor has to be readable underneath. That
    // would make the writer of a FIFO its own reader.
    if ((plain & O_ACCMODE) == O_WRONLY && !is_fifo(dir, path)) plain = (plain & ~O_ACCMODE) | O_RDWR;
    bool exclusive = (flags & O_CREAT) && (flags & O_EXCL);
    for (;;) {
        if (!exclusive) {
            int fd = open_strictly(dir, path, plain, 0);
            if (fd < 0 && errno == EACCES && (flags & O_ACCMODE) == O_WRONLY && (plain & O_ACCMODE) == O_RDWR) {
                plain = (plain & ~O_ACCMODE) | O_WRONLY;
                continue;
            }
            if (fd >= 0) {
                struct stat st;
                int status = take(fd, flags, relative, &st);
                if (status == 0 && (flags & O_TRUNC) && S_ISREG(st.st_mode) && st.st_size > 0)
                    status = bx_set_size(fd, bx_file_at(fd), 0);
                if (status == 0) return fd;
                int error = errno;
                bx_forget_descriptor(fd);
                bx_real.close(fd);
                errno = error;
                if (status < 0) return -1;
                continue;
            }
            if (errno != ENOENT || !(flags & O_CREAT)) return -1;
        }
        int fd = create(dir, path, relative, plain, flags, mode);
        if (fd >= 0 || errno != EEXIST || exclusive) return fd;
    }
}

// A path outside the volume can still lead into it, through a link or /proc/self/fd.
static int adopt(int fd) {
    if (fd < 0) return fd;
    bx_forget_descriptor(fd); // closedir and similar calls close descriptors without the shim
    if (bx_track_if_in_volume(fd) == 0) return fd;
    const int error = errno;
    bx_real.close(fd);
    errno = error;
    return -1;
}

// The sector size that sysfs reports for the cache's disk does not apply to the volume, where no write of any length is
// torn. InnoDB would pad its log writes to that size with garbage, which we would have to ship.
static bool asks_for_sectors(const char *path) {
    static const char disks[] = "/sys/dev/block/";
    return BX_UNLIKELY(strncmp(path, disks, sizeof disks - 1) == 0) && strstr(path, "block_size");
}

// Takes the result of opening a vital file for writing.
static void guard_vital(int fd) {
    struct bx_fd *file = bx_file_at(fd);
    if (file) file->flags |= BX_FD_VITAL;
    else if (fd < 0 && errno != ENOENT && errno != EEXIST) bx_lose_vital("open");
}

int bx_open_any(int dir, const char *path, int flags, mode_t mode) {
    int saved = errno, fd;
    struct bx_place place;
    if (asks_for_sectors(path)) {
        errno = ENOENT;
        return -1;
    }
    if (flags & O_PATH) return bx_real.openat(dir, path, flags, mode);
    if (bx_place_lexically(dir, path, &place) != 0) return -1;
    if (place.where == BX_OUTSIDE && (flags & (O_CREAT | O_TRUNC)) && bx_place_following(dir, path, &place) != 0) return -1;
    if (place.where == BX_VOLUME) {
        fd = open_volume(dir, path, place.relative, flags, mode);
        if (fd < 0 && errno == ELOOP) {
            // Usually a component is a symbolic link. Find out where the path leads and decide again.
            if (resolve(dir, path, flags, &place) != 0) return -1;
            if (place.where == BX_VOLUME) fd = open_volume(AT_FDCWD, place.path, place.relative, flags, mode);
        }
        if (place.where == BX_VOLUME) {
            if ((flags & O_ACCMODE) != O_RDONLY && bx_is_vital(place.relative)) guard_vital(fd);
            if (fd >= 0) errno = saved;
            return fd;
        }
    }
    fd = bx_real.openat(dir, path, flags, mode);
    if (place.where == BX_OUTSIDE) fd = adopt(fd);
    else if (fd >= 0) bx_forget_descriptor(fd);
    if (fd >= 0) errno = saved;
    return fd;
}

#define BX_MODE_ARGUMENT(flags)                                     \
    mode_t mode = 0;                                                \
    if ((flags) & O_CREAT || ((flags) & O_TMPFILE) == O_TMPFILE) {  \
        va_list list;                                               \
        va_start(list, flags);                                      \
        mode = va_arg(list, mode_t);                                \
        va_end(list);                                               \
    }

int open(const char *path, int flags, ...) {
    BX_MODE_ARGUMENT(flags)
    return bx_active() ? bx_open_any(AT_FDCWD, path, flags, mode) : bx_real.open(path, flags, mode);
}
int open64(const char *path, int flags, ...) {
    BX_MODE_ARGUMENT(flags)
    return bx_active() ? bx_open_any(AT_FDCWD, path, flags | O_LARGEFILE, mode) : bx_real.open64(path, flags, mode);
}
int openat(int dir, const char *path, int flags, ...) {
    BX_MODE_ARGUMENT(flags)
    return bx_active() ? bx_open_any(dir, path, flags, mode) : bx_real.openat(dir, path, flags, mode);
}
int openat64(int dir, const char *path, int flags, ...) {
    BX_MODE_ARGUMENT(flags)
    return bx_active() ? bx_open_any(dir, path, flags | O_LARGEFILE, mode) : bx_real.openat64(dir, path, flags, mode);
}
int __open_2(const char *path, int flags) {
    return bx_active() ? bx_open_any(AT_FDCWD, path, flags, 0) : bx_real.__open_2(path, flags);
}
int __open64_2(const char *path, int flags) {
    return bx_active() ? bx_open_any(AT_FDCWD, path, flags | O_LARGEFILE, 0) : bx_real.__open64_2(path, flags);
}
int __openat_2(int dir, const char *path, int flags) {
    return bx_active() ? bx_open_any(dir, path, flags, 0) : bx_real.__openat_2(dir, path, flags);
}
int __openat64_2(int dir, const char *path, int flags) {
    return bx_active() ? bx_open_any(dir, path, flags | O_LARGEFILE, 0) : bx_real.__openat64_2(dir, path, flags);
}
int creat(const char *path, mode_t mode) {
    return bx_active() ? bx_open_any(AT_FDCWD, path, O_WRONLY | O_CREAT | O_TRUNC, mode) : bx_real.creat(path, mode);
}
int creat64(const char *path, mode_t mode) {
    return bx_active() ? bx_open_any(AT_FDCWD, path, O_WRONLY | O_CREAT | O_TRUNC | O_LARGEFILE, mode)
                       : bx_real.creat64(path, mode);
}
