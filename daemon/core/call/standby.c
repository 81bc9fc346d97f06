#include "core/call/standby.h"

#include "core/state/internal_keys.h"
#include "core/state/status_record.h"

struct standby_facts standby_collect_facts(const struct node *node, mono_ms now)
{
    struct standby_facts f = {.node = node, .now = now};

    node_health_get(node, now, &f.health);
    f.has_quorum_contact = f.health.voter_counts.reachable >= f.health.quorum_size &&
                           !node_is_behind(node, now) && !node_is_cut_off(node, now);
    return f;
}

/* ---- The member ---- */

static uint32_t member_fault(const struct node_health *health, raft_id id)
{
    for (uint32_t i = 0; i < health->count; i++) {
        const struct node_member_health *m = &health->members[i];

        if (m->id == id && m->is_reachable) {
            return m->ability == RAFT_STALLED   ? STANDBY_MEMBER_STALLED
                   : raft_can_write(m->ability) ? 0
                                                : STANDBY_MEMBER_BEHIND;
        }
    }
    return STANDBY_MEMBER_SILENT;
}

uint32_t standby_member_obstacles(const struct standby_facts *facts, raft_id member)
{
    const bool leaves = node_is_leaving(facts->node, member);
    const bool is_unlinked = node_link_just_dropped(facts->node, member, facts->now);

    return member_fault(&facts->health, member) | (leaves ? STANDBY_MEMBER_LEAVES : 0U) |
           (is_unlinked ? STANDBY_MEMBER_UNLINKED : 0U);
}

/* ---- The candidate ---- */

/* Returns the flags of a candidate's lease. If the lease is in several queues, `yields_when_asked`
 * and `is_unfit` apply only to the candidate that has set them. */
static struct candidate_flags effective_candidate_flags(const struct state *state,
                                                        const struct state_kv *candidate)
{
    struct candidate_flags c = candidate_flags_find(state, candidate->lease);

    if (!candidate_flags_match_key(&c, candidate->key, candidate->key_size)) {
        c.yields_when_asked = c.is_unfit = false;
    }
    return c;
}

bool standby_yields_when_asked(const struct state *state, const struct state_kv *candidate)
{
    return effective_candidate_flags(state, candidate).yields_when_asked;
}

/* Returns the revision at which a planned move chose the candidate, or 0. A candidate can also get
 * the same flag when it joins the queue, which does not count. */
uint64_t standby_chosen_revision(const struct state *state, const struct state_kv *candidate)
{
    const uint64_t marked_at = candidate_flags_find(state, candidate->lease).chosen_revision;

    return marked_at > candidate->create_revision ? marked_at : 0;
}

static struct cursor candidate_lock_name(const struct state_kv *candidate)
{
    return cursor_over(candidate->key, state_candidate_prefix_size(candidate) - 1U);
}

/* Returns true if a candidate is known to have other addresses or units than the holder. Nothing is
 * known about a client without a status record. */
static bool setup_differs_from_holder(const struct state *state, const struct state_kv *candidate)
{
    const struct cursor name = candidate_lock_name(candidate);
    const struct status_record own = status_record_find(state, name, candidate->lease);

    if (!own.flags) {
        return false;
    }
    const struct status_record of_holder =
        status_record_find(state, name, state_lock_queue(state, name.data, name.left).holder.lease);
    return of_holder.flags && !status_record_same_setup(&own, &of_holder);
}

/* Returns true if the lock's check has passed on some candidate in the queue while that candidate
 * was waiting. */
static bool check_passed_on_standby(const struct state *state, struct cursor name)
{
    struct state_kv at = state_lock_queue(state, name.data, name.left).holder;
    bool has_more = true;

    for (uint32_t i = 0; has_more && i <= LOCK_WAITING_MAX; i++) {
        if (status_record_find(state, name, at.lease).flags & CANDIDATE_PROVEN) {
            return true;
        }
        has_more = state_candidate_after(state, at.key, at.key_size, &at);
    }
    return false;
}

/* Returns true if a waiting candidate is known to fail its check. Some checks can pass only on the
 * holder, so a failure counts only if the check has passed on a standby. */
static bool fails_check(struct standby_facts *f, const struct state_kv *candidate)
{
    const struct state *state = node_state(f->node);
    const struct cursor name = candidate_lock_name(candidate);

    if (!(status_record_find(state, name, candidate->lease).flags & CANDIDATE_UNCONFIRMED)) {
        return false;
    }
    if (!f->is_check_result_cached) {
        f->is_check_result_cached = true;
        f->check_passes_on_standby = check_passed_on_standby(state, name);
    }
    return f->check_passes_on_standby;
}

/* Returns the obstacles that keep a candidate from taking over. A candidate that yields renews four
 * times per TTL and always through its member, so it is overdue after half a TTL, and its member's
 * faults count. Another client may renew at the last moment, and through any member. */
uint32_t standby_obstacles(struct standby_facts *facts, const struct state_kv *candidate,
                           uint64_t unrenewed_ms)
{
    const struct state *state = node_state(facts->node);
    const struct candidate_flags c = effective_candidate_flags(state, candidate);
    const uint64_t ttl_ms = state_find_lease(state, candidate->lease)->ttl_s * 1000;
    const bool is_overdue = unrenewed_ms >= (c.yields_when_asked ? ttl_ms / 2 : ttl_ms);

    return (c.is_evicted ? STANDBY_EVICTED : 0U) | (is_overdue ? STANDBY_NOT_RENEWING : 0U) |
           (fails_check(facts, candidate) ? STANDBY_FAILS_CHECK : 0U) |
           (c.is_unfit ? STANDBY_CANNOT_RUN : 0U) |
           (setup_differs_from_holder(state, candidate) ? STANDBY_DIFFERS : 0U) |
           (c.yields_when_asked ? standby_member_obstacles(facts, c.member) : 0U);
}

/* ---- Words ---- */

static const struct standby_obstacle_texts words[] = {
    {STANDBY_EVICTED, "is evicted", "evicted", NULL},
    {STANDBY_NOT_RENEWING, "has stopped renewing its lease", "unavailable", NULL},
    {STANDBY_FAILS_CHECK, "fails its check", "unfit", NULL},
    {STANDBY_CANNOT_RUN, "cannot run its program", "unfit", NULL},
    {STANDBY_MEMBER_LEAVES, "is on a member that is being removed", "unavailable",
     "it is being removed"},
    {STANDBY_MEMBER_SILENT, "is on a member that does not answer", "unavailable",
     "its raftd does not answer"},
    {STANDBY_MEMBER_STALLED, "is on a member whose disk hangs", "unavailable", "its disk hangs"},
    {STANDBY_MEMBER_BEHIND, "is on a member that is far behind", "unavailable",
     "its raftd is far behind"},
    {0, NULL, NULL, NULL},
};

struct standby_obstacle_texts standby_describe_obstacle(uint32_t obstacles)
{
    const struct standby_obstacle_texts *w = words;

    while (w->obstacle && !(w->obstacle & obstacles)) {
        w++;
    }
    return *w;
}
