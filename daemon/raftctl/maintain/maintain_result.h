/* maintain_result.h - the state of a `maintain` command, and how the command records and reports
 * its result. Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_MAINTAIN_RESULT_H
#define RAFTD_RAFTCTL_MAINTAIN_MAINTAIN_RESULT_H

#include "raftctl/maintain/observation.h"

struct maintain_state {
    struct ctl *ctl;
    const struct invocation *inv;
    struct maintenance m;
    struct maintenance_facts facts;
    struct observation observed;
    json_t *record;
    bool wrote_record;
    bool has_drained;  /* in this attempt */
    bool has_returned; /* the work is done, and returning the permit was tried */
    bool warned_of_clients;
    mono_ms timeout_at, work_began_at, next_reminder_at;
    mono_ms last_check_at; /* the check counts as old after CHECK_OLD_MS */
    uint32_t back_off_ms;
    struct buf reason, last_wait_text; /* of this wait; of the last printed one, without times */
    int exit_code;                     /* exit status of the last program */
    struct ctl_error *e;               /* code 0: no permanent error so far */
};

/* Writes the record of this maintenance, which a repeated command or the next boot reads.
 * Returns false, with `e`, if that fails. */
bool maintain_store_record(struct maintain_state *r, struct ctl_error *e);
void maintain_save_record_or_warn(struct maintain_state *r);
/* Deletes the record, unless it belongs to an earlier command whose work is not finished. */
void maintain_delete_record(struct maintain_state *r);
/* Prints what has moved and stores the record, once, just before the work begins. */
void maintain_announce_work(struct maintain_state *r);

/* Each of these ends the command, and returns its exit status or a negative code. */
int maintain_refuse(struct maintain_state *r);
int maintain_give_up_waiting(struct maintain_state *r);
int maintain_fail_keeping_permit(struct maintain_state *r);
int maintain_fail_for_lost_service(struct maintain_state *r);
int maintain_report_failed_command(struct maintain_state *r);
int maintain_leave_open(struct maintain_state *r);
int maintain_leave_open_until_boot(struct maintain_state *r);
int maintain_finish(struct maintain_state *r);

#endif
