// SPDX-License-Identifier: Apache-2.0
//
// Names: rename, link, unlink, directories, modes. Each reserves an entry, performs the call, then commits or abandons.
// One lock covers all three steps, so that the log has racing calls in the order in which they took effect.
#include "exports.h"

#include <limits.h>
#include <linux/fs.h>
#include <signal.h>
#include <string.h>

// What a name stands for before the call. The O_PATH descriptor keeps the inode from being given to another file
// until its slot in the file table is gone.
struct named {
    int fd;
    struct stat st;
    uint64_t id; // 0 unless it is in the file table
    uint32_t slot;
};

// Fails also if the process is out of descriptors, when the call itself would succeed. It must not be made unrecorded.
static int hold(struct named *named, int dir, const char *path) {
    named->id = 0;
    named->fd = bx_real.openat(dir, path, O_PATH | O_NOFOLLOW | O_CLOEXEC, 0);
    if (named->fd < 0 || fstat(named->fd, &named->st) != 0) return -1;
    if (S_ISREG(named->st.st_mode)) named->id = bx_table_find(named->st.st_ino, &named->slot);
    return 0;
}

// Call after `bx_unlock_names`, because this may free a large file. Keeps errno.
static void let_go(struct named *named, bool removed) {
    if (named->fd < 0) return;
    const int error = errno;
    const bool is_gone = removed && named->id != 0 && named->st.st_nlink == 1;
    if (is_gone && bx_prepare_removal(named->fd, named->st.st_mode, &bx.files[named->slot]))
        bx_table_remove(named->slot, named->id);
    bx_real.close(named->fd);
    errno = error;
}

static bool recorded(const struct named *named) {
    return S_ISREG(named->st.st_mode) || S_ISDIR(named->st.st_mode) || S_ISLNK(named->st.st_mode);
}

// Ends an entry according to the real call's result, which it returns; errno survives.
static int conclude(bx_entry *entry, int status, int saved) {
    int error = errno;
    bx_end(entry, status == 0 ? BX_COMMITTED : BX_ABANDONED);
    errno = status == 0 ? saved : error;
    return status;
}

static int cross(const char *what, const char *path) {
    bx_complain("cannot %s %s across the volume boundary", what, path);
    errno = EXDEV;
    return -1;
}

// Fetches all of a file that is about to move out of the volume, where an absent block would be read as zeros. If
// that races with an eviction, EXDEV makes programs such as mv copy it instead.
static int make_whole(const char *path) {
    const int status = bx_make_whole(path, true);
    return status != 0 && errno == EAGAIN ? cross("rename", path) : status;
}

// Access through a symbolic link under a local name would bypass the volume.
static bool makes_local_link(int from_dir, const char *from, const struct bx_place *to) {
    struct stat st;
    if (to->where != BX_LOCAL) return false;
    return fstatat(from_dir, from, &st, AT_SYMLINK_NOFOLLOW) == 0 ? S_ISLNK(st.st_mode) : bx_is_transient();
}

// ---- Rename.

static int plain_rename(int from_dir, const char *from, int to_dir, const char *to, unsigned flags) {
    return flags ? bx_real.renameat2(from_dir, from, to_dir, to, flags) : bx_real.renameat(from_dir, from, to_dir, to);
}

// Unique, because a crash can leave the name behind. In the root, because the target's directory may not exist.
#define IMPORT_NAME_MAX 32
static void import_name(char name[IMPORT_NAME_MAX], uint64_t id) {
    snprintf(name, IMPORT_NAME_MAX, ".bx-import-%llu", (unsigned long long)id);
}

// The kernel grants a read lease only on a file that nobody has open for writing (fcntl(2), "Leases"). Its
// refusal, EAGAIN, is a transient error. So is one that leaves the question open, which also counts as a writer.
static bool has_writer(int fd) {
    // Breaking the lease would otherwise send SIGIO, which kills by default.
    if (bx_real.fcntl(fd, F_SETSIG, (void *)SIGURG) != 0 || bx_real.fcntl(fd, F_SETLEASE, (void *)F_RDLCK) != 0)
        return bx_is_transient();
    bx_real.fcntl(fd, F_SETLEASE, (void *)F_UNLCK);
    return false;
}

