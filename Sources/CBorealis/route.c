// SPDX-License-Identifier: Apache-2.0
//
// Makes an address range local without assigning it to an interface, like `ip route add local RANGE dev lo`.
#define _GNU_SOURCE
#include "include/cborealis.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <sys/socket.h>
#include <unistd.h>

/* rtnetlink(7): a message, its route, and two attributes of four bytes each, none of which needs padding. */
struct route_request {
    struct nlmsghdr header;
    struct rtmsg route;
    struct rtattr destination;
    struct in_addr first;
    struct rtattr output;
    unsigned int interface;
};

struct route_answer {
    struct nlmsghdr header;
    struct nlmsgerr result;
};

static int change(const struct route_request *request) {
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    if (fd < 0) return errno;
    struct route_answer answer;
    int error = EPROTO;
    if (send(fd, request, sizeof *request, 0) < 0 || recv(fd, &answer, sizeof answer, 0) < 0) error = errno;
    else if (answer.header.nlmsg_type == NLMSG_ERROR) error = -answer.result.error; /* 0: success */
    close(fd);
    return error;
}

int bx_change_local_range(const char *first, int bits, _Bool is_wanted) {
    struct route_request request = {
        .header = {
            .nlmsg_len = sizeof request,
            .nlmsg_type = is_wanted ? RTM_NEWROUTE : RTM_DELROUTE,
            .nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | (is_wanted ? NLM_F_CREATE | NLM_F_EXCL : 0)},
        .route = {
            .rtm_family = AF_INET,
            .rtm_dst_len = (unsigned char)bits,
            .rtm_table = RT_TABLE_LOCAL,
            .rtm_protocol = is_wanted ? RTPROT_BOOT : RTPROT_UNSPEC,
            .rtm_scope = RT_SCOPE_HOST,
            .rtm_type = RTN_LOCAL},
        .destination = {.rta_len = RTA_LENGTH(sizeof(struct in_addr)), .rta_type = RTA_DST},
        .output = {.rta_len = RTA_LENGTH(sizeof(unsigned int)), .rta_type = RTA_OIF},
        .interface = if_nametoindex("lo"),
    };
    int error = inet_pton(AF_INET, first, &request.first) == 1 ? change(&request) : EINVAL;
    errno = error;
    return error ? -1 : 0;
}
