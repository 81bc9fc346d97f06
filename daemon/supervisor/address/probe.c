#include "supervisor/address/probe.h"

#include <errno.h>
#include <ifaddrs.h>
#include <netinet/icmp6.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <netinet/ip_icmp.h>
#include <netpacket/packet.h>
#include <stddef.h>
#include <string.h>

#include <linux/filter.h>

#include "base/check.h"

enum {
    ANSWERS_MAX = 1024,    /* in one call, so that a flood does not delay a renewal */
    BUFFER_SIZE = 1 << 20, /* for the answers to one round for all addresses */
    PING_ID = 0x7261,
    IGNORE_OUTGOING = 23, /* PACKET_IGNORE_OUTGOING, which older headers lack */
};

struct solicitation { /* an advertisement has the same fields */
    struct ip6_hdr ip;
    struct nd_neighbor_solicit body;
};

union packet {
    struct ether_arp arp;
    struct {
        struct iphdr ip;
        struct icmphdr body;
    } ping4;
    struct {
        struct ip6_hdr ip;
        struct icmp6_hdr body;
    } ping6;
    struct {
        struct solicitation head;
        struct nd_opt_hdr option;
        struct mac mac;
    } advert;
};

/* ---- The socket ---- */

int probe_open(void)
{
    const int fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    if (fd < 0) {
        return -errno;
    }
    (void)setsockopt(fd, SOL_PACKET, IGNORE_OUTGOING, &(int){1}, sizeof(int));
    if (setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &(int){BUFFER_SIZE}, sizeof(int))) {
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &(int){BUFFER_SIZE}, sizeof(int));
    }
    return fd;
}

#define AT(field) offsetof(union packet, field)
#define LOAD(width, offset) BPF_STMT(BPF_LD | BPF_ABS | (width), (uint32_t)(offset))
#define SKIP(value, if_equal, otherwise) BPF_JUMP(BPF_JMP | BPF_JEQ, value, if_equal, otherwise)
#define REQUIRE(value) SKIP(value, 1, 0), BPF_STMT(BPF_RET, 0)
#define TO_LIST BPF_STMT(BPF_JMP | BPF_JA, 0)

/* Loads the last four bytes of the address for which the sender speaks. A packet with a tag is for
 * another VLAN. */
/* clang-format off */
static const struct sock_filter before_list[] = {
    LOAD(BPF_W, SKF_AD_OFF + SKF_AD_VLAN_TAG_PRESENT), SKIP(0, 4, 0),
        LOAD(BPF_W, SKF_AD_OFF + SKF_AD_VLAN_TAG), BPF_STMT(BPF_ALU | BPF_AND, 0xfff), REQUIRE(0),
    LOAD(BPF_W, SKF_AD_OFF + SKF_AD_PROTOCOL),
    SKIP(ETH_P_ARP, 0, 2),
        LOAD(BPF_W, AT(arp.arp_spa)), TO_LIST,
    SKIP(ETH_P_IP, 0, 11),
        LOAD(BPF_B, AT(ping4.ip.protocol)), REQUIRE(IPPROTO_ICMP),
        LOAD(BPF_B, AT(ping4.body.type)), REQUIRE(ICMP_ECHOREPLY),
        LOAD(BPF_H, AT(ping4.body.un.echo.id)), REQUIRE(PING_ID),
        LOAD(BPF_W, AT(ping4.ip.saddr)), TO_LIST,
    REQUIRE(ETH_P_IPV6),
    LOAD(BPF_B, AT(ping6.ip.ip6_nxt)), REQUIRE(IPPROTO_ICMPV6),
    LOAD(BPF_B, AT(ping6.body.icmp6_type)),
    SKIP(ND_NEIGHBOR_ADVERT, 0, 2),
        LOAD(BPF_W, AT(advert.head.body.nd_ns_target) + 12), TO_LIST,
    REQUIRE(ICMP6_ECHO_REPLY),
    LOAD(BPF_H, AT(ping6.body.icmp6_dataun)), REQUIRE(PING_ID),
    LOAD(BPF_W, AT(ping6.ip.ip6_src) + 12),
};
/* clang-format on */

int probe_filter_addresses(int fd, const struct cidr *addresses, uint32_t count)
{
    enum { LIST = sizeof before_list / sizeof *before_list };
    struct sock_filter code[LIST + 2 * OPTION_VALUES_MAX + 1];
    struct sock_fprog program;
    uint16_t size = 0;

    rd_assert(count <= OPTION_VALUES_MAX);
    for (; size < (uint16_t)LIST; size++) {
        code[size] = before_list[size];
        code[size].k = code[size].code == (BPF_JMP | BPF_JA) ? LIST - 1U - size : code[size].k;
    }
    for (const struct cidr *c = addresses; c < addresses + count; c++) {
        uint32_t word;

        memcpy(&word, c->bytes + cidr_address_bytes(c) - sizeof word, sizeof word);
        code[size++] = (struct sock_filter)SKIP(ntohl(word), 0, 1);
        code[size++] = (struct sock_filter)BPF_STMT(BPF_RET, sizeof(union packet));
    }
    code[size++] = (struct sock_filter)BPF_STMT(BPF_RET, 0);
    memset(&program, 0, sizeof program);
    program.len = size;
    program.filter = code;
    return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) ? -errno : 0;
}

