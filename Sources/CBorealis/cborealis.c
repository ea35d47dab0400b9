// SPDX-License-Identifier: Apache-2.0
#define _GNU_SOURCE
#include "include/cborealis.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/close_range.h>
#include <linux/fs.h>
#include <linux/futex.h>
#include <malloc.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pwd.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

void bx_futex_wake(uint32_t *word, int count) { syscall(SYS_futex, word, FUTEX_WAKE, count, NULL, NULL, 0); }

void bx_futex_wait(uint32_t *word, uint32_t value, int milliseconds) {
    struct timespec limit = {milliseconds / 1000, (milliseconds % 1000) * 1000000L};
    syscall(SYS_futex, word, FUTEX_WAIT, value, milliseconds < 0 ? NULL : &limit, NULL, 0);
}

pid_t bx_spawn_process(const bx_spawn *what) {
    int report[2];
    if (pipe2(report, O_CLOEXEC) != 0) return -1;
    pid_t parent = getpid();
    pid_t child = fork();
    if (child == 0) {
        /* Only async-signal-safe calls from here on: the parent has threads. */
        int error = 0;
        sigset_t none;
        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, NULL);
        for (int s = 1; s < 32; s++) signal(s, SIG_DFL);
        if (what->new_session) setsid();
        if (what->is_batch) sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){0});
        for (int fd = 0; fd < 3; fd++)
            if (what->streams[fd] >= 0) dup2(what->streams[fd], fd);
        /* The parent's sockets and files must not live on in the child: libraries open some without O_CLOEXEC. */
        if (syscall(SYS_close_range, 3u, ~0u, CLOSE_RANGE_CLOEXEC) != 0) {
            long most = sysconf(_SC_OPEN_MAX);
            for (int fd = 3; fd < (most > 0 ? most : 65536); fd++) fcntl(fd, F_SETFD, FD_CLOEXEC);
        }
        if (what->kept_fd >= 0) fcntl(what->kept_fd, F_SETFD, 0);
        if (what->gid >= 0 && (setgroups(0, NULL) != 0 || setgid((gid_t)what->gid) != 0)) error = errno;
        if (!error && what->uid >= 0 && setuid((uid_t)what->uid) != 0) error = errno;
        /* Keeps the child from regaining privileges through a set-user-id program. */
        if (what->uid >= 0) prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
        if (!error && what->directory && chdir(what->directory) != 0) error = errno;
        if (!error && what->die_with_parent) {
            prctl(PR_SET_PDEATHSIG, SIGKILL); /* after setuid, which clears it */
            if (getppid() != parent) _exit(127);
        }
        if (!error) {
            execve(what->path, what->argv, what->envp);
            error = errno;
        }
        ssize_t n = write(report[1], &error, sizeof error);
        (void)n;
        _exit(127);
    }
    int saved = errno;
    close(report[1]);
    if (child < 0) {
        close(report[0]);
        errno = saved;
        return -1;
    }
    int error = 0;
    ssize_t n;
    do n = read(report[0], &error, sizeof error);
    while (n < 0 && errno == EINTR);
    close(report[0]);
    if (n == sizeof error) {
        waitpid(child, NULL, 0);
        errno = error;
        return -1;
    }
    return child;
}

int bx_memory_file(void) { return memfd_create("borealis", MFD_CLOEXEC); }

_Bool bx_has_ended(pid_t process) {
    struct pollfd handle = {(int)syscall(SYS_pidfd_open, process, 0), POLLIN, 0};
    if (handle.fd < 0) return kill(process, 0) != 0 && errno == ESRCH;
    _Bool has_ended = poll(&handle, 1, 0) > 0;
    close(handle.fd);
    return has_ended;
}

int bx_user_ids(const char *name, int *uid, int *gid) {
    struct passwd entry, *found = NULL;
    char buffer[4096];
    if (getpwnam_r(name, &entry, buffer, sizeof buffer, &found) != 0 || !found) return -1;
    *uid = (int)entry.pw_uid;
    *gid = (int)entry.pw_gid;
    return 0;
}

#ifndef TCP_RTO_MAX_MS
#define TCP_RTO_MAX_MS 44 /* Linux 6.15 */
#endif

void bx_watch_peer(int fd, int limit_seconds) {
    const int options[][3] = {
        {IPPROTO_TCP, TCP_NODELAY, 1},
        {SOL_SOCKET, SO_KEEPALIVE, 1},
        {IPPROTO_TCP, TCP_KEEPIDLE, 5},
        {IPPROTO_TCP, TCP_KEEPINTVL, 2},
        {IPPROTO_TCP, TCP_USER_TIMEOUT, 1000 * limit_seconds},
        /* Caps the retransmission backoff, which would otherwise grow as long as the peer's outage. */
        {IPPROTO_TCP, TCP_RTO_MAX_MS, 1000}};
    for (size_t i = 0; i < sizeof options / sizeof *options; i++)
        setsockopt(fd, options[i][0], options[i][1], &options[i][2], sizeof(int));
}

