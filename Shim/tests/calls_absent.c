// SPDX-License-Identifier: Apache-2.0
//
// Calls on a file with absent blocks. Each check runs alone, on a fresh attach of the volume that calls.c has written.
#include <dlfcn.h>
#include <linux/falloc.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <signal.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <sysexits.h>

#include "calls.h"

static char page[8192], other[1 << 20];

// A mapping shows and retains the file's bytes, including those that were absent when it was created.
void check_mapping(bool absent) {
    struct stat st;
    int fd = open("mapped", O_RDONLY);
    MUST(fd >= 0 && fstat(fd, &st) == 0 && st.st_size == 3 << 20);
    if (absent) MUST(st.st_blocks == 0);
    const char *shared = mmap(NULL, 3 << 20, PROT_READ, MAP_SHARED, fd, 0);
    const char *private = mmap(NULL, 4096, PROT_READ, MAP_PRIVATE, fd, 2 << 20);
    MUST(shared != MAP_FAILED && private != MAP_FAILED);
    close(fd);
    for (int round = 0; round < 20; round++) {
        for (size_t i = 0; i < 3 << 20; i += 509) MUST(shared[i] == mapped_at(i));
        for (size_t i = 0; i < 4096; i++) MUST(private[i] == mapped_at(i + (2 << 20)));
        usleep(5000);
    }
    MUST(munmap((void *)shared, 3 << 20) == 0 && munmap((void *)private, 4096) == 0);
}

// WILLNEED on absent blocks sends four hints, one per chunk, without waiting. Other advice sends none.
static void check_hints(void) {
    struct stat st;
    const off_t chunk = 128 << 10;
    int fd = open("mapped", O_RDONLY);
    MUST(fd >= 0);
    errno = 77;
    MUST(posix_fadvise(fd, 8192, 4 * chunk - 8192, POSIX_FADV_WILLNEED) == 0 && errno == 77);
    MUST(posix_fadvise(fd, 4 << 20, 8192, POSIX_FADV_WILLNEED) == 0); // past the end
    MUST(posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM) == 0);
    MUST(fstat(fd, &st) == 0 && st.st_blocks == 0);
    char bytes[8192];
    MUST(pread(fd, bytes, sizeof bytes, 2 << 20) == sizeof bytes);
    for (size_t i = 0; i < sizeof bytes; i++) MUST(bytes[i] == mapped_at(i + (2 << 20)));
    MUST(posix_fadvise(fd, 2 << 20, 8192, POSIX_FADV_WILLNEED) == 0); // already present
    close(fd);
    MUST(posix_fadvise(fd, 0, 0, POSIX_FADV_WILLNEED) == EBADF);
}

// Processes that die holding a fetched block, for example at the file size limit, must not leak fetch slots.
static void check_deserters(void) {
    enum { PROGRAMS = 40 };
    int fd = open("mapped", O_RDWR);
    siginfo_t end;
    MUST(fd >= 0 && setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0}) == 0);
    for (int i = 0; i < PROGRAMS; i++) {
        pid_t pid = fork();
        if (pid == 0) {
            _exit(setrlimit(RLIMIT_FSIZE, &(struct rlimit){1 << 20, 1 << 20}) || pread(fd, other, 1, 2 << 20));
        }
        // They stay zombies.
        MUST(waitid(P_PID, (id_t)pid, &end, WEXITED | WNOWAIT) == 0 && end.si_status == SIGXFSZ);
    }
    MUST(pread(fd, other, 1, 2 << 20) == 1 && other[0] == mapped_at(2 << 20));
}

// Zeros written over an absent block are shipped, although the local file does not change. Neither that nor a
// fetch needs a free descriptor.
static void check_shortage(void) {
    static const char zeros[8192];
    int fd = open("mapped", O_RDWR);
    MUST(fd >= 0);
    while (open("/dev/null", O_RDONLY) >= 0) MUST(setrlimit(RLIMIT_NOFILE, &(struct rlimit){32, 32}) == 0);
    MUST(pwrite(fd, zeros, sizeof zeros, 8192) == sizeof zeros && fsync(fd) == 0);
    MUST(pread(fd, other, 1, 0) == 1 && other[0] == mapped_at(0));
    char folder[] = "dirXXXXXX";
    FAILS(!mkdtemp(folder), EMFILE);
}

