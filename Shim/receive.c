// SPDX-License-Identifier: Apache-2.0
//
// Waiting for a client's next request. Both engines try a non-blocking recv (a *look*), find nothing, sleep in
// epoll_wait or poll, and look again: three system calls per statement.
//
// For a single client, the thread spins (watch.c). For a *prompt* client, whose requests immediately follow the
// responses, it sleeps in the first look: the shim makes the socket blocking, with a timeout. The engine just sees a
// slow look. It notices signals immediately, and other events up to one timeout late. That happens only once, because a
// client that times out is no longer prompt.
//
//     ordinary ── PROMPT_STREAK times: nothing there, and the request at the next look, in time ──▶ prompt
//     prompt ── the time limit, a signal, or the engine asks about the socket's mode or relies on it ──▶ ordinary
//
// A thread that looks only occasionally and waits for other events, such as a replication sender, finds nothing twice
// in a row. If its client is still misclassified as prompt, it reverts at once and needs twice as long a streak next
// time.
#include "exports.h"

#include <sys/time.h>
#include <time.h>

#define PROMPT_STREAK 32
#define PROMPT_MILLISECONDS 10
#define DOUBT_MAX 10

struct call {
    int fd, flags;
    void *to;
    size_t length;
    ssize_t result;
};

static bool has_come(void *context) {
    struct call *call = context;
    call->result = bx_real.recv(call->fd, call->to, call->length, call->flags);
    return call->result >= 0 || errno != EAGAIN;
}

static bool watch_for(struct call *call) {
    call->flags |= MSG_DONTWAIT; // a socket with a timeout has already waited that long
    return bx_stay_awake(&bx.ring->requests, 0, has_come, call);
}

// ---- The socket's mode.

static bool has_limit(int fd, int which) {
    struct timeval limit;
    return getsockopt(fd, SOL_SOCKET, which, &limit, &(socklen_t){sizeof limit}) != 0 || timerisset(&limit);
}

// An originally non-blocking socket gets a send timeout too, so that it still reports a full buffer to the engine.
static bool set_limits(int fd, const struct bx_client *client, int milliseconds) {
    const struct timeval limit = {0, milliseconds * 1000};
    return setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit) == 0 &&
           (!client->never_blocked || setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) == 0);
}

static bool set_blocking(int fd, bool blocks) { return bx_real.ioctl(fd, FIONBIO, &(int){!blocks}) == 0; }

static void make_prompt(int fd, struct bx_client *client) {
    const int mode = bx_real.fcntl(fd, F_GETFL, NULL);
    // Leave the engine's own timeouts alone.
    if (mode < 0 || has_limit(fd, SO_RCVTIMEO) || has_limit(fd, SO_SNDTIMEO)) return;
    client->never_blocked = mode & O_NONBLOCK;
    client->is_prompt = true;
    if (!set_limits(fd, client, PROMPT_MILLISECONDS) || !set_blocking(fd, true)) bx_make_ordinary(fd);
}

void bx_make_ordinary(int fd) {
    struct bx_client *client = bx_client_at(fd);
    if (!client || !client->is_prompt) return;
    const int saved = errno;
    if (client->never_blocked) set_blocking(fd, false);
    set_limits(fd, client, 0);
    client->is_prompt = false;
    if (client->streak >= PROMPT_STREAK) client->doubt = 0;
    else if (client->doubt < DOUBT_MAX) client->doubt++;
    client->streak = 0;
    errno = saved;
}

// ---- Requests.

static uint32_t milliseconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    return (uint32_t)(now.tv_sec * 1000 + now.tv_nsec / 1000000);
}

// Updates the client's state from a look whose result goes to the engine.
static void note(const struct call *call, struct bx_client *client) {
    const bool was_awaited = client->is_awaited;
    client->is_awaited = call->result < 0;
    if (client->is_awaited) client->awaited_since = milliseconds();
    if (!was_awaited) return;
    const bool is_in_time = call->result > 0 && milliseconds() - client->awaited_since < PROMPT_MILLISECONDS;
    client->streak = is_in_time ? client->streak + 1 : 0;
    if (client->streak < PROMPT_STREAK << client->doubt) return;
    client->streak = 0;
    make_prompt(call->fd, client);
}

static ssize_t sleep_for(struct call *call, struct bx_client *client) {
    if (client->streak < PROMPT_STREAK) client->streak++;
    if (watch_for(call)) return call->result;
    bx_follow_client(call->fd, &client->following);
    const ssize_t result = bx_real.recv(call->fd, call->to, call->length, call->flags & ~MSG_DONTWAIT);
    if (result >= 0) return result;
    if (errno == EINTR) errno = EAGAIN; // a non-blocking recv never fails with EINTR
    bx_make_ordinary(call->fd);
    return -1;
}

ssize_t recv(int fd, void *to, size_t length, int flags) {
    struct call call = {fd, flags, to, length, -1};
    struct bx_client *client = bx_client_at(fd);
    if (client && BX_UNLIKELY(!bx_load(&bx.has_served))) bx_store(&bx.has_served, true);
    if (client && client->is_prompt) {
        const bool is_look = flags == MSG_DONTWAIT || (flags == 0 && client->never_blocked);
        if (is_look) return sleep_for(&call, client);
        bx_make_ordinary(fd);
    }
    if (!has_come(&call) && bx_active()) watch_for(&call);
    if (client) note(&call, client);
    return call.result;
}
