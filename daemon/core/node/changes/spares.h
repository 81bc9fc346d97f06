/* spares.h - the one rule for the roles, if [cluster] replace_voter_after is set: if a change of
 * roles would raise the number of failures that the cluster tolerates, and that has been true for
 * the set time, the leader makes it.
 *
 * The change is a swap, a promotion or a demotion. For a swap, one entry demotes the voter and sets
 * `auto_promote` on the learner, so any later leader finishes it. node.h and roles.h have what the
 * views need. docs/design/membership.md has the reasons. */
#ifndef RAFTD_CORE_NODE_CHANGES_SPARES_H
#define RAFTD_CORE_NODE_CHANGES_SPARES_H

#include "core/node/types.h"

struct node;

struct role_timer { /* it runs while a change of this member's role would raise the tolerance */
    raft_id id;     /* 0: no timer runs */
    enum raft_role role;
    int64_t started_at; /* may precede the start of this node's clock */
};

struct spares {
    uint64_t replace_after_ms; /* the setting; 0: off */
    mono_ms next_check_at;
    struct role_timer timers[RAFT_MEMBERS_MAX];
    /* the trial entry of the change that is due, as in struct raft_change; 0 if there is none */
    raft_index trial_entry_index;
    raft_index own_entry_index; /* the last change that this node has made by the rule */
    raft_term own_entry_term;
    raft_id last_demoted;
    bool is_maintenance_overdue;
};

void spares_turn(struct node *n);
/* Reports a change of roles in this turn's output, if the rule has led to the membership `m`, which
 * was just applied. */
void spares_on_applied_membership(struct node *n, const struct raft_membership *m);

#endif
