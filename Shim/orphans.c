// SPDX-License-Identifier: Apache-2.0
//
// Ends PostgreSQL's processes together with the postmaster.
//
// Each asks for a signal at the postmaster's death, but acts on it only in some of its waits. When the driver dies too,
// a committing backend gets EIO and aborts with the WAL lock held. Those that wait for the lock would stay, and keep
// their clients waiting, until the instance starts again.
#include "exports.h"

#include <signal.h>
#include <stdarg.h>
#include <sys/prctl.h>

int prctl(int option, ...) {
    // Like libc, take four arguments whatever the option.
    unsigned long words[4];
    va_list rest;
    va_start(rest, option);
    for (int i = 0; i < 4; i++) words[i] = va_arg(rest, unsigned long);
    va_end(rest);
    if (option == PR_SET_PDEATHSIG && words[0] != 0 && bx.is_engine) words[0] = SIGKILL;
    return bx_real.prctl(option, words[0], words[1], words[2], words[3]);
}
