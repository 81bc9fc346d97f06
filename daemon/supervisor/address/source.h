/* source.h - keeps a virtual IPv4 address from becoming the source of the host's connections.
 *
 * The kernel takes the first address of a subnet as the source, and each prefix length makes
 * another subnet. So once the host has had an address nearby, the virtual IP gets its prefix length
 * only behind an address with the same length. Otherwise it is added as /32. Threads: one. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_SOURCE_H
#define RAFTD_SUPERVISOR_ADDRESS_SOURCE_H

#include "supervisor/address/cidr.h"

struct source_selection { /* starts as all zeros */
    struct cidr
        vip_with_chosen_prefix; /* the virtual IP with the prefix length that it is added with */
    struct cidr
        host_own_address; /* the host's current or last address nearby; family 0 if it has had none */
    bool has_own_address; /* the host has that address now */
    bool is_primary;
    bool is_vip_missing;  /* the interface lacks the virtual IP, with any prefix length */
    uint8_t route_prefix; /* the prefix length of the route that was added last; or 0 */
};

/* Chooses whether the virtual IP is added with its own prefix length or as /32, and returns it in
 * that form. Call it each time before the address is added or refreshed. */
const struct cidr *source_choose_vip_prefix(struct source_selection *s, const struct cidr *c,
                                            uint32_t index);
/* Removes the virtual IP's other form (/32, or its own prefix length) after the chosen form was
 * added. Returns 0, or -errno. */
int source_remove_other_prefix(const struct source_selection *s, const struct cidr *c,
                               uint32_t index);
/* Adds the route to the part of the subnet that neither the virtual IP as /32 nor the host's own
 * address covers. Call it each time after the address is added or refreshed. Returns 0, or
 * -errno. */
int source_update_route(struct source_selection *s, const struct cidr *c, uint32_t index);

#endif
