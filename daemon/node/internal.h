/* internal.h - struct node, for the files of this directory only.
 *
 * Each file has a header, and a part of `struct node` that only this file changes (except the
 * rows of `known`: see known.h). A file calls only files whose headers are before its own in the
 * list below (scripts/check-circles). node.c calls them all, and passes on what one file has for
 * another.
 *
 * Functions with the same ending do the same in each file:
 *   x_turn()      the file's step at the end of each turn
 *   x_deadline()  when it needs the next turn; UINT64_MAX: never
 *   x_lost()      messages to this peer may be lost: send them again
 *   x_cancel()    forget the client's request with this token; false: it has none
 *   x_removed()   this node was removed: refuse the open requests
 *   x_free()      free what the file owns in `struct node` */
#ifndef RAFTD_NODE_INTERNAL_H
#define RAFTD_NODE_INTERNAL_H

#include "base/check.h"
#include "base/err.h"
#include "node/locks/lock_history.h"
#include "node/node.h"
#include "raft/membership.h"

/* From the bottom to the top. */
/* clang-format off */
#include "node/known.h"
#include "node/names.h"
#include "node/slowness.h"
#include "node/contact.h"
#include "node/self.h"
#include "node/lag.h"
#include "node/output.h"
#include "node/refusals.h"
#include "node/core.h"
#include "node/promises.h"
#include "node/link_reports.h"
#include "node/leader_report.h"
#include "node/address.h"
#include "node/formation.h"
#include "node/handover.h"
#include "node/disk_probe.h"
#include "node/snapshot_send.h"
#include "node/trim.h"
#include "node/trust.h"
#include "node/requests.h"
#include "node/change_leader.h"
#include "node/change_client.h"
#include "node/reads.h"
#include "node/level.h"
#include "node/quota.h"
#include "node/proposals.h"
#include "node/writes.h"
#include "state/timers.h"
#include "node/stopwatches.h"
#include "node/leases.h"
#include "node/invitations.h"
#include "node/keepalives.h"
#include "node/admission.h"
#include "node/hello.h"
#include "node/targets.h"
#include "node/snapshot_receive.h"
#include "node/checkpoint.h"
#include "node/apply.h"
/* clang-format on */

#define NODE_RECOVERY_PAGE "man raftd-recovery"

struct disk_facts {               /* of our disk, as the caller reports them */
    uint64_t log_used, log_limit; /* see node_set_log_use() */
    struct node_space space;
    enum peer_disk state; /* see node_set_disk() */
    bool is_stalled;      /* see node_disk() */
};

struct saving {
    struct node_batch batch;
    uint64_t seq;
    bool under_way;
    bool is_probe;    /* the batch is empty */
    mono_ms ended_at; /* of the last batch; 0: there was none */
};

struct node {
    struct node_config config;
    struct raft *raft;
    struct raft_effects fx;
    struct state *state;
    struct node_out out;
    struct disk_facts disk;
    struct saving saving;
    struct buf scratch;

    mono_ms now;
    mono_ms started;
    uint64_t wall_ms;
    mono_ms late_ms; /* how long after it was due this turn began */
    mono_ms wake_by; /* when the next turn is due; UINT64_MAX: never */

    struct known known;
    struct names names;
    struct lag lag;
    struct output output;
    struct refusals refusals;
    struct leader_report report;
    struct link_reports link_reports;
    struct formation formation;
    struct promises promises;
    struct addresses addresses;
    struct handover handover;
    struct change_leader tasks;
    struct change_client changes;
    struct level levels[STATE_LEVEL_MAX + 1];
    struct quota quota;
    struct proposals proposals;
    struct writes writes;
    struct stopwatches stopwatches;
    struct leases leases;
    struct keepalives keepalives;
    struct reads reads;
    struct snapshot_send outgoing;
    struct snapshot_receive incoming;
    struct trim trim;
    struct checkpoint checkpoint;
    struct lock_history *locks; /* apply.c */

    struct node_public seen;           /* as of the last turn */
    mono_ms led_at;                    /* the last turn in which this node led; 0: none */
    mono_ms led_since;                 /* leader: the turn in which it was elected */
    struct leader_history_offer offer; /* the last hand-over that a message showed */
    uint64_t hello_mark;               /* hello_mark() as of the last turn */
    uint64_t targets_mark;             /* targets_mark() as of the last turn */
    struct raft_view found;            /* what the data directory held when this process began */
};

/* A copy, which the next step of the core outdates. */
static inline struct raft_view view_of(const struct node *n)
{
    struct raft_view view;

    raft_view_get(n->raft, &view);
    return view;
}

#endif