// A fetch or a write that runs out of space leaves no zeros in place of absent blocks.
static void check_full_disk(void) {
    enum { CHUNK = BX_FETCH_BYTES };
    int fd = open("mapped", O_RDWR), ballast = open("ballast.tmp", O_WRONLY | O_CREAT | O_APPEND, 0600);
    MUST(fd >= 0 && ballast >= 0);
    while (write(ballast, page, 4096) == 4096) continue;
    MUST(ftruncate(ballast, size_of("ballast.tmp") - 8 * 4096) == 0);
    for (size_t i = 0; i < CHUNK; i++) other[i] = mapped_at(i);
    FAILS((getenv("IS_WRITING") ? pwrite(fd, other, CHUNK, 0) : pread(fd, other, CHUNK, 0)) < 0, ENOSPC);
    MUST(ftruncate(ballast, 0) == 0 && pread(fd, other, CHUNK, 0) == CHUNK);
    for (size_t i = 0; i < CHUNK; i++) MUST(other[i] == mapped_at(i));
}

// Neither does a process that is killed while it stores what it has fetched.
static void check_killed_fetches(void) {
    int fd = open("mapped", O_RDWR);
    for (size_t at = 0; at < 3 << 20; at += BX_FETCH_BYTES) {
        struct stat before, now;
        MUST(fstat(fd, &before) == 0);
        const pid_t child = fork();
        MUST(child >= 0);
        if (child == 0) _exit(pread(fd, other, BX_FETCH_BYTES, (off_t)at) < 0);
        while (fstat(fd, &now) == 0 && now.st_blocks <= before.st_blocks) sched_yield();
        MUST(kill(child, SIGKILL) == 0 && waitpid(child, NULL, 0) == child);
        MUST(pread(fd, other, BX_FETCH_BYTES, (off_t)at) == BX_FETCH_BYTES);
        for (size_t i = 0; i < BX_FETCH_BYTES; i++) MUST(other[i] == mapped_at(at + i));
    }
}

// Absent blocks that are filled behind the shim's back stay absent, and present zeros that become holes stay present.
static void check_tampering(void) {
    void *libc = dlopen("libc.so.6", RTLD_NOW);
    ssize_t (*fill)(int, const void *, size_t, off_t) = dlsym(libc, "pwrite");
    int (*punch)(int, int, off_t, off_t) = dlsym(libc, "fallocate");
    int fd = open("mapped", O_RDWR);
    MUST(fd >= 0 && fill(fd, other, sizeof other, 0) == sizeof other && pwrite(fd, page, sizeof page, 0) == sizeof page);
    MUST(punch(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, sizeof page) == 0);
    MUST(pread(fd, other, sizeof other, 0) == sizeof other);
    for (size_t i = 0; i < sizeof other; i++) MUST(other[i] == (i < sizeof page ? 0 : mapped_at(i)));
}

// An open file stays readable without a name, holes included, unless it lacked blocks. Then reading it fails.
static void check_removal(void) {
    const bool is_whole = getenv("IS_WHOLE");
    int fd = open("mapped", O_RDWR);
    MUST(fd >= 0 && ftruncate(fd, 4 << 20) == 0);
    for (off_t at = 0; at < (is_whole ? 3 : 2) << 20; at += 1 << 20) MUST(pread(fd, other, 1 << 20, at) == 1 << 20);
    const pid_t child = fork();
    if (child == 0) _exit(unlink("mapped"));
    int status;
    MUST(waitpid(child, &status, 0) == child && status == 0);
    MUST(fchmod(fd, 0600) == 0);
    if (is_whole) MUST(pread(fd, other, 2, (3 << 20) - 1) == 2 && other[0] == mapped_at((3 << 20) - 1) && other[1] == 0);
    else FAILS(pread(fd, other, 1, 2 << 20) < 0, EIO);
    char alias[64];
    snprintf(alias, sizeof alias, "/proc/self/fd/%d", fd);
    const int again = open(alias, O_RDONLY);
    MUST(again >= 0);
    if (is_whole) MUST(pread(again, other, 1, 2 << 20) == 1 && other[0] == mapped_at(2 << 20));
    else FAILS(pread(again, other, 1, 2 << 20) < 0, EIO);
    MUST(pwrite(fd, page, sizeof page, 2 << 20) == sizeof page && pread(fd, other, 1, 5 << 20) == 0);
}

