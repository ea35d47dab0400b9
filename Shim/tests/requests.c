// SPDX-License-Identifier: Apache-2.0
//
// Runs under the shim. A server sleeps in its look (non-blocking recv) at a prompt client's socket, but still sees the
// socket mode that it set.
#include <arpa/inet.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdbool.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

#include "must.h"

// Far more requests than needed, even on a machine that often delays them.
#define ROUNDS 20000

struct session {
    int client, server;
    int look; // the flags of the server's recv
};

// PostgreSQL's socket never blocks; MariaDB's does, and it looks with MSG_DONTWAIT.
static struct session connected(bool never_blocks) {
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int door = socket(AF_INET, SOCK_STREAM, 0), client = socket(AF_INET, SOCK_STREAM, 0);
    MUST(bind(door, (struct sockaddr *)&at, sizeof at) == 0 && listen(door, 1) == 0);
    MUST(getsockname(door, (struct sockaddr *)&at, &(socklen_t){sizeof at}) == 0);
    MUST(connect(client, (struct sockaddr *)&at, sizeof at) == 0);
    int server = accept4(door, NULL, NULL, never_blocks ? SOCK_NONBLOCK : 0);
    MUST(server >= 0 && close(door) == 0);
    return (struct session){client, server, never_blocks ? 0 : MSG_DONTWAIT};
}

static void disconnect(struct session session) { MUST(close(session.client) == 0 && close(session.server) == 0); }

// These two query the kernel directly, bypassing the shim.
static bool blocks(int fd) { return !(syscall(SYS_fcntl, fd, F_GETFL) & O_NONBLOCK); }
static bool has_limit(int fd, int which) {
    struct timeval limit;
    MUST(getsockopt(fd, SOL_SOCKET, which, &limit, &(socklen_t){sizeof limit}) == 0);
    return timerisset(&limit);
}

static bool is_prompt(struct session session) { return blocks(session.server) && has_limit(session.server, SO_RCVTIMEO); }

static bool is_as_made(struct session session) {
    return blocks(session.server) == (session.look != 0) && !has_limit(session.server, SO_RCVTIMEO) &&
           !has_limit(session.server, SO_SNDTIMEO);
}

static void find_nothing(struct session session) { FAILS(recv(session.server, &(char){0}, 1, session.look) == -1, EAGAIN); }

static void serve(struct session session, char request) {
    char byte;
    MUST(write(session.client, &request, 1) == 1);
    while (recv(session.server, &byte, 1, session.look) != 1) MUST(errno == EAGAIN);
    MUST(byte == request && write(session.server, &byte, 1) == 1 && read(session.client, &byte, 1) == 1);
}

// Returns how many requests it took.
static int become_prompt(struct session session) {
    int round = 0;
    for (; !is_prompt(session); round++) {
        MUST(round < ROUNDS);
        find_nothing(session);
        serve(session, (char)round);
    }
    return round;
}

static void ignore(int number) { (void)number; }

static void check_silence_and_signals(bool never_blocks) {
    const struct session session = connected(never_blocks);
    become_prompt(session);
    for (char i = 0; i < 100; i++) serve(session, i);
    find_nothing(session);
    MUST(is_as_made(session));

    become_prompt(session);
    MUST(sigaction(SIGALRM, &(struct sigaction){.sa_handler = ignore}, NULL) == 0);
    MUST(setitimer(ITIMER_REAL, &(struct itimerval){{0, 500}, {0, 500}}, NULL) == 0);
    find_nothing(session);
    MUST(setitimer(ITIMER_REAL, &(struct itimerval){{0, 0}, {0, 0}}, NULL) == 0 && is_as_made(session));

    become_prompt(session);
    MUST(shutdown(session.client, SHUT_WR) == 0 && recv(session.server, &(char){0}, 1, session.look) == 0);
    disconnect(session);
}

static void check_mode(void) {
    const struct session session = connected(true);
    become_prompt(session);
    MUST((fcntl(session.server, F_GETFL) & O_NONBLOCK) && is_as_made(session));
    become_prompt(session);
    const int copy = dup(session.server);
    MUST(is_as_made(session) && close(copy) == 0);
    become_prompt(session);
    MUST(ioctl(session.server, FIONBIO, &(int){0}) == 0 && blocks(session.server) && !is_prompt(session));
    disconnect(session);
}

