// SPDX-License-Identifier: Apache-2.0
//
// Calls on clients' sockets: waiting for a request, and accepting a client that an endpoint hands over.
#include <arpa/inet.h>
#include <pthread.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <sysexits.h>

#include "borealis_client.h"
#include "calls.h"

struct client {
    int fd;
    char answered; // atomic
    const volatile bx_ring *ring;
};

// Sends each request only while the server is spinning for it.
static void *send_requests(void *context) {
    struct client *client = context;
    for (char i = 0; i < 100; i++) {
        while (__atomic_load_n(&client->answered, __ATOMIC_SEQ_CST) < i || client->ring->requests.rest != BX_WATCHED) sched_yield();
        MUST(write(client->fd, &i, 1) == 1);
    }
    return NULL;
}

static void *find_nothing(void *fd) {
    char byte;
    FAILS(recv(*(int *)fd, &byte, 1, MSG_DONTWAIT) == -1, EAGAIN);
    return NULL;
}

// A server that checks its socket before sleeping spins for the next request, unless others also serve clients.
void check_requests(void) {
    int pair[2];
    char byte;
    MUST(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0);
    struct client client = {pair[1], 0, map_ring()};
    pthread_t thread;
    pthread_create(&thread, NULL, find_nothing, &pair[0]);
    pthread_join(thread, NULL);
    FAILS(recv(pair[0], &byte, 1, MSG_DONTWAIT) == -1, EAGAIN);
    MUST(client.ring->requests.rest > 0 && client.ring->requests.rest != BX_WATCHED);

    pthread_create(&thread, NULL, send_requests, &client);
    for (char i = 0; i < 100; i++) {
        while (recv(pair[0], &byte, 1, MSG_DONTWAIT) != 1) MUST(errno == EAGAIN);
        MUST(byte == i);
        __atomic_store_n(&client.answered, i + 1, __ATOMIC_SEQ_CST);
    }
    pthread_join(thread, NULL);
    FAILS(recv(-1, &byte, 1, 0) == -1, EBADF);
    MUST(close(pair[0]) == 0 && close(pair[1]) == 0 && munmap((void *)client.ring, sizeof *client.ring) == 0);
}

// A socket bound to `address` and an ephemeral port.
static int socket_at(const char *address, struct sockaddr_in *at) {
    socklen_t length = sizeof *at;
    *at = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = inet_addr(address)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    MUST(fd >= 0 && bind(fd, (struct sockaddr *)at, length) == 0 && getsockname(fd, (struct sockaddr *)at, &length) == 0);
    return fd;
}
static int listen_at(const char *address, struct sockaddr_in *at) {
    int fd = socket_at(address, at);
    MUST(listen(fd, 16) == 0);
    return fd;
}

