/* The problems of the quorum that no failure shows yet: a site that it cannot lose, a voter that
 * drops out, a dead voter that a learner could replace, a promotion that is overdue, and members
 * that `recover` has removed. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "core/health/sites.h"
#include "core/node/roles.h"
#include "core/raft/membership.h"
#include "core/scan/scan_context.h"

#define MEMBER_EACH(m, l)                                                                          \
    for (const struct node_member_health *(m) = (l)->members->members;                             \
         (m) < (l)->members->members + (l)->members->count; (m)++)

enum {
    DOWN_MS = 30000,    /* after this time, a learner is suggested in the place of a voter */
    REBOOT_MS = 300000, /* the same for a voter that no leader has seen fail */
};

static bool is_unexcused_voter(const struct scan_context *l, const struct node_member_health *m)
{
    return m->role == RAFT_VOTER && m->id != l->problems->context.member_in_maintenance;
}

/* Returns true if the leader will take this voter's vote, unless the voter counts again before.
 * `spare` is the best learner for it. */
static bool will_lose_vote(const struct scan_context *l, const struct node_member_health *m,
                           struct node_spare spare)
{
    return node_replace_voter_after(l->node) && m->id != l->members->reported_by &&
           l->members->voter_counts.writable >= l->members->quorum_size &&
           ((spare.id && !spare.obstacle) || node_would_demote(l->node, l->members, m));
}

static void find_critical_sites(const struct scan_context *l)
{
    const struct sites sites = node_voter_sites(l->node, 0, 0);
    struct buf text = BUF_INIT;

    for (uint32_t i = 0; i < sites.voter_count; i++) {
        const struct problem_draft draft = {.code = PROBLEM_SITE_HOLDS_QUORUM,
                                            .subject =
                                                problem_subject_of_name(sites.site_by_voter[i])};

        if (sites_is_first_of_critical(&sites, i)) {
            text.size = 0;
            sites_describe_critical(&sites, sites.site_by_voter[i], &text);
            problem_add(l->problems, &draft, "%s", buf_str(&text));
        }
    }
    buf_done(&text);
}

const char *quorum_crash_advice(const struct scan_context *l, raft_id id)
{
    return node_peer_keeps_crashing(l->node, id)
               ? "Start raftd on NAME if it does not run. It has ended repeatedly without a clean "
                 "stop, so look for \"out of memory\" in the kernel's log there, and see the log "
                 "of raftd."
               : NULL;
}

static void find_unsteady_voters(const struct scan_context *l)
{
    MEMBER_EACH (m, l) {
        if (node_voter_is_flapping(l->node, m->id)) {
            struct problem_draft draft = scan_draft_for_member(l, PROBLEM_VOTER_UNSTEADY, m->id);

            draft.advice = quorum_crash_advice(l, m->id);
            if (!draft.advice &&
                will_lose_vote(l, m,
                               node_choose_spare(l->node, l->members, m->id, &(uint32_t){}))) {
                draft.advice = "Repair the network or the host of NAME."; /* but do not remove it */
            }
            problem_add(l->problems, &draft, "%s has dropped out %d times within %s",
                        node_label(l->node, m->id).text, PEER_DROPS_MAX,
                        human_duration_text(PEER_DROPS_MS).text);
        }
    }
}

/* ---- A learner in the place of a voter ---- */

/* Appends the member's name if a shell and raftctl would take it for this member, and else its
 * id. */
static void put_member_argument(const struct scan_context *l, raft_id id, struct buf *out)
{
    const char *name = node_member_name(l->node, id);
    const bool begins_with_letter = (name[0] | 0x20) >= 'a' && (name[0] | 0x20) <= 'z';

    if (begins_with_letter && application_name_is_valid(name, strlen(name)) &&
        !name[strcspn(name, ":\\")] && !strstr(name, "NAME") &&
        node_member_named(l->node, name) == id) {
        buf_put_str(out, name);
    } else {
        buf_printf(out, "%" PRIu32, id);
    }
}

static void put_replace_server_command(const struct scan_context *l, raft_id voter, raft_id learner,
                                       struct buf *out)
{
    buf_put_str(out, "run raftctl replace-server ");
    put_member_argument(l, voter, out);
    buf_put_u8(out, ' ');
    put_member_argument(l, learner, out);
    buf_put_u8(out, '.');
}

void quorum_advise_on_silence(const struct scan_context *l, struct health_member *members)
{
    const uint64_t after_ms = node_replace_voter_after(l->node);
    struct buf advice = BUF_INIT;
    uint32_t taken = 0;

    MEMBER_EACH (m, l) {
        if (m->is_reachable || !is_unexcused_voter(l, m)) {
            continue;
        }
        const struct node_spare spare = node_choose_spare(l->node, l->members, m->id, &taken);
        const bool is_automatic = will_lose_vote(l, m, spare);

        if (!spare.id && !is_automatic) {
            continue;
        }
        advice.size = 0;
        buf_put_str(&advice, "Start raftd on NAME, or repair the network. ");
        if (is_automatic && spare.id && !spare.obstacle) {
            buf_put_str(&advice, "Otherwise the learner ");
            put_member_argument(l, spare.id, &advice);
            buf_printf(&advice, " takes its vote after %s.", human_duration_text(after_ms).text);
        } else if (is_automatic) {
            buf_printf(&advice, "Otherwise it becomes a learner after %s.",
                       human_duration_text(after_ms).text);
        } else {
            buf_put_str(&advice, "If that host is lost for good, ");
            put_replace_server_command(l, m->id, spare.id, &advice);
        }
        (void)snprintf(members[m - l->members->members].silence_advice, PROBLEM_ADVICE_SIZE, "%s",
                       buf_str(&advice));
    }
    buf_done(&advice);
}