// A client that does not read must not block the server.
static void check_full_socket(void) {
    static char much[1 << 20];
    const struct session session = connected(true);
    become_prompt(session);
    // A send with a timeout is interrupted if the process is stopped and continued (signal(7)). Engines repeat it.
    while (send(session.server, much, sizeof much, 0) > 0 || errno == EINTR) continue;
    MUST(errno == EAGAIN);
    disconnect(session);
}

// Sends once the server's socket no longer has a timeout.
static void *send_when_unlimited(void *context) {
    const struct session *session = context;
    while (!is_as_made(*session)) sched_yield();
    MUST(write(session->client, "!", 1) == 1);
    return NULL;
}

static void check_call_that_waits(void) {
    struct session session = connected(false);
    become_prompt(session);
    pthread_t thread;
    pthread_create(&thread, NULL, send_when_unlimited, &session);
    MUST(recv(session.server, &(char){0}, 1, 0) == 1);
    pthread_join(thread, NULL);
    disconnect(session);
}

static void check_who_stays_ordinary(void) {
    // A server that does other work between two looks.
    struct session session = connected(true);
    for (int round = 0; round < 200; round++) {
        find_nothing(session);
        find_nothing(session);
        serve(session, (char)round);
        MUST(is_as_made(session));
    }
    // A server that sets its own timeout.
    MUST(setsockopt(session.server, SOL_SOCKET, SO_SNDTIMEO, &(struct timeval){5, 0}, sizeof(struct timeval)) == 0);
    for (int round = 0; round < 200; round++) {
        find_nothing(session);
        serve(session, (char)round);
        MUST(!blocks(session.server) && has_limit(session.server, SO_SNDTIMEO));
    }
    disconnect(session);
}

// A client that stalls once classified as prompt, as a replication client would, needs a longer streak each time.
static void check_doubt(void) {
    const struct session session = connected(true);
    for (int streak = 32; streak <= 128; streak *= 2) {
        MUST(become_prompt(session) >= streak);
        find_nothing(session);
    }
    disconnect(session);
}

static void *find_nothing_beside(void *session) {
    find_nothing(*(struct session *)session);
    return NULL;
}

static void run_on(const cpu_set_t *processors) { MUST(sched_setaffinity(0, sizeof *processors, processors) == 0); }

// The server moves to the CPU of a prompt client's first request. It is not pinned, so Linux may move it again.
static void check_following(void) {
    cpu_set_t allowed, here, now;
    MUST(sched_getaffinity(0, sizeof allowed, &allowed) == 0);
    if (CPU_COUNT(&allowed) < 2) return;
    int two[2];
    for (int processor = 0, found = 0; found < 2; processor++)
        if (CPU_ISSET(processor, &allowed)) two[found++] = processor;
    for (int client = 0; client < 2; client++) {
        bool has_followed = false;
        for (int round = 0; !has_followed; round++) {
            MUST(round < 20);
            struct session session = connected(true), other = connected(true);
            become_prompt(session);
            // With a single client, the server would spin instead.
            pthread_t thread;
            pthread_create(&thread, NULL, find_nothing_beside, &other);
            pthread_join(thread, NULL);
            for (int side = 0; side < 2; side++) {
                CPU_ZERO(&here);
                CPU_SET(two[client ^ side], &here);
                run_on(&here);
                if (side == 0) MUST(write(session.client, "?", 1) == 1);
            }
            run_on(&allowed);
            MUST(recv(session.server, &(char){0}, 1, 0) == 1);
            has_followed = sched_getcpu() == two[client];
            MUST(sched_getaffinity(0, sizeof now, &now) == 0 && CPU_EQUAL(&now, &allowed));
            disconnect(session);
            disconnect(other);
        }
    }
}

int main(void) {
    check_silence_and_signals(true);
    check_silence_and_signals(false);
    check_mode();
    check_full_socket();
    check_call_that_waits();
    check_who_stays_ordinary();
    check_doubt();
    check_following();
    return 0;
}
