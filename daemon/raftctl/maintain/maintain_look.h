/* maintain_look.h - collects the facts on which `maintain` decides. maintain_words.c has the
 * messages that describe the obstacles of each planned step. Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_MAINTAIN_LOOK_H
#define RAFTD_RAFTCTL_MAINTAIN_MAINTAIN_LOOK_H

#include "raftctl/maintain/clients.h"
#include "raftctl/maintain/permit.h"
#include "raftctl/maintain/rules/duties.h"

#define OUT_OF_TOUCH "this member is not in touch with the cluster: %s"

struct look {
    struct drain drain;
    struct permit_view view;
    struct clients clients;
    struct duties duties;
    struct duty_outlook outlook;
    mono_ms began_at;       /* when `maintain` began; 0 if this command does not wait */
    mono_ms turn_at;        /* until then, members that need a repair go first */
    bool has_rescued;       /* the last attempt on this host had to take a service back */
    uint32_t passed;        /* the obstacles that a warning has reported */
    uint32_t failed_leader; /* the last leader on which an exec has failed */
    json_t *lines;          /* borrowed: maps each lock's name to the queue status to return to */
    uint32_t last_holder;   /* the other member that was last seen with the permit; 0: none */
    uint64_t trial;         /* a voter counts only if it has the entry at this index; 0: none */
    /* when an unconfirmed quorum counts as needing this member; 0: not running */
    mono_ms confirm_deadline;
    mono_ms unsteady_ends;  /* end of the wait for an unsteady voter; 0: it has not begun */
    struct ctl_error error; /* why the facts are not current */
    struct buf busy, no_return, refused_start, check; /* why the host is an obstacle */
};

void look_done(struct look *l);
/* Returns the longest time to wait for an unsteady voter, in ms. */
uint64_t look_unsteady_wait_ms(void);

/* Sets the facts about the cluster. While the member is drained, this also moves its locks. */
void look_at_cluster(struct look *l, enum maintenance_phase phase, struct maintenance_facts *f);
/* Returns the obstacle that the member's applications pose to its departure, if any. */
enum obstacle observe_successors(struct look *l, uint32_t member);
/* Adds the facts about the applications that follow the leader. Call look_at_cluster() first. */
void look_at_applications(struct look *l, const struct maintenance *m, struct maintenance_facts *f);
void look_begin_waiting(struct look *l, bool has_rescued);
/* Runs the host's standing checks and restart checks, and adds their obstacles to the facts. */
void look_at_host(struct look *l, const struct maintenance *m, struct maintenance_facts *f);
/* Waits until the leader has no handover under way. Returns 0, or the code of a temporary error. */
int look_await_leader(struct look *l, struct ctl_error *e);
/* Returns the id of another member that has a drained lock candidate but not the permit, or 0 if
 * there is none. */
uint32_t look_finds_drained(const struct look *l);

/* Records the queues of service locks in which this member is now, so that it can be expected
 * back. */
void look_add_lines(struct look *l);
bool look_is_in_lines(const struct look *l);
/* Warns about each lock that a pause binds to this member. */
void look_warn_of_pauses(const struct look *l);
/* Warns once about each of these obstacles that the step continues past. */
void look_warn_of_passed(struct look *l, uint32_t obstacles);
void look_warn_without_check(const struct look *l);

/* Appends the description of an obstacle, as of the last poll. Each look_reason_fn likewise appends
 * the reason for a wait. */
void look_put_obstacle(const struct look *l, enum obstacle obstacle, struct buf *out);
typedef void look_reason_fn(const struct look *l, struct buf *out);
look_reason_fn look_put_raftd, look_put_quorum, look_put_lines, look_put_clients, look_put_check;
look_reason_fn look_put_exec;
look_reason_fn look_put_missing_line; /* look_put_lines() without its advice */
look_reason_fn look_put_lost,
    look_put_lost_exec; /* why lost services are being taken back, and with what result */

#endif
