// SPDX-License-Identifier: Apache-2.0
//
// Clients that come through an endpoint: the engine gets their own connections. The protocol is in borealis_client.h.
// Those that come past the endpoints have to be on its list of guests, if it has one.
#include "exports.h"

#include "borealis_client.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>

static int mailbox = -1;
static pthread_mutex_t taking = PTHREAD_MUTEX_INITIALIZER;
// Those whose knock is still to come, by its port: a descriptor plus one, or LOST.
static int early[1 << 16];
static int early_count; // of descriptors
#define LOST -1 // for want of descriptors

// Backends serve clients, and accept none.
static void leave_mailbox(void) {
    for (int port = 0; early_count > 0 && port < 1 << 16; port++) {
        if (early[port] <= 0) continue;
        bx_real.close(early[port] - 1);
        early[port] = 0;
        early_count--;
    }
    bx_real.close(mailbox);
    mailbox = -1;
}

int listen(int fd, int backlog) {
    const char *path = bx_active() ? getenv("BOREALIS_CLIENTS") : NULL;
    if (path && mailbox < 0) {
        int saved = errno;
        // In use: this is a program that the engine runs, and listens for something else.
        if ((mailbox = bx_open_mailbox(path)) >= 0) pthread_atfork(NULL, NULL, leave_mailbox);
        else if (errno != EADDRINUSE) bx_complain("cannot open %s: %s", path, strerror(errno));
        bx.is_engine = mailbox >= 0;
        if (bx.is_engine) bx_enlarge_program_pages();
        errno = saved;
    }
    return bx_real.listen(fd, backlog);
}

// The connection that was sent for the knock from `port`. -1 with errno; EMFILE: it was lost.
static int client_of(uint16_t port) {
    pthread_mutex_lock(&taking);
    uint16_t found = 0;
    do {
        int client = bx_take_client(mailbox, &found);
        if (client < 0 && errno != EMFILE) break;
        // One that is there still has no knock any more: the port is another's.
        if (early[found] > 0) {
            bx_real.close(early[found] - 1);
            early_count--;
        }
        early[found] = client < 0 ? LOST : client + 1;
        if (client >= 0) early_count++;
    } while (found != port);
    int client = early[port];
    early[port] = 0;
    if (client > 0) early_count--;
    pthread_mutex_unlock(&taking);
    errno = client == LOST ? EMFILE : EAGAIN;
    return client > 0 ? client - 1 : -1;
}

static bool is_knock(int fd, uint16_t *port) {
    struct sockaddr_in from, to;
    socklen_t length = sizeof from, other = sizeof to;
    if (mailbox < 0 || getpeername(fd, (struct sockaddr *)&from, &length) != 0 || from.sin_family != AF_INET ||
        bx_real.getsockname(fd, (struct sockaddr *)&to, &other) != 0 || from.sin_addr.s_addr != to.sin_addr.s_addr)
        return false;
    *port = ntohs(from.sin_port);
    return true;
}

// Whether the peer of `fd` is in a range of the file that BOREALIS_GUESTS names, as `10.0.0.0/8` on a line. Without that, everybody is.
static bool is_guest(int fd) {
    const char *path = getenv("BOREALIS_GUESTS");
    struct sockaddr_in from;
    socklen_t length = sizeof from;
    if (!path || mailbox < 0 || getpeername(fd, (struct sockaddr *)&from, &length) != 0 || from.sin_family != AF_INET)
        return true;
    FILE *list = bx_real.fopen(path, "re");
    if (!list) return false;
    char text[INET6_ADDRSTRLEN];
    unsigned bits;
    struct in_addr first;
    bool found = false;
    while (!found && fscanf(list, " %45[^/]/%u", text, &bits) == 2)
        found = bits <= 32 && inet_pton(AF_INET, text, &first) == 1 &&
                (uint64_t)ntohl(first.s_addr ^ from.sin_addr.s_addr) >> (32 - bits) == 0;
    fclose(list);
    return found;
}

// What accept returns for `fd`: itself, or the client that it was a knock for.
static int welcome(int fd, int flags, struct sockaddr *address, socklen_t *length, socklen_t room) {
    uint16_t port;
    if (fd < 0 || !bx_active()) return fd;
    const bool knocks = is_knock(fd, &port);
    int client = knocks ? client_of(port) : -1;
    if (knocks && client < 0 && errno == EMFILE) {
        bx_real.close(fd);
        errno = EMFILE;
        return -1;
    }
    if (client < 0) {
        // No error, after which PostgreSQL would let everybody wait for a tenth of a second.
        if (!is_guest(fd)) shutdown(fd, SHUT_RDWR);
        bx_track_client(fd, -1);
        return fd;
    }
    bx_real.fcntl(client, F_SETFL, (void *)(long)(flags & SOCK_NONBLOCK ? O_NONBLOCK : 0));
    bx_real.fcntl(client, F_SETFD, (void *)(long)(flags & SOCK_CLOEXEC ? FD_CLOEXEC : 0));
    if (address) {
        *length = room;
        getpeername(client, address, length); // of one that has gone already, the knock's stays
    }
    bx_real.fcntl(fd, F_SETFD, (void *)(long)FD_CLOEXEC);
    send(fd, &(char){BX_TAKEN}, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
    bx_track_client(client, fd);
    return client;
}

int accept(int fd, struct sockaddr *address, socklen_t *length) {
    const socklen_t room = length ? *length : 0;
    return welcome(bx_real.accept(fd, address, length), 0, address, length, room);
}
int accept4(int fd, struct sockaddr *address, socklen_t *length, int flags) {
    const socklen_t room = length ? *length : 0;
    return welcome(bx_real.accept4(fd, address, length, flags), flags, address, length, room);
}

// The engine's own address, and not the endpoint's: clients tell by it which instance they have (`inet_server_addr()`).
int getsockname(int fd, struct sockaddr *address, socklen_t *length) {
    const struct bx_fd *file = bx_tracked(fd);
    const bool led = file && file->kind == BX_KIND_CLIENT && file->private_fd > 0;
    return bx_real.getsockname(led ? file->private_fd - 1 : fd, address, length);
}
