// SPDX-License-Identifier: Apache-2.0
//
// MariaDB's part in log-ins with IAM tokens: `CREATE USER jane IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS'`.
//
// The plugin holds no policy. It asks the client for a password, as mysql_clear_password does, and has the instance
// verify it with an LDAP bind (RFC 4511, 4.2), as stock PostgreSQL does, on 127.0.0.1 at the port in BOREALIS_LOGINS.
// The structures follow MariaDB's plugin (1.x) and authentication (2.2) interfaces:
// mariadb.com/kb/en/development-writing-plugins-for-mariadb.
#include <arpa/inet.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#define EXPORTED __attribute__((visibility("default")))
#define PATIENCE_SECONDS 10
enum { ADMITTED = -1, REFUSED = 0 }; // CR_OK and CR_ERROR

struct channel_info {
    int protocol, socket;
};

struct channel {
    int (*read)(struct channel *, unsigned char **packet);
    int (*write)(struct channel *, const unsigned char *packet, int length);
    void (*describe)(struct channel *, struct channel_info *);
};

struct login {
    const char *user_name;
    unsigned user_name_length;
    const char *proof;
    unsigned long proof_length;
    char account[513]; // the account that the client is authenticated as
    char external_user[513];
    int password_used;
    const char *host;
    unsigned host_length;
    void *session;
};

struct authentication {
    int version;
    const char *client_plugin;
    int (*authenticate)(struct channel *, struct login *);
    int (*hash)(const char *, size_t, char *, size_t *);
    int (*preprocess)(const char *, size_t, unsigned char *, size_t *);
};

struct plugin {
    int type;
    void *descriptor;
    const char *name, *author, *description;
    int licence;
    int (*start)(void *), (*stop)(void *);
    unsigned version;
    void *status_variables, *system_variables;
    const char *version_text;
    unsigned maturity;
};

// Whether the client's next packet is in a TLS record, which the plugin interface does not expose. A plaintext packet
// that starts with the same three bytes is over 64 KiB long, so it cannot be a token.
static bool is_encrypted(struct channel *client) {
    struct channel_info info = {0};
    client->describe(client, &info);
    struct pollfd look = {.fd = info.socket, .events = POLLIN};
    uint8_t head[3];
    return poll(&look, 1, PATIENCE_SECONDS * 1000) == 1 &&
           recv(info.socket, head, sizeof head, MSG_PEEK | MSG_DONTWAIT) == sizeof head && head[0] == 23 && head[1] == 3 &&
           head[2] >= 1 && head[2] <= 4;
}

static uint8_t *put_head(uint8_t *to, uint8_t tag, size_t length) {
    const uint8_t head[] = {tag, 0x84, length >> 24, length >> 16, length >> 8, length};
    return (uint8_t *)memcpy(to, head, sizeof head) + sizeof head;
}

static uint8_t *put(uint8_t *to, const void *bytes, size_t length) { return (uint8_t *)memcpy(to, bytes, length) + length; }

static bool send_bind(int fd, const char *user, const void *password, size_t length) {
    const size_t name = strlen(user) + 3, operation = 3 + 6 + name + 6 + length, size = 6 + 3 + 6 + operation;
    uint8_t *message = malloc(size), *next = message;
    if (!message) return false;
    next = put(put_head(next, 0x30, size - 6), "\x02\x01\x01", 3);
    next = put(put_head(next, 0x60, operation), "\x02\x01\x03", 3);
    next = put(put(put_head(next, 0x04, name), "cn=", 3), user, name - 3);
    put(put_head(next, 0x80, length), password, length);
    size_t sent = 0;
    for (ssize_t n; sent < size && (n = send(fd, message + sent, size - sent, MSG_NOSIGNAL)) > 0;) sent += (size_t)n;
    explicit_bzero(message, size);
    free(message);
    return sent == size;
}

// Anything but the exact success response refuses the login.
static bool is_admitted(const char *user, const void *password, size_t length) {
    static const uint8_t success[14] = {0x30, 12, 2, 1, 1, 0x61, 7, 10, 1, 0, 4, 0, 4, 0};
    const char *port = getenv("BOREALIS_LOGINS");
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port ? atoi(port) : 0), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const struct timeval patience = {.tv_sec = PATIENCE_SECONDS};
    int fd = port ? socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0) : -1;
    if (fd < 0) return false;
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    uint8_t answer[sizeof success];
    bool admitted = connect(fd, (const struct sockaddr *)&address, sizeof address) == 0 &&
                    send_bind(fd, user, password, length) &&
                    recv(fd, answer, sizeof answer, MSG_WAITALL) == sizeof answer &&
                    memcmp(answer, success, sizeof success) == 0;
    close(fd);
    return admitted;
}

static int authenticate(struct channel *client, struct login *login) {
    // Always request the password again: one that the client sent unprompted arrived before we could check for TLS.
    if (client->write(client, (const unsigned char *)"", 0) != 0) return REFUSED;
    const bool encrypted = is_encrypted(client);
    unsigned char *password;
    const int length = client->read(client, &password);
    login->password_used = length > 1;
    if (length <= 1 || password[length - 1] != 0) return REFUSED;
    if (!encrypted) fprintf(stderr, "[Warning] IAM token login refused for %s: TLS is required\n", login->account);
    return encrypted && is_admitted(login->account, password, (size_t)length - 1) ? ADMITTED : REFUSED;
}

static struct authentication descriptor = {0x0202, "mysql_clear_password", authenticate, NULL, NULL};

EXPORTED int _maria_plugin_interface_version_ = 0x0100;
EXPORTED int _maria_sizeof_struct_st_plugin_ = sizeof(struct plugin);
EXPORTED struct plugin _maria_plugin_declarations_[] = {
    {.type = 7, // authentication
     .descriptor = &descriptor,
     .name = "AWSAuthenticationPlugin",
     .author = "Borealis",
     .description = "Login with IAM tokens",
     .licence = 2, // neither the GPL nor proprietary
     .version = 0x0100,
     .version_text = "1.0",
     .maturity = 5},
    {0},
};
