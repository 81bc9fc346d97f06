#include "core/health/sites.h"

#include <inttypes.h>

#include "base/check.h"

void sites_add_voter(struct sites *s, const char *site)
{
    rd_assert(s->voter_count < SITES_VOTERS_MAX);
    s->site_by_voter[s->voter_count++] = site ? site : "";
}

static int fold_case(char c)
{
    return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
}

/* Compares two site names, ignoring case. Unlike strcasecmp(), this does not depend on the locale,
 * so all members agree. */
bool sites_are_same(const char *a, const char *b)
{
    while (*a && fold_case(*a) == fold_case(*b)) {
        a++;
        b++;
    }
    return *a == *b;
}

/* Returns how many of the first `end` voters are at this site. */
static uint32_t count_voters_at_site(const struct sites *s, const char *site, uint32_t end)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < end; i++) {
        count += sites_are_same(s->site_by_voter[i], site);
    }
    return count;
}

static bool holds_quorum(const struct sites *s, const char *site)
{
    return site[0] &&
           s->voter_count - count_voters_at_site(s, site, s->voter_count) <= s->voter_count / 2;
}

bool sites_quorum_depends_on_one(const struct sites *s)
{
    for (uint32_t i = 0; i < s->voter_count; i++) {
        if (holds_quorum(s, s->site_by_voter[i])) {
            return true;
        }
    }
    return false;
}

bool sites_is_critical(const struct sites *s, const char *site)
{
    return holds_quorum(s, site) && count_voters_at_site(s, site, s->voter_count) +
                                            count_voters_at_site(s, "", s->voter_count) <
                                        s->voter_count;
}

bool sites_is_first_of_critical(const struct sites *s, uint32_t voter)
{
    return !count_voters_at_site(s, s->site_by_voter[voter], voter) &&
           sites_is_critical(s, s->site_by_voter[voter]);
}

void sites_describe_critical(const struct sites *s, const char *site, struct buf *out)
{
    buf_printf(
        out, "site %s has %" PRIu32 " of the %" PRIu32 " voters, so its loss would end the quorum",
        site, count_voters_at_site(s, site, s->voter_count), s->voter_count);
}
