/* observation.h - collects the facts on which `maintain` decides. maintain_messages.c has the
 * messages that describe the obstacles of each planned step. Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_OBSERVATION_H
#define RAFTD_RAFTCTL_MAINTAIN_OBSERVATION_H

#include "raftctl/maintain/clients.h"
#include "raftctl/maintain/permit.h"
#include "raftctl/maintain/rules/duties.h"

#define OUT_OF_TOUCH "this member is not in touch with the cluster: %s"

struct observation {
    struct drain drain;
    struct permit_view view;
    struct clients clients;
    struct application_moves applications;
    struct application_obstacle application_obstacle;
    mono_ms command_began_at;  /* when `maintain` began; 0 if this command does not wait */
    mono_ms yield_until;       /* until then, members that need a repair go first */
    bool took_service_back;    /* the last attempt on this host had to take a service back */
    uint32_t warned_obstacles; /* the obstacles that a warning has reported */
    uint32_t exec_failed_on;   /* the last leader on which an exec has failed */
    json_t *lock_queues; /* borrowed: maps each lock's name to the queue status to return to */
    uint32_t last_permit_holder; /* the other member that was last seen with the permit; 0: none */
    uint64_t probe_index; /* a voter counts only if it has the entry at this index; 0: none */
    /* when an unconfirmed quorum counts as needing this member; 0: not running */
    mono_ms quorum_deadline;
    mono_ms unsteady_wait_ends_at; /* end of the wait for an unsteady voter; 0: it has not begun */
    struct ctl_error error;        /* why the facts are not current */
    struct buf reboot_blocker, restart_problem, start_check_error,
        check_failure; /* why the host is an obstacle */
};

void observation_done(struct observation *l);
/* Returns the longest time to wait for an unsteady voter, in ms. */
uint64_t observation_unsteady_wait_ms(void);

/* Sets the facts about the cluster. While the member is drained, this also moves its locks. */
void observe_cluster(struct observation *l, enum maintenance_phase phase,
                     struct maintenance_facts *f);
/* Returns the obstacle that the member's applications pose to its departure, if any. */
enum obstacle observe_standby_obstacle(struct observation *l, uint32_t member);
/* Adds the facts about the applications that follow the leader. Call observe_cluster() first. */
void observe_applications(struct observation *l, const struct maintenance *m,
                          struct maintenance_facts *f);
void observation_begin_waiting(struct observation *l, bool has_rescued);
/* Runs the host's standing checks and restart checks, and adds their obstacles to the facts. */
void observe_host_checks(struct observation *l, const struct maintenance *m,
                         struct maintenance_facts *f);
/* Waits until the leader has no handover under way. Returns 0, or the code of a temporary error. */
int observation_await_handover(struct observation *l, struct ctl_error *e);
/* Returns the id of another member that has a drained lock candidate but not the permit, or 0 if
 * there is none. */
uint32_t observation_find_drained_member(const struct observation *l);

/* Records the queues of service locks in which this member is now, so that it can be expected
 * back. */
void observation_record_queues(struct observation *l);
bool observation_rejoined_queues(const struct observation *l);
/* Warns about each lock that a pause binds to this member. */
void observation_warn_of_pauses(const struct observation *l);
/* Warns once about each of these obstacles that the step continues past. */
void observation_warn_of_overridden(struct observation *l, uint32_t obstacles);
void observation_warn_if_no_check(const struct observation *l);

/* Appends the description of an obstacle, as of the last poll. Each observation_reason_fn likewise
 * appends the reason for a wait. */
void observation_put_obstacle(const struct observation *l, enum obstacle obstacle, struct buf *out);
typedef void observation_reason_fn(const struct observation *l, struct buf *out);
observation_reason_fn observation_put_not_ready, observation_put_quorum_wait,
    observation_put_queue_wait, observation_put_client_wait, observation_put_check_error;
observation_reason_fn observation_put_uptime_wait;
observation_reason_fn
    observation_put_missing_queue; /* observation_put_queue_wait() without its advice */
observation_reason_fn observation_put_lost_locks,
    observation_put_failed_exec; /* why lost services are being taken back, and with what result */

#endif
