// SPDX-License-Identifier: Apache-2.0
//
// Shared mappings that survive truncation. Any process that can write to a file can truncate it, and touching a
// truncated page raises a fatal SIGBUS. The handler here replaces the mapping with private zero pages, and the access
// is retried.
#define _GNU_SOURCE
#include "include/cborealis.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>

/* A mapping's address range. Entries are never freed, so the handler can read them at any time. An unused entry is
   reused for a mapping of the same length. */
struct place {
    struct place *next;
    size_t length;
    uintptr_t start; /* atomic; 0: free */
};
static struct place *places; /* atomic */
static pthread_mutex_t changing = PTHREAD_MUTEX_INITIALIZER;
static struct sigaction former;

static void replace_lost(int number, siginfo_t *info, void *context) {
    (void)context;
    const int saved = errno, protection = PROT_READ | PROT_WRITE;
    const int kind = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_FIXED;
    const uintptr_t at = (uintptr_t)info->si_addr;
    for (const struct place *p = __atomic_load_n(&places, __ATOMIC_ACQUIRE); p; p = p->next) {
        const uintptr_t start = __atomic_load_n(&p->start, __ATOMIC_ACQUIRE);
        if (start == 0 || at - start >= p->length) continue;
        /* Replaces the whole mapping at once, so a reader that has seen one spurious zero sees zeros everywhere. */
        if (mmap((void *)start, p->length, protection, kind, -1, 0) == MAP_FAILED) break;
        errno = saved;
        return;
    }
    /* Not one of our mappings: restore the previous handler and let the access fault again. */
    sigaction(number, &former, NULL);
    errno = saved;
}

static struct place *free_place(size_t length) {
    struct place *p = places;
    while (p && (p->start != 0 || p->length != length)) p = p->next;
    if (p || !(p = malloc(sizeof *p))) return p;
    *p = (struct place){.next = places, .length = length};
    if (!places) {
        struct sigaction action = {.sa_sigaction = replace_lost, .sa_flags = SA_SIGINFO};
        sigaction(SIGBUS, &action, &former);
    }
    __atomic_store_n(&places, p, __ATOMIC_RELEASE);
    return p;
}

void *bx_map_shared(int fd, size_t length) {
    void *map = mmap(NULL, length, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (map == MAP_FAILED) return NULL;
    pthread_mutex_lock(&changing);
    struct place *place = free_place(length);
    if (place) __atomic_store_n(&place->start, (uintptr_t)map, __ATOMIC_RELEASE);
    pthread_mutex_unlock(&changing);
    if (place) return map;
    munmap(map, length);
    errno = ENOMEM;
    return NULL;
}

void bx_unmap(void *address, size_t length) {
    pthread_mutex_lock(&changing);
    for (struct place *p = places; p; p = p->next)
        if (p->start == (uintptr_t)address) __atomic_store_n(&p->start, 0, __ATOMIC_RELEASE);
    pthread_mutex_unlock(&changing);
    munmap(address, length);
}
