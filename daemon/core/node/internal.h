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
#ifndef RAFTD_CORE_NODE_INTERNAL_H
#define RAFTD_CORE_NODE_INTERNAL_H

#include "base/check.h"
#include "base/err.h"
#include "core/node/locks/lock_history.h"
#include "core/node/node.h"
#include "core/raft/membership.h"

/* From the bottom to the top. */
/* clang-format off */
#include "core/node/known.h"
#include "core/node/names.h"
#include "core/node/slowness.h"
#include "core/node/contact.h"
#include "core/node/applications.h"
#include "core/node/hosts.h"
#include "core/node/self.h"
#include "core/node/lag.h"
#include "core/node/output.h"
#include "core/node/refusals.h"
#include "core/node/core.h"
#include "core/node/promises.h"
#include "core/node/link_reports.h"
#include "core/node/leader_report.h"
#include "core/node/address.h"
#include "core/node/copies.h"
#include "core/node/formation.h"
#include "core/node/handover.h"
#include "core/node/motives.h"
#include "core/node/disk_probe.h"
#include "core/node/snapshot_send.h"
#include "core/node/trim.h"
#include "core/node/trust.h"
#include "core/node/requests.h"
#include "core/node/task.h"
#include "core/node/change_leader.h"
#include "core/node/change_client.h"
#include "core/node/reads.h"
#include "core/node/level.h"
#include "core/node/quota.h"
#include "core/node/proposals.h"
#include "core/node/writes.h"
#include "core/state/timers.h"
#include "core/node/stopwatches.h"
#include "core/node/leases.h"
#include "core/node/invitations.h"
#include "core/node/keepalives.h"
#include "core/node/admission.h"
#include "core/node/hello.h"
#include "core/node/targets.h"
#include "core/node/snapshot_receive.h"
#include "core/node/checkpoint.h"
#include "core/node/apply.h"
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
    struct peer_tls tls; /* node_set_tls() */
    uint64_t tls_hash;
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
    struct copies copies;
    struct applications applications;
    struct handover handover;
    struct motives motives;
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
