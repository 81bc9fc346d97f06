/* proposals.h - the leader's side of writes: it puts transactions into the log while there is
 * space, and answers the members that forwarded them. */
#ifndef RAFTD_CORE_NODE_REQUESTS_PROPOSALS_H
#define RAFTD_CORE_NODE_REQUESTS_PROPOSALS_H

#include "core/node/types.h"

struct node;
struct raft_save;

struct proposals {
    uint64_t unapplied_bytes; /* proposed by this leader in leader_term, and not applied yet */
    uint64_t unsaved_bytes;   /* proposed by this leader, and not on its own disk yet */
    raft_index last_index;    /* index of its last proposal */
    raft_term leader_term;
    mono_ms committed_at;          /* when the last of its proposals was applied */
    bool has_new_commit;           /* no proposal has followed that commit yet */
    uint64_t back_to_back_commits; /* consecutive commits that a proposal followed at once */
};

/* Appends a transaction to the leader's log. Returns 0, -RD_ENO_SPACE (see
 * proposals_answer_no_space()), or another code that means to try again later. */
int proposals_add(struct node *n, const struct request_id *id, const struct blob *txn,
                  raft_term term);
/* Returns true if the log and the disk have space for an entry of this size that adds no key. */
bool proposals_have_space(const struct node *n, size_t size);
void proposals_on_forward(struct node *n, raft_id from, struct peer_forward *f);
void proposals_saved(struct node *n, const struct raft_save *save);
void proposals_applied(struct node *n, const struct raft_entry *e, const struct state_command *c,
                       const struct state_result *result);
/* Answers a client that there is no space for its write on this leader. proposals_relay_no_space()
 * does the same for a refusal by another leader. */
void proposals_answer_no_space(struct node *n, uint64_t token, const struct blob *txn);
void proposals_relay_no_space(struct node *n, uint64_t token, const struct blob *txn,
                              raft_id leader, const struct peer_forward_reply *reply);

#endif
