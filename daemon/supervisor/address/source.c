#include "supervisor/address/source.h"

#include "base/minmax.h"
#include "supervisor/address/netlink.h"

/* Returns the virtual IP with the prefix length that it has to be added with. If the host's
 * addresses cannot be listed, the previous choice stays. */
const struct cidr *source_choose(struct source_selection *s, const struct cidr *c, uint32_t index)
{
    struct address_scan found = {0};

    s->is_missing = true;
    if (c->family == AF_INET && netlink_scan_addresses(c, index, &found) == 0) {
        s->has_own_address = cidr_contains(&found.own, c) || cidr_contains(c, &found.own);
        s->own = s->has_own_address ? found.own : s->own;
        s->is_primary = found.is_primary;
        s->is_missing = !found.found_on;
        const bool is_second = found.subnet_prefix == c->prefix && !s->is_primary;
        s->form = s->own.family && !is_second ? cidr_with_full_prefix(c) : *c;
    } else if (!s->form.family) {
        s->form = *c;
    }
    return &s->form;
}

int source_remove_other_form(const struct source_selection *s, const struct cidr *c, uint32_t index)
{
    const struct cidr alone = cidr_with_full_prefix(c);

    if (s->form.prefix == c->prefix) {
        return s->own.family && !cidr_is_single(c) ? netlink_remove_exact(&alone, index) : 0;
    }
    const int code = s->is_primary ? netlink_keep_secondaries(index) : 0;
    return code ? code : netlink_remove_exact(c, index);
}

/* Adds, changes or removes the route that a virtual IP needs as /32. While the host has no address
 * of its own, the route lets it answer clients. It is at least as wide as the lost subnet, whose
 * route then wins as soon as it is back. */
int source_route(struct source_selection *s, const struct cidr *c, uint32_t index)
{
    struct cidr wanted = *c, old = *c;

    if (s->form.prefix == c->prefix || (s->has_own_address && s->own.prefix <= c->prefix)) {
        wanted.prefix = 0;
    } else if (!s->has_own_address) {
        wanted.prefix = (uint8_t)min_u64(c->prefix, s->own.prefix);
    }
    old.prefix = s->route_prefix;
    if (old.prefix && old.prefix != wanted.prefix) {
        netlink_remove_route(&old, index);
    }
    s->route_prefix = wanted.prefix;
    return wanted.prefix ? netlink_put_route(&wanted, s->has_own_address ? &s->own : c, index, 0)
                         : 0;
}
