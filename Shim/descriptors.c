// SPDX-License-Identifier: Apache-2.0
//
// Which descriptors stand for volume files: tracking, closing, duplicating and inheriting them.
#include "exports.h"

#include <dirent.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <stdarg.h>
#include <string.h>
#include <sys/syscall.h>

struct bx_fd bx_fds[BX_DESCRIPTORS];

int bx_track(int fd, enum bx_kind kind, int flags, uint64_t inode, uint64_t id, uint32_t slot) {
    if ((unsigned)fd >= BX_DESCRIPTORS) {
        bx_complain("descriptor %d exceeds the limit of %d tracked descriptors", fd, BX_DESCRIPTORS);
        errno = EMFILE;
        return -1;
    }
    struct bx_fd *file = &bx_fds[fd];
    file->flags = (uint8_t)flags;
    file->synced = false;
    file->private_fd = 0;
    file->slot = slot;
    file->last_chunk = 0;
    file->last_extent = 0;
    file->streak = 0;
    file->inode = inode;
    file->id = id;
    __atomic_store_n(&file->kind, (uint8_t)kind, __ATOMIC_RELEASE);
    if (BX_UNLIKELY(fd <= STDERR_FILENO) && kind == BX_KIND_FILE) bx_replace_standard_stream(fd);
    return 0;
}

static void drop_private(struct bx_fd *file) {
    int fd = __atomic_exchange_n(&file->private_fd, 0, __ATOMIC_ACQ_REL) - 1;
    if (fd < 0) return;
    bx_fds[fd].kind = BX_KIND_NONE;
    bx_real.close(fd);
}

void bx_forget_descriptor(int fd) {
    struct bx_fd *file = bx_tracked(fd);
    if (!file || file->kind == BX_KIND_PRIVATE) return;
    drop_private(file);
    file->kind = BX_KIND_NONE;
}

static void own(int fd, int made) {
    bx_fds[made].private_fd = fd + 1;
    bx_fds[made].kind = BX_KIND_PRIVATE;
}

void bx_track_client(int client, int knock) {
    // If either descriptor is beyond the table, the knock stays open and the endpoint counts the client until the
    // engine exits.
    if (knock >= BX_DESCRIPTORS || client >= BX_DESCRIPTORS) return;
    bx_track(client, BX_KIND_CLIENT, 0, 0, 0, 0);
    if (knock < 0) return;
    own(client, knock);
    bx_fds[client].private_fd = knock + 1;
}

// Fetched blocks must be stored even in a file whose mode forbids writing. Its owner may lift that for a moment.
static int open_despite_mode(int fd, const char *link) {
    int made = -1;
    // Another process may be doing the same. Then it is the one to restore the mode, and may do so too soon.
    for (int attempt = 0; made < 0 && attempt < 10; attempt++) {
        struct stat info;
        if (fstat(fd, &info) != 0) return -1;
        const bool is_lifted = (info.st_mode & 0600) != 0600 && bx_real.fchmod(fd, info.st_mode | 0600) == 0;
        made = bx_real.open(link, O_RDWR | O_CLOEXEC, 0);
        if (is_lifted) bx_real.fchmod(fd, info.st_mode);
    }
    return made >= 0 ? made : bx_real.open(link, O_RDONLY | O_CLOEXEC, 0);
}

int bx_writing_descriptor(int fd, struct bx_fd *file) {
    // With O_APPEND, Linux ignores the offset of a pwrite.
    if ((file->flags & (BX_FD_WRITABLE | BX_FD_APPEND)) == BX_FD_WRITABLE) return fd;
    int held = __atomic_load_n(&file->private_fd, __ATOMIC_ACQUIRE) - 1;
    if (held >= 0) return held;
    char link[40];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    int made = bx_real.open(link, O_RDWR | O_CLOEXEC, 0);
    if (made < 0 && (errno == EACCES || errno == EROFS)) made = open_despite_mode(fd, link);
    if (made < 0) return -1;
    if (made >= BX_DESCRIPTORS) {
        bx_real.close(made);
        errno = EMFILE;
        return -1;
    }
    own(fd, made);
    int32_t none = 0;
    if (!__atomic_compare_exchange_n(&file->private_fd, &none, made + 1, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE)) {
        bx_fds[made].kind = BX_KIND_NONE; // another thread won the race
        bx_real.close(made);
        return none - 1;
    }
    return made;
}

