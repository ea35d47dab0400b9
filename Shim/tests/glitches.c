// SPDX-License-Identifier: Apache-2.0
//
// File operations that repeat any call that fails. check.sh runs them once for each of their system calls, and makes
// that one fail. Most are the shim's own, so this shows that it never takes an error for an answer: every run must read
// the right bytes and leave the same files, in the cache and in the volume.
#include <dirent.h>
#include <linux/falloc.h>
#include <sys/sendfile.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sysexits.h>

#include "calls.h"

// Only one system call fails in a run, so a second attempt must succeed.
#define RETRY(x) MUST((x) || (x))

enum { CHUNK = BX_FETCH_BYTES, SIZE = 2 * CHUNK, PART = 5000 };
static char pattern[SIZE], found[SIZE];

// Each use of absent blocks has a file of its own, so that none finds them fetched by another.
static const char *const cold[] = {"input", "read",   "linked", "aliased",  "written", "resized",
                                   "copied", "mapped", "moved",  "archived", "removed"};

static int opened(const char *path, int flags) {
    int fd;
    RETRY((fd = open(path, flags, 0640)) >= 0);
    return fd;
}

static void put(int fd, size_t length) {
    ssize_t n;
    for (size_t done = 0; done < length; done += (size_t)n) RETRY((n = write(fd, pattern + done, length - done)) > 0);
}

static void expect(int fd, size_t from, size_t length) {
    ssize_t n;
    for (size_t done = 0; done < length; done += (size_t)n) RETRY((n = read(fd, found + done, length - done)) > 0);
    MUST(memcmp(found, pattern + from, length) == 0);
}

// As a program that bypasses the shim would read it.
static void expect_fetched(const char *path) {
    long fd;
    RETRY((fd = syscall(SYS_openat, AT_FDCWD, path, O_RDONLY)) >= 0);
    RETRY(syscall(SYS_pread64, fd, found, SIZE, 0) == SIZE);
    MUST(memcmp(found, pattern, SIZE) == 0);
}

static void prepare(void) {
    for (size_t i = 0; i < sizeof cold / sizeof *cold; i++) put(opened(cold[i], O_WRONLY | O_CREAT), SIZE);
    MUST(mkdir("inner", 0750) == 0 && symlink("linked", "link") == 0 && symlink("inner", "way") == 0);
    MUST(symlink("inner/late", "dangling") == 0);
}

static void read_files(void) {
    int fd = opened("read", O_RDONLY);
    expect(fd, 0, PART);
    expect(fd, PART, CHUNK);
    expect(opened("link", O_RDONLY), 0, PART);
    expect(opened("/proc/self/cwd/aliased", O_RDONLY), 0, PART);

    fd = opened("mapped", O_RDWR);
    const char *map;
    RETRY((map = mmap(NULL, PART, PROT_READ, MAP_SHARED, fd, 0)) != MAP_FAILED);
    MUST(memcmp(map, pattern, PART) == 0);

    MUST(setenv("BOREALIS_ARCHIVED", "archive*", 1) == 0);
    RETRY(system(": archived") == 0);
    expect_fetched("archived");
}

static void write_files(void) {
    int fd = opened("new", O_WRONLY | O_CREAT | O_EXCL), twin;
    put(fd, 4);
    put(fd, SIZE);
    RETRY((twin = dup(fd)) >= 0);
    put(twin, 5);
    RETRY(fcntl(twin, F_SETFL, O_APPEND) == 0);
    RETRY(lseek(fd, 0, SEEK_SET) == 0);
    put(fd, 6);
    RETRY(fsync(fd) == 0);

    fd = opened("written", O_WRONLY);
    RETRY(pwrite(fd, "inside", 6, PART) == 6);
    RETRY(pwrite(fd, "beyond", 6, SIZE + PART) == 6);
    put(opened("new", O_WRONLY | O_APPEND), 7);

    fd = opened("resized", O_RDWR);
    RETRY(fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 100, 2 * PART) == 0);
    RETRY(ftruncate(fd, CHUNK + PART) == 0);
    RETRY(posix_fallocate(fd, 0, SIZE) == 0);
    RETRY(truncate("resized", SIZE + 1) == 0);

    const int from = opened("copied", O_RDONLY), to = opened("copy", O_WRONLY | O_CREAT);
    RETRY(copy_file_range(from, NULL, to, NULL, PART, 0) == PART);
    RETRY(sendfile(to, from, NULL, PART) == PART);
    put(opened("copied", O_WRONLY | O_TRUNC), 8);
}

