/* leases.h - the leader's side of key leases: it measures their time, renews them, and proposes the
 * revocation of those that expire. docs/design/leases.md says why none ends early. */
#ifndef RAFTD_CORE_NODE_LEASES_LEASES_H
#define RAFTD_CORE_NODE_LEASES_LEASES_H

#include "core/node/types.h"
#include "core/raft/raft.h"
#include "core/state/timers.h"

struct node;

/* a member's request, which waits until this node has proved that it still leads */
struct pending_lease_request {
    raft_id from;
    struct peer_leases *items;
    mono_ms arrived;
    uint64_t read_index_token; /* token of the read-index request to the core */
    raft_index read_index;     /* answer when this entry is applied; 0: there is no proof yet */
};

/* Times are on the clock of the leases, which stands still while the process is paused. */
struct leases {
    raft_term term;         /* the term in which this node leads; 0 if it does not lead */
    mono_ms paused_ms;      /* how far the clock of the leases is behind the node's clock */
    bool is_expiry_running; /* the first entry of the term was applied, so the leases' time runs */
    mono_ms timing_started_at;  /* when that entry was applied */
    mono_ms stopwatch_at_start; /* the same moment on the clock of the stopwatches */
    uint64_t first_untimed_id;  /* leases from this id on may have no timer yet; 0: all have one */
    struct timers expiry_timers;
    uint32_t
        pending_revocations; /* revocations that this leader has proposed and not applied yet */
    mono_ms revoke_retry_at; /* a revocation was refused: no other one before this time */
    struct pending_lease_request *requests; /* in order of arrival */
    uint32_t requests_count, requests_capacity;
    uint64_t last_read_index_token;
    raft_index
        last_noop_index; /* the last entry with renewals or readings. The next one waits for it */
    bool must_log_renewals;       /* an answer waits for an entry that can be proposed now */
    mono_ms idle_times_logged_at; /* when all stopwatches were last logged */
    raft_index
        idle_times_logged_index; /* the log's index at that time; 0 if a member gets a later snapshot */
    uint64_t next_lease_to_log; /* the next readings begin with this id */
};

/* Stops the leases' clock for a pause of the process. Called when a turn begins, `gap` ms after the
 * last one. */
void leases_account_for_pause(struct node *n, mono_ms gap);
void leases_on_request(struct node *n, raft_id from, const struct peer_leases *items);
void leases_on_read_index(struct node *n, const struct raft_read_result *read);
/* Updates the timers of the leases that the last applied command has changed. */
void leases_on_entry_applied(struct node *n);
/* On the leader, requests proofs of its leadership, and proposes renewals and revocations. */
void leases_turn(struct node *n);
/* Answers the members' lease requests for which the leadership is proved. */
void leases_answer_requests(struct node *n);
mono_ms leases_deadline(const struct node *n);
void leases_free(struct node *n);

#endif
