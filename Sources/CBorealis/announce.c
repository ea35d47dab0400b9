// SPDX-License-Identifier: Apache-2.0
//
// Gratuitous ARP (RFC 5227, section 3: an ARP announcement): tells neighbours that an address has moved to this
// machine.
#define _GNU_SOURCE
#include "include/cborealis.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/if_packet.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <netinet/if_ether.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* The non-loopback interface whose network contains the address, or NULL if there is none. */
static const char *find_interface(const struct ifaddrs *all, in_addr_t address) {
    for (const struct ifaddrs *one = all; one; one = one->ifa_next) {
        if (!one->ifa_addr || !one->ifa_netmask || one->ifa_addr->sa_family != AF_INET) continue;
        if (one->ifa_flags & (IFF_LOOPBACK | IFF_NOARP)) continue;
        in_addr_t own = ((const struct sockaddr_in *)one->ifa_addr)->sin_addr.s_addr;
        in_addr_t mask = ((const struct sockaddr_in *)one->ifa_netmask)->sin_addr.s_addr;
        if (((own ^ address) & mask) == 0) return one->ifa_name;
    }
    return NULL;
}

static int announce(in_addr_t address, const struct sockaddr_ll *own) {
    struct ether_arp packet = {
        .ea_hdr = {
            .ar_hrd = htons(ARPHRD_ETHER),
            .ar_pro = htons(ETHERTYPE_IP),
            .ar_hln = ETH_ALEN,
            .ar_pln = sizeof address,
            .ar_op = htons(ARPOP_REQUEST)}};
    memcpy(packet.arp_sha, own->sll_addr, ETH_ALEN);
    memcpy(packet.arp_spa, &address, sizeof address);
    memcpy(packet.arp_tpa, &address, sizeof address);
    struct sockaddr_ll everybody = {
        .sll_family = AF_PACKET,
        .sll_protocol = htons(ETHERTYPE_ARP),
        .sll_ifindex = own->sll_ifindex,
        .sll_halen = ETH_ALEN,
        .sll_addr = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff}};
    int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return -1;
    ssize_t sent = sendto(fd, &packet, sizeof packet, 0, (struct sockaddr *)&everybody, sizeof everybody);
    int error = errno;
    close(fd);
    errno = error;
    return sent < 0 ? -1 : 0;
}

int bx_announce_address(const char *text) {
    struct in_addr address;
    struct ifaddrs *all;
    if (inet_pton(AF_INET, text, &address) != 1) return errno = EINVAL, -1;
    if (getifaddrs(&all) != 0) return -1;
    const char *name = find_interface(all, address.s_addr);
    int result = 0;
    for (struct ifaddrs *one = all; name && one; one = one->ifa_next) {
        if (!one->ifa_addr || one->ifa_addr->sa_family != AF_PACKET || strcmp(one->ifa_name, name) != 0) continue;
        const struct sockaddr_ll *own = (const struct sockaddr_ll *)one->ifa_addr;
        if (own->sll_hatype == ARPHRD_ETHER) result = announce(address.s_addr, own);
        break;
    }
    int error = errno;
    freeifaddrs(all);
    errno = error;
    return result;
}
