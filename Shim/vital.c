// SPDX-License-Identifier: Apache-2.0
//
// Failures that an engine would survive by losing commits. The shim ends the process instead, and the instance restarts
// the engine.
//
// - If MariaDB cannot rotate its binlog, it turns logging off and keeps committing. Those commits wait for no sync, and
//   no reader ever gets them. MySQL stops by itself (binlog_error_action).
// - Crash recovery takes a failed read of its log for the log's end. A read that needs a fetch can fail for a while,
//   for example on a full disk.
#include "shim.h"

#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

bool bx_is_vital(const char *relative) {
    return bx.vital_pattern[0] && bx_pattern_matches(bx.vital_pattern, relative, strlen(relative));
}

_Noreturn static void stop(const char *action, const char *what) {
    bx_complain("cannot %s %s: %s; stopping the engine", action, what, strerror(errno));
    _exit(EX_IOERR);
}

void bx_lose_vital(const char *action) { stop(action, bx.vital_pattern); }

// A process that serves a client is not recovering. It may read the log for a reader, which can ask again.
void bx_check_failed_read(int fd) {
    const char *pattern = getenv("BOREALIS_REPLAYED");
    if (!pattern || bx_load(&bx.has_served)) return;
    const int error = errno;
    char path[4096];
    const bool is_known = bx_path_of_descriptor(fd, path, sizeof path) == 0;
    errno = error;
    if (!is_known || bx_pattern_matches(pattern, path, strlen(path))) stop("read", is_known ? path : pattern);
}
