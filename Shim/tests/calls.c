// SPDX-License-Identifier: Apache-2.0
//
// Exercises every kind of call under the shim, in an empty root (the current directory). `mirror` checks the result.
// The checks on absent blocks and on clients' sockets are in calls_absent.c and calls_sockets.c.
#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <linux/falloc.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <pthread.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <sys/xattr.h>

#include "calls.h"

static char page[8192], other[1 << 20];

// The shim exports these calls of libaio and liburing, so neither library is needed.
static void check_native_io_is_refused(void) {
    int (*setup)(int, void *) = dlsym(RTLD_DEFAULT, "io_setup");
    int (*init)(unsigned, void *, unsigned) = dlsym(RTLD_DEFAULT, "io_uring_queue_init");
    int (*init_params)(unsigned, void *, void *) = dlsym(RTLD_DEFAULT, "io_uring_queue_init_params");
    int (*init_mem)(unsigned, void *, void *, void *, size_t) = dlsym(RTLD_DEFAULT, "io_uring_queue_init_mem");
    MUST(setup && setup(1, page) == -ENOSYS);
    MUST(init && init(1, page, 0) == -ENOSYS);
    MUST(init_params && init_params(1, page, other) == -ENOSYS);
    MUST(init_mem && init_mem(1, page, other, NULL, 0) == -ENOSYS);
}

static void *append_many(void *path) {
    int fd = open(path, O_WRONLY | O_APPEND);
    MUST(fd >= 0);
    for (int i = 0; i < 300; i++) MUST(write(fd, "0123456789abcdef\n", 17) == 17);
    close(fd);
    return NULL;
}

// A directory's sync goes to the volume even if it was opened through a symbolic link outside the volume.
static void check_linked_directory(void) {
    const volatile bx_ring *ring = map_ring();
    const char *paths[] = {".", "/proc/self/cwd"};
    uint64_t syncs[2];
    for (int i = 0; i < 2; i++) {
        const uint64_t before = ring->syncs;
        int dir = open(paths[i], O_RDONLY);
        MUST(dir >= 0 && fsync(dir) == 0 && close(dir) == 0);
        syncs[i] = ring->syncs - before;
    }
    MUST(syncs[1] == syncs[0]);
}

// Writes and syncs until a sync has to wait.
static void *write_and_wait(void *fd) {
    const volatile bx_ring *ring = map_ring();
    const uint64_t before = ring->sync_waits;
    do MUST(write(*(int *)fd, "one", 3) == 3 && fdatasync(*(int *)fd) == 0);
    while (ring->sync_waits == before && !(ring->mode & BX_MODE_LOCAL));
    MUST(munmap((void *)ring, sizeof *ring) == 0);
    return NULL;
}

// The first write after a sync announces a waiter in advance. A second write without a sync in between does not, nor
// does a write after another thread's sync.
static void check_log(void) {
    const volatile bx_ring *ring = map_ring();
    int fd = open("journal", O_RDWR | O_CREAT, 0600);
    MUST(fd >= 0);
    write_and_wait(&fd);
    const uint64_t before = ring->tail;
    const bool ships = !(ring->mode & BX_MODE_LOCAL);
    MUST(write(fd, "two", 3) == 3 && (!ships || (ring->tail > before && ring->wanted == ring->tail)));
    MUST(write(fd, "three", 5) == 5 && (!ships || ring->wanted < ring->tail));
    pthread_t thread;
    pthread_create(&thread, NULL, write_and_wait, &fd);
    pthread_join(thread, NULL);
    MUST(write(fd, "four", 4) == 4 && (!ships || ring->wanted < ring->tail));
    MUST(close(fd) == 0 && munmap((void *)ring, sizeof *ring) == 0);
}

// A write that fails halfway can be repeated, as MariaDB does once a full disk has room again.
static void check_repeated_write(int flags) {
    struct rlimit limit;
    const int fd = open("repeated", O_RDWR | O_CREAT | flags, 0600);
    MUST(fd >= 0 && write(fd, page, 100) == 100 && getrlimit(RLIMIT_FSIZE, &limit) == 0);
    MUST(signal(SIGXFSZ, SIG_IGN) != SIG_ERR && setrlimit(RLIMIT_FSIZE, &(struct rlimit){4096, limit.rlim_max}) == 0);
    const ssize_t n = write(fd, page + 100, sizeof page - 100);
    MUST(setrlimit(RLIMIT_FSIZE, &limit) == 0 && n < 0 && errno == EFBIG);
    MUST(write(fd, page + 100, sizeof page - 100) == sizeof page - 100);
    char back[2 * sizeof page];
    MUST(pread(fd, back, sizeof back, 0) == sizeof page && memcmp(back, page, sizeof page) == 0);
    MUST(close(fd) == 0 && unlink("repeated") == 0);
}

