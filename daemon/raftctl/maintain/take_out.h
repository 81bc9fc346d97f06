/* take_out.h - the commands that take a voter out: `remove-server`, `replace-server` and `demote`.
 * rules/removal.h decides. Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_TAKE_OUT_H
#define RAFTD_RAFTCTL_MAINTAIN_TAKE_OUT_H

#include "raftctl/maintain/intent.h"
#include "raftctl/maintain/maintain_look.h"
#include "raftctl/maintain/rules/removal.h"

struct take_out { /* set `look`, and zero the others */
    struct look *look;
    struct drain *drain; /* these two are those of the look */
    struct cluster_view *cluster;
    struct admin_request req;
    struct removal machine;
    struct removal_facts facts;
    struct intent intent;
    uint64_t marked_with;     /* the lease with which it has drained the member; 0: none */
    uint64_t drained_at;      /* the revision at which that drain has begun; 0: not known */
    struct ctl_error error;   /* of the last act */
    int unlisted;             /* the error for which the locks could not be moved; 0: none */
    json_t *answer;           /* of the leader */
    json_t *warnings, *locks; /* these two are added to it */
};

/* ---- take_out.c ---- */

/* Reads the command line, finds the member, and looks at the cluster. 0, or the error. */
int take_out_open(struct take_out *t, struct ctl_error *e);
void take_out_close(struct take_out *t);
/* These two return 0, or the code of `error`. The first is for a newcomer without a given id. */
int take_out_identify(struct take_out *t, uint32_t newcomer);
int take_out_survey(struct take_out *t);
void take_out_find_outage(struct take_out *t); /* sets the facts about it, by the last look */

/* ---- take_out_words.c ---- */

void take_out_tell(struct take_out *t, uint32_t notices); /* a bit for each enum removal_notice */
void take_out_tell_locks(struct take_out *t);             /* what is new about each of them */
void take_out_tell_leftovers(struct take_out *t);         /* of a removed member, in the queues */
void take_out_warn_of_authority(struct take_out *t);
void take_out_warn_of_last_copies(struct take_out *t);
void take_out_warn_of_applications(struct take_out *t);
void take_out_warn_of_unsteady(struct take_out *t);
void take_out_warn_of_sites(struct take_out *t);
void take_out_warn_of_interruption(struct take_out *t);
/* Sets `error` for an end that is no success. Returns its code. */
int take_out_explain(struct take_out *t, enum removal_act end);

/* ---- take_out_preview.c ---- */

/* Finds the set of obstacles for the command line of the look, appends its other warnings to the
 * array, and changes nothing. 0, or a negative code and the error. */
int take_out_preview(struct look *l, uint32_t *obstacles, json_t *warnings, struct ctl_error *e);

#endif
