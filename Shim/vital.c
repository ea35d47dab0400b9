// SPDX-License-Identifier: Apache-2.0
//
// Files that the engine must not go on without.
//
// If MariaDB cannot rotate its binlog, it turns logging off and keeps committing. Those commits wait for no sync, and
// no reader ever gets them. MySQL stops instead (binlog_error_action), and the shim makes MariaDB do the same.
#include "shim.h"

#include <string.h>
#include <sysexits.h>
#include <unistd.h>

bool bx_is_vital(const char *relative) {
    return bx.vital_pattern[0] && bx_pattern_matches(bx.vital_pattern, relative, strlen(relative));
}

void bx_lose_vital(const char *action) {
    bx_complain("cannot %s %s: %s; stopping the engine", action, bx.vital_pattern, strerror(errno));
    _exit(EX_IOERR);
}