// A long file shrinks in several entries. The mirror checks what is left of it.
static void check_long_truncation(void) {
    const volatile bx_ring *ring = map_ring();
    const int fd = open("long", O_RDWR | O_CREAT, 0600);
    for (off_t at = 0; at < 26 << 20; at += sizeof page) MUST(pwrite(fd, page, sizeof page, at) == sizeof page);
    FAILS(ftruncate(fd, -1) < 0, EINVAL);
    MUST(size_of("long") >= 26 << 20);
    const uint64_t start = ring->tail;
    MUST(ftruncate(fd, size_of("long") - 5) == 0);
    const uint64_t middle = ring->tail;
    MUST(ftruncate(fd, 5000) == 0 && size_of("long") == 5000);
    // A mount makes no entries, and an evicted file has little to free.
    if (middle > start && !getenv("IS_EVICTING")) MUST(ring->tail - middle > middle - start);
    close(fd);
}

static void check_renamed_working_directory(void) {
    MUST(mkdir("before", 0700) == 0 && chdir("before") == 0);
    MUST(rename("../before", "../after") == 0 && mkdir("../before", 0700) == 0);
    const int fd = creat("file", 0600);
    MUST(fd >= 0 && write(fd, page, 10) == 10 && close(fd) == 0 && chdir("..") == 0 && size_of("after/file") == 10);
}

static void check_dangling_links(void) {
    char outside[] = "/tmp/shimXXXXXX", link[64], target[4096];
    MUST(mkdtemp(outside));
    snprintf(link, sizeof link, "%s/link", outside);
    snprintf(target, sizeof target, "%s/dangling", getenv("BOREALIS_ROOT"));
    MUST(symlink(target, link) == 0 && symlink("linked", "dangling") == 0);
    FAILS(open(link, O_WRONLY | O_CREAT | O_EXCL, 0600) < 0, EEXIST);
    const int fd = creat(link, 0600);
    MUST(fd >= 0 && write(fd, page, 10) == 10 && close(fd) == 0 && size_of("linked") == 10);
    MUST(unlink(link) == 0 && rmdir(outside) == 0);
}

static void check_appending_streams(void) {
    const int fd = creat("appended", 0600);
    MUST(fd >= 0 && pwrite(fd, "first", 5, 0) == 5);
    FILE *f = fdopen(fd, "a");
    MUST(f && ftell(f) == 5 && fseek(f, 0, SEEK_SET) == 0 && fputs("second", f) >= 0 && fclose(f) == 0);
    MUST(size_of("appended") == 11);
    f = fopen("appended", "a+");
    MUST(f && fgetc(f) == 'f' && fclose(f) == 0);
}

static void *seek_about(void *fd) {
    for (int i = 0; i < 200000; i++) lseek(*(int *)fd, i % 4000, SEEK_SET);
    return NULL;
}

// Wherever a write lands, the mirror must have it in the same place.
static void check_writes_amid_seeks(void) {
    int fd = creat("sought", 0600);
    pthread_t seeker;
    MUST(fd >= 0 && pthread_create(&seeker, NULL, seek_about, &fd) == 0);
    for (int i = 0; pthread_tryjoin_np(seeker, NULL) != 0; i++) MUST(write(fd, page + i % 4000, 3) == 3);
    MUST(close(fd) == 0);
}

static void check_redirected_output(void) {
    const pid_t pid = fork();
    if (pid == 0) {
        MUST(fputs("pending", stdout) >= 0 && dup2(creat("redirected", 0600), STDOUT_FILENO) == STDOUT_FILENO);
        MUST(fputs(", new", stdout) >= 0 && fclose(stdout) == 0);
        // If the stream had been freed, the next one would take its memory.
        MUST(fopen("redirected", "r") != stdout && fflush(stdout) == 0);
        exit(0);
    }
    int status;
    MUST(waitpid(pid, &status, 0) == pid && status == 0 && size_of("redirected") == 12);
}

