#include "supervisor/address/host.h"
#include "supervisor/address/keepalived_address.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <linux/capability.h>

#include "supervisor/address/announce.h"
#include "supervisor/rules/lifetime.h"
#include "supervisor/rules/supervisor.h"

bool host_ipv6_setting_is_on(const struct net_interface *link, const char *name)
{
    char path[128], first = '0';

    (void)snprintf(path, sizeof path, "/proc/sys/net/ipv6/conf/%s/%s", link->name, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0) {
        (void)!read(fd, &first, 1);
        (void)close(fd);
    }
    return first != '0';
}

/* ---- The address and its interface ---- */

int host_set_exit_status(int code, struct ctl_error *e)
{
    const bool is_transient = code == -ENOMEM || code == -ENOBUFS || code == -ENFILE ||
                              code == -EMFILE || code == -ENODEV || code == -EINTR;

    e->exit_status = is_transient ? SUPERVISOR_LOST : SUPERVISOR_FAILED;
    return e->code;
}

static int fail_socket_error(int code, struct ctl_error *e)
{
    if (code == -EPERM || code == -EACCES) {
        return ctl_fail(
            e, -RD_EPERMISSION,
            "--address needs the capabilities CAP_NET_ADMIN and CAP_NET_RAW. Run raftctl "
            "as root, or put AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW into its unit");
    }
    (void)ctl_fail(
        e, -RD_EINVALID, "--address: cannot use the network of this host: %s%s", err_text(code),
        code == -EAFNOSUPPORT ? ". If the unit has RestrictAddressFamilies, add AF_NETLINK, "
                                "and AF_PACKET for IPv4 or AF_INET6 for IPv6"
                              : "");
    return host_set_exit_status(code, e);
}

static int find_link(const struct cidr *c, const char *interface, struct net_interface *link,
                     struct address_scan *s, struct ctl_error *e)
{
    int code = interface ? netlink_get_link(0, interface, link) : 0;

    if (code == -ENODEV) {
        return ctl_fail(e, strlen(interface) < IFNAMSIZ ? -RD_ENOT_READY : -RD_EINVALID,
                        "this host has no interface '%s' for %s. ip link lists the interfaces",
                        interface, cidr_text(c).text);
    }
    code = code ? code : netlink_scan_addresses(c, interface ? link->index : 0, s);
    if (code || interface) {
        return code ? fail_socket_error(code, e) : 0;
    }
    if (!s->found_on_interface && (!s->subnet_interface || s->is_subnet_ambiguous)) {
        return ctl_fail(e, s->subnet_interface ? -RD_EINVALID : -RD_ENOT_READY,
                        "--address: %s a subnet that contains %s. Name one with --interface, or "
                        "append it to the address, as in %%eth0",
                        s->subnet_interface ? "several interfaces have" : "no interface has",
                        cidr_text(c).text);
    }
    code = netlink_get_link(s->subnet_interface && !s->is_subnet_ambiguous ? s->subnet_interface
                                                                           : s->found_on_interface,
                            NULL, link);
    return code ? fail_socket_error(code, e) : 0;
}

static int fail_not_host_address(const struct cidr *c, struct ctl_error *e)
{
    return ctl_fail(
        e, -RD_EINVALID,
        "--address: %s/%u is not the address of a host. Choose an unused one in the subnet",
        cidr_text(c).text, c->prefix);
}

int host_find_interface(const char *interface, struct cidr *c, struct net_interface *link,
                        struct ctl_error *e)
{
    struct address_scan s = {0};
    struct net_interface other = {0};
    const struct cidr given = c->prefix ? *c : cidr_with_full_prefix(c);

    if (!cidr_is_usable_host_address(&given)) {
        return fail_not_host_address(&given, e);
    }
    int code = find_link(c, interface, link, &s, e);
    if (code) {
        return code;
    }
    if (!c->prefix) {
        c->prefix = s.subnet_interface ? s.subnet_prefix : (uint8_t)(8 * cidr_address_bytes(c));
    }
    if (!cidr_is_usable_host_address(c)) {
        return fail_not_host_address(c, e);
    }
    if (s.remaining_lifetime_s > LIFETIME_SECONDS_MAX) {
        (void)netlink_get_link(s.found_on_interface, NULL, &other);
        return ctl_fail(e, -RD_ENOT_READY,
                        "--address: %s is configured on %s already, so it cannot move. Choose an "
                        "unused address, remove this one from the host's network configuration, "
                        "or stop keepalived if it has added it",
                        cidr_text(c).text, other.name);
    }
    if (c->family == AF_INET6 && host_ipv6_setting_is_on(link, "disable_ipv6")) {
        return ctl_fail(e, -RD_ENOT_READY,
                        "--address: IPv6 is disabled on %s. Set net.ipv6.conf.%s.disable_ipv6 to 0",
                        link->name, link->name);
    }
    return 0;
}

bool host_has_keepalived_address(const char *interface, const struct cidr *c,
                                 struct net_interface *link)
{
    static struct ctl_error ignored; /* too large for the stack */
    struct address_scan s = {0};
    struct cidr copy = *c;

    return find_link(&copy, interface, link, &s, &ignored) == 0 &&
           s.remaining_lifetime_s > LIFETIME_SECONDS_MAX && address_is_from_keepalived(c);
}

/* ---- Capabilities ---- */

/* Keeps the programs that raftctl runs from inheriting its network capabilities. Clearing the
 * inheritable set also clears the ambient set. This process keeps the capabilities. */
static void drop_inheritable_capabilities(bool has_filter)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3] = {0};

    if (syscall(SYS_capget, &header, sets) == 0) {
        sets[0].inheritable &= ~(1U << CAP_NET_ADMIN | 1U << CAP_NET_RAW);
        sets[CAP_TO_INDEX(CAP_BPF)].inheritable &=
            has_filter ? ~(uint32_t)CAP_TO_MASK(CAP_BPF) : ~0U;
        (void)syscall(SYS_capset, &header, sets);
    }
}

int host_open_announcer(const struct cidr *c, bool has_filter, struct ctl_error *e)
{
    int code = netlink_check_net_admin();
    int fd = code ? code : announce_open(c);

    drop_inheritable_capabilities(has_filter);
    return fd < 0 ? fail_socket_error(fd, e) : fd;
}
