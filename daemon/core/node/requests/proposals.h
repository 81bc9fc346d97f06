/* proposals.h - the leader's side of writes: it puts transactions into the log while there is
 * space, and answers the members that forwarded them. */
#ifndef RAFTD_CORE_NODE_REQUESTS_PROPOSALS_H
#define RAFTD_CORE_NODE_REQUESTS_PROPOSALS_H

#include "core/node/types.h"

struct node;
struct raft_save;

struct proposals {
    uint64_t open_bytes;    /* proposed by this leader in open_term, and not applied yet */
    uint64_t unsaved_bytes; /* the same, but not on its own disk yet */
    raft_index last;        /* of its last proposal */
    raft_term open_term;
    mono_ms committed_at;    /* when the last of its proposals was applied */
    bool has_new_commit;     /* no proposal has followed that yet */
    uint64_t steady_commits; /* commits in a row that a proposal followed at once */
};

/* 0: it is in the log. -RD_ENO_SPACE: see proposals_refuse(). Another code: try again later. */
int proposals_add(struct node *n, const struct request_id *id, const struct blob *txn,
                  raft_term term);
bool proposals_have_room(const struct node *n, size_t size); /* for an entry that adds no key */
void proposals_on_forward(struct node *n, raft_id from, struct peer_forward *f);
void proposals_saved(struct node *n, const struct raft_save *save);
void proposals_applied(struct node *n, const struct raft_entry *e, const struct state_command *c,
                       const struct state_result *result);
/* Tell a client that there is no space for its write: on this leader, or on the one that replied. */
void proposals_refuse(struct node *n, uint64_t token, const struct blob *txn);
void proposals_refused(struct node *n, uint64_t token, const struct blob *txn, raft_id leader,
                       const struct peer_forward_reply *reply);

#endif
