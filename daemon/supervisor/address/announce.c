#include "supervisor/address/announce.h"

#include <errno.h>
#include <netinet/icmp6.h>
#include <netpacket/packet.h>
#include <string.h>

#include "supervisor/address/deadline_send.h"
#include "supervisor/address/probe.h"

int announce_open(const struct cidr *c)
{
    const int hops = 255; /* receivers accept no other value */
    struct icmp6_filter nothing;

    if (c->family == AF_INET) {
        return probe_open();
    }
    int fd = socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_ICMPV6);
    if (fd < 0) {
        return -errno;
    }
    ICMP6_FILTER_SETBLOCKALL(&nothing);
    (void)setsockopt(fd, IPPROTO_ICMPV6, ICMP6_FILTER, &nothing, sizeof nothing);
    (void)setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &hops, sizeof hops);
    (void)setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_LOOP, &(int){0}, sizeof(int));
    return fd;
}

/* Broadcasts a gratuitous ARP request and then a reply, because a switch that answers from its
 * table does not forward a request. Returns 0, or -errno. */
static int send_arp(int fd, const struct cidr *c, const struct net_interface *link, uint64_t by)
{
    struct ether_arp arp = probe_build_arp(c, link);
    struct sockaddr_ll all = {.sll_family = AF_PACKET,
                              .sll_protocol = htons(ETH_P_ARP),
                              .sll_ifindex = (int)link->index,
                              .sll_halen = ETH_ALEN};
    struct iovec body = {&arp, sizeof arp};
    const struct msghdr message = {
        .msg_name = &all, .msg_namelen = sizeof all, .msg_iov = &body, .msg_iovlen = 1};

    memset(all.sll_addr, 0xff, ETH_ALEN);
    memcpy(arp.arp_spa, c->bytes, sizeof arp.arp_spa);
    const int code = send_before_deadline(fd, &message, by);
    arp.arp_op = htons(ARPOP_REPLY);
    memcpy(arp.arp_tha, link->mac, ETH_ALEN);
    return code ? code : send_before_deadline(fd, &message, by);
}

/* Sends an unsolicited IPv6 neighbor advertisement. Its source is the address itself, because the
 * link-local one is unusable for a second after the interface comes up. The kernel fills in the
 * checksum. */
static int send_advertisement(int fd, const struct cidr *c, const struct net_interface *link,
                              bool is_router, uint64_t by)
{
    struct {
        struct nd_neighbor_advert head;
        struct nd_opt_hdr option;
        uint8_t mac[ETH_ALEN];
    } advert = {.option = {.nd_opt_type = ND_OPT_TARGET_LINKADDR, .nd_opt_len = 1}};
    struct sockaddr_in6 all = {.sin6_family = AF_INET6,
                               .sin6_addr.s6_addr = {0xff, 0x02, [15] = 1},
                               .sin6_scope_id = link->index};
    struct in6_pktinfo source = {.ipi6_ifindex = link->index};
    union {
        struct cmsghdr head;
        char bytes[CMSG_SPACE(sizeof source)];
    } control = {.bytes = {0}};
    struct iovec body = {&advert, sizeof advert};
    const struct msghdr message = {.msg_name = &all,
                                   .msg_namelen = sizeof all,
                                   .msg_iov = &body,
                                   .msg_iovlen = 1,
                                   .msg_control = &control,
                                   .msg_controllen = sizeof control};

    advert.head.nd_na_type = ND_NEIGHBOR_ADVERT;
    advert.head.nd_na_flags_reserved = ND_NA_FLAG_OVERRIDE | (is_router ? ND_NA_FLAG_ROUTER : 0);
    memcpy(&advert.head.nd_na_target, c->bytes, sizeof c->bytes);
    memcpy(advert.mac, link->mac, ETH_ALEN);
    source.ipi6_addr = advert.head.nd_na_target;
    control.head.cmsg_len = CMSG_LEN(sizeof source);
    control.head.cmsg_level = IPPROTO_IPV6;
    control.head.cmsg_type = IPV6_PKTINFO;
    memcpy(control.bytes + CMSG_LEN(0), &source, sizeof source);
    return send_before_deadline(fd, &message, by);
}

int announce(int fd, const struct cidr *c, const struct net_interface *link, bool is_router,
             uint64_t by)
{
    if (!link->is_ethernet) {
        return 0;
    }
    return c->family == AF_INET ? send_arp(fd, c, link, by)
                                : send_advertisement(fd, c, link, is_router, by);
}