// A child that closes descriptors before exec, as Python's subprocess does, leaves its parent's alone.
static void check_vfork(void) {
    int fd = open("mapped", O_RDONLY), status;
    const pid_t child = vfork();
    if (child == 0) _exit(close_range(3, ~0u, 0));
    MUST(waitpid(child, &status, 0) == child && status == 0);
    MUST(pread(fd, other, 1, 0) == 1 && other[0] == mapped_at(0));
}

// The shim stores fetched blocks through a descriptor of its own, whose number another file may get after `closefrom`.
static void check_closed_companion(void) {
    int fd = open("mapped", O_RDONLY);
    MUST(pread(fd, other, 1, 0) == 1);
    closefrom(fd + 1);
    MUST(open("next.tmp", O_RDWR | O_CREAT, 0600) == fd + 1);
    MUST(pread(fd, other, 1, 1 << 20) == 1 && other[0] == mapped_at(1 << 20));
}

// A file outside the volume is left alone, even if it has the inode of a volume file that was removed without the shim.
static void check_heir(void) {
    int (*unseen)(const char *, const char *) = dlsym(dlopen("libc.so.6", RTLD_NOW), "rename");
    const char *outside = getenv("HEIR");
    MUST(unseen("mapped", outside) == 0);
    int fd = open(outside, O_RDONLY);
    MUST(fd >= 0 && pread(fd, other, 1, 0) == 1 && other[0] != mapped_at(0));
}

// Workers that take turns of four chunks are read ahead of. Random reads are not.
static void check_turns(void) {
    int fd = open("mapped", O_RDONLY);
    static const int turns[] = {0, 1, 2, 3, 5, 6, 7, 8, 10, 11, 12, 13, 14}, jumps[] = {1, 2, 9, 4, 5, 12, 7, 14, 15, 0, 10, 11, 3};
    for (size_t i = 0; i < sizeof turns / sizeof *turns; i++)
        MUST(pread(fd, other, 1, (getenv("IS_RANDOM") ? jumps : turns)[i] * (off_t)BX_FETCH_BYTES) == 1);
}

// Truncated data does not reappear when the file grows again, even if the shim did not outlive the truncation.
static void check_regrowth(void) {
    int (*unseen)(int, off_t) = dlsym(dlopen("libc.so.6", RTLD_NOW), "ftruncate");
    int fd = open("mapped", O_RDWR);
    MUST(fd >= 0 && (getenv("IS_KILLED") ? unseen : ftruncate)(fd, 5000) == 0 && posix_fallocate(fd, 0, 1 << 20) == 0);
    MUST(pread(fd, other, 1 << 20, 0) == 1 << 20);
    for (size_t i = 0; i < 1 << 20; i++) MUST(other[i] == (i < 5000 ? mapped_at(i) : 0));
}

// Reads that stay in one extent count once, and again after the driver has aged the count to zero.
static void check_usage(void) {
    struct stat st, shared;
    const int fd = open("mapped", O_RDONLY), ring_fd = open(getenv("BOREALIS_RING"), O_RDWR);
    MUST(fstat(fd, &st) == 0 && fstat(ring_fd, &shared) == 0);
    bx_ring *ring = mmap(NULL, (size_t)shared.st_size, PROT_READ | PROT_WRITE, MAP_SHARED, ring_fd, 0);
    MUST(ring != MAP_FAILED);
    volatile uint8_t *count = (uint8_t *)ring + ring->usage_offset + bx_usage_index(st.st_ino, 0);
    for (int lap = 0; lap < 2; lap++) {
        *count = 0;
        MUST(pread(fd, page, 1, 0) == 1 && pread(fd, page, 1, 50000) == 1 && *count == 1);
    }
}

