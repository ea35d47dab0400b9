// SPDX-License-Identifier: Apache-2.0
//
// Shell commands that archive an engine's log. A program that makes its own system calls, as Go programs do, bypasses
// the shim and would read absent blocks as zeros. So the log files that it may read are fetched before it starts.
#include "exports.h"

#include <glob.h>
#include <stdlib.h>
#include <string.h>

// A parallel archiver also takes files that follow the one it is given. WAL-G takes about 32 by default.
#define FILES_AHEAD 64

static int fetch_file(const char *path) {
    struct bx_place place;
    if (bx_place_following(AT_FDCWD, path, &place) != 0) return -1;
    return place.where == BX_VOLUME ? bx_make_whole(place.path, false) : 0;
}

// Among the files that match `pattern`, fetches those whose name occurs in the command, and their successors.
static int fetch_log_files(const char *pattern, const char *command) {
    glob_t logs;
    errno = 0;
    const int outcome = glob(pattern, GLOB_ERR, NULL, &logs);
    // Even with GLOB_ERR, an error of readdir only ends the list.
    int status = bx_is_transient() ? -1 : 0;
    if (outcome != 0) return outcome == GLOB_NOMATCH || errno == ENOENT ? status : -1;
    for (size_t i = 0, end = 0; i < logs.gl_pathc && status == 0; i++) {
        if (strstr(command, basename(logs.gl_pathv[i]))) end = i + 1 + FILES_AHEAD;
        // A checkpoint may have removed the file since.
        if (i < end && fetch_file(logs.gl_pathv[i]) != 0 && errno != ENOENT) status = -1;
    }
    globfree(&logs);
    return status;
}

int system(const char *command) {
    const char *pattern = command && bx_active() ? getenv("BOREALIS_ARCHIVED") : NULL;
    if (!pattern || fetch_log_files(pattern, command) == 0) return bx_real.system(command);
    bx_complain("cannot fetch the log files that a command may read: %s", strerror(errno));
    return -1;
}
