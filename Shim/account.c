// SPDX-License-Identifier: Apache-2.0
//
// A name for the engine's account.
//
// Each cluster's account is only a number (EngineAccounts.swift). initdb and single-user PostgreSQL exit if their
// account has no name.
#include "exports.h"

static struct passwd own_entry(void) {
    char *home = getenv("HOME");
    return (struct passwd){
        .pw_name = "borealis", .pw_passwd = "x", .pw_uid = geteuid(), .pw_gid = getegid(), .pw_gecos = "",
        .pw_dir = home ? home : "/", .pw_shell = "/bin/sh"};
}

struct passwd *getpwuid(uid_t uid) {
    static struct passwd own; // valid until the next call, as in libc
    struct passwd *found = bx_real.getpwuid(uid);
    if (found || uid != geteuid()) return found;
    own = own_entry();
    return &own;
}

int getpwuid_r(uid_t uid, struct passwd *entry, char *buffer, size_t room, struct passwd **found) {
    int error = bx_real.getpwuid_r(uid, entry, buffer, room, found);
    if (*found || error == ERANGE || uid != geteuid()) return error;
    *entry = own_entry();
    *found = entry;
    return 0;
}
