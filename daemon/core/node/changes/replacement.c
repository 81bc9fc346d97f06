#include <inttypes.h>
#include <stdio.h>

#include "core/node/internal.h"

static bool has_or_awaits_vote(const struct raft_member *m)
{
    return m && (m->role == RAFT_VOTER || m->auto_promote);
}

/* Checks that the member to replace exists. Only a repeated request may name a removed member,
 * because a tombstone has no role to pass on. */
int replacement_check_old_member(const struct node *n, const struct peer_change *c,
                                 char why[PEER_WHY_SIZE])
{
    const struct raft_membership *m = raft_membership(n->raft);
    const bool was_removed = membership_find_tombstone(m, c->replaces, NULL);

    if (membership_find(m, c->replaces) || (was_removed && membership_find(m, c->id))) {
        return 0;
    }
    (void)snprintf(why, PEER_WHY_SIZE, "node %" PRIu32 ", which is to be replaced, %s", c->replaces,
                   was_removed ? "was removed already, so its role is not known: use raftctl "
                                 "add-server, with --learner for a learner"
                               : "is no member");
    return -RD_ENOT_FOUND;
}

bool replacement_stays_learner(const struct node *n, const struct peer_change *c)
{
    const struct raft_membership *m = raft_membership(n->raft);
    const struct raft_member *old = membership_find(m, c->replaces),
                             *newcomer = membership_find(m, c->id);

    return (old || newcomer) && !has_or_awaits_vote(old) && !has_or_awaits_vote(newcomer);
}

/* Demotes a silent old voter first, because a promotion beside it could enlarge the quorum.
 * Otherwise promotes the learner directly. */
bool replacement_plan_vote_move(const struct node *n, const struct peer_change *c,
                                struct raft_change *out)
{
    const bool is_other_voter = membership_is_voter(raft_membership(n->raft), c->replaces) &&
                                c->replaces != n->config.raft.id;
    struct raft_peer_view old = {0};

    if (is_other_voter && contact_silent_ms(n, c->replaces, n->now)) {
        *out = (struct raft_change){
            .kind = RAFT_CHANGE_DEMOTE, .id = c->replaces, .learner_to_promote = c->id};
        return true;
    }
    *out = (struct raft_change){.kind = RAFT_CHANGE_PROMOTE, .id = c->id};
    (void)raft_get_peer_view(n->raft, c->replaces, &old);
    return !is_other_voter || old.last_reply_at != 0;
}

void replacement_explain_limit(const struct node *n, const struct peer_change *c,
                               char why[PEER_WHY_SIZE])
{
    const struct raft_membership *m = raft_membership(n->raft);
    const bool is_member = membership_find(m, c->id);
    const bool is_full = !is_member && m->members_count == RAFT_MEMBERS_MAX;

    (void)snprintf(why, PEER_WHY_SIZE,
                   "%d %s are the most a cluster can have, and a replacement needs one more: run "
                   "raftctl remove-server %" PRIu32 ", and then raftctl %s %" PRIu32 "%s%.90s%s",
                   is_full ? RAFT_MEMBERS_MAX : RAFT_VOTERS_MAX, is_full ? "members" : "voters",
                   c->replaces, is_member ? "promote" : "add-server", c->id, is_member ? "" : " ",
                   is_member ? "" : c->address, c->learner ? " --learner" : "");
}
