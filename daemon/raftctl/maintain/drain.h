/* drain.h - moves the locks off a member: off the local member for `drain` and `maintain`, and off
 * any member before a removal. rules/departure.h makes the decisions. Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_DRAIN_H
#define RAFTD_RAFTCTL_MAINTAIN_DRAIN_H

#include "client/cluster_view.h"
#include "client/lock_view.h"
#include "raftctl/maintain/rules/departure.h"
#include "raftctl/maintain/rules/maintenance.h"

enum { DRAIN_POLL_MS = 100 };    /* between two polls */
enum { DRAIN_NOTICE_MS = 3000 }; /* by then, a candidate has noticed a change of its member */
enum { DRAIN_REMAINS = 1, DRAIN_UNDER_WAY = 5 }; /* exit statuses */

struct drain_state_info {
    const char *json_name,
        *start_of_text; /* the state's name in JSON; the beginning of its message */
    int exit_status;
    enum maintenance_lock_state locks_state;
    enum obstacle obstacle;
    const char
        *text_after_duration; /* if set, the proof time and this string follow `start_of_text` */
};
extern const struct drain_state_info drain_states[DEPARTURE_STATES];

struct drained_lock { /* a lock that the member has held or waited for */
    char *lock_name, *message;
    /* for the answer: the first fencing token of each member on which the service is starting */
    json_t *starting_fences;
    struct lock_move_progress move_progress;
    enum lock_move_state state;
    enum obstacle obstacle; /* the obstacle that `state` causes */
    uint64_t
        reclaimed_fence; /* fencing token of the last holder that was asked to give the lock back */
    bool is_in_output; /* before the member is drained, only the locks that cannot move are shown */
    bool has_left_member; /* the member has released the lock, and any SIGKILL has been reported */
    bool is_reported;     /* the caller has printed `message`; a new message clears it */
};

struct drain { /* set the first three fields, and zero the others */
    struct ctl *ctl;
    const struct invocation *inv;
    enum planned_operation operation;
    uint32_t member;
    uint32_t leader; /* only `maintain` sets it; 0: none is known */
    bool is_drained; /* the member is drained. Until then, a poll only checks the locks */
    mono_ms notice_deadline;
    bool has_reported_slow_check; /* a slow check has been reported */
    bool has_host_check;          /* a standing check applies to this host */

    struct locks_view all_locks;
    struct drained_lock *tracked;
    uint32_t count, capacity;
    json_t *index_by_label; /* maps a label to its index in `tracked` */
    int exit_status;        /* the highest exit status among the rows that are shown */
    enum maintenance_lock_state locks_state; /* the worst state among those rows */
    uint32_t obstacles;
    /* holders with this or a higher fencing token came after the first poll */
    uint64_t first_new_fence;

    /* In a removal, the member is drained by a flag in the cluster, and the caller prints the
     * rows. */
    const char *why_cannot_move; /* why no holder can be asked; NULL: they can */
    uint64_t lease;              /* the lease of that flag; 0: none */
    mono_ms renew_lease_at;
};

/* NOLINTBEGIN(bugprone-macro-parentheses): `row` is a name */
#define DRAIN_FOREACH(row, d)                                                                      \
    for (struct drained_lock *row = (d)->tracked; row && row < (d)->tracked + (d)->count; row++)
/* NOLINTEND(bugprone-macro-parentheses) */

#define DRAIN_PROOF_VARIABLE "RAFTCTL_MAINTAIN_PROOF"
/* Returns how long the next instance of a service has to run before a maintenance may begin, in ms.
 * Tests shorten that time with DRAIN_PROOF_VARIABLE. Returns 0 if the variable's value is
 * invalid. */
uint64_t drain_min_uptime_ms(void);
/* Appends drain_min_uptime_ms() as text, such as "5s", and then `after`. */
void drain_put_min_uptime(struct buf *out, const char *after);

/* Returns true if this is a maintenance that may stop a service that has no standby. */
bool drain_may_stop_services(const struct drain *d);

void drain_forget_locks(struct drain *d); /* Drops the state of all tracked locks. */
void drain_done(struct drain *d);

/* Returns the timeout for one request or check, in ms. */
uint32_t drain_request_timeout_ms(const struct drain *d);
/* Sends a request to raftd, and releases the request's key. Returns the answer, which the caller
 * owns, or NULL with the error. */
json_t *drain_request(struct drain *d, struct admin_request req, struct ctl_error *e);
/* Sends a request to raftd and discards the answer. This and the next five functions return 0, or a
 * negative code and the error. */
int drain_send_command(struct drain *d, struct admin_request req, struct ctl_error *e);
int drain_fetch_status(struct drain *d, struct cluster_view *out, struct ctl_error *e);
/* Makes a linearizable read, so that the local raftd is up to date. This needs a quorum. */
int drain_linearizable_read(struct drain *d, struct ctl_error *e);
/* Creates the lease of a removal's drain, or renews it if that is due. */
int drain_add_or_renew_lease(struct drain *d, struct ctl_error *e);
/* Reads all locks into `d->all_locks`, without moving any. */
int drain_list_locks(struct drain *d, struct ctl_error *e);
/* Reads all locks, and asks the member's holders to step down. It waits for no program, so all
 * programs stop in parallel. */
int drain_poll_and_move_locks(struct drain *d, struct ctl_error *e);

/* Returns true if the service under this lock would have nowhere to run without the drained
 * member. */
bool drain_strands_service(const struct drain *d, const struct listed_lock *lock);
/* Returns true if no standby has kept this lock, and `d->all_locks` shows that the drained member
 * has not got it back. */
bool drain_lock_is_lost(const struct drain *d, const struct drained_lock *row);
/* Asks raftd to move each lock that no standby has kept back to the member. */
void drain_reclaim_lost_locks(struct drain *d);

/* Returns the entry of the lock with this label, and adds it if it is new. */
struct drained_lock *drain_find_or_add_lock(struct drain *d, const char *label);
bool drain_lock_is_moving(const struct drained_lock *row);
/* Returns the lock's state and message as a JSON object, which the caller owns. */
json_t *drain_lock_to_json(const struct drained_lock *row);

#endif