// libc opens these descriptors itself.
static void check_listing_sync(void) {
    const volatile bx_ring *ring = map_ring();
    const int fd = open(".", O_RDONLY);
    uint64_t before = ring->syncs;
    MUST(fsync(fd) == 0 && close(fd) == 0);
    const uint64_t expected = ring->syncs - before; // none on a mount
    DIR *listing = opendir(".");
    before = ring->syncs;
    MUST(listing && fsync(dirfd(listing)) == 0 && ring->syncs - before == expected && closedir(listing) == 0);
    // Another directory gets the number of one that closedir has closed.
    MUST((listing = fdopendir(open(".", O_RDONLY))) && closedir(listing) == 0 && (listing = opendir("/proc")));
    FAILS(fsync(dirfd(listing)) < 0, EINVAL);
    MUST(closedir(listing) == 0);
}

// Like std::cin and std::cout, which a library's constructor binds before a preloaded library's normally runs.
static FILE *early_input, *early_output;
static void bind_streams(void) { early_input = stdin, early_output = stdout; }
__attribute__((used, section(".preinit_array"))) static void (*const bind_early)(void) = bind_streams;

// Copies through libc's standard streams when they refer to volume files, by inheritance or dup2.
static int copy_standard_streams(const char *to) {
    MUST(stdin == early_input && stdout == early_output);
    if (to) MUST(dup2(open(to, O_WRONLY | O_CREAT, 0600), STDOUT_FILENO) == STDOUT_FILENO);
    for (size_t n; (n = fread(other, 1, 5000, stdin));) MUST(fwrite(other, 1, n, stdout) == n);
    MUST(fileno(stdin) == STDIN_FILENO && freopen(NULL, "rb", stdin) == stdin);
    MUST(freopen("/dev/null", "w", stdout) && write(STDOUT_FILENO, "elsewhere", 9) == 9);
    return 0;
}

static int interrupted_fd;

static void write_last_words(int number) {
    MUST(pwrite(interrupted_fd, "farewell", 8, 0) == 8 && signal(number, SIG_DFL) != SIG_ERR && raise(number) == 0);
}

// An interrupted writer must leave no entry unfinished, or the next sync would wait forever. Its handler can write.
static void check_interruptions(void) {
    const int fd = interrupted_fd = open("interrupted", O_WRONLY | O_CREAT, 0600);
    for (int round = 0; round < 20; round++) {
        int begun[2], status;
        MUST(pipe(begun) == 0);
        pid_t pid = fork();
        if (pid == 0) {
            if (round % 2) signal(SIGTERM, write_last_words);
            for (int i = 1;; i++) {
                memset(other, i, 100000);
                MUST(pwrite(fd, other, 100000, 0) == 100000 && (i > 1 || write(begun[1], "", 1) == 1));
            }
        }
        MUST(read(begun[0], &status, 1) == 1 && usleep(round * 37) == 0 && kill(pid, SIGTERM) == 0);
        MUST(waitpid(pid, &status, 0) == pid && WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM && fsync(fd) == 0);
        close(begun[0]);
        close(begun[1]);
    }
    close(fd);
}

