/* drain.h - takes the locks from a member: for `drain` and `maintain` from this one, and before a
 * removal from any. rules/departure.h decides. Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_DRAIN_H
#define RAFTD_RAFTCTL_MAINTAIN_DRAIN_H

#include "client/cluster_view.h"
#include "client/lock_view.h"
#include "raftctl/maintain/rules/departure.h"
#include "raftctl/maintain/rules/maintenance.h"

enum { DRAIN_LOOK_MS = 100 };    /* between two looks */
enum { DRAIN_NOTICE_MS = 3000 }; /* a contestant has learnt by then that its member has changed */
enum { DRAIN_REMAINS = 1, DRAIN_UNDER_WAY = 5 }; /* exit statuses */

struct drain_meaning {
    const char *name, *text; /* for programs; the beginning of a message */
    int status;
    enum maintenance_locks outlook;
    enum obstacle obstacle;
    const char *after_proof; /* if set, the time of the proof and this follow the text */
};
extern const struct drain_meaning drain_meanings[DEPARTURE_STATES];

struct drain_row { /* a lock in which the member has taken part */
    char *label, *message;
    json_t *fences; /* only for the answer: the first one of each member on which it is starting */
    struct departure departure;
    enum departure_state state;
    enum obstacle obstacle; /* of that state */
    uint64_t recalled;      /* the fence of the last holder that was asked to give the lock back */
    bool is_shown;          /* before the member is drained, only the locks that cannot move are */
    bool has_left;          /* the member has released it, and a SIGKILL was reported */
    bool is_told;           /* the caller sets it, and a new message clears it */
};

struct drain { /* set the first three, and zero the others */
    struct ctl *ctl;
    const struct invocation *inv;
    enum planned_step step;
    uint32_t member;
    uint32_t leader; /* only `maintain` sets it; 0: none is known */
    bool is_set;     /* the member is drained. Until then a look only checks */
    mono_ms noticed_at;
    bool has_told_of_check; /* that one is slow */
    bool is_checked;        /* a standing check applies to this host */

    struct locks_view list;
    struct drain_row *rows;
    uint32_t count, capacity;
    json_t *places;                 /* in `rows`, by label */
    int status;                     /* the highest of the rows that are shown */
    enum maintenance_locks outlook; /* the worst of those */
    uint32_t obstacles;
    uint64_t later_fence; /* from this one on, holders have come after the first look */

    /* In a removal, the member is drained by a mark, and the caller prints the rows. */
    const char *why_unasked; /* why no holder can be asked; NULL: they can */
    uint64_t lease;          /* of that mark; 0: none */
    mono_ms renew_at;
};

/* NOLINTBEGIN(bugprone-macro-parentheses): `row` is a name */
#define DRAIN_FOREACH(row, d)                                                                      \
    for (struct drain_row *row = (d)->rows; row && row < (d)->rows + (d)->count; row++)
/* NOLINTEND(bugprone-macro-parentheses) */

#define DRAIN_PROOF_VARIABLE "RAFTCTL_MAINTAIN_PROOF"
/* Returns how long the next copy has to last before a maintenance. Tests shorten that time by the
 * variable. 0: its value is bad. */
uint64_t drain_proof_ms(void);
void drain_put_proof(struct buf *out, const char *after); /* "5s", and then `after` */

/* Returns true if this is a maintenance that may stop a service that has no standby. */
bool drain_stops_services(const struct drain *d);

void drain_forget(struct drain *d); /* all rows */
void drain_done(struct drain *d);

uint32_t drain_patience(const struct drain *d); /* for one request or check, in ms */
/* Takes the key of the request. The caller owns the answer. NULL: see the error. */
json_t *drain_ask(struct drain *d, struct admin_request req, struct ctl_error *e);
/* The next six return 0, or a negative code and the error. */
int drain_order(struct drain *d, struct admin_request req, struct ctl_error *e);
int drain_status(struct drain *d, struct cluster_view *out, struct ctl_error *e);
int drain_catch_up(struct drain *d, struct ctl_error *e);   /* a read, which needs a quorum */
int drain_keep_lease(struct drain *d, struct ctl_error *e); /* adds it, or renews it if it is due */
int drain_list(struct drain *d, struct ctl_error *e);       /* only sets `list` */
/* Reads all locks, and asks the member's holders to step down. It waits for no program, so all
 * stop in parallel. */
int drain_look(struct drain *d, struct ctl_error *e);

/* Returns true if this lock of `list` would have nowhere to run without the member. */
bool drain_strands(const struct drain *d, const struct listed_lock *lock);
/* Has no standby kept this lock, and does the member not hold it again, by `list`? */
bool drain_misses(const struct drain *d, const struct drain_row *row);
void drain_reclaim(struct drain *d); /* asks raftd to move each such lock to the member */

struct drain_row *drain_row_of(struct drain *d, const char *label); /* adds it if it is new */
bool drain_row_is_awaited(const struct drain_row *row);
json_t *drain_row_json(const struct drain_row *row); /* the caller owns it */

#endif
