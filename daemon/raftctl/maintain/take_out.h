/* take_out.h - the commands that take a voter out: `remove-server`, `replace-server` and `demote`.
 * rules/removal.h decides. Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_TAKE_OUT_H
#define RAFTD_RAFTCTL_MAINTAIN_TAKE_OUT_H

#include "raftctl/maintain/intent.h"
#include "raftctl/maintain/observation.h"
#include "raftctl/maintain/rules/removal.h"

struct removal_command { /* set `observation`, and zero the others */
    struct observation *observation;
    struct drain *drain; /* these two point into `observation` */
    struct cluster_view *cluster;
    struct admin_request req;
    struct removal machine;
    struct removal_facts facts;
    struct replacement_intent replacement_key;
    uint64_t drain_lease;            /* the lease with which the member was drained; 0: none */
    uint64_t drain_revision;         /* the revision at which that drain has begun; 0: not known */
    struct ctl_error error;          /* of the last action */
    int lock_poll_error;             /* the error for which the locks could not be moved; 0: none */
    json_t *answer;                  /* the leader's answer */
    json_t *warnings, *lock_results; /* these two are added to the answer */
};

/* ---- take_out.c ---- */

/* Parses the command line, finds the member, and reads the cluster's status. Returns 0, or a
 * negative code and the error. */
int removal_command_open(struct removal_command *t, struct ctl_error *e);
void removal_command_close(struct removal_command *t);
/* Sets the id of a replacement node that was given without one, and checks whether an earlier run
 * began this replacement. Returns 0, or the code of `t->error`. */
int take_out_set_newcomer(struct removal_command *t, uint32_t newcomer);
/* Polls the member's locks and updates the facts. Returns 0, or the code of `t->error`. */
int take_out_poll_locks(struct removal_command *t);
/* Sets the facts about services that would have nowhere to run, as of the last poll. */
void take_out_find_outage(struct removal_command *t);

/* ---- take_out_messages.c ---- */

/* Prints the given notices. `notices` has a bit for each enum removal_notice. */
void take_out_print_notices(struct removal_command *t, uint32_t notices);
void take_out_report_locks(
    struct removal_command *t); /* Prints each lock whose message has changed. */
/* Warns about the locks in whose queues a removed member still is. */
void take_out_warn_of_unmoved(struct removal_command *t);
void take_out_warn_of_ca_key(struct removal_command *t);
void take_out_warn_of_last_instances(struct removal_command *t);
void take_out_warn_of_applications(struct removal_command *t);
void take_out_warn_of_unsteady(struct removal_command *t);
void take_out_warn_of_sites(struct removal_command *t);
void take_out_warn_of_interruption(struct removal_command *t);
/* Sets `t->error` to the message for a final action that is a refusal or a failure, and returns its
 * code. */
int take_out_set_final_error(struct removal_command *t, enum removal_action end);

/* ---- take_out_preview.c ---- */

/* Makes a dry run of a removal: finds its set of obstacles, appends its other warnings to the
 * array, and changes nothing. Returns 0, or a negative code and the error. */
int take_out_preview(struct observation *l, uint32_t *obstacles, json_t *warnings,
                     struct ctl_error *e);

#endif
