/* motives.h - when a leader hands over without a request: for disk space, by the order of placement.h,
 * or for links. Each motive only names the voters that would be better. core/raft/successor.h chooses among them. */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_MOTIVES_H
#define RAFTD_CORE_NODE_LEADERSHIP_MOTIVES_H

#include "core/node/leadership/handover.h"

struct node;

struct motive_pause { /* it doubles while the hand-overs for one motive do not help */
    mono_ms until;
    uint32_t doublings;
};

struct motives {
    mono_ms space_retry_at;          /* a hand-over for lack of disk space may begin at this time */
    struct motive_pause application; /* after a hand-over that has failed */
    mono_ms moves_until;    /* the moves for applications have used up the time until then */
    raft_term drawn_in;     /* the order has chosen this node to lead this term, */
    raft_term preferred_in; /* and has done so for its priority */
    mono_ms committed_at;   /* this leader has committed its first entry then */
    struct {
        uint32_t moves; /* in a row without a loss on the leader, */
        raft_term term; /* up to this node's leadership in this term */
    } brake;
    raft_term undrained_in; /* the last term in which it has led while it was not drained */
    struct {
        raft_id id;     /* it has handed over to this node on request, or to stop; 0: none has */
        raft_term term; /* of this node's leadership */
    } predecessor;
    struct {
        raft_id member; /* another voter reaches it, and this leader does not; 0: none */
        mono_ms since, look_at;
        struct motive_pause pause;
    } links;
};

/* Notes why a TimeoutNow has asked this node to lead. */
void motives_note_offer(struct node *n, const struct raft_msg *m);
/* Notes the end of a hand-over. After a failure, the next move by the order has to wait. */
void motives_handed_over(struct node *n, const struct handover_end *end);
/* Begins a hand-over if this leader has a motive for one. */
void motives_turn(struct node *n);
/* Adds this leader's verdict on each member to its report, which may be NULL. */
void motives_add_verdicts(const struct node *n, struct peer_progress *report);
/* Will a voter with disk space lead soon? Then a write that needs space can wait. */
bool motives_find_space(const struct node *n);
mono_ms motives_deadline(const struct node *n);

#endif
