/* sites.h - finds the sites (data centers) whose loss would end the quorum.
 *
 * Pure. Threads: any. Ownership: the names are borrowed. */
#ifndef RAFTD_CORE_HEALTH_SITES_H
#define RAFTD_CORE_HEALTH_SITES_H

#include <stdint.h>

#include "base/buf.h"

enum { SITES_VOTERS_MAX = 32 };

struct sites {
    uint32_t voter_count;
    const char *site_by_voter[SITES_VOTERS_MAX]; /* the site of each voter; "" if it has none */
};

/* Adds one voter at `site`. NULL or "" means that the voter has no site. */
void sites_add_voter(struct sites *s, const char *site);
/* Returns true if two site names are equal, ignoring the case of A to Z. */
bool sites_are_same(const char *a, const char *b);
/* Returns true if the loss of some site would end the quorum, even if no other site is known. */
bool sites_quorum_depends_on_one(const struct sites *s);
/* Returns true if the loss of this site would end the quorum. Voters without a site are assumed to
 * survive. Returns false if no voter is known to be at another site, because such a cluster was not
 * built to survive the loss of one. */
bool sites_is_critical(const struct sites *s, const char *site);
/* Like sites_is_critical() for the site of the voter at this index, but true only for the first
 * voter of each site. */
bool sites_is_first_of_critical(const struct sites *s, uint32_t voter);
/* Appends a sentence such as "site a has 3 of the 5 voters, so its loss would end the quorum". */
void sites_describe_critical(const struct sites *s, const char *site, struct buf *out);

#endif
