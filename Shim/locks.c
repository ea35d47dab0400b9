// SPDX-License-Identifier: Apache-2.0
//
// Range locks in shared memory. They order a block's fetch, its write and its eviction. A futex mutex whose word
// holds the owner's thread id, so that a lock whose owner was killed can be taken over.
#include "shim.h"

#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define CONTENDED 0x80000000u

bool bx_has_ended(uint32_t owner) {
    if (kill((pid_t)owner, 0) != 0) return errno == ESRCH;
    struct pollfd process = {.fd = (int)syscall(SYS_pidfd_open, owner, 0), .events = POLLIN};
    if (process.fd < 0) return false;
    const bool ended = poll(&process, 1, 0) == 1;
    bx_real.close(process.fd);
    return ended;
}

void bx_lock(uint32_t index) {
    uint32_t *word = &bx.ring->locks[index];
    uint32_t self = bx_thread_id(), seen = 0;
    if (__atomic_compare_exchange_n(word, &seen, self, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE)) return;
    int saved = errno;
    for (;;) {
        seen = bx_load(word);
        uint32_t owner = seen & ~CONTENDED;
        // Acquire with CONTENDED set, so that the unlock still wakes other waiters.
        if (owner == 0 || bx_has_ended(owner)) {
            if (__atomic_compare_exchange_n(word, &seen, self | CONTENDED, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE)) break;
            continue;
        }
        if (!(seen & CONTENDED) &&
            !__atomic_compare_exchange_n(word, &seen, seen | CONTENDED, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE))
            continue;
        bx_futex_sleep(word, seen | CONTENDED, 100);
    }
    errno = saved;
}

void bx_unlock(uint32_t index) {
    uint32_t *word = &bx.ring->locks[index];
    if (__atomic_exchange_n(word, 0, __ATOMIC_ACQ_REL) & CONTENDED) bx_futex_rouse(word, 1);
}

static BX_THREAD unsigned names_depth;

void bx_lock_names(void) {
    bx_hold_signals();
    if (names_depth++ == 0) bx_lock(0);
}

void bx_unlock_names(void) {
    if (names_depth == 1) bx_unlock(0);
    names_depth--;
    bx_release_signals();
}

void bx_lock_span(struct bx_lock_set *set, uint64_t inode, uint64_t from, uint64_t to) {
    memset(set, 0, sizeof *set);
    uint64_t first = from / BX_FETCH_BYTES, last = to > from ? (to - 1) / BX_FETCH_BYTES : first;
    if (last - first >= BX_LOCKS * 4) {
        memset(set, 0xff, sizeof *set); // a span this long needs nearly every lock
        set->bits[0] &= ~1ull;
    } else {
        for (uint64_t chunk = first; chunk <= last; chunk++) {
            uint32_t index = bx_lock_index(inode, chunk * BX_FETCH_BYTES);
            set->bits[index / 64] |= 1ull << (index % 64);
        }
    }
    bx_hold_signals();
    for (uint32_t i = 0; i < BX_LOCKS / 64; i++)
        for (uint64_t bits = set->bits[i]; bits; bits &= bits - 1) bx_lock(i * 64 + __builtin_ctzll(bits));
}

void bx_unlock_span(const struct bx_lock_set *set) {
    for (uint32_t i = 0; i < BX_LOCKS / 64; i++)
        for (uint64_t bits = set->bits[i]; bits; bits &= bits - 1) bx_unlock(i * 64 + __builtin_ctzll(bits));
    bx_release_signals();
}
