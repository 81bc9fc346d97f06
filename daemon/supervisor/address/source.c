#include "supervisor/address/source.h"

#include "base/minmax.h"
#include "supervisor/address/netlink.h"

/* Returns the virtual IP with the prefix length that it has to be added with. If the host's
 * addresses cannot be listed, the previous choice stays. */
const struct cidr *source_choose_vip_prefix(struct source_selection *s, const struct cidr *c,
                                            uint32_t index)
{
    struct address_scan found = {0};

    s->is_vip_missing = true;
    if (c->family == AF_INET && netlink_scan_addresses(c, index, &found) == 0) {
        s->has_own_address =
            cidr_contains(&found.host_own_address, c) || cidr_contains(c, &found.host_own_address);
        s->host_own_address = s->has_own_address ? found.host_own_address : s->host_own_address;
        s->is_primary = found.is_primary;
        s->is_vip_missing = !found.found_on_interface;
        const bool is_second = found.subnet_prefix == c->prefix && !s->is_primary;
        s->vip_with_chosen_prefix =
            s->host_own_address.family && !is_second ? cidr_with_full_prefix(c) : *c;
    } else if (!s->vip_with_chosen_prefix.family) {
        s->vip_with_chosen_prefix = *c;
    }
    return &s->vip_with_chosen_prefix;
}

int source_remove_other_prefix(const struct source_selection *s, const struct cidr *c,
                               uint32_t index)
{
    const struct cidr alone = cidr_with_full_prefix(c);

    if (s->vip_with_chosen_prefix.prefix == c->prefix) {
        return s->host_own_address.family && !cidr_has_full_prefix(c)
                   ? netlink_remove_with_prefix(&alone, index)
                   : 0;
    }
    const int code = s->is_primary ? netlink_keep_secondaries(index) : 0;
    return code ? code : netlink_remove_with_prefix(c, index);
}

/* Adds, changes or removes the route that a virtual IP needs as /32. While the host has no address
 * of its own, the route lets it answer clients. It is at least as wide as the lost subnet, whose
 * route then wins as soon as it is back. */
int source_update_route(struct source_selection *s, const struct cidr *c, uint32_t index)
{
    struct cidr wanted = *c, old = *c;

    if (s->vip_with_chosen_prefix.prefix == c->prefix ||
        (s->has_own_address && s->host_own_address.prefix <= c->prefix)) {
        wanted.prefix = 0;
    } else if (!s->has_own_address) {
        wanted.prefix = (uint8_t)min_u64(c->prefix, s->host_own_address.prefix);
    }
    old.prefix = s->route_prefix;
    if (old.prefix && old.prefix != wanted.prefix) {
        netlink_remove_route(&old, index);
    }
    s->route_prefix = wanted.prefix;
    return wanted.prefix
               ? netlink_put_route(&wanted, s->has_own_address ? &s->host_own_address : c, index, 0)
               : 0;
}
