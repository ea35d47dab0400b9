// SPDX-License-Identifier: Apache-2.0
//
// Start-up: reads the environment, maps the ring, finds out about inherited descriptors.
#include "shim.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

struct bx_state bx;

void bx_complain(const char *format, ...) {
    int saved = errno;
    char line[1024];
    int n = snprintf(line, sizeof line, "borealis shim [%d]: ", (int)getpid());
    va_list list;
    va_start(list, format);
    n += vsnprintf(line + n, sizeof line - n - 1, format, list);
    va_end(list);
    if (n > (int)sizeof line - 2) n = sizeof line - 2;
    line[n++] = '\n';
    // A write to a volume file would have to be logged, but the caller may hold the locks for that.
    if (!bx_file_at(STDERR_FILENO)) bx_real.write(STDERR_FILENO, line, n);
    errno = saved;
}

static void refuse(const char *why, const char *what) {
    bx_complain("%s: %s", why, what);
    _exit(71);
}

static void map_ring(const char *path) {
    int fd = bx_real.open(path, O_RDWR | O_CLOEXEC, 0);
    struct stat st;
    if (fd < 0 || fstat(fd, &st) != 0) refuse("cannot open the ring", path);
    if ((size_t)st.st_size < sizeof(bx_ring)) refuse("the ring file is too small", path);
    void *map = bx_real.mmap(NULL, st.st_size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (map == MAP_FAILED) refuse("cannot map the ring", path);
    bx_real.close(fd);
    bx_ring *ring = map;
    if (ring->magic != BX_MAGIC || ring->version != BX_VERSION) refuse("incompatible ring version", path);
    uint64_t total = st.st_size;
    bool fits = ring->total_bytes <= total && ring->usage_offset + BX_USAGE_COUNTS <= total &&
                ring->file_table_offset + ring->file_table_slots * sizeof(bx_file) <= total &&
                ring->fetch_offset + ring->fetch_slots * sizeof(bx_fetch) <= total &&
                ring->fetch_data_offset + ring->fetch_slots * BX_FETCH_BYTES <= total &&
                ring->log_offset + ring->log_bytes <= total &&
                ring->maps_offset + ring->maps_places * sizeof(bx_section) <= total;
    bool shaped = ring->log_bytes >= 4 * BX_WRITE_MAX && (ring->log_bytes & (ring->log_bytes - 1)) == 0 &&
                  ring->file_table_slots >= BX_FILE_PROBE &&
                  (ring->file_table_slots & (ring->file_table_slots - 1)) == 0 && ring->fetch_slots > 0;
    if (!fits || !shaped) refuse("invalid ring layout", path);
    // Where the system allows it, fewer and larger pages: every process takes its own faults on the ring.
    madvise(map, ring->log_offset + ring->log_bytes, MADV_HUGEPAGE);
    bx.ring = ring;
    bx.usage = (uint8_t *)map + ring->usage_offset;
    bx.files = (bx_file *)((char *)map + ring->file_table_offset);
    bx.maps = (bx_maps){(bx_section *)((char *)map + ring->maps_offset), ring->maps_places};
    bx.fetches = (bx_fetch *)((char *)map + ring->fetch_offset);
    bx.fetch_data = (char *)map + ring->fetch_data_offset;
    bx.log = (char *)map + ring->log_offset;
}

static void split_patterns(const char *text) {
    if (strlen(text) >= sizeof bx.pattern_text) refuse("value is too long", "BOREALIS_LOCAL");
    strcpy(bx.pattern_text, text);
    char *rest = bx.pattern_text, *one;
    while ((one = strsep(&rest, ":"))) {
        if (!*one) continue;
        if (bx.pattern_count == BX_PATTERNS) refuse("too many patterns", "BOREALIS_LOCAL");
        bx.patterns[bx.pattern_count++] = one;
    }
}

static BX_THREAD uint32_t thread_id;

uint32_t bx_thread_id(void) {
    if (BX_UNLIKELY(thread_id == 0)) thread_id = (uint32_t)syscall(SYS_gettid);
    return thread_id;
}

static void refresh_ids(void) {
    bx.pid = (uint32_t)getpid();
    thread_id = 0;
    // From another namespace, the owners of locks and ring entries would all look dead.
    const pid_t driver = (pid_t)bx_load(&bx.ring->driver_pid);
    if (driver && getpgid(driver) < 0 && errno == ESRCH)
        refuse("the driver has exited, or is in another PID namespace", bx.root);
}

void bx_start(void) {
    int expected = 0;
    if (!__atomic_compare_exchange_n(&bx.ready, &expected, 1, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE)) return;
    int saved = errno;
    bx_find_real_calls();
    const char *ring = getenv("BOREALIS_RING");
    if (ring && *ring) {
        const char *root = getenv("BOREALIS_ROOT");
        if (!root || root[0] != '/') refuse("an absolute path is required", "BOREALIS_ROOT");
        // Canonicalize the root: it is compared with paths from the kernel, which contain no symbolic links.
        if (!realpath(root, bx.root)) refuse("cannot find the volume root", root);
        bx.root_length = strlen(bx.root);
        struct stat st;
        if (stat(bx.root, &st) != 0) refuse("cannot stat the volume root", bx.root);
        bx.root_device = st.st_dev;
        const char *local = getenv("BOREALIS_LOCAL");
        if (local) split_patterns(local);
        const char *synced = getenv("BOREALIS_SYNCED");
        if (synced) snprintf(bx.synced_name, sizeof bx.synced_name, "%s", synced);
        const char *refused = getenv("BOREALIS_REFUSED");
        if (refused) snprintf(bx.refused_path, sizeof bx.refused_path, "%s", refused);
        const char *vital = getenv("BOREALIS_VITAL");
        if (vital) snprintf(bx.vital_pattern, sizeof bx.vital_pattern, "%s", vital);
        map_ring(ring);
        refresh_ids();
        pthread_atfork(NULL, NULL, refresh_ids);
        bx_note_directory_change();
        if (bx_classify_inherited() != 0) refuse("cannot examine the inherited descriptors", "/proc/self/fd");
        bx.active = true;
    }
    errno = saved;
    __atomic_store_n(&bx.ready, 2, __ATOMIC_RELEASE);
}

// Runs before the constructors of all other libraries (`-z initfirst`), which may keep a standard stream, as C++ does
// in std::cout. Not even libc has set `environ` yet.
__attribute__((constructor(101))) static void start_early(int count, char **arguments, char **environment) {
    (void)count, (void)arguments;
    if (!environ) environ = environment;
    bx_start();
}
