/* The problems of the quorum that no failure shows yet: a site that it cannot lose, a voter that
 * drops out, a dead voter that a learner could replace, and members that `recover` has removed. */
#include <inttypes.h>
#include <string.h>

#include "core/health/sites.h"
#include "core/survey/look.h"

#define MEMBER_EACH(m, l)                                                                          \
    for (const struct node_member_health *(m) = (l)->members->members;                             \
         (m) < (l)->members->members + (l)->members->count; (m)++)

/* A voter counts as down after so long. One that has stopped cleanly may be rebooting. */
enum { FAILED_MS = 30000, REBOOT_MS = 300000 };

/* Returns the sites of the voters, with `newcomer` in the place of `leaver`. Both may be 0. */
static struct sites sites_of(const struct look *l, raft_id leaver, raft_id newcomer)
{
    struct sites sites = {0};

    MEMBER_EACH (m, l) {
        if (m->role == RAFT_VOTER ? m->id != leaver : m->id == newcomer) {
            sites_add(&sites, node_member_site(l->node, m->id));
        }
    }
    return sites;
}

static void find_sites(const struct look *l)
{
    const struct sites sites = sites_of(l, 0, 0);
    struct buf text = BUF_INIT;

    for (uint32_t i = 0; i < sites.count; i++) {
        const struct problem_draft draft = {.code = PROBLEM_SITE_HOLDS_QUORUM,
                                            .subject = problem_subject(sites.of_voters[i])};

        if (sites_need_first(&sites, i)) {
            text.size = 0;
            sites_put_need(&sites, sites.of_voters[i], &text);
            problem_add(l->list, &draft, "%s", buf_str(&text));
        }
    }
    buf_done(&text);
}

static void find_unsteady(const struct look *l)
{
    MEMBER_EACH (m, l) {
        if (node_is_unsteady(l->node, m->id)) {
            const struct problem_draft draft = look_draft_on(l, PROBLEM_VOTER_UNSTEADY, m->id);

            problem_add(l->list, &draft, "%s has dropped out %d times within %s",
                        node_label(l->node, m->id).text, PEER_DROPS_MAX,
                        human_duration_text(PEER_DROPS_MS).text);
        }
    }
}

/* ---- A learner in the place of a voter ---- */

static bool is_in_maintenance(const struct look *l, raft_id id)
{
    return node_in_maintenance(l->node, &(struct permit){0}) == id;
}

static bool is_down(const struct look *l, const struct node_member_health *m)
{
    const bool has_failed = node_dropped_ms_ago(l->node, m->id) <= m->silent_ms;

    return m->role == RAFT_VOTER && m->silent_ms >= (has_failed ? FAILED_MS : REBOOT_MS) &&
           !is_in_maintenance(l, m->id);
}

static bool could_vote(const struct look *l, const struct node_member_health *m)
{
    return m->role == RAFT_LEARNER && m->ability == RAFT_SOUND && !is_in_maintenance(l, m->id) &&
           !node_has_finding(l->node, m->id, PROBLEM_FILES_DAMAGED);
}

/* Returns the learner that should take this voter's place; NULL: none can. `taken` has a bit for
 * each row that is ruled out. A learner comes first if its own site will not hold the quorum. */
static const struct node_member_health *learner_for(const struct look *l, raft_id voter,
                                                    uint32_t taken)
{
    const struct node_member_health *first = NULL;

    MEMBER_EACH (m, l) {
        if (could_vote(l, m) && !(taken >> (m - l->members->members) & 1)) {
            const struct sites sites = sites_of(l, voter, m->id);

            if (!sites_need(&sites, node_member_site(l->node, m->id))) {
                return m;
            }
            first = first ? first : m;
        }
    }
    return first;
}

/* Appends the member's name if a shell and raftctl would take it for this member, and else its id. */
static void put_argument(const struct look *l, raft_id id, struct buf *out)
{
    const char *name = node_member_name(l->node, id);
    const bool begins_with_letter = (name[0] | 0x20) >= 'a' && (name[0] | 0x20) <= 'z';

    if (begins_with_letter && application_is_name(name, strlen(name)) &&
        !name[strcspn(name, ":\\")] && node_member_named(l->node, name) == id) {
        buf_put_str(out, name);
    } else {
        buf_printf(out, "%" PRIu32, id);
    }
}

static void add_replacement(const struct look *l, raft_id voter, raft_id learner)
{
    struct problem_draft draft = look_draft_on(l, PROBLEM_LEARNER_CAN_VOTE, voter);
    struct buf advice = BUF_INIT;

    buf_put_str(&advice, "If that voter will not return soon, run raftctl replace-server ");
    put_argument(l, voter, &advice);
    buf_put_u8(&advice, ' ');
    put_argument(l, learner, &advice);
    buf_put_u8(&advice, '.');
    draft.advice = buf_str(&advice);
    problem_add(l->list, &draft, "%s is down, and the learner %s could vote in its place",
                node_label(l->node, voter).text, node_label(l->node, learner).text);
    buf_done(&advice);
}

static void find_learners(const struct look *l)
{
    uint32_t taken = 0;

    MEMBER_EACH (m, l) {
        const struct node_member_health *learner =
            is_down(l, m) ? learner_for(l, m->id, taken) : NULL;

        if (learner) {
            taken |= 1U << (learner - l->members->members);
            add_replacement(l, m->id, learner->id);
        }
    }
}

/* ---- After a recovery ---- */

static void find_lost(const struct look *l)
{
    raft_id ids[RAFT_MEMBERS_MAX];
    const uint32_t count = node_lost_members(l->node, ids);
    struct buf names = BUF_INIT;

    for (uint32_t i = 0; i < count; i++) {
        buf_printf(&names, "%s%s", i ? ", " : "", node_label(l->node, ids[i]).text);
    }
    if (count) {
        problem_add(l->list, &(struct problem_draft){.code = PROBLEM_LOST_MEMBERS_RUN},
                    "members that raftctl recover has removed are back with their old data: %s",
                    buf_str(&names));
    }
    buf_done(&names);
}

void quorum_find(const struct look *l)
{
    if (!l->list->is_partial) {
        find_lost(l);
        find_learners(l);
        find_unsteady(l);
        find_sites(l);
    }
}
