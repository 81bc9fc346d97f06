#include "supervisor/address/netlink.h"

#include <errno.h>
#include <libmnl/libmnl.h>
#include <netinet/if_ether.h>
#include <stdio.h>
#include <string.h>

#include <linux/ip.h>
#include <linux/pkt_cls.h>
#include <linux/rtnetlink.h>

#include "base/mem.h"
#include "supervisor/address/deadline_send.h"
#include "supervisor/rules/lifetime.h"

enum {
    ANSWER_SIZE = 32768,      /* the most that the kernel puts into one part of a list */
    LIST_ATTEMPTS = 8,        /* a list is interrupted by each change of an address */
    ROUTE_METRIC = 65535,     /* so that it replaces no other route, and is used last */
    FIRST_PRIORITY = 1 << 16, /* of a filter, in tcm_info */
};

/* ---- Requests ---- */

struct request {
    union {
        struct nlmsghdr head;
        char bytes[256];
    };
    uint64_t send_deadline; /* 0 for no deadline */
    mnl_cb_t on_reply;      /* for each message of the answer; may be NULL */
    void *arg;
};

/* Begins a netlink request, and returns its family-specific header, which is all zeros. */
static void *begin_netlink_request(struct request *r, uint16_t type, uint16_t flags,
                                   size_t header_size)
{
    struct nlmsghdr *head = mnl_nlmsg_put_header(r->bytes);

    head->nlmsg_type = type;
    head->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | flags;
    return mnl_nlmsg_put_extra_header(head, header_size);
}

static int exchange(const struct mnl_socket *s, struct request *r)
{
    static alignas(struct nlmsghdr) char answer[ANSWER_SIZE];
    struct iovec all = {r->bytes, r->head.nlmsg_len};
    const struct msghdr message = {.msg_iov = &all, .msg_iovlen = 1};
    int fd = mnl_socket_get_fd(s), state = MNL_CB_OK;
    int code = r->send_deadline               ? send_before_deadline(fd, &message, r->send_deadline)
               : sendmsg(fd, &message, 0) < 0 ? -errno
                                              : 0;

    while (code == 0 && state == MNL_CB_OK) {
        ssize_t size = mnl_socket_recvfrom(s, answer, sizeof answer);

        state =
            size < 0 ? MNL_CB_ERROR : mnl_cb_run(answer, (size_t)size, 0, 0, r->on_reply, r->arg);
        code = state == MNL_CB_ERROR ? -errno : 0;
    }
    return code;
}

static int send_request(struct request *r)
{
    struct mnl_socket *s = mnl_socket_open2(NETLINK_ROUTE, SOCK_CLOEXEC);

    if (!s) {
        return -errno;
    }
    int code = exchange(s, r);
    (void)mnl_socket_close(s);
    return code;
}

/* Returns the payload of the message's attribute of this type if it has at least `size` bytes, or
 * NULL. */
static const void *find_attribute(const struct nlmsghdr *m, size_t header_size, uint16_t type,
                                  size_t size)
{
    const char *end = mnl_nlmsg_get_payload_tail(m);

    for (const struct nlattr *a = mnl_nlmsg_get_payload_offset(m, header_size);
         mnl_attr_ok(a, (int)(end - (const char *)a)); a = mnl_attr_next(a)) {
        if (mnl_attr_get_type(a) == type && mnl_attr_get_payload_len(a) >= size) {
            return mnl_attr_get_payload(a);
        }
    }
    return NULL;
}

/* ---- Interfaces ---- */

static int parse_link(const struct nlmsghdr *m, void *arg)
{
    const struct ifinfomsg *info = mnl_nlmsg_get_payload(m);
    const char *name = find_attribute(m, sizeof *info, IFLA_IFNAME, 1);
    const void *mac = find_attribute(m, sizeof *info, IFLA_ADDRESS, ETH_ALEN);
    const void *changes = find_attribute(m, sizeof *info, IFLA_CARRIER_CHANGES, sizeof(uint32_t));
    struct net_interface *out = arg;

    *out = (struct net_interface){.index = (uint32_t)info->ifi_index,
                                  .is_up = info->ifi_flags & IFF_UP,
                                  .has_carrier = info->ifi_flags & IFF_RUNNING};
    (void)snprintf(out->name, sizeof out->name, "%s", name ? name : "");
    if (changes) {
        memcpy(&out->carrier_changes, changes, sizeof out->carrier_changes);
    }
    if (mac && info->ifi_type == ARPHRD_ETHER) {
        out->is_ethernet = true;
        memcpy(out->mac, mac, ETH_ALEN);
    }
    return MNL_CB_OK;
}

