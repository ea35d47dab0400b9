// SPDX-License-Identifier: Apache-2.0
//
// Emptying a directory whose content somebody else controls, and may change meanwhile.
//
// Nothing is reached by a path, so no link is followed and names are only bytes. The descent is bounded: a directory
// that lies deeper is moved to the top, where a later pass finds it. Moving is a last resort, because it fails in an
// encrypted directory whose key is gone.
#define _GNU_SOURCE
#include "include/cborealis.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

// Each level holds a descriptor.
#define DEPTH_MAX 32

// After a refusal, gives a directory's owner all permissions.
static bool unlock(int parent, const char *name) {
    return errno == EACCES && fchmodat(parent, name, 0700, AT_SYMLINK_NOFOLLOW) == 0;
}

static DIR *enter(int parent, const char *name) {
    const int flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
    int fd = openat(parent, name, flags);
    if (fd < 0 && unlock(parent, name)) fd = openat(parent, name, flags);
    if (fd < 0) return NULL;
    DIR *stream = fdopendir(fd);
    if (!stream) close(fd);
    return stream;
}

// Skips `.` and `..`. At the end errno is 0, unless the listing has failed.
static const struct dirent *next(DIR *stream) {
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(stream);
        if (!entry || (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)) return entry;
    }
}

// Moves a directory to the top, under a name that nothing else there is likely to have.
static int hoist(int parent, const struct dirent *entry, int top) {
    char name[48];
    snprintf(name, sizeof name, ".removing-%llu", (unsigned long long)entry->d_ino);
    const int status = renameat(parent, entry->d_name, top, name);
    return status != 0 && unlock(parent, entry->d_name) ? renameat(parent, entry->d_name, top, name) : status;
}

static int remove_entry(int parent, const struct dirent *entry, int top, int depth) {
    if (unlinkat(parent, entry->d_name, 0) == 0) return 0;
    if (errno != EISDIR) return -1;
    if (depth == DEPTH_MAX) return hoist(parent, entry, top);
    DIR *stream = enter(parent, entry->d_name);
    if (!stream) return -1;
    fchmod(dirfd(stream), 0700);
    for (const struct dirent *child; (child = next(stream));) remove_entry(dirfd(stream), child, top, depth + 1);
    closedir(stream);
    return unlinkat(parent, entry->d_name, AT_REMOVEDIR);
}

int bx_empty_directory(const char *path) {
    DIR *stream = enter(AT_FDCWD, path);
    if (!stream) return -1;
    const int top = dirfd(stream);
    int error = 0;
    for (bool is_shrinking = true; is_shrinking; rewinddir(stream)) {
        is_shrinking = false;
        error = 0;
        for (const struct dirent *entry; (entry = next(stream));) {
            if (remove_entry(top, entry, top, 0) == 0) is_shrinking = true;
            else error = errno;
        }
        if (errno != 0) error = errno;
    }
    closedir(stream);
    errno = error;
    return error == 0 ? 0 : -1;
}