// A stream cannot repeat a call. It may only report that one has failed.
static void use_streams(void) {
    FILE *stream;
    RETRY((stream = fopen("stream", "w")) && fputs("text", stream) >= 0 && fclose(stream) == 0);
    if (fread(found, 1, PART, stdin) < PART) exit(EX_IOERR);
    MUST(memcmp(found, pattern, PART) == 0);
    if (fputs("output", stdout) < 0 || fflush(stdout) != 0) exit(EX_IOERR);
}

static void change_names(void) {
    const int shared = opened(getenv("BOREALIS_RING"), O_RDONLY);
    const volatile bx_ring *ring;
    RETRY((ring = mmap(NULL, sizeof *ring, PROT_READ, MAP_SHARED, shared, 0)) != MAP_FAILED);
    RETRY(mkdir("way/made", 0777) == 0);
    put(opened("way/made/file", O_WRONLY | O_CREAT), 9);
    put(opened("dangling", O_WRONLY | O_CREAT), 10);
    RETRY(rename("way/made/file", "way/renamed") == 0);
    RETRY(link("way/renamed", "twin") == 0);
    RETRY(symlink("twin", "pointer") == 0);
    RETRY(remove("way/made") == 0);

    RETRY(chmod("pointer", 0604) == 0);
    int fd = opened("new", O_RDONLY);
    RETRY(fchmod(fd, 0664) == 0);
    const int inner = opened("inner", O_RDONLY | O_DIRECTORY);
    // The shim does not see this descriptor being opened.
    DIR *listing;
    RETRY(listing = opendir("inner"));
    RETRY(fchmod(dirfd(listing), 0751) == 0);
    const uint64_t syncs = ring->syncs;
    RETRY(fsync(dirfd(listing)) == 0);
    MUST(ring->syncs > syncs);
    RETRY((fd = openat(inner, "at", O_WRONLY | O_CREAT, 0666)) >= 0);
    put(fd, 11);
    RETRY((fd = openat(inner, "at", O_WRONLY | O_APPEND)) >= 0);
    put(fd, 12);
    RETRY(renameat(inner, "at", inner, "other") == 0);

    // The blocks of an open file that are still absent are lost with its name, once the driver has seen that.
    fd = opened("removed", O_RDONLY);
    RETRY(unlink("removed") == 0);
    RETRY(fsync(inner) == 0);
    MUST(read(fd, found, PART) < 0 || memcmp(found, pattern, PART) == 0);

    RETRY(rename("moved", "moved.tmp") == 0);
    expect_fetched("moved.tmp");
    RETRY(rename("moved.tmp", "back") == 0);
    opened("open.tmp", O_WRONLY | O_CREAT);
    MUST(rename("open.tmp", "open") < 0 && rename("pointer", "pointer.tmp") < 0);

    RETRY(chdir("inner") == 0);
    put(opened("relative", O_WRONLY | O_CREAT), 13);
    put(opened("relative", O_WRONLY | O_APPEND), 14);
}

int main(int count, char **arguments) {
    for (size_t i = 0; i < SIZE; i++) pattern[i] = mapped_at(i);
    umask(027);
    if (count > 1 && !strcmp(arguments[1], "--prepare")) {
        prepare();
        return 0;
    }
    read_files();
    write_files();
    change_names();
    use_streams();
    return 0;
}