int main(int count, char **arguments) {
    if (count > 1 && check_absent_blocks(arguments[1])) return 0;
    if (count > 1 && !strcmp(arguments[1], "--interrupted")) {
        check_interruptions();
        return 0;
    }
    if (count > 1 && !strcmp(arguments[1], "--streams")) return copy_standard_streams(arguments[2]);
    if (count > 2 && !strcmp(arguments[1], "--child")) {
        // After exec: the inherited descriptor is known, its offset shared.
        int fd = atoi(arguments[2]);
        MUST(write(fd, "child", 5) == 5);
        return 0;
    }
    char self[4096];
    ssize_t n = readlink("/proc/self/exe", self, sizeof self - 1);
    MUST(n > 0);
    self[n] = 0;
    for (size_t i = 0; i < sizeof page; i++) page[i] = (char)(i * 31 + i / 7);
    for (size_t i = 0; i < sizeof other; i++) other[i] = (char)(i * 17 + i / 1000);

    // The cache disk's sector size is hidden. Other sysfs files are unaffected. (access(2) is not intercepted.)
    MUST(access("/sys/dev/block", F_OK) == 0);
    DIR *disks = opendir("/sys/dev/block");
    MUST(disks);
    for (struct dirent *disk; (disk = readdir(disks));) {
        char path[512];
        snprintf(path, sizeof path, "/sys/dev/block/%s/queue/physical_block_size", disk->d_name);
        if (access(path, F_OK) != 0) continue; // a partition uses its disk's value
        FAILS(open(path, O_RDONLY) == -1, ENOENT);
        snprintf(path, sizeof path, "/sys/dev/block/%s/queue/rotational", disk->d_name);
        int about = open(path, O_RDONLY);
        MUST(about >= 0);
        close(about);
    }
    closedir(disks);

    // Plain writes, sparse and dense, in all forms.
    int fd = open("plain", O_RDWR | O_CREAT, 0640);
    MUST(fd >= 0);
    errno = 77;
    MUST(pwrite(fd, page, sizeof page, 0) == sizeof page && errno == 77);
    MUST(pwrite(fd, page, sizeof page, 0) == sizeof page); // no change
    page[5000] ^= 1;
    MUST(pwrite64(fd, page, sizeof page, 0) == sizeof page);
    MUST(pwrite(fd, page, 100, 1000000) == 100); // beyond the end
    MUST(pwrite(fd, other, sizeof other, 12345) == sizeof other); // several entries
    MUST(lseek(fd, 0, SEEK_CUR) == 0);
    MUST(write(fd, "abc", 3) == 3 && write(fd, "abc", 3) == 3 && lseek(fd, 0, SEEK_CUR) == 6);
    MUST(lseek(fd, 0, SEEK_SET) == 0 && write(fd, "abcabc", 6) == 6 && lseek(fd, 0, SEEK_CUR) == 6); // no change, offset moves
    struct iovec parts[4] = {{page, 10}, {page, 0}, {other, 300000}, {page + 20, 5}};
    MUST(writev(fd, parts, 4) == 300015);
    MUST(lseek(fd, 0, SEEK_CUR) == 300021);
    MUST(pwritev(fd, parts, 4, 777) == 300015 && pwritev2(fd, parts, 4, 778, RWF_DSYNC) == 300015);
    static char back[300015];
    struct iovec into = {back, sizeof back};
    MUST(preadv(fd, &into, 1, 778) == sizeof back && memcmp(back, page, 10) == 0 && memcmp(back + 10, other, 300000) == 0);
    memset(other, 0, sizeof other);
    MUST(pwrite(fd, other, sizeof other, 3000000) == sizeof other); // zeros beyond the end
    FAILS(pwrite(fd, page, 1, -1) < 0, EINVAL);
    int reader = open("plain", O_RDONLY);
    FAILS(write(reader, page, 1) < 0, EBADF);
    FAILS(ftruncate(reader, 0) < 0, EINVAL);
    close(reader);

    // Size and allocation.
    MUST(ftruncate(fd, 2000000) == 0 && truncate("plain", 3000001) == 0 && size_of("plain") == 3000001);
    MUST(posix_fallocate(fd, 0, 3100000) == 0 && size_of("plain") == 3100000);
    MUST(fallocate(fd, 0, 0, 100) == 0);
    MUST(fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 10000, 50001) == 0);
    MUST(fallocate(fd, FALLOC_FL_ZERO_RANGE, 100, 5) == 0);
    MUST(fallocate(fd, FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE, 3099999, 50000) == 0 && size_of("plain") == 3100000);
    MUST(fallocate(fd, FALLOC_FL_ZERO_RANGE, 3099999, 50000) == 0 && size_of("plain") == 3149999);
    FAILS(fallocate(fd, FALLOC_FL_COLLAPSE_RANGE, 0, 4096) < 0, EOPNOTSUPP);
    MUST(posix_fallocate(fd, -1, 10) == EINVAL);
    FAILS(ftruncate(fd, 1ll << 45) < 0, EFBIG);
    FAILS(pwrite(fd, "far", 3, 1ll << 45) < 0, EFBIG);
    MUST(fsync(fd) == 0 && fdatasync(fd) == 0 && syncfs(fd) == 0 && sync_file_range(fd, 0, 0, 2) == 0);

    check_long_truncation();
    check_repeated_write(0);
    check_repeated_write(O_APPEND);
    check_writes_amid_seeks();
    check_log();
    check_requests();
    check_clients();

    // Descriptors.
    int twin = dup(fd), third = fcntl(fd, F_DUPFD_CLOEXEC, 50);
    MUST(third >= 50 && dup2(fd, 60) == 60 && dup3(fd, 61, O_CLOEXEC) == 61);
    MUST(pwrite(twin, "dup", 3, 20) == 3 && pwrite(third, "dup", 3, 30) == 3 && pwrite(60, "dup", 3, 40) == 3);
    MUST(pwrite(61, "dup", 3, 50) == 3);
    close(fd);
    close(twin);
    MUST(pwrite(third, "still", 5, 60) == 5);
    // The same descriptor number refers to a volume file, then to a foreign one.
    int outside = open("/tmp", O_TMPFILE | O_RDWR, 0600);
    MUST(outside >= 0 && dup2(outside, third) == third && pwrite(third, "foreign", 7, 5000000) == 7 && size_of("plain") == 3149999);
    MUST(fcntl(61, F_SETFL, O_APPEND) == 0 && write(61, "end", 3) == 3 && size_of("plain") == 3150002);
    MUST(write(60, "END", 3) == 3 && size_of("plain") == 3150005 && fcntl(60, F_SETFL, 0) == 0); // duplicates share the flag
    MUST(close_range(150, ~0u, 0) == 0 && fdatasync(60) == 0);
    pid_t pid = fork();
    if (pid == 0) {
        char number[16];
        snprintf(number, sizeof number, "%d", 60);
        MUST(lseek(60, 70, SEEK_SET) == 70);
        execl(self, self, "--child", number, NULL);
        _exit(9);
    }
    int status;
    MUST(waitpid(pid, &status, 0) == pid && status == 0);
    MUST(pread(60, back, 5, 70) == 5 && memcmp(back, "child", 5) == 0);

    // Opening.
    FAILS(open("plain", O_WRONLY | O_CREAT | O_EXCL, 0600) < 0, EEXIST);
    FAILS(open("absent", O_WRONLY) < 0, ENOENT);
    FAILS(open("no/such/dir", O_WRONLY | O_CREAT, 0600) < 0, ENOENT);
    FAILS(open(".", O_TMPFILE | O_RDWR, 0600) < 0, EOPNOTSUPP);
    umask(027);
    fd = open("direct", O_WRONLY | O_CREAT | O_DIRECT | O_DSYNC, 0666);
    MUST(fd >= 0 && pwrite(fd, page + 1, 1000, 3) == 1000); // unaligned, so not direct underneath
    close(fd);
    fd = open("direct", O_WRONLY | O_TRUNC);
    MUST(fd >= 0 && size_of("direct") == 0 && write(fd, page, 77) == 77);
    close(fd);
    // `cp -p` sets the mode through an access control list, unless the file system has none.
    FAILS(setxattr("direct", "user.note", "x", 1, 0) < 0, ENOTSUP);
    FAILS(lsetxattr("direct", "user.note", "x", 1, 0) < 0, ENOTSUP);
    MUST(system("chmod 754 direct && cp -p direct preserved") == 0);
    fd = creat("direct", 0600);
    MUST(fd >= 0 && write(fd, page, 78) == 78);
    close(fd);
    int dir = open(".", O_RDONLY | O_DIRECTORY);
    MUST(dir >= 0 && fsync(dir) == 0);
    check_linked_directory();
    check_native_io_is_refused();
    FAILS(openat(dir, "./x/../at", O_RDWR | O_CREAT, 0600) < 0, ENOENT);
    MUST(mkdirat(dir, "x", 0777) == 0);
    fd = openat(dir, "./x/../at", O_RDWR | O_CREAT, 0600);
    MUST(fd >= 0 && write(fd, page, 10) == 10);
    char alias[64];
    snprintf(alias, sizeof alias, "/proc/self/fd/%d", fd);
    int again = open(alias, O_RDWR);
    MUST(again >= 0 && pwrite(again, "alias", 5, 2) == 5);
    close(again);
    close(fd);
    char name[] = "x/tmpXXXXXX", longer[] = "x/tmpXXXXXX.suffix", folder[] = "x/dirXXXXXX", foreign[] = "/tmp/shimXXXXXX";
    fd = mkstemp(name);
    MUST(fd >= 0 && write(fd, page, 5) == 5);
    close(fd);
    fd = mkostemps(longer, 7, O_CLOEXEC);
    MUST(fd >= 0 && write(fd, page, 6) == 6);
    close(fd);
    MUST(mkdtemp(folder));
    fd = mkstemp(foreign);
    MUST(fd >= 0 && write(fd, other, 20) == 20);
    close(fd);

    // Appending from several threads and processes.
    fd = open("log", O_WRONLY | O_CREAT | O_APPEND, 0600);
    close(fd);
    pthread_t threads[3];
    if ((pid = fork()) == 0) {
        append_many("log");
        _exit(0);
    }
    for (int i = 0; i < 3; i++) pthread_create(&threads[i], NULL, append_many, "log");
    for (int i = 0; i < 3; i++) pthread_join(threads[i], NULL);
    MUST(waitpid(pid, &status, 0) == pid && status == 0 && size_of("log") == 4 * 300 * 17);

    // Streams.
    FILE *f = fopen("stream", "w");
    MUST(f && fileno(f) >= 0 && fprintf(f, "hello %d\n", 42) == 9 && fflush(f) == 0 && size_of("stream") == 9);
    for (int i = 0; i < 5000; i++) MUST(fputs("line of text\n", f) >= 0);
    MUST(fseek(f, 6, SEEK_SET) == 0 && fputs("43", f) >= 0 && ftell(f) == 8);
    MUST(fsync(fileno(f)) == 0 && fclose(f) == 0 && size_of("stream") == 9 + 5000 * 13);
    f = fopen("stream", "r+");
    char line[64];
    MUST(f && fgets(line, sizeof line, f) && !strcmp(line, "hello 43\n"));
    MUST(fseek(f, 0, SEEK_CUR) == 0 && fputs("LINE", f) >= 0 && fclose(f) == 0);
    f = fopen("stream", "a");
    MUST(f && fputs("appended\n", f) >= 0 && ftell(f) == 9 + 5000 * 13 + 9 && fclose(f) == 0);
    f = fopen("stream", "r+");
    MUST(f && fgetc(f) == 'h' && fseek(f, 4, SEEK_SET) == 0 && fputs("o 44", f) >= 0);
    MUST(fseek(f, 2, SEEK_CUR) == 0 && ftell(f) == 10 && fclose(f) == 0);
    FAILS(!fopen("stream", "wx"), EEXIST);
    FAILS(!fopen("stream", "w,ccs=UTF-8"), EOPNOTSUPP);
    FAILS(!fopen("nothing", "r"), ENOENT);
    fd = open("stream2", O_RDWR | O_CREAT, 0600);
    f = fdopen(fd, "w");
    MUST(f && fileno(f) == fd && fputs("through fdopen", f) >= 0 && fflush(NULL) == 0 && size_of("stream2") == 14 && fclose(f) == 0);
    FAILS(!freopen("stream3", "w", stdin), EOPNOTSUPP);
    f = fopen("stream2", "a");
    FAILS(f && !freopen("/dev/null", "w", f), EOPNOTSUPP);
    MUST(fputs("!", f) >= 0 && fclose(f) == 0 && size_of("stream2") == 15);
    f = fopen("/tmp", "r");
    MUST(f && fclose(f) == 0);
    if ((pid = fork()) == 0) {
        f = fopen("at-exit", "w");
        fputs("flushed by exit", f);
        exit(0);
    }
    MUST(waitpid(pid, &status, 0) == pid && status == 0 && size_of("at-exit") == 15);
    check_appending_streams();
    check_redirected_output();

    // Copies in the kernel.
    int from = open("stream", O_RDONLY), to = open("copy", O_WRONLY | O_CREAT, 0600);
    off64_t at = 5, where = 10;
    MUST(copy_file_range(from, &at, to, &where, 60000, 0) == 60000 && at == 60005 && where == 60010);
    MUST(sendfile(to, from, NULL, 50) == 50 && lseek(from, 0, SEEK_CUR) == 50);
    FAILS(ioctl(to, FICLONE, from) < 0, EOPNOTSUPP);
    FAILS(ioctl(from, FS_IOC_FIEMAP, &(struct fiemap){.fm_length = 1}) < 0, EOPNOTSUPP);
    FAILS(ioctl(outside, FICLONE, from) < 0, EOPNOTSUPP);
    close(from);
    close(to);

    // Mappings.
    fd = open("copy", O_RDWR);
    FAILS(mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0) == MAP_FAILED, EACCES);
    char *map = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_PRIVATE, fd, 0);
    MUST(map != MAP_FAILED && memcmp(map + 10, " 43\n", 1) != 2);
    map[0] = 'x';
    munmap(map, 4096);
    map = mmap(NULL, 4096, PROT_READ, MAP_SHARED, fd, 0);
    MUST(map != MAP_FAILED);
    FAILS(mprotect(map, 4096, PROT_READ | PROT_WRITE) < 0, EACCES); // would bypass the refusal above
    munmap(map, 4096);
    close(fd);
    static char large[3 << 20];
    for (size_t i = 0; i < sizeof large; i++) large[i] = mapped_at(i);
    fd = open("mapped", O_RDWR | O_CREAT, 0600);
    MUST(fd >= 0 && pwrite(fd, large, sizeof large, 0) == sizeof large && fsync(fd) == 0);
    close(fd);
    check_mapping(false);

    // Names.
    MUST(mkdir("d", 0777) == 0 && mkdir("d/e", 0700) == 0);
    FAILS(mkdir("d", 0777) < 0, EEXIST);
    fd = open("d/e/f", O_WRONLY | O_CREAT, 0600);
    MUST(fd >= 0 && write(fd, page, 100) == 100);
    MUST(rename("d/e", "d/g") == 0 && write(fd, page, 100) == 100); // the directory moved under an open file
    MUST(rename("d/g/f", "d/h") == 0 && write(fd, page, 100) == 100);
    MUST(link("d/h", "d/i") == 0 && unlink("d/h") == 0 && write(fd, page, 100) == 100);
    MUST(fchmod(fd, 0644) == 0 && chmod("d/g", 0750) == 0 && fchmodat(AT_FDCWD, "d", 0711, 0) == 0);
    MUST(rename("d/i", "direct") == 0 && write(fd, page, 100) == 100); // replaces
    FAILS(rename("direct", "d") < 0, EISDIR);
    FAILS(rename("nothing", "d/x") < 0, ENOENT);
    FAILS(renameat2(AT_FDCWD, "direct", AT_FDCWD, "copy", RENAME_EXCHANGE) < 0, EINVAL);
    FAILS(renameat2(AT_FDCWD, "direct", AT_FDCWD, "copy", RENAME_NOREPLACE) < 0, EEXIST);
    MUST(renameat2(AT_FDCWD, "direct", AT_FDCWD, "moved", RENAME_NOREPLACE) == 0);
    // A write after the last unlink. Blocks that are absent by then are lost, so a mapping keeps them from eviction.
    const int mapped = open("moved", O_RDONLY);
    void *pin = mmap(NULL, 1, PROT_READ, MAP_PRIVATE, mapped, 0);
    MUST(pin != MAP_FAILED && unlink("moved") == 0 && write(fd, page, 100) == 100 && fsync(fd) == 0);
    MUST(munmap(pin, 1) == 0 && close(mapped) == 0 && close(fd) == 0);
    FAILS(unlink("moved") < 0, ENOENT);
    FAILS(rmdir("x") < 0, ENOTEMPTY);
    MUST(remove("d/g") == 0 && remove("at") == 0);
    // Inodes are reused, and must not resolve to a deleted file.
    for (int i = 0; i < 200; i++) {
        fd = open("churn", O_RDWR | O_CREAT | O_EXCL, 0600);
        MUST(fd >= 0 && write(fd, page, (size_t)i + 1) == i + 1);
        if (i % 2) MUST(rename("churn", "kept") == 0);
        else MUST(unlink("churn") == 0);
        close(fd);
    }

    // Links.
    FAILS(symlink("/etc/passwd", "escape") < 0, EPERM);
    FAILS(symlink("../../x", "d/escape") < 0, EPERM);
    FAILS(symlink("kept", "link.tmp") < 0, EPERM);
    MUST(symlink("/dev/null", "link.tmp") == 0);
    FAILS(rename("link.tmp", "escape") < 0, EXDEV);
    MUST(unlink("link.tmp") == 0);
    FAILS(creat("caf\xe9", 0600) < 0, EILSEQ);
    FAILS(rename("d", "caf\xe9") < 0, EILSEQ);
    MUST(symlink("../x", "d/inside") == 0 && symlink("kept", "alias") == 0);
    fd = open("d/inside/through", O_RDWR | O_CREAT, 0600);
    MUST(fd >= 0 && write(fd, page, 300) == 300);
    close(fd);
    MUST(size_of("x/through") == 300 && rename("d/inside/through", "d/inside/renamed") == 0 && chmod("alias", 0604) == 0);
    fd = open("alias", O_WRONLY);
    MUST(fd >= 0 && pwrite(fd, "via", 3, 0) == 3);
    close(fd);
    fd = open("d/inside/../dotted", O_WRONLY | O_CREAT, 0600); // the parent of x, not d
    MUST(fd >= 0 && write(fd, page, 3) == 3 && size_of("dotted") == 3);
    close(fd);

    check_dangling_links();

    // Across the volume boundary.
    f = fopen("local.tmp", "w");
    MUST(f && fwrite(page, 1, sizeof page, f) == sizeof page && fclose(f) == 0);
    FAILS(rename("local.tmp", "nowhere/imported") < 0, ENOENT);
    MUST(rename("local.tmp", "imported") == 0);
    fd = open("imported", O_WRONLY);
    MUST(fd >= 0 && pwrite(fd, "after", 5, 100) == 5);
    close(fd);
    MUST(rename(foreign, "imported") == 0 && size_of("imported") == 20); // replaces
    // A rename across the boundary that races with an eviction gets EXDEV, which makes the caller copy the file.
    if (rename("imported", "out.tmp") == 0) {
        while (rename("out.tmp", "back") != 0) MUST(errno == EXDEV && getenv("IS_EVICTING"));
    } else {
        MUST(errno == EXDEV && getenv("IS_EVICTING") && rename("imported", "back") == 0);
    }
    MUST(symlink("back", "pointer") == 0 && lchmod("back", 0640) == 0);
    FAILS(rename("pointer", "pointer.tmp") < 0, EXDEV);
    FAILS(link("local2.tmp", "y") < 0, EXDEV);
    FAILS(link("back", "alias.tmp") < 0, EXDEV);
    MUST(link("back", "twin") == 0);
    FAILS(rename("twin", "twin.tmp") < 0, EXDEV);
    MUST(unlink("twin") == 0);
    fd = open("local2.tmp", O_WRONLY | O_CREAT, 0600);
    FAILS(rename("local2.tmp", "open") < 0, EXDEV);
    MUST(write(fd, page, 10) == 10);
    close(fd);
    MUST(link("local2.tmp", "twin.tmp") == 0);
    FAILS(rename("twin.tmp", "twin") < 0, EXDEV);
    MUST(unlink("twin.tmp") == 0);
    MUST(mkdir("some.tmp", 0700) == 0);
    fd = open("some.tmp/below", O_WRONLY | O_CREAT, 0600);
    MUST(write(fd, page, 10) == 10);
    close(fd);
    FAILS(rename("some.tmp", "some") < 0, EXDEV);

    // Special files stay local, and so does their removal.
    int s = socket(AF_UNIX, SOCK_STREAM, 0);
    struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = "socket"};
    MUST(bind(s, (struct sockaddr *)&address, sizeof address) == 0);
    FAILS(rename("socket", "back") < 0, EXDEV);
    MUST(unlink("socket") == 0);
    close(s);
    MUST(mkfifo("fifo", 0644) == 0 && chmod("fifo", 0600) == 0);
    FAILS(open("fifo", O_WRONLY | O_CREAT | O_TRUNC | O_NONBLOCK, 0600) < 0, ENXIO); // it has no reader
    MUST(unlink("fifo") == 0);

    // Relative names follow the current directory.
    MUST(chdir("x") == 0);
    fd = open("relative", O_WRONLY | O_CREAT, 0600);
    MUST(write(fd, page, 10) == 10);
    close(fd);
    MUST(chdir("/") == 0 && fchdir(dir) == 0);
    fd = open("x/relative", O_WRONLY | O_APPEND);
    MUST(write(fd, page, 10) == 10 && size_of("x/relative") == 20);
    close(fd);
    DIR *listing = fdopendir(dir);
    MUST(listing && readdir(listing) && closedir(listing) == 0);
    MUST((listing = opendir("x")) && fchmod(dirfd(listing), 0710) == 0 && closedir(listing) == 0);
    check_listing_sync();
    check_renamed_working_directory();
    return 0;
}