/* Linux clears a thread's parent-death signal whenever its ids change. */
typedef struct death_signal {
    pid_t parent;
    int number;
} death_signal;

static death_signal note_death_signal(void) {
    death_signal noted = {.parent = getppid()};
    prctl(PR_GET_PDEATHSIG, &noted.number);
    return noted;
}

static void restore_death_signal(death_signal noted) {
    if (noted.number == 0) return;
    prctl(PR_SET_PDEATHSIG, noted.number);
    /* The parent may have exited in the meantime. */
    if (getppid() != noted.parent) raise(noted.number);
}

void bx_thread_acts_as(int uid) {
    const death_signal noted = note_death_signal();
    /* A raw system call, because libc's wrapper changes all threads. */
    syscall(SYS_setresuid, -1, uid, -1);
    restore_death_signal(noted);
}

void bx_files_as(int uid, int gid) {
    const death_signal noted = note_death_signal();
    setfsgid((gid_t)gid);
    setfsuid((uid_t)uid);
    restore_death_signal(noted);
}

void bx_files_as_process(void) { bx_files_as((int)geteuid(), (int)getegid()); }

int bx_open_place(const char *path) {
    const char *name = strrchr(path, '/');
    char *parent = name ? strndup(path, name - path) : NULL;
    if (!parent) return -1;
    int directory = open(parent, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    int place = directory < 0 ? -1 : openat(directory, name + 1, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    int error = errno;
    if (directory >= 0) close(directory);
    free(parent);
    errno = error;
    return place;
}

_Bool bx_contains(const void *bytes, size_t count, const char *text) {
    return memmem(bytes, count, text, strlen(text)) != NULL;
}

int bx_remove_start(int fd, int64_t length) { return fallocate(fd, FALLOC_FL_COLLAPSE_RANGE, 0, length); }

int bx_punch_hole(int fd, int64_t offset, int64_t length) {
    return fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, length);
}

int64_t bx_next_data(int fd, int64_t offset) { return lseek(fd, offset, SEEK_DATA); }

uint64_t bx_mount_id(const char *path) {
    const unsigned unique = 0x4000; // STATX_MNT_ID_UNIQUE, which Debian 12's headers lack
    struct statx found;
    return statx(AT_FDCWD, path, 0, unique, &found) == 0 && (found.stx_mask & unique) ? found.stx_mnt_id : 0;
}

int bx_sync_file_system(const char *directory) {
    const int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return -1;
    const int status = syncfs(fd);
    close(fd);
    return status;
}

int bx_preallocate(int fd, int64_t offset, int64_t length) {
    int error;
    do error = posix_fallocate(fd, offset, length);
    while (error == EINTR);
    if (error) errno = error;
    return error ? -1 : 0;
}

_Bool bx_has_lost_writes(int fd) {
    /* Linux keeps a writeback error with the file until a call reports it. This call waits only for pages under
       writeback in its range, and there are none that far past the end of the file. */
    return sync_file_range(fd, INT64_MAX - 1, 1, SYNC_FILE_RANGE_WAIT_BEFORE) != 0 &&
           (errno == EIO || errno == ENOSPC || errno == EDQUOT);
}

int bx_open_direct(const char *path, int flags) {
    int fd = open(path, flags | O_DIRECT);
    return fd < 0 && errno == EINVAL ? open(path, flags) : fd;
}

int64_t bx_monotonic_ns(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

static void set_thread_niceness(int nice) { setpriority(PRIO_PROCESS, (id_t)syscall(SYS_gettid), nice); }

void bx_thread_begins(const char *name) {
    cpu_set_t allowed;
    prctl(PR_SET_NAME, name);
    set_thread_niceness(getpriority(PRIO_PROCESS, (id_t)getpid()));
    if (sched_getaffinity(getpid(), sizeof allowed, &allowed) == 0) sched_setaffinity(0, sizeof allowed, &allowed);
    bx_files_as_process();
}

void bx_thread_is_background(void) { set_thread_niceness(10); }

void bx_thread_is_commit_path(void) { set_thread_niceness(-10); }

void bx_thread_takes_share(int share, int shares) {
    cpu_set_t allowed, taken;
    if (sched_getaffinity(0, sizeof allowed, &allowed) != 0) return;
    CPU_ZERO(&taken);
    for (int cpu = 0, seen = 0; cpu < CPU_SETSIZE; cpu++)
        if (CPU_ISSET(cpu, &allowed) && seen++ * shares / CPU_COUNT(&allowed) == share) CPU_SET(cpu, &taken);
    if (CPU_COUNT(&taken) > 0) sched_setaffinity(0, sizeof taken, &taken);
}

void bx_limit_malloc_arenas(int arenas) {
    mallopt(M_ARENA_MAX, arenas);
    mallopt(M_TRIM_THRESHOLD, 1 << 20);
    mallopt(M_MMAP_THRESHOLD, 256 << 10);
}
