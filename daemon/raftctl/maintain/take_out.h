/* take_out.h - the commands that take a voter out: `remove-server`, `replace-server` and `demote`.
 * rules/removal.h decides. Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_TAKE_OUT_H
#define RAFTD_RAFTCTL_MAINTAIN_TAKE_OUT_H

#include "raftctl/maintain/intent.h"
#include "raftctl/maintain/observation.h"
#include "raftctl/maintain/rules/removal.h"

struct take_out { /* set `read_status`, and zero the others */
    struct observation *read_status;
    struct drain *drain; /* these two point into `read_status` */
    struct cluster_view *cluster;
    struct admin_request req;
    struct removal machine;
    struct removal_facts facts;
    struct replacement_intent intent;
    uint64_t drain_lease;     /* the lease with which the member was drained; 0: none */
    uint64_t drained_at;      /* the revision at which that drain has begun; 0: not known */
    struct ctl_error error;   /* of the last action */
    int list_error;           /* the error for which the locks could not be moved; 0: none */
    json_t *answer;           /* the leader's answer */
    json_t *warnings, *locks; /* these two are added to the answer */
};

/* ---- take_out.c ---- */

/* Parses the command line, finds the member, and reads the cluster's status. Returns 0, or a
 * negative code and the error. */
int take_out_open(struct take_out *t, struct ctl_error *e);
void take_out_close(struct take_out *t);
/* Sets the id of a replacement node that was given without one, and checks whether an earlier run
 * began this replacement. Returns 0, or the code of `t->error`. */
int take_out_identify(struct take_out *t, uint32_t newcomer);
/* Polls the member's locks and updates the facts. Returns 0, or the code of `t->error`. */
int take_out_poll_locks(struct take_out *t);
/* Sets the facts about services that would have nowhere to run, as of the last poll. */
void take_out_find_outage(struct take_out *t);

/* ---- take_out_messages.c ---- */

/* Prints the given notices. `notices` has a bit for each enum removal_notice. */
void take_out_report(struct take_out *t, uint32_t notices);
void take_out_report_locks(struct take_out *t); /* Prints each lock whose message has changed. */
/* Warns about the locks in whose queues a removed member still is. */
void take_out_report_leftovers(struct take_out *t);
void take_out_warn_of_ca_key(struct take_out *t);
void take_out_warn_of_last_instances(struct take_out *t);
void take_out_warn_of_applications(struct take_out *t);
void take_out_warn_of_unsteady(struct take_out *t);
void take_out_warn_of_sites(struct take_out *t);
void take_out_warn_of_interruption(struct take_out *t);
/* Sets `t->error` to the message for a final action that is a refusal or a failure, and returns its
 * code. */
int take_out_explain(struct take_out *t, enum removal_act end);

/* ---- take_out_preview.c ---- */

/* Makes a dry run of a removal: finds its set of obstacles, appends its other warnings to the
 * array, and changes nothing. Returns 0, or a negative code and the error. */
int take_out_preview(struct observation *l, uint32_t *obstacles, json_t *warnings,
                     struct ctl_error *e);

#endif
