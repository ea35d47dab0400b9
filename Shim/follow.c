// SPDX-License-Identifier: Apache-2.0
//
// Serving a local client on the CPU that the client runs on.
//
// When all CPUs are busy, Linux wakes a thread on the CPU where it last ran. If its client is on another, every request
// and response crosses CPU caches, and every wake-up takes the other CPU's run queue. So a thread periodically migrates
// to the CPU that its requests come from (SO_INCOMING_CPU in socket(7)). It is not pinned there: if CPUs are idle, the
// scheduler soon moves it away, and it tries half as often each time.
#include "shim.h"

#include <netinet/in.h>
#include <sched.h>

// In requests.
#define INTERVAL_MIN 64u
#define INTERVAL_MAX 8192u
// How many requests one counts as while a commit is waiting. Commits idle a CPU for a moment and then wake several
// threads, which Linux places there, away from their clients.
#define COMMITTING_WEIGHT 64u

// A remote client's requests arrive on the CPU that handles the network interrupt, so following them is pointless.
static bool is_local(int fd) {
    struct sockaddr_in peer;
    return getpeername(fd, (struct sockaddr *)&peer, &(socklen_t){sizeof peer}) == 0 && peer.sin_family == AF_INET &&
           ntohl(peer.sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
}

static void move_to(int processor) {
    cpu_set_t allowed, one;
    if (sched_getaffinity(0, sizeof allowed, &allowed) != 0 || !CPU_ISSET(processor, &allowed)) return;
    CPU_ZERO(&one);
    CPU_SET(processor, &one);
    if (sched_setaffinity(0, sizeof one, &one) == 0) sched_setaffinity(0, sizeof allowed, &allowed);
}

void bx_follow_client(int fd, struct bx_following *following) {
    const unsigned weight = bx_load(&bx.ring->durable_waiters) > 0 ? COMMITTING_WEIGHT : 1;
    if (following->left >= weight) {
        following->left -= weight;
        return;
    }
    int theirs = -1;
    getsockopt(fd, SOL_SOCKET, SO_INCOMING_CPU, &theirs, &(socklen_t){sizeof theirs});
    const bool is_beside = theirs == sched_getcpu();
    if (is_beside || following->interval == 0) following->interval = INTERVAL_MIN;
    else if (following->interval < INTERVAL_MAX) following->interval *= 2;
    following->left = following->interval;
    if (!is_beside && theirs >= 0 && is_local(fd)) move_to(theirs);
}