int bx_fd_flags(int flags) {
    return (flags & O_APPEND ? BX_FD_APPEND : 0) | (flags & (O_SYNC | O_DSYNC) ? BX_FD_SYNC : 0) |
           ((flags & O_ACCMODE) != O_RDONLY ? BX_FD_WRITABLE : 0);
}

static enum bx_where where_is(int fd, enum bx_where if_unknown) {
    struct bx_place place;
    if (bx_path_of_descriptor(fd, place.path, sizeof place.path) != 0) return if_unknown;
    bx_classify(&place);
    return place.where;
}

// A directory's entry may be stale, because closedir closes its descriptor without the shim.
int bx_in_volume(int fd) {
    if (bx_file_at(fd)) return 1;
    if (!bx_active()) return 0;
    struct bx_place place;
    if (bx_path_of_descriptor(fd, place.path, sizeof place.path) != 0)
        return bx_is_transient() ? -1 : bx_volume_item_at(fd) != NULL;
    bx_classify(&place);
    return place.where == BX_VOLUME;
}

int bx_track_if_in_volume(int fd) {
    struct stat st;
    if (fstat(fd, &st) != 0) return where_is(fd, BX_VOLUME) == BX_OUTSIDE ? 0 : -1;
    if (st.st_dev != (S_ISDIR(st.st_mode) ? bx.root_device : bx.ring->file_device)) return 0;
    if (S_ISDIR(st.st_mode)) return where_is(fd, BX_OUTSIDE) == BX_VOLUME ? bx_track(fd, BX_KIND_DIRECTORY, 0, st.st_ino, 0, 0) : 0;
    if (!S_ISREG(st.st_mode)) return 0;
    uint32_t slot;
    uint64_t id = bx_table_find(st.st_ino, &slot);
    if (id == 0) {
        if (!bx_is_marked_incomplete(st.st_mode, st.st_nlink)) return 0;
        // Reading it must fail. Like any removed file, it gets an id that the table does not have.
        id = bx_new_file_id();
        slot = 0;
    }
    // It may only have the inode of a volume file that was removed without the shim.
    if (where_is(fd, BX_VOLUME) == BX_OUTSIDE) return 0;
    return bx_track(fd, BX_KIND_FILE, bx_fd_flags(bx_real.fcntl(fd, F_GETFL, NULL)), st.st_ino, id, slot);
}

// ---- Closing. The entry goes first: once the kernel has closed it, another thread may be given the number.

int bx_close_descriptor(int fd) {
    struct bx_fd *file = bx_tracked(fd);
    if (BX_LIKELY(!file)) return bx_real.close(fd);
    if (file->kind == BX_KIND_PRIVATE) return 0; // the shim's own descriptor: only pretend to close it
    bx_forget_descriptor(fd);
    return bx_real.close(fd);
}

int close(int fd) { return bx_close_descriptor(fd); }

// Makes a number free for reuse, even that of a companion. Its owner opens another when it needs one.
static void vacate(int fd) {
    struct bx_fd *there = bx_tracked(fd);
    if (there && there->kind == BX_KIND_PRIVATE) {
        bx_store(&bx_fds[there->private_fd - 1].private_fd, 0);
        there->kind = BX_KIND_NONE;
    }
    bx_forget_descriptor(fd);
}

static void vacate_span(unsigned first, unsigned last) {
    unsigned end = last < BX_DESCRIPTORS ? last : BX_DESCRIPTORS - 1;
    for (unsigned fd = first; fd <= end; fd++) vacate((int)fd);
}

int close_range(unsigned int first, unsigned int last, int flags) {
    if (bx_active() && first <= last && !(flags & CLOSE_RANGE_CLOEXEC)) vacate_span(first, last);
    return bx_real.close_range(first, last, flags);
}

void closefrom(int first) {
    if (bx_active()) vacate_span(first < 0 ? 0 : (unsigned)first, ~0u);
    bx_real.closefrom(first);
}

// ---- Duplicating.

static int copied(int fd, int to) {
    struct bx_fd *file = bx_tracked(fd);
    if (!file || to < 0 || file->kind == BX_KIND_PRIVATE) return to;
    bx_make_ordinary(fd); // the duplicate would not share the prompt state
    if (bx_track(to, file->kind, file->flags, file->inode, file->id, file->slot) == 0) return to;
    bx_real.close(to);
    errno = EMFILE;
    return -1;
}

int dup(int fd) { return copied(fd, bx_real.dup(fd)); }

