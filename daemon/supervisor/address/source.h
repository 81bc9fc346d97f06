/* source.h - keeps a floating IPv4 address from becoming the source of the host's connections.
 *
 * The kernel takes the first address of a subnet as the source, and each prefix length makes another
 * subnet. So once the host has had an address nearby, the floating one has its prefix length only
 * behind an address with the same length. Otherwise it is put as /32. Threads: one. */
#ifndef RAFTD_SUPERVISOR_ADDRESS_SOURCE_H
#define RAFTD_SUPERVISOR_ADDRESS_SOURCE_H

#include "supervisor/address/cidr.h"

struct source {       /* all zeros: new */
    struct cidr form; /* the address as it has to be put */
    struct cidr own;  /* the host's address nearby, or its last one; family 0: it has had none */
    bool has_company; /* it has that address now */
    bool is_primary;
    bool is_missing;      /* the interface has the floating address in no form */
    uint8_t route_prefix; /* of the route that was put last; 0: none */
};

/* Before each put. Returns `form`. */
const struct cidr *source_choose(struct source *s, const struct cidr *c, uint32_t index);
/* After a put that has added `form`: removes the other form. 0 or -errno. */
int source_settle(const struct source *s, const struct cidr *c, uint32_t index);
/* After each put: routes what the form /32 and the host's own address leave out. 0 or -errno. */
int source_route(struct source *s, const struct cidr *c, uint32_t index);

#endif
