// SPDX-License-Identifier: Apache-2.0
// Preloaded into a region's processes, it puts their wall clock CLOCK_AHEAD seconds ahead of the machine's.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>
#include <sys/time.h>
#include <time.h>

#define REAL(name) \
    static __typeof__(name) *real; \
    if (!real) real = dlsym(RTLD_NEXT, #name)

static time_t ahead;

__attribute__((constructor)) static void start(void) { ahead = atol(getenv("CLOCK_AHEAD") ?: "0"); }

int clock_gettime(clockid_t clock, struct timespec *now) {
    REAL(clock_gettime);
    int result = real(clock, now);
    if (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE) now->tv_sec += ahead;
    return result;
}

int gettimeofday(struct timeval *now, void *zone) {
    REAL(gettimeofday);
    int result = real(now, zone);
    now->tv_sec += ahead;
    return result;
}

time_t time(time_t *copy) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (copy) *copy = now.tv_sec;
    return now.tv_sec;
}

// The kernel compares deadlines with the machine's clock. Those on a monotonic clock are far smaller numbers.
static struct timespec *unshifted(struct timespec *deadline) {
    if (deadline->tv_sec > 1000000000) deadline->tv_sec -= ahead;
    return deadline;
}

int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *deadline) {
    REAL(pthread_cond_timedwait);
    struct timespec copy = *deadline;
    return real(condition, mutex, unshifted(&copy));
}

int sem_timedwait(sem_t *semaphore, const struct timespec *deadline) {
    REAL(sem_timedwait);
    struct timespec copy = *deadline;
    return real(semaphore, unshifted(&copy));
}