// An engine receives the clients that an endpoint hands over, in any order of knocks, and accepts others as usual.
void check_clients(void) {
    char mailbox[64], byte;
    snprintf(mailbox, sizeof mailbox, "/tmp/shim-clients.%d", getpid());
    struct sockaddr_in engine, endpoint, from, knocks[2], found;
    // An engine does not run without a mailbox.
    const pid_t child = fork();
    if (child == 0) {
        MUST(setenv("BOREALIS_CLIENTS", "/missing/clients", 1) == 0);
        listen_at("127.0.0.2", &engine);
        _exit(0);
    }
    int status;
    MUST(waitpid(child, &status, 0) == child && WEXITSTATUS(status) == EX_OSERR);
    // A killed engine's stale mailbox is replaced, but a live engine's is not.
    close(bx_open_mailbox(mailbox));
    MUST(access(mailbox, F_OK) == 0 && setenv("BOREALIS_CLIENTS", mailbox, 1) == 0);
    int server = listen_at("127.0.0.2", &engine), door = listen_at("127.0.0.3", &endpoint);
    FAILS(bx_open_mailbox(mailbox) == -1, EADDRINUSE);

    int clients[2], knocking[2];
    for (int i = 0; i < 2; i++) {
        clients[i] = socket_at("127.0.0.4", &from);
        MUST(connect(clients[i], (struct sockaddr *)&endpoint, sizeof endpoint) == 0);
        int theirs = accept(door, NULL, NULL);
        knocking[i] = socket_at("127.0.0.2", &knocks[i]);
        MUST(theirs >= 0 && bx_post_client(mailbox, ntohs(knocks[i].sin_port), theirs) == 0 && close(theirs) == 0);
    }
    for (int i = 1; i >= 0; i--) {
        MUST(connect(knocking[i], (struct sockaddr *)&engine, sizeof engine) == 0);
        socklen_t length = sizeof found, other = sizeof from;
        int theirs = i ? accept(server, (struct sockaddr *)&found, &length)
                       : accept4(server, (struct sockaddr *)&found, &length, SOCK_NONBLOCK | SOCK_CLOEXEC);
        MUST(theirs >= 0 && getsockname(clients[i], (struct sockaddr *)&from, &other) == 0 && length == other);
        MUST(found.sin_port == from.sin_port && found.sin_addr.s_addr == from.sin_addr.s_addr);
        MUST(getsockname(theirs, (struct sockaddr *)&found, &length) == 0 && memcmp(&found, &engine, sizeof found) == 0);
        MUST((fcntl(theirs, F_GETFL) & O_NONBLOCK ? 0 : 1) == i && (fcntl(theirs, F_GETFD) & FD_CLOEXEC ? 0 : 1) == i);
        MUST(recv(knocking[i], &byte, 1, 0) == 1 && byte == BX_TAKEN);
        MUST(write(clients[i], "?", 1) == 1 && read(theirs, &byte, 1) == 1 && byte == '?');
        MUST(write(theirs, "!", 1) == 1 && read(clients[i], &byte, 1) == 1 && byte == '!');
        FAILS(recv(knocking[i], &byte, 1, MSG_DONTWAIT) == -1, EAGAIN);
        // Both ends learn that the engine is done.
        MUST(close(theirs) == 0 && read(clients[i], &byte, 1) == 0 && recv(knocking[i], &byte, 1, 0) == 0);
        MUST(close(clients[i]) == 0 && close(knocking[i]) == 0);
    }
    // An unannounced connection from the engine's own address, and one from another address.
    for (int i = 0; i < 2; i++) {
        int direct = socket_at(i ? "127.0.0.4" : "127.0.0.2", &from);
        MUST(connect(direct, (struct sockaddr *)&engine, sizeof engine) == 0);
        int theirs = accept(server, NULL, NULL);
        MUST(theirs >= 0 && write(theirs, "!", 1) == 1 && read(direct, &byte, 1) == 1 && byte == '!');
        MUST(close(theirs) == 0 && close(direct) == 0);
    }
    // With a guest list, unlisted clients are disconnected.
    char guests[80];
    snprintf(guests, sizeof guests, "%s.guests", mailbox);
    FILE *list = fopen(guests, "w");
    MUST(list && fputs("2001:db8::/32\n127.0.0.4/31\n", list) >= 0 && fclose(list) == 0 && setenv("BOREALIS_GUESTS", guests, 1) == 0);
    for (int i = 0; i < 2; i++) {
        int direct = socket_at(i ? "127.0.0.5" : "127.0.0.6", &from);
        MUST(connect(direct, (struct sockaddr *)&engine, sizeof engine) == 0);
        int theirs = accept(server, NULL, NULL);
        MUST(theirs >= 0 && send(theirs, "!", 1, MSG_NOSIGNAL) == (i ? 1 : -1) && read(direct, &byte, 1) == i);
        MUST(close(theirs) == 0 && close(direct) == 0);
    }
    MUST(unsetenv("BOREALIS_GUESTS") == 0 && unlink(guests) == 0);
    // Out of descriptors: the endpoint learns that its client was not accepted.
    struct rlimit limit, tight;
    int client = socket_at("127.0.0.4", &from), knock = socket_at("127.0.0.2", &knocks[0]);
    MUST(bx_post_client(mailbox, ntohs(knocks[0].sin_port), client) == 0);
    MUST(connect(knock, (struct sockaddr *)&engine, sizeof engine) == 0 && getrlimit(RLIMIT_NOFILE, &limit) == 0);
    int next = dup(knock);
    tight = (struct rlimit){(rlim_t)next + 1, limit.rlim_max};
    MUST(close(next) == 0 && setrlimit(RLIMIT_NOFILE, &tight) == 0);
    FAILS(accept(server, NULL, NULL) == -1, EMFILE);
    MUST(setrlimit(RLIMIT_NOFILE, &limit) == 0 && recv(knock, &byte, 1, 0) == 0 && close(knock) == 0 && close(client) == 0);
    MUST(close(server) == 0 && close(door) == 0 && unsetenv("BOREALIS_CLIENTS") == 0 && unlink(mailbox) == 0);
}