// A command's file is fetched only if it is named and is a log file.
static void check_commands(void) {
    struct stat st;
    MUST(system(NULL) != 0 && system(": mapped") == 0);
    MUST(setenv("BOREALIS_ARCHIVED", "missing/*", 1) == 0 && system(": mapped") == 0);
    MUST(setenv("BOREALIS_ARCHIVED", "map*", 1) == 0 && system(": other") == 0);
    MUST(stat("mapped", &st) == 0 && st.st_blocks == 0);
    MUST(system("LD_PRELOAD= dd status=none if=\"mapped\" of=left.tmp") == 0);
}

// Only a bad block of a file that has a name is reported to the driver. The filter stands for one at offset 4096.
static void check_bad_block(void) {
    const int shared = open(getenv("BOREALIS_RING"), O_RDWR);
    bx_ring *ring = mmap(NULL, sizeof *ring, PROT_READ | PROT_WRITE, MAP_SHARED, shared, 0);
    const int named = open("named", O_RDWR | O_CREAT, 0600), removed = open("removed", O_RDWR | O_CREAT, 0600);
    const int incomplete = open("mapped", O_RDONLY);
    MUST(ring != MAP_FAILED && write(named, page, 4096) == 4096 && write(removed, page, 8192) == 8192);
    MUST(unlink("removed") == 0 && unlink("mapped") == 0 && pread(named, page, 8192, 0) == 4096);
    FAILS(pread(incomplete, page, 1, 0) < 0, EIO);
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_pread64, 0, 3),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[3])),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 4096, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EIO),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
    const struct sock_fprog filter = {sizeof steps / sizeof *steps, steps};
    MUST(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0);
    FAILS(pread(removed, page, 1, 4096) < 0, EIO);
    MUST(!ring->unreadable);
    FAILS(pread(named, page, 1, 4096) < 0, EIO);
    MUST(ring->unreadable);
    // The kernel returns what precedes the block.
    ring->unreadable = 0;
    FAILS(read(open("named", O_RDONLY), page, 8192) < 0, EIO);
    MUST(ring->unreadable);
}

// A failed read of a log ends a process that has used a socket, unless that was a client's.
static void check_replay(void) {
    int pair[2], status;
    char byte;
    MUST(setenv("BOREALIS_REPLAYED", "*/mapped*", 1) == 0 && socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0);
    MUST(write(pair[0], "x", 1) == 1 && recv(pair[1], &byte, 1, 0) == 1);
    const int fd = open("mapped", O_RDONLY);
    MUST(fd >= 0 && unlink("mapped") == 0); // so its absent blocks cannot be fetched
    if (fork() == 0) _exit(pread(fd, &byte, 1, 0) < 0);
    MUST(wait(&status) > 0 && WIFEXITED(status) && WEXITSTATUS(status) == EX_IOERR);
}

// The mirror evicts by writing garbage, which allocates blocks.
static void check_absent_mapping(void) { check_mapping(!getenv("IS_EVICTING")); }

bool check_absent_blocks(const char *option) {
    static const struct {
        const char *option;
        void (*check)(void);
    } checks[] = {{"--mapped", check_absent_mapping}, {"--hinted", check_hints}, {"--short", check_shortage},
                  {"--regrown", check_regrowth}, {"--deserted", check_deserters}, {"--commands", check_commands},
                  {"--full", check_full_disk}, {"--killed", check_killed_fetches}, {"--tampered", check_tampering},
                  {"--removed", check_removal}, {"--turns", check_turns}, {"--vfork", check_vfork},
                  {"--closed", check_closed_companion}, {"--heir", check_heir}, {"--worn", check_bad_block},
                  {"--replayed", check_replay}, {"--used", check_usage}};
    for (size_t i = 0; i < sizeof checks / sizeof *checks; i++) {
        if (strcmp(option, checks[i].option)) continue;
        checks[i].check();
        return true;
    }
    return false;
}