static void add_replaceable_voter(const struct scan_context *l, const struct node_member_health *m,
                                  struct node_spare spare)
{
    const bool is_blocked = spare.obstacle && node_replace_voter_after(l->node);
    struct problem_draft draft = scan_draft_for_member(l, PROBLEM_LEARNER_CAN_VOTE, m->id);
    struct buf advice = BUF_INIT;

    buf_put_str(&advice, is_blocked ? "Remove that obstacle. Or, to accept it, "
                                    : "If that voter will not return soon, ");
    put_replace_server_command(l, m->id, spare.id, &advice);
    draft.advice = buf_str(&advice);
    problem_add(l->problems, &draft, "%s %s, and the learner %s could vote in its place%s%s",
                node_label(l->node, m->id).text,
                m->is_reachable ? "does not count as a healthy voter" : "is down",
                node_label(l->node, spare.id).text,
                is_blocked ? ". raftd does not swap them by itself, because that learner " : "",
                is_blocked ? spare.obstacle : "");
    buf_done(&advice);
}

/* Returns true if it is time to name a learner for this voter. With replace_voter_after, any reason
 * for which the voter does not count will do, as it does for the leader. Without it, the advice is
 * a removal, so the voter has to be silent, and one that may be rebooting gets more time. */
static bool needs_replacement(const struct scan_context *l, const struct node_member_health *m)
{
    if (!node_replace_voter_after(l->node)) {
        const bool has_failed = node_voter_dropout_ms_ago(l->node, m->id) <= m->silent_ms;

        return m->silent_ms >= (has_failed ? DOWN_MS : REBOOT_MS);
    }
    const uint64_t key =
        ~problem_start_time_key(PROBLEM_LEARNER_CAN_VOTE, problem_subject_of_name(nullptr), m->id);

    return m->id != l->members->reported_by && !node_member_counts(l->node, m) &&
           start_times_record(l->problems->start_times, key, m->silent_ms, false) >= DOWN_MS;
}

static void find_replaceable_voters(const struct scan_context *l)
{
    uint32_t taken = 0;

    MEMBER_EACH (m, l) {
        if (is_unexcused_voter(l, m) && needs_replacement(l, m)) {
            const struct node_spare spare = node_choose_spare(l->node, l->members, m->id, &taken);

            if (spare.id && !will_lose_vote(l, m, spare)) {
                add_replaceable_voter(l, m, spare);
            }
        }
    }
}

/* Adds a problem for each learner that should have replaced a voter, but does not vote yet. Such a
 * swap stores nothing of its own. It leaves a learner with `auto_promote` that was added before the
 * current membership entry, beside a learner without. A new member that is catching up is no
 * problem. */
static void find_pending_promotions(const struct scan_context *l)
{
    const struct raft_membership *all = raft_membership(node_raft(l->node));
    const struct raft_member *end = all->members + all->members_count;
    bool has_demoted = false;

    for (const struct raft_member *m = all->members; m < end; m++) {
        has_demoted |= m->role == RAFT_LEARNER && !m->auto_promote;
    }
    for (const struct raft_member *m = all->members; has_demoted && m < end; m++) {
        if (m->auto_promote && m->added_at_index < all->index &&
            !membership_is_invitation(&m->store_id)) {
            const struct problem_draft draft =
                scan_draft_for_member(l, PROBLEM_PROMOTION_PENDING, m->id);

            problem_add(l->problems, &draft, "%s is to become a voter, but does not vote yet",
                        node_label(l->node, m->id).text);
        }
    }
}

/* ---- After a recovery ---- */

static void find_running_lost_members(const struct scan_context *l)
{
    raft_id ids[RAFT_MEMBERS_MAX];
    const uint32_t count = node_running_lost_members(l->node, ids);
    struct buf names = BUF_INIT;

    for (uint32_t i = 0; i < count; i++) {
        buf_printf(&names, "%s%s", i ? ", " : "", node_label(l->node, ids[i]).text);
    }
    if (count) {
        problem_add(l->problems, &(struct problem_draft){.code = PROBLEM_LOST_MEMBERS_RUN},
                    "members that raftctl recover has removed are back with their old data: %s",
                    buf_str(&names));
    }
    buf_done(&names);
}

void quorum_find_problems(const struct scan_context *l)
{
    if (!l->problems->lacks_leader_report) {
        find_running_lost_members(l);
        find_replaceable_voters(l);
        find_pending_promotions(l);
        find_unsteady_voters(l);
        find_critical_sites(l);
    }
}
