/* sites.h - which sites a cluster cannot lose.
 *
 * Pure. Threads: any. Ownership: the names are borrowed. */
#ifndef RAFTD_CORE_HEALTH_SITES_H
#define RAFTD_CORE_HEALTH_SITES_H

#include <stdint.h>

#include "base/buf.h"

enum { SITES_VOTERS_MAX = 32 };

struct sites {
    uint32_t count;
    const char *of_voters[SITES_VOTERS_MAX]; /* "": that voter has none */
};

void sites_add(struct sites *s, const char *site); /* one more voter. NULL is as "" */
bool sites_are_same(const char *a, const char *b); /* ignores the case of A to Z */
/* Returns true if the loss of some site would end the quorum, even if no other site is known. */
bool sites_depend_on_one(const struct sites *s);
/* Would the loss of this site end the quorum? A voter without a site outlasts that loss. False if no
 * voter is known to be at another site: such a cluster was not built to outlast one. */
bool sites_need(const struct sites *s, const char *site);
/* The same for the site of that voter, but true only for the first voter of each site. */
bool sites_need_first(const struct sites *s, uint32_t voter);
/* Appends "site a has 3 of the 5 voters, so its loss would end the quorum". */
void sites_put_need(const struct sites *s, const char *site, struct buf *out);

#endif
