/* maintain_look.h - collects the facts on which `maintain` decides, and puts the obstacles of each
 * planned step into words, in maintain_words.c. Threads: one. */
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
    mono_ms began_at;       /* `maintain`; 0: this command does not wait */
    mono_ms turn_at;        /* until then, members that need a repair go first */
    bool has_rescued;       /* the last attempt on this host has had to take a service back */
    uint32_t passed;        /* the obstacles of which it has warned */
    uint32_t failed_leader; /* the last one whose exec has not lasted */
    json_t *lines;          /* borrowed: the standing to return to, by the name of each line */
    uint32_t last_holder;   /* the other member that was last seen with the permit; 0: none */
    uint64_t trial;         /* a voter counts only if it has the entry at this index; 0: none */
    mono_ms doubt_ends;     /* then the quorum counts as needing this member; 0: no doubt */
    mono_ms unsteady_ends;  /* the wait for an unsteady voter; 0: it has not begun */
    struct ctl_error error; /* why the facts are not current */
    struct buf busy, no_return, refused_start, check; /* why the host is an obstacle */
};

void look_done(struct look *l);
uint64_t look_unsteady_wait_ms(void); /* the longest wait for an unsteady voter */

/* Sets the facts about the cluster. While the member is drained, this also moves its locks. */
void look_at_cluster(struct look *l, enum maintenance_phase phase, struct maintenance_facts *f);
/* Returns what its applications have against this member's going. */
enum obstacle look_at_heirs(struct look *l, uint32_t member);
/* Adds the facts about them, after look_at_cluster(). */
void look_at_applications(struct look *l, const struct maintenance *m, struct maintenance_facts *f);
void look_begin_waiting(struct look *l, bool has_rescued);
/* Adds the obstacles of the host. That runs its standing checks. */
void look_at_host(struct look *l, const struct maintenance *m, struct maintenance_facts *f);
int look_await_leader(struct look *l, struct ctl_error *e); /* 0: no hand-over is under way */
/* Another member with a contestant, and without the permit. 0: there is none. */
uint32_t look_finds_drained(const struct look *l);

void look_add_lines(struct look *l); /* those of services in which this member is now */
bool look_is_in_lines(const struct look *l);
void look_warn_of_pauses(const struct look *l);               /* that tie a lock to this member */
void look_warn_of_passed(struct look *l, uint32_t obstacles); /* at which the step does not wait */
void look_warn_without_check(const struct look *l);

/* Each appends the reason for a wait, by the last look. */
void look_put_obstacle(const struct look *l, enum obstacle obstacle, struct buf *out);
typedef void look_reason_fn(const struct look *l, struct buf *out);
look_reason_fn look_put_raftd, look_put_quorum, look_put_lines, look_put_clients, look_put_check;
look_reason_fn look_put_exec;
look_reason_fn look_put_missing_line; /* look_put_lines() without its advice */
look_reason_fn look_put_lost,
    look_put_lost_exec; /* why a rescue has begun, and how far it has come */

#endif
