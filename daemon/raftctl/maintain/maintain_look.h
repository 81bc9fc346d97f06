/* maintain_look.h - collects the facts on which `maintain` decides, and says what it waits for.
 * Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_MAINTAIN_LOOK_H
#define RAFTD_RAFTCTL_MAINTAIN_MAINTAIN_LOOK_H

#include "raftctl/maintain/drain.h"
#include "raftctl/maintain/permit.h"

struct look {
    struct drain drain;
    struct permit_view view;
    json_t *lines;          /* borrowed: an object with the names of the lines to return to */
    uint64_t last_holder;   /* the other member that was last seen with the permit; 0: none */
    uint64_t trial;         /* a voter counts only if it has the entry at this index; 0: none */
    mono_ms doubt_ends;     /* then the quorum counts as needing this member; 0: no doubt */
    struct ctl_error error; /* why the facts are not current */
};

/* Sets the facts about the cluster. While the member is drained, this also moves its locks. */
void look_at_cluster(struct look *l, enum maintenance_phase phase, struct maintenance_facts *f);
void look_add_lines(struct look *l); /* those of services in which this member is now */
bool look_is_in_lines(const struct look *l);
void look_warn_of_pauses(const struct look *l); /* that tie a lock to this member */

/* Each appends the reason for one kind of wait, by the last look. */
typedef void look_reason_fn(const struct look *l, struct buf *out);
look_reason_fn look_put_raftd, look_put_permit, look_put_quorum, look_put_drained, look_put_blocked,
    look_put_lines;
look_reason_fn look_put_missing_line; /* look_put_lines() without its advice */

#endif
