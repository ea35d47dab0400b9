// SPDX-License-Identifier: Apache-2.0
//
// How an endpoint hands a client's connection to an engine, so that the two then communicate directly.
//
// An engine has a *mailbox*: a datagram socket in its run directory. An endpoint sends the client's connection there
// and then *knocks*: it connects to the engine from the engine's own address and a port that the datagram names. The
// engine polls its listening sockets as usual. When it accepts the knock, the shim returns the client's connection
// instead and answers the knock with BX_TAKEN. Until then nothing has been read from the client, so the endpoint can
// still route it elsewhere. The engine's side of the knock is closed with the client's connection, which tells the
// endpoint that the session is over.
#ifndef BOREALIS_CLIENT_H
#define BOREALIS_CLIENT_H

#include <errno.h>
#include <stdint.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define BX_TAKEN 6 /* ASCII ACK */

struct bx_client_message {
    uint16_t port; /* the knock's source port, in host byte order */
    struct iovec part;
    struct msghdr header;
    union {
        struct cmsghdr control;
        char room[CMSG_SPACE(sizeof(int))];
    };
};

static inline void bx_prepare_message(struct bx_client_message *message) {
    memset(message, 0, sizeof *message);
    message->part = (struct iovec){&message->port, sizeof message->port};
    message->header = (struct msghdr){
        .msg_iov = &message->part, .msg_iovlen = 1, .msg_control = message->room, .msg_controllen = sizeof message->room};
}

static inline int bx_mailbox_address(const char *path, struct sockaddr_un *address) {
    *address = (struct sockaddr_un){.sun_family = AF_UNIX};
    if (strlen(path) >= sizeof address->sun_path) {
        errno = ENAMETOOLONG;
        return -1;
    }
    strcpy(address->sun_path, path);
    return 0;
}

/* Binds a non-blocking mailbox at `path`, replacing a stale socket file. Returns the descriptor, or -1 with errno
   (EADDRINUSE if the mailbox is in use). */
static inline int bx_open_mailbox(const char *path) {
    struct sockaddr_un address;
    if (bx_mailbox_address(path, &address) != 0) return -1;
    const struct sockaddr *to = (const struct sockaddr *)&address;
    int mailbox = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (mailbox < 0 || bind(mailbox, to, sizeof address) == 0) return mailbox;
    /* ECONNREFUSED means that no socket is bound to the file any more. EACCES means that it is another account's, as
       after a `chown -R` or a copy of the data directory. */
    if (errno == EADDRINUSE && connect(mailbox, to, sizeof address) != 0 &&
        (errno == ECONNREFUSED || errno == EACCES) && unlink(path) == 0 && bind(mailbox, to, sizeof address) == 0)
        return mailbox;
    int error = errno ? errno : EADDRINUSE;
    close(mailbox);
    errno = error;
    return -1;
}

/* Sends the connection `client` to the mailbox at `path`. The caller keeps its own descriptor. Returns 0, or -1 with
   errno (EAGAIN if the mailbox is full). */
static inline int bx_post_client(const char *path, uint16_t port, int client) {
    struct sockaddr_un address;
    if (bx_mailbox_address(path, &address) != 0) return -1;
    struct bx_client_message message;
    bx_prepare_message(&message);
    message.port = port;
    message.header.msg_name = &address;
    message.header.msg_namelen = sizeof address;
    message.control = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(&message.control), &client, sizeof client);
    int from = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (from < 0) return -1;
    ssize_t sent = sendmsg(from, &message.header, MSG_NOSIGNAL);
    int error = errno;
    close(from);
    errno = error;
    return sent < 0 ? -1 : 0;
}

/* Returns the mailbox's next connection, close-on-exec, and stores the port of its knock. On failure, returns -1 with
   errno: EAGAIN if the mailbox is empty, EMFILE if this process had no free descriptor for the connection. */
static inline int bx_take_client(int mailbox, uint16_t *port) {
    struct bx_client_message message;
    bx_prepare_message(&message);
    if (recvmsg(mailbox, &message.header, MSG_CMSG_CLOEXEC) < 0) return -1;
    *port = message.port;
    const struct cmsghdr *control = CMSG_FIRSTHDR(&message.header);
    if (!control || control->cmsg_type != SCM_RIGHTS) {
        errno = EMFILE;
        return -1;
    }
    int client;
    memcpy(&client, CMSG_DATA(control), sizeof client);
    return client;
}

#endif
