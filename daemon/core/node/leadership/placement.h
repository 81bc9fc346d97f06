/* placement.h - one order that decides where the leadership goes.
 *
 * Each member has a *worth* for the applications, and a move has to raise it. One brake slows down
 * the rounds that remain. docs/design/applications.md has the reasons.
 *
 * Pure: a table with a leader in, a verdict out. Threads: any. Ownership: plain data. */
#ifndef RAFTD_CORE_NODE_LEADERSHIP_PLACEMENT_H
#define RAFTD_CORE_NODE_LEADERSHIP_PLACEMENT_H

#include "core/node/leadership/table.h"
#include "core/raft/successor.h"

enum { PLACEMENT_STAY_MS_MAX = 60000 }; /* between two tries */

struct placement_facts {
    /* Of the leader: */
    mono_ms led_ms;
    uint32_t moves;   /* in a row, without a loss on the leader. The brake counts these */
    bool was_drawn;   /* the order has given it the leadership */
    bool is_passing;  /* it has the priority 0, and has made no claim yet */
    mono_ms retry_ms; /* until it may try again after a hand-over that has failed */
    mono_ms pace_ms;  /* until it may move for an application without rights */
    /* Of the voter: */
    enum voter_verdict obstacle; /* takeover_obstacle() of the member itself */
    uint32_t vetoes;             /* a bit for each such `enum voter_verdict` that is true of it */
    mono_ms steady_ms;           /* for so long, the voter has answered and could write */
};

struct placement {
    enum voter_verdict verdict;
    const struct table_column *application; /* that the verdict is about; may be NULL */
    mono_ms wait_ms;                        /* until the verdict ends by itself; 0: not known */
    enum handover_motive motive;            /* of the move that the voter would be worth */
    uint64_t worth;                         /* of the voter */
};

/* Says why the leadership goes to that member of the table, or does not. */
struct placement placement_judge(const struct application_table *t, uint32_t member,
                                 const struct placement_facts *f);
/* Returns an application of the leader that a needless move to that member would stop; NULL: none. */
const struct table_column *placement_lacking(const struct application_table *t, uint32_t member,
                                             bool with_strays);
/* Has the leader had an application lately? Its successor then needs one, too. */
bool placement_had_one(const struct application_table *t);
/* Says what that member would offer as the successor in any hand-over. */
struct successor_host placement_offer(const struct application_table *t, uint32_t member);

#endif
