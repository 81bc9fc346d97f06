#include "raftctl/address/probe.h"

#include <errno.h>
#include <ifaddrs.h>
#include <netinet/icmp6.h>
#include <netinet/ip6.h>
#include <netpacket/packet.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <linux/filter.h>

enum { ANSWERS_MAX = 1024 }; /* in one call, so that a flood does not delay a renewal */

struct solicitation { /* an advertisement has the same fields */
    struct ip6_hdr ip;
    struct nd_neighbor_solicit body;
};

/* ---- The socket ---- */

struct filter {
    struct sock_filter code[3 * 6 + 1];
    uint16_t size;
};

static void require(struct filter *f, uint16_t width, size_t offset, uint32_t value)
{
    f->code[f->size++] = (struct sock_filter)BPF_STMT(BPF_LD | BPF_ABS | width, (uint32_t)offset);
    f->code[f->size++] = (struct sock_filter)BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 1, 0);
    f->code[f->size++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, 0);
}

/* Passes one byte of each packet in which the sender says that it has the address. */
static struct filter filter_of(const struct cidr *c)
{
    struct filter f = {0};
    size_t offset = offsetof(struct ether_arp, arp_spa);

    if (c->family == AF_INET6) {
        require(&f, BPF_B, offsetof(struct solicitation, ip.ip6_nxt), IPPROTO_ICMPV6);
        require(&f, BPF_B, offsetof(struct solicitation, body.nd_ns_type), ND_NEIGHBOR_ADVERT);
        offset = offsetof(struct solicitation, body.nd_ns_target);
    }
    for (size_t i = 0; i < cidr_size(c); i += sizeof(uint32_t)) {
        uint32_t word;

        memcpy(&word, c->bytes + i, sizeof word);
        require(&f, BPF_W, offset + i, ntohl(word));
    }
    f.code[f.size++] = (struct sock_filter)BPF_STMT(BPF_RET | BPF_K, 1);
    return f;
}

int probe_open(const struct cidr *c)
{
    struct filter f = filter_of(c);
    struct sock_fprog program;
    int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    if (fd < 0) {
        return -errno;
    }
    memset(&program, 0, sizeof program);
    program.len = f.size;
    program.filter = f.code;
    if (setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program)) {
        int code = -errno;

        (void)close(fd);
        return code;
    }
    return fd;
}

/* ---- Probes ---- */

struct ether_arp probe_arp(const struct cidr *c, const struct link *link)
{
    struct ether_arp arp = {.ea_hdr = {.ar_hrd = htons(ARPHRD_ETHER),
                                       .ar_pro = htons(ETH_P_IP),
                                       .ar_hln = ETH_ALEN,
                                       .ar_pln = sizeof arp.arp_spa,
                                       .ar_op = htons(ARPOP_REQUEST)}};

    memcpy(arp.arp_sha, link->mac, ETH_ALEN);
    memcpy(arp.arp_tpa, c->bytes, sizeof arp.arp_tpa);
    return arp;
}

static void send_arp(int fd, const struct cidr *c, const struct link *link, struct sockaddr_ll *to)
{
    const struct ether_arp arp = probe_arp(c, link);

    memset(to->sll_addr, 0xff, ETH_ALEN);
    (void)sendto(fd, &arp, sizeof arp, 0, (const struct sockaddr *)to, sizeof *to);
}

/* It covers the two addresses, the length, the protocol and the body. */
static uint16_t checksum(const struct solicitation *s)
{
    const uint8_t *bytes = (const uint8_t *)s;
    uint32_t sum = sizeof s->body + IPPROTO_ICMPV6;

    for (size_t i = offsetof(struct solicitation, ip.ip6_src); i < sizeof *s; i += 2) {
        sum += (uint32_t)bytes[i] << 8 | bytes[i + 1];
    }
    while (sum >> 16) {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    return htons((uint16_t)~sum);
}

/* It goes to the group of all addresses that have the same last three bytes. */
static void send_solicitation(int fd, const struct cidr *c, struct sockaddr_ll *to)
{
    struct solicitation s = {.ip.ip6_dst.s6_addr = {0xff, 0x02, [11] = 1, 0xff}};

    s.ip.ip6_flow = htonl(6U << 28);
    s.ip.ip6_plen = htons(sizeof s.body);
    s.ip.ip6_nxt = IPPROTO_ICMPV6;
    s.ip.ip6_hlim = 255;
    memcpy(s.ip.ip6_dst.s6_addr + 13, c->bytes + 13, 3);
    s.body.nd_ns_type = ND_NEIGHBOR_SOLICIT;
    memcpy(&s.body.nd_ns_target, c->bytes, sizeof c->bytes);
    s.body.nd_ns_cksum = checksum(&s);
    memset(to->sll_addr, 0x33, 2);
    memcpy(to->sll_addr + 2, s.ip.ip6_dst.s6_addr + 12, 4);
    (void)sendto(fd, &s, sizeof s, 0, (const struct sockaddr *)to, sizeof *to);
}

/* The socket receives nothing before its first probe. */
void probe_send(int fd, const struct cidr *c, const struct link *link)
{
    struct sockaddr_ll to = {.sll_family = AF_PACKET,
                             .sll_protocol = htons(c->family == AF_INET ? ETH_P_ARP : ETH_P_IPV6),
                             .sll_ifindex = (int)link->index,
                             .sll_halen = ETH_ALEN};

    if (!link->has_neighbours || bind(fd, (const struct sockaddr *)&to, sizeof to)) {
        return;
    }
    if (c->family == AF_INET) {
        send_arp(fd, c, link, &to);
    } else {
        send_solicitation(fd, c, &to);
    }
}

/* ---- Answers ---- */

/* A second interface in the same network answers for all IPv4 addresses of this host. */
static bool is_own(const struct ifaddrs *interfaces, const uint8_t *mac)
{
    for (const struct ifaddrs *i = interfaces; i; i = i->ifa_next) {
        const struct sockaddr_ll *own = (const void *)i->ifa_addr;

        if (own && own->sll_family == AF_PACKET && memcmp(own->sll_addr, mac, ETH_ALEN) == 0) {
            return true;
        }
    }
    return false;
}

/* A packet for another host may be from a VLAN that this host is not in. */
bool probe_take(int fd, struct mac_text *out)
{
    struct ifaddrs *interfaces = NULL;
    bool is_heard = false;

    for (int i = 0; i < ANSWERS_MAX; i++) {
        struct sockaddr_ll from = {0};
        const uint8_t *m = from.sll_addr;
        socklen_t size = sizeof from;
        char byte;

        if (recvfrom(fd, &byte, 1, 0, (struct sockaddr *)&from, &size) < 0) {
            break;
        }
        if (from.sll_pkttype != PACKET_OTHERHOST && (interfaces || getifaddrs(&interfaces) == 0) &&
            !is_own(interfaces, m)) {
            (void)snprintf(out->text, sizeof out->text, "%02x:%02x:%02x:%02x:%02x:%02x", m[0], m[1],
                           m[2], m[3], m[4], m[5]);
            is_heard = true;
        }
    }
    if (interfaces) {
        freeifaddrs(interfaces);
    }
    return is_heard;
}