// A file that was local gets a name in the volume: it is created and filled under a temporary name there, so that the
// target, which may exist, is replaced in one step as the engine expects.
static int import(int from_dir, const char *from, struct named *source, const struct bx_place *target, bx_entry **entry) {
    char name[IMPORT_NAME_MAX];
    bx_entry *made;
    // On another file system the rename would fail anyway, and the inode's number may be that of a volume file.
    if (!S_ISREG(source->st.st_mode) || source->st.st_dev != bx.ring->file_device) return cross("rename", target->path);
    const uint64_t id = bx_new_file_id();
    import_name(name, id);
    int fd = bx_real.openat(from_dir, from, O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    if (fd < 0) return -1;
    // Writes through a descriptor from before the rename would bypass the log.
    int status = has_writer(fd) ? cross("rename the open file", from) : 0;
    if (status == 0) status = bx_begin(&made, BX_OP_CREATE, id, source->st.st_mode & 07777, name, NULL);
    if (status == 0) {
        bx_end(made, BX_COMMITTED);
        if (bx_shipping()) status = bx_ship_content(fd, id, (uint64_t)source->st.st_size);
        if (status == 0) status = bx_table_insert(source->st.st_ino, id, &source->slot);
        // Last, because a reserved entry that nobody concludes blocks the ring.
        if (status == 0) status = bx_begin(entry, BX_OP_RENAME, id, 0, name, target->relative);
        source->id = id;
    }
    int error = errno;
    bx_real.close(fd);
    errno = error;
    return status;
}

static void undo_import(struct named *source) {
    char name[IMPORT_NAME_MAX];
    bx_entry *entry;
    const int error = errno;
    import_name(name, source->id);
    if (source->slot != BX_NO_SLOT) bx_table_remove(source->slot, source->id);
    if (bx_begin(&entry, BX_OP_UNLINK, source->id, 0, name, NULL) == 0) bx_end(entry, BX_COMMITTED);
    errno = error;
}

// To the volume, a file that leaves it is unlinked.
static int export(const struct named *source, const struct bx_place *place, bx_entry **entry) {
    if (S_ISDIR(source->st.st_mode)) return cross("rename", place->path);
    return make_whole(place->path) == 0 ? bx_begin(entry, BX_OP_UNLINK, source->id, 0, place->relative, NULL) : -1;
}

static bool is_same(const struct named *source, const struct named *target) {
    return target->fd >= 0 && source->st.st_ino == target->st.st_ino && source->st.st_dev == target->st.st_dev;
}

static int rename_any(int from_dir, const char *from, int to_dir, const char *to, unsigned flags) {
    struct bx_place a, b;
    int saved = errno;
    if (!bx_active()) return plain_rename(from_dir, from, to_dir, to, flags);
    if (bx_place_exactly(from_dir, from, &a) != 0 || bx_place_exactly(to_dir, to, &b) != 0) return -1;
    if (a.where != BX_LOCAL && makes_local_link(from_dir, from, &b)) return cross("rename the symbolic link", from);
    if (a.where != BX_VOLUME && b.where != BX_VOLUME) return plain_rename(from_dir, from, to_dir, to, flags);
    if (flags & ~(unsigned)RENAME_NOREPLACE) {
        bx_complain("renameat2 of %s with flags %u is not supported", from, flags);
        errno = EINVAL;
        return -1;
    }
    struct named source, target = {.fd = -1};
    bx_lock_names();
    int status = hold(&source, from_dir, from);
    if (status == 0 && hold(&target, to_dir, to) != 0 && errno != ENOENT) status = -1;
    // Otherwise it has failed, does nothing, or concerns something that the volume does not know.
    const bool moves = status == 0 && !is_same(&source, &target) && recorded(&source);
    const uint64_t known = source.id;
    bx_entry *entry = NULL;
    // With a name on each side, writes through the outer one would bypass the log.
    const bool is_linked = moves && !S_ISDIR(source.st.st_mode) && source.st.st_nlink > 1;
    // A special file stays local, so the volume would keep what it replaces.
    const bool hides = status == 0 && !recorded(&source) && b.where == BX_VOLUME && target.fd >= 0 && recorded(&target);
    if (hides || (is_linked && (a.where == BX_VOLUME) != (b.where == BX_VOLUME))) status = cross("rename", from);
    else if (moves && a.where != BX_VOLUME) status = import(from_dir, from, &source, &b, &entry);
    else if (moves && b.where != BX_VOLUME) status = export(&source, &a, &entry);
    else if (moves) status = bx_begin(&entry, BX_OP_RENAME, source.id, 0, a.relative, b.relative);
    if (status == 0 && entry && b.where == BX_VOLUME && target.fd < 0) entry->flags = BX_NEW_NAME;
    if (status == 0) status = conclude(entry, plain_rename(from_dir, from, to_dir, to, flags), saved);
    if (status != 0 && source.id != known) undo_import(&source);
    bx_unlock_names();
    let_go(&target, moves && status == 0 && b.where == BX_VOLUME);
    let_go(&source, moves && status == 0 && b.where != BX_VOLUME);
    return status;
}

int rename(const char *from, const char *to) { return rename_any(AT_FDCWD, from, AT_FDCWD, to, 0); }
int renameat(int from_dir, const char *from, int to_dir, const char *to) { return rename_any(from_dir, from, to_dir, to, 0); }
int renameat2(int from_dir, const char *from, int to_dir, const char *to, unsigned int flags) {
    return rename_any(from_dir, from, to_dir, to, flags);
}

// ---- Links.

static int link_any(int from_dir, const char *from, int to_dir, const char *to, int flags) {
    struct bx_place a, b;
    int saved = errno;
    if (!bx_active()) return bx_real.linkat(from_dir, from, to_dir, to, flags);
    if ((flags & AT_SYMLINK_FOLLOW ? bx_place_following : bx_place_exactly)(from_dir, from, &a) != 0 ||
        bx_place_exactly(to_dir, to, &b) != 0)
        return -1;
    if (a.where != BX_LOCAL && makes_local_link(AT_FDCWD, a.path, &b)) return cross("link", from);
    if (a.where != BX_VOLUME && b.where != BX_VOLUME) return bx_real.linkat(from_dir, from, to_dir, to, flags);
    // Under a name outside the volume, evicted blocks would turn into zeros.
    if (a.where != b.where) return cross("link", from);
    struct named source;
    bx_entry *entry = NULL;
    bx_lock_names();
    int status = hold(&source, AT_FDCWD, a.path);
    if (status == 0 && recorded(&source)) status = bx_begin(&entry, BX_OP_LINK, source.id, 0, a.relative, b.relative);
    if (status == 0) status = conclude(entry, bx_real.linkat(from_dir, from, to_dir, to, flags), saved);
    bx_unlock_names();
    let_go(&source, false);
    return status;
}
int link(const char *from, const char *to) { return link_any(AT_FDCWD, from, AT_FDCWD, to, 0); }
int linkat(int from_dir, const char *from, int to_dir, const char *to, int flags) {
    return link_any(from_dir, from, to_dir, to, flags);
}

static int symlink_any(const char *target, int dir, const char *path) {
    struct bx_place place, end;
    int saved = errno;
    if (!bx_active()) return bx_real.symlinkat(target, dir, path);
    if (bx_place_exactly(dir, path, &place) != 0) return -1;
    if (place.where == BX_OUTSIDE) return bx_real.symlinkat(target, dir, path);
    if (place.where == BX_LOCAL) {
        if (strcmp(target, "/dev/null") == 0) return bx_real.symlinkat(target, dir, path); // It holds no data.
        bx_complain("%s is a local name and cannot be a symbolic link: access through it would bypass the volume", path);
        errno = EPERM;
        return -1;
    }
    // An absolute target also counts as leaving the volume, whose root differs between instances.
    char parent[PATH_MAX];
    strcpy(parent, place.path);
    *strrchr(parent, '/') = 0;
    if (target[0] == '/' || !bx_normalise(parent, target, end.path, sizeof end.path) ||
        (bx_classify(&end), end.where == BX_OUTSIDE) || strlen(target) >= BX_PATH_MAX) {
        bx_complain("symbolic link %s -> %s must not point outside the volume; use in-place tablespaces "
                    "(allow_in_place_tablespaces) and keep the WAL directory inside the volume", path, target);
        errno = EPERM;
        return -1;
    }
    bx_entry *entry;
    if (bx_begin(&entry, BX_OP_SYMLINK, 0, 0, target, place.relative) != 0) return -1;
    return conclude(entry, bx_real.symlinkat(target, dir, path), saved);
}
int symlink(const char *target, const char *path) { return symlink_any(target, AT_FDCWD, path); }
int symlinkat(const char *target, int dir, const char *path) { return symlink_any(target, dir, path); }

// ---- Removal.

static int remove_any(int dir, const char *path, int flags) {
    struct bx_place place;
    int saved = errno;
    if (!bx_active()) return bx_real.unlinkat(dir, path, flags);
    if (bx_place_exactly(dir, path, &place) != 0) return -1;
    if (place.where == BX_OUTSIDE || place.where == BX_LOCAL || !*place.relative) return bx_real.unlinkat(dir, path, flags);
    struct named named;
    bx_entry *entry = NULL;
    bx_lock_names();
    int status = hold(&named, dir, path);
    if (status == 0 && recorded(&named))
        status = bx_begin(&entry, flags & AT_REMOVEDIR ? BX_OP_RMDIR : BX_OP_UNLINK, named.id, 0, place.relative, NULL);
    if (status == 0) status = conclude(entry, bx_real.unlinkat(dir, path, flags), saved);
    bx_unlock_names();
    let_go(&named, status == 0);
    return status;
}
int unlink(const char *path) { return remove_any(AT_FDCWD, path, 0); }
int unlinkat(int dir, const char *path, int flags) { return remove_any(dir, path, flags); }
int rmdir(const char *path) { return remove_any(AT_FDCWD, path, AT_REMOVEDIR); }
int remove(const char *path) {
    struct stat st;
    int saved = errno;
    bool directory = lstat(path, &st) == 0 && S_ISDIR(st.st_mode);
    errno = saved;
    return remove_any(AT_FDCWD, path, directory ? AT_REMOVEDIR : 0);
}

// ---- Directories.

static int mkdir_any(int dir, const char *path, mode_t mode) {
    struct bx_place place;
    struct stat st;
    int saved = errno;
    if (!bx_active()) return bx_real.mkdirat(dir, path, mode);
    if (bx_place_exactly(dir, path, &place) != 0) return -1;
    if (place.where != BX_VOLUME || !*place.relative) return bx_real.mkdirat(dir, path, mode);
    bx_entry *entry;
    if (bx_begin(&entry, BX_OP_MKDIR, 0, mode & 07777, place.relative, NULL) != 0) return -1;
    int status = bx_real.mkdirat(dir, path, mode);
    // The mode after the process's umask.
    if (status == 0 && entry && fstatat(dir, path, &st, AT_SYMLINK_NOFOLLOW) == 0) entry->offset = st.st_mode & 07777;
    return conclude(entry, status, saved);
}
int mkdir(const char *path, mode_t mode) { return mkdir_any(AT_FDCWD, path, mode); }
int mkdirat(int dir, const char *path, mode_t mode) { return mkdir_any(dir, path, mode); }

int chdir(const char *path) {
    int status = bx_real.chdir(path);
    if (status == 0 && bx_active()) bx_note_directory_change();
    return status;
}
int fchdir(int fd) {
    int status = bx_real.fchdir(fd);
    if (status == 0 && bx_active()) bx_note_directory_change();
    return status;
}

// ---- Modes.

static int chmod_any(int dir, const char *path, mode_t mode, int flags) {
    struct bx_place place;
    int saved = errno;
    if (!bx_active()) return bx_real.fchmodat(dir, path, mode, flags);
    if ((flags & AT_SYMLINK_NOFOLLOW ? bx_place_exactly : bx_place_following)(dir, path, &place) != 0) return -1;
    if (place.where != BX_VOLUME || !*place.relative) return bx_real.fchmodat(dir, path, mode, flags);
    struct named named;
    if (fstatat(dir, path, &named.st, flags) == 0 && !recorded(&named)) return bx_real.fchmodat(dir, path, mode, flags);
    bx_entry *entry;
    if (bx_begin(&entry, BX_OP_CHMOD, 0, mode & 07777, place.relative, NULL) != 0) return -1;
    return conclude(entry, bx_real.fchmodat(dir, path, mode, flags), saved);
}
int chmod(const char *path, mode_t mode) { return chmod_any(AT_FDCWD, path, mode, 0); }
int lchmod(const char *path, mode_t mode) { return chmod_any(AT_FDCWD, path, mode, AT_SYMLINK_NOFOLLOW); }
int fchmodat(int dir, const char *path, mode_t mode, int flags) { return chmod_any(dir, path, mode, flags); }
int fchmod(int fd, mode_t mode) {
    const struct bx_fd *file = bx_file_at(fd);
    struct bx_place place;
    struct stat st, there;
    int saved = errno;
    const int inside = bx_in_volume(fd);
    if (inside < 0 || (inside && fstat(fd, &st) != 0)) return -1;
    if (!inside || !(file || S_ISDIR(st.st_mode))) return bx_real.fchmod(fd, mode);
    // Without its mark, a removed file's absent blocks would be read as zeros.
    if (bx_is_marked_incomplete(st.st_mode, st.st_nlink)) mode |= S_ISVTX;
    // A descriptor whose name is gone reads as "... (deleted)"; there is no path to record then.
    const bool is_found = bx_path_of_descriptor(fd, place.path, sizeof place.path) == 0 && lstat(place.path, &there) == 0;
    if (!is_found && bx_is_transient()) return -1;
    if (st.st_nlink == 0 || !is_found || there.st_ino != st.st_ino) {
        errno = saved;
        return bx_real.fchmod(fd, mode);
    }
    bx_classify(&place);
    if (place.where != BX_VOLUME || !place.relative || !*place.relative) return bx_real.fchmod(fd, mode);
    bx_entry *entry;
    if (bx_begin(&entry, BX_OP_CHMOD, file ? file->id : 0, mode & 07777, place.relative, NULL) != 0) return -1;
    return conclude(entry, bx_real.fchmod(fd, mode), saved);
}
