// SPDX-License-Identifier: Apache-2.0
//
// Spinning for an imminent event when the CPU is otherwise idle. Waking a thread whose CPU has gone to sleep takes 20
// to 50 us on a virtual machine: longer than the rest of a quick flush, or than a client takes to send its next
// request.
#include "shim.h"

#include <sched.h>
#include <time.h>

#define LIMIT_NANOSECONDS 1000000
// With a single client, whatever runs between two polls is working towards the awaited event: the driver or the client.
#define GAP_ALONE_NANOSECONDS 250000

// How many waits skip spinning after a failed spin. The number doubles each time, so a busy machine rarely spins. A
// lone thread has an occasional slow wait, which says nothing about the next.
#define REST_ALONE 1u
#define REST 8u

static int64_t nanoseconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

// Each yield gives the CPU to any other runnable thread, which shows up as a gap on the clock.
static bool look(int64_t gap, bool (*came)(void *), void *context) {
    const int64_t began = nanoseconds();
    int64_t last = began;
    for (;;) {
        if (came(context)) return true;
        sched_yield();
        int64_t now = nanoseconds();
        if (now - last > gap || now - began > LIMIT_NANOSECONDS) return false;
        last = now;
    }
}

bool bx_stay_awake(bx_watch *watch, int64_t gap, bool (*came)(void *), void *context) {
    const uint32_t self = bx_thread_id();
    const bool alone = __atomic_exchange_n(&watch->last, self, __ATOMIC_RELAXED) == self;
    if (alone) gap = GAP_ALONE_NANOSECONDS;
    uint32_t rest = __atomic_load_n(&watch->rest, __ATOMIC_RELAXED), next;
    do
        next = gap == 0 && rest < REST ? REST : rest > 0 ? rest - 1 : BX_WATCHED;
    while (!__atomic_compare_exchange_n(&watch->rest, &rest, next, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED));
    if (gap == 0 || rest > 0) return false;

    uint32_t penalty = 0;
    const bool has_come = look(gap, came, context);
    if (!has_come) {
        const uint32_t least = alone ? REST_ALONE : REST;
        penalty = watch->penalty * 2;
        if (penalty < least) penalty = least;
        if (penalty > BX_WATCHED) penalty = BX_WATCHED;
    }
    watch->penalty = penalty;
    __atomic_store_n(&watch->rest, penalty, __ATOMIC_RELAXED);
    return has_come;
}