void probe_bind_interface(int fd, uint32_t index)
{
    const struct sockaddr_ll on = {
        .sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ALL), .sll_ifindex = (int)index};

    (void)bind(fd, (const struct sockaddr *)&on, sizeof on);
}

/* ---- Probes ---- */

struct ether_arp probe_build_arp(const struct cidr *c, const struct net_interface *link)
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

struct probe_frame {
    union packet packet;
    size_t size;
    uint16_t protocol;
    struct mac broadcast_mac; /* the destination that reaches each host that may have the address */
};

static const struct mac broadcast = {{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}};

static uint16_t checksum(const void *data, size_t size, uint32_t sum)
{
    const uint8_t *bytes = data;

    for (size_t i = 0; i < size; i += 2) {
        sum += (uint32_t)bytes[i] << 8 | bytes[i + 1];
    }
    while (sum >> 16) {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    return htons((uint16_t)~sum);
}

/* Completes the header and the checksum of an ICMPv6 packet whose addresses and body are set. The
 * checksum also covers length and protocol. */
static void finish_ipv6(struct probe_frame *f, uint16_t body_size)
{
    struct ip6_hdr *ip = &f->packet.ping6.ip;
    const size_t from = AT(ping6.ip.ip6_src);

    f->size = sizeof *ip + body_size;
    f->protocol = ETH_P_IPV6;
    ip->ip6_flow = htonl(6U << 28);
    ip->ip6_plen = htons(body_size);
    ip->ip6_nxt = IPPROTO_ICMPV6;
    f->packet.ping6.body.icmp6_cksum = checksum((const uint8_t *)&f->packet + from, f->size - from,
                                                (uint32_t)body_size + IPPROTO_ICMPV6);
}

/* Returns the probe for an address: an ARP request, or an IPv6 neighbor solicitation. The latter
 * goes to the multicast group of all addresses with the same last three bytes. */
static struct probe_frame build_probe_frame(const struct cidr *c, const struct net_interface *link)
{
    if (c->family == AF_INET) {
        return (struct probe_frame){
            {probe_build_arp(c, link)}, sizeof(struct ether_arp), ETH_P_ARP, broadcast};
    }
    struct probe_frame f = {.packet.advert.head.ip.ip6_dst.s6_addr = {0xff, 0x02, [11] = 1, 0xff},
                            .broadcast_mac = {{0x33, 0x33}}};
    struct solicitation *s = &f.packet.advert.head;

    s->ip.ip6_hlim = 255;
    memcpy(s->ip.ip6_dst.s6_addr + 13, c->bytes + 13, 3);
    memcpy(f.broadcast_mac.bytes + 2, s->ip.ip6_dst.s6_addr + 12, 4);
    s->body.nd_ns_type = ND_NEIGHBOR_SOLICIT;
    memcpy(&s->body.nd_ns_target, c->bytes, sizeof c->bytes);
    finish_ipv6(&f, sizeof s->body);
    return f;
}

/* Returns a ping from `own` to the address `c`. Its hop limit is 1, so no router forwards it. */
static struct probe_frame build_ping_frame(const struct cidr *c, const struct cidr *own)
{
    struct probe_frame f;
    union packet *p = &f.packet;

    memset(&f, 0, sizeof f);
    f.broadcast_mac = broadcast;
    if (c->family == AF_INET6) {
        p->ping6.ip.ip6_hlim = 1;
        memcpy(&p->ping6.ip.ip6_src, own->bytes, cidr_address_bytes(c));
        memcpy(&p->ping6.ip.ip6_dst, c->bytes, cidr_address_bytes(c));
        p->ping6.body.icmp6_type = ICMP6_ECHO_REQUEST;
        p->ping6.body.icmp6_id = htons(PING_ID);
        finish_ipv6(&f, sizeof p->ping6.body);
        return f;
    }
    f.size = sizeof p->ping4;
    f.protocol = ETH_P_IP;
    p->ping4.ip = (struct iphdr){.version = IPVERSION,
                                 .ihl = sizeof p->ping4.ip / 4,
                                 .tot_len = htons(sizeof p->ping4),
                                 .ttl = 1,
                                 .protocol = IPPROTO_ICMP};
    memcpy(&p->ping4.ip.saddr, own->bytes, cidr_address_bytes(c));
    memcpy(&p->ping4.ip.daddr, c->bytes, cidr_address_bytes(c));
    p->ping4.ip.check = checksum(&p->ping4.ip, sizeof p->ping4.ip, 0);
    p->ping4.body.type = ICMP_ECHO;
    p->ping4.body.un.echo.id = htons(PING_ID);
    p->ping4.body.checksum = checksum(&p->ping4.body, sizeof p->ping4.body, 0);
    return f;
}

static void send_to(int fd, const struct probe_frame *f, const struct net_interface *link,
                    const uint8_t *mac)
{
    struct sockaddr_ll to = {.sll_family = AF_PACKET,
                             .sll_protocol = htons(f->protocol),
                             .sll_ifindex = (int)link->index,
                             .sll_halen = ETH_ALEN};

    memcpy(to.sll_addr, mac, ETH_ALEN);
    (void)sendto(fd, &f->packet, f->size, 0, (const struct sockaddr *)&to, sizeof to);
}

/* Sends one round of probes: a broadcast, and the unicast probes and pings that `h` asks for. A
 * decoy goes to this host's own MAC, so a switch forwards it to no port. */
void probe_send(int fd, const struct cidr *c, const struct net_interface *link,
                const struct probe_round *h)
{
    struct probe_frame f = build_probe_frame(c, link);
    struct address_scan s = {0};

    send_to(fd, &f, link, f.broadcast_mac.bytes);
    for (int i = 0; h->has_unicast_probes && i <= PROBE_ROUND_DECOYS; i++) {
        send_to(fd, &f, link, i ? link->mac : h->unicast_target_mac.bytes);
    }
    if (h->sends_ping && netlink_scan_addresses(c, link->index, &s) == 0 &&
        s.host_own_address.family) {
        f = build_ping_frame(c, &s.host_own_address);
        send_to(fd, &f, link, f.broadcast_mac.bytes);
        if (h->has_unicast_probes) {
            send_to(fd, &f, link, h->unicast_target_mac.bytes);
        }
    }
}

/* ---- Answers ---- */

/* Returns true if the MAC belongs to an interface of this host. That happens because a second
 * interface in the same network answers for all IPv4 addresses of this host. */
static bool is_own_mac(const struct ifaddrs *interfaces, const uint8_t *mac)
{
    for (const struct ifaddrs *i = interfaces; i; i = i->ifa_next) {
        const struct sockaddr_ll *own = (const void *)i->ifa_addr;

        if (own && own->sll_family == AF_PACKET && memcmp(own->sll_addr, mac, ETH_ALEN) == 0) {
            return true;
        }
    }
    return false;
}

/* Parses a received packet into a reply to a probe. It uses the MAC inside the packet if there is
 * one, because a switch may send the reply from its own MAC. */
static struct probe_answer parse_probe_reply(const union packet *p, const struct sockaddr_ll *from)
{
    struct probe_answer a = {.address.family = AF_INET,
                             .interface_index = (uint32_t)from->sll_ifindex,
                             .reply_kind = PROBE_REPLY_PROOF};
    const void *address = &p->ping4.ip.saddr, *mac = from->sll_addr;

    if (from->sll_protocol == htons(ETH_P_ARP)) {
        a.reply_kind = p->arp.arp_op == htons(ARPOP_REPLY) ? PROBE_REPLY_ANSWER : PROBE_REPLY_PROOF;
        address = p->arp.arp_spa;
        mac = p->arp.arp_sha;
    } else if (from->sll_protocol == htons(ETH_P_IPV6)) {
        const bool is_advert = p->ping6.body.icmp6_type == ND_NEIGHBOR_ADVERT;

        a.address.family = AF_INET6;
        a.reply_kind = is_advert ? PROBE_REPLY_ANSWER : PROBE_REPLY_PROOF;
        address = is_advert ? &p->advert.head.body.nd_ns_target : &p->ping6.ip.ip6_src;
        if (is_advert && p->advert.option.nd_opt_type == ND_OPT_TARGET_LINKADDR) {
            mac = &p->advert.mac;
        }
    }
    memcpy(a.address.bytes, address, cidr_address_bytes(&a.address));
    memcpy(&a.from, mac, sizeof a.from);
    return a;
}

void probe_receive(int fd, void (*take)(void *arg, const struct probe_answer *answer), void *arg)
{
    struct ifaddrs *interfaces = NULL;

    for (int i = 0; i < ANSWERS_MAX; i++) {
        struct sockaddr_ll from = {0};
        socklen_t size = sizeof from;
        union packet p;

        memset(&p, 0, sizeof p);
        if (recvfrom(fd, &p, sizeof p, 0, (struct sockaddr *)&from, &size) < 0) {
            break;
        }
        struct probe_answer answer = parse_probe_reply(&p, &from);
        const bool is_of_this_host = (interfaces || getifaddrs(&interfaces) == 0) &&
                                     is_own_mac(interfaces, answer.from.bytes);

        if (from.sll_pkttype < PACKET_OTHERHOST &&
            (!is_of_this_host || answer.reply_kind == PROBE_REPLY_ANSWER)) {
            answer.reply_kind = is_of_this_host ? PROBE_REPLY_OWN : answer.reply_kind;
            take(arg, &answer);
        }
    }
    if (interfaces) {
        freeifaddrs(interfaces);
    }
}