int dup2(int fd, int to) {
    if (fd == to) return bx_real.dup2(fd, to);
    if (bx_tracked(to)) {
        if (bx_real.fcntl(fd, F_GETFD, NULL) < 0) return -1;
        vacate(to);
    }
    return copied(fd, bx_real.dup2(fd, to));
}

int dup3(int fd, int to, int flags) {
    if (fd == to) return bx_real.dup3(fd, to, flags);
    if (bx_tracked(to)) {
        if (bx_real.fcntl(fd, F_GETFD, NULL) < 0) return -1;
        vacate(to);
    }
    return copied(fd, bx_real.dup3(fd, to, flags));
}

// Duplicates share the flag in the kernel, so every descriptor of the file is asked again.
static void refresh_append(uint64_t inode) {
    for (int fd = 0; fd < BX_DESCRIPTORS; fd++) {
        struct bx_fd *file = bx_file_at(fd);
        if (!file || file->inode != inode) continue;
        int flags = bx_real.fcntl(fd, F_GETFL, NULL);
        file->flags = (uint8_t)((file->flags & ~BX_FD_APPEND) | (flags & O_APPEND ? BX_FD_APPEND : 0));
    }
}

static int control(int fd, int command, void *argument) {
    struct bx_fd *file = bx_tracked(fd);
    if (BX_LIKELY(!file)) return bx_real.fcntl(fd, command, argument);
    if (command == F_GETFL || command == F_SETFL) bx_make_ordinary(fd);
    switch (command) {
    case F_DUPFD:
    case F_DUPFD_CLOEXEC:
        return copied(fd, bx_real.fcntl(fd, command, argument));
    case F_SETFD:
        if (file->kind == BX_KIND_PRIVATE) return 0;
        break;
    case F_SETFL:
        if (file->kind == BX_KIND_FILE) {
            long flags = (long)argument;
            int status = bx_real.fcntl(fd, command, (void *)(flags & ~(long)(O_DIRECT | O_SYNC)));
            if (status == 0) refresh_append(file->inode);
            return status;
        }
    }
    return bx_real.fcntl(fd, command, argument);
}

#define BX_POINTER_ARGUMENT(last)            \
    va_list list;                            \
    va_start(list, last);                    \
    void *argument = va_arg(list, void *);   \
    va_end(list);

int fcntl(int fd, int command, ...) {
    BX_POINTER_ARGUMENT(command)
    return control(fd, command, argument);
}
int fcntl64(int fd, int command, ...) {
    BX_POINTER_ARGUMENT(command)
    return control(fd, command, argument);
}

// A reflink would change a volume file without a write, or copy absent blocks as content, and an extent map would show
// them as holes. Programs fall back to copying.
int ioctl(int fd, unsigned long request, ...) {
    BX_POINTER_ARGUMENT(request)
    if (request == FIONBIO) bx_make_ordinary(fd);
    int source = -1;
    if (request == FICLONE) source = (int)(intptr_t)argument;
    else if (request == FICLONERANGE) source = (int)((const struct file_clone_range *)argument)->src_fd;
    const bool uses_extents =
        request == FICLONE || request == FICLONERANGE || request == FIDEDUPERANGE || request == FS_IOC_FIEMAP;
    if (uses_extents && (bx_file_at(fd) || bx_file_at(source))) {
        errno = EOPNOTSUPP;
        return -1;
    }
    return bx_real.ioctl(fd, request, argument);
}

// ---- Other programs.

// A child that shared the table would change it for its parent too, by closing descriptors before exec.
pid_t vfork(void) { return fork(); }

int bx_classify_inherited(void) {
    int dir = bx_real.open("/proc/self/fd", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    if (dir < 0) return -1;
    int status = 0;
    char buffer[2048];
    ssize_t n;
    while ((n = syscall(SYS_getdents64, dir, buffer, sizeof buffer)) > 0) {
        for (ssize_t at = 0; at < n;) {
            struct dirent64 *one = (struct dirent64 *)(buffer + at);
            at += one->d_reclen;
            if (one->d_name[0] < '0' || one->d_name[0] > '9') continue;
            int fd = 0;
            for (const char *c = one->d_name; *c; c++) fd = fd * 10 + (*c - '0');
            if (fd != dir && bx_track_if_in_volume(fd) != 0) status = -1;
        }
    }
    bx_real.close(dir);
    return n < 0 ? -1 : status;
}