int netlink_get_link(uint32_t index, const char *name, struct net_interface *out)
{
    struct request r = {.on_reply = parse_link, .arg = out};
    struct ifinfomsg *info = begin_netlink_request(&r, RTM_GETLINK, 0, sizeof *info);

    info->ifi_index = (int)index;
    if (!index && strlen(name) >= IFNAMSIZ) {
        return -ENODEV;
    }
    if (!index) {
        mnl_attr_put_strz(&r.head, IFLA_IFNAME, name);
    }
    mnl_attr_put_u32(&r.head, IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
    return send_request(&r);
}

static int parse_sending_interface(const struct nlmsghdr *m, void *arg)
{
    const struct ifinfomsg *info = mnl_nlmsg_get_payload(m);
    struct interface_list *all = arg;

    if ((uint32_t)info->ifi_index == all->always_listed_index ||
        (!(info->ifi_flags & IFF_LOOPBACK) && !find_attribute(m, sizeof *info, IFLA_MASTER, 1))) {
        all->items = mem_grow(all->items, all->count, &all->capacity, sizeof *all->items);
        all->items[all->count++] = (struct sending_interface){.index = (uint32_t)info->ifi_index,
                                                              .is_up = info->ifi_flags & IFF_UP};
    }
    return MNL_CB_OK;
}

static bool has_tc_kind(const struct nlmsghdr *m, const char *wanted)
{
    const char *kind = find_attribute(m, sizeof(struct tcmsg), TCA_KIND, 1);

    return kind && strcmp(kind, wanted) == 0;
}

static int parse_qdisc(const struct nlmsghdr *m, void *arg)
{
    const struct tcmsg *tc = mnl_nlmsg_get_payload(m);
    const struct interface_list *all = arg;

    for (uint32_t i = has_tc_kind(m, "ingress") ? all->count : 0; i-- > 0;) {
        all->items[i].has_ingress_qdisc |= all->items[i].index == (uint32_t)tc->tcm_ifindex;
    }
    return MNL_CB_OK;
}

static int request_dump(struct request *r)
{
    int code = -EINTR;

    for (int i = 0; i < LIST_ATTEMPTS && code == -EINTR; i++) {
        code = send_request(r);
    }
    return code;
}

int netlink_list_links(struct interface_list *out)
{
    struct request links = {.on_reply = parse_sending_interface, .arg = out};
    struct request qdiscs = {.on_reply = parse_qdisc, .arg = out};

    (void)begin_netlink_request(&links, RTM_GETLINK, NLM_F_DUMP, sizeof(struct ifinfomsg));
    mnl_attr_put_u32(&links.head, IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS);
    (void)begin_netlink_request(&qdiscs, RTM_GETQDISC, NLM_F_DUMP, sizeof(struct tcmsg));
    const int code = request_dump(&links);
    return code ? code : request_dump(&qdiscs);
}

int netlink_keep_secondaries(uint32_t index)
{
    static const uint16_t path[] = {IFLA_AF_SPEC, AF_INET, IFLA_INET_CONF};
    struct nlattr *nests[sizeof path / sizeof *path];
    struct request r = {0};
    struct ifinfomsg *info = begin_netlink_request(&r, RTM_SETLINK, 0, sizeof *info);
    size_t depth = 0;

    info->ifi_index = (int)index;
    for (; depth < sizeof path / sizeof *path; depth++) {
        nests[depth] = mnl_attr_nest_start(&r.head, path[depth]);
    }
    mnl_attr_put_u32(&r.head, IPV4_DEVCONF_PROMOTE_SECONDARIES, 1);
    while (depth > 0) {
        mnl_attr_nest_end(&r.head, nests[--depth]);
    }
    return send_request(&r);
}

/* ---- Filters ---- */

int netlink_add_clsact(uint32_t index)
{
    struct request r = {0};
    struct tcmsg *tc = begin_netlink_request(&r, RTM_NEWQDISC, NLM_F_CREATE, sizeof *tc);

    *tc = (struct tcmsg){
        .tcm_ifindex = (int)index, .tcm_handle = TC_H_MAJ(TC_H_CLSACT), .tcm_parent = TC_H_CLSACT};
    mnl_attr_put_strz(&r.head, TCA_KIND, "clsact");
    return send_request(&r);
}

static struct tcmsg *begin_filter_request(struct request *r, uint16_t type, uint16_t flags,
                                          struct filter_place at)
{
    struct tcmsg *tc = begin_netlink_request(r, type, flags, sizeof *tc);
    const uint32_t hook = at.direction == EGRESS ? TC_H_MIN_EGRESS : TC_H_MIN_INGRESS;

    *tc = (struct tcmsg){.tcm_ifindex = (int)at.interface_index,
                         .tcm_handle = at.handle,
                         .tcm_parent = TC_H_MAKE(TC_H_CLSACT, hook),
                         .tcm_info = FIRST_PRIORITY | htons(ETH_P_ALL)};
    mnl_attr_put_strz(&r->head, TCA_KIND, "bpf");
    return tc;
}

static int detect_conflicting_filter(const struct nlmsghdr *m, void *arg)
{
    const struct tcmsg *tc = mnl_nlmsg_get_payload(m);

    *(bool *)arg |= !has_tc_kind(m, "bpf") || TC_H_MIN(tc->tcm_info) != htons(ETH_P_ALL);
    return MNL_CB_OK;
}

int netlink_may_put_filter(struct filter_place at)
{
    bool has_rival = false;
    struct request r = {.on_reply = detect_conflicting_filter, .arg = &has_rival};

    begin_filter_request(&r, RTM_GETTFILTER, NLM_F_DUMP, at)->tcm_info = FIRST_PRIORITY;
    mnl_attr_put_u32(&r.head, TCA_CHAIN, 0);
    const int code = request_dump(&r);
    return has_rival ? -EINVAL : code;
}

int netlink_put_filter(struct filter_place at, int program, bool replaces)
{
    struct request r = {0};

    (void)begin_filter_request(&r, RTM_NEWTFILTER, NLM_F_CREATE | (replaces ? 0 : NLM_F_EXCL), at);
    struct nlattr *options = mnl_attr_nest_start(&r.head, TCA_OPTIONS);
    mnl_attr_put_u32(&r.head, TCA_BPF_FD, (uint32_t)program);
    mnl_attr_put_strz(&r.head, TCA_BPF_NAME, "raftctl");
    mnl_attr_put_u32(&r.head, TCA_BPF_FLAGS, TCA_BPF_FLAG_ACT_DIRECT);
    mnl_attr_nest_end(&r.head, options);
    return send_request(&r);
}

void netlink_remove_filter(struct filter_place at)
{
    struct request r = {0};

    (void)begin_filter_request(&r, RTM_DELTFILTER, 0, at);
    (void)send_request(&r);
}

/* ---- The addresses of the host ---- */

struct address_search {
    const struct cidr *wanted;
    uint32_t interface_index;
    struct address_scan *out;
};

static void record_subnet(struct address_scan *s, uint32_t index, uint8_t prefix)
{
    if (prefix > s->subnet_prefix) {
        s->subnet_interface = index;
        s->subnet_prefix = prefix;
        s->is_subnet_ambiguous = false;
    } else if (prefix == s->subnet_prefix && index != s->subnet_interface) {
        s->is_subnet_ambiguous = true;
    }
}

static unsigned subnet_match_score(const struct cidr *own, const struct cidr *wanted)
{
    if (cidr_contains(own, wanted)) {
        return 3U + own->prefix;
    }
    return own->family ? 1U + cidr_contains(wanted, own) : 0;
}

/* Adds one address from the kernel's list to the result of the scan. IFA_LOCAL is preferred,
 * because IFA_ADDRESS may then be the other end of a tunnel. */
static int parse_address(const struct nlmsghdr *m, void *arg)
{
    const struct address_search *s = arg;
    const struct ifaddrmsg *info = mnl_nlmsg_get_payload(m);
    struct cidr c = {.family = info->ifa_family, .prefix = info->ifa_prefixlen};
    const struct ifa_cacheinfo *times =
        find_attribute(m, sizeof *info, IFA_CACHEINFO, sizeof *times);
    const void *bytes = find_attribute(m, sizeof *info, IFA_LOCAL, cidr_address_bytes(&c));
    uint32_t seconds = times ? times->ifa_valid : UINT32_MAX;

    bytes = bytes ? bytes : find_attribute(m, sizeof *info, IFA_ADDRESS, cidr_address_bytes(&c));
    const bool is_there = !s->interface_index || s->interface_index == info->ifa_index;
    if (!bytes || (!is_there && cidr_is_link_local(s->wanted))) {
        return MNL_CB_OK;
    }
    memcpy(c.bytes, bytes, cidr_address_bytes(&c));
    if (cidr_is_same(&c, s->wanted)) {
        s->out->is_primary |= c.prefix == s->wanted->prefix &&
                              info->ifa_index == s->interface_index &&
                              !(info->ifa_flags & IFA_F_SECONDARY);
        if (seconds >= s->out->remaining_lifetime_s) {
            s->out->found_on_interface = info->ifa_index;
            s->out->remaining_lifetime_s = seconds;
        }
    } else if (seconds > LIFETIME_SECONDS_MAX && is_there) {
        if (cidr_contains(&c, s->wanted)) {
            record_subnet(s->out, info->ifa_index, c.prefix);
        }
        if (subnet_match_score(&c, s->wanted) >
            subnet_match_score(&s->out->host_own_address, s->wanted)) {
            s->out->host_own_address = c;
        }
    }
    return MNL_CB_OK;
}

int netlink_scan_addresses(const struct cidr *c, uint32_t index, struct address_scan *out)
{
    struct address_search search = {c, index, out};
    struct request r = {.on_reply = parse_address, .arg = &search};
    struct ifaddrmsg *info = begin_netlink_request(&r, RTM_GETADDR, NLM_F_DUMP, sizeof *info);
    int code = -EINTR;

    info->ifa_family = c->family;
    for (int i = 0; i < LIST_ATTEMPTS && code == -EINTR; i++) {
        *out = (struct address_scan){0};
        code = send_request(&r);
    }
    return code;
}

/* ---- The virtual IP ---- */

static void begin_address_request(struct request *r, uint16_t type, uint16_t flags,
                                  const struct cidr *c, uint32_t index)
{
    struct ifaddrmsg *info = begin_netlink_request(r, type, flags, sizeof *info);

    *info =
        (struct ifaddrmsg){.ifa_family = c->family, .ifa_prefixlen = c->prefix, .ifa_index = index};
    mnl_attr_put(&r->head, IFA_LOCAL, cidr_address_bytes(c), c->bytes);
    mnl_attr_put(&r->head, IFA_ADDRESS, cidr_address_bytes(c), c->bytes);
}

/* Returns 0 if this process may change addresses, or -errno. It sends a request without an address,
 * which the kernel rejects only after it has checked the capability. */
int netlink_check_net_admin(void)
{
    struct request r = {0};
    struct ifaddrmsg *info = begin_netlink_request(&r, RTM_NEWADDR, 0, sizeof *info);

    info->ifa_family = AF_INET;
    int code = send_request(&r);
    return code == -EINVAL ? 0 : code;
}

/* Adds or refreshes the address with a lifetime of `seconds`. An IPv6 address is added as
 * deprecated, so that other programs do not choose it as their source. It gets no route, because a
 * kernel may give its lifetime to the host's own route to that subnet. */
int netlink_put_address(const struct cidr *c, const char *label, uint32_t index, uint32_t seconds,
                        bool replaces, uint64_t by)
{
    const struct ifa_cacheinfo times = {.ifa_valid = seconds,
                                        .ifa_prefered = c->family == AF_INET ? seconds : 0};
    struct request r = {.send_deadline = by ? by : 1};

    begin_address_request(&r, RTM_NEWADDR, NLM_F_CREATE | (replaces ? NLM_F_REPLACE : NLM_F_EXCL),
                          c, index);
    mnl_attr_put(&r.head, IFA_CACHEINFO, sizeof times, &times);
    if (label[0]) {
        mnl_attr_put_strz(&r.head, IFA_LABEL, label);
    }
    if (c->family == AF_INET6) {
        mnl_attr_put_u32(&r.head, IFA_FLAGS, IFA_F_NODAD | IFA_F_NOPREFIXROUTE);
    }
    return send_request(&r);
}

/* Removes the address with exactly this prefix length. Returns 0 also if it is not there, including
 * -ENXIO, which means that the interface has no IPv6 any more. */
int netlink_remove_with_prefix(const struct cidr *c, uint32_t index)
{
    struct request r = {0};

    begin_address_request(&r, RTM_DELADDR, 0, c, index);
    int code = send_request(&r);
    return code == -EADDRNOTAVAIL || code == -ENODEV || code == -ENXIO ? 0 : code;
}

int netlink_remove_address(const struct cidr *c, uint32_t index)
{
    const struct cidr alone = cidr_with_full_prefix(c);
    int code = netlink_remove_with_prefix(c, index);

    return code || c->family != AF_INET ? code : netlink_remove_with_prefix(&alone, index);
}

/* Begins a request about the route to the address's subnet. Each IPv4 address has its own metric,
 * so that its removal leaves the routes of the others. */
static void begin_route_request(struct request *r, uint16_t type, uint16_t flags,
                                const struct cidr *c, uint32_t index)
{
    struct rtmsg *route = begin_netlink_request(r, type, flags, sizeof *route);
    uint32_t address;

    *route = (struct rtmsg){.rtm_family = c->family,
                            .rtm_dst_len = c->prefix,
                            .rtm_table = RT_TABLE_MAIN,
                            .rtm_protocol = RTPROT_STATIC,
                            .rtm_type = RTN_UNICAST};
    mnl_attr_put_u32(&r->head, RTA_OIF, index);
    if (c->family == AF_INET6) {
        mnl_attr_put_u32(&r->head, RTA_PRIORITY, ROUTE_METRIC);
        mnl_attr_put(&r->head, RTA_DST, cidr_address_bytes(c), c->bytes);
        return;
    }
    memcpy(&address, c->bytes, sizeof address);
    route->rtm_scope = RT_SCOPE_LINK;
    mnl_attr_put_u32(&r->head, RTA_PRIORITY, ROUTE_METRIC + (ntohl(address) & 0xffff));
    mnl_attr_put_u32(&r->head, RTA_DST, address & htonl(UINT32_MAX << (32U - c->prefix)));
}

/* Adds or refreshes the route to the address's subnet. EEXIST counts as a success, because the
 * kernel answers so after it has given an existing IPv6 route the new lifetime. */
int netlink_put_route(const struct cidr *c, const struct cidr *from, uint32_t index,
                      uint32_t seconds)
{
    struct request r = {0};

    begin_route_request(&r, RTM_NEWROUTE, NLM_F_CREATE | (c->family == AF_INET ? NLM_F_REPLACE : 0),
                        c, index);
    if (c->family == AF_INET) {
        mnl_attr_put(&r.head, RTA_PREFSRC, cidr_address_bytes(from), from->bytes);
    } else {
        mnl_attr_put_u32(&r.head, RTA_EXPIRES, seconds);
    }
    int code = send_request(&r);
    return code == -EEXIST ? 0 : code;
}

void netlink_remove_route(const struct cidr *c, uint32_t index)
{
    struct request r = {0};

    begin_route_request(&r, RTM_DELROUTE, 0, c, index);
    (void)send_request(&r);
}
