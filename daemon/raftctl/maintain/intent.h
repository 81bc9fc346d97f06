/* intent.h - the key that says which node is to replace which member.
 *
 * The members do not show that. So without the key, the repeat of a `replace-server` whose new node
 * votes already looks like a wrong address. It has a lease of a day, so that it ends even if no
 * command deletes it. A cluster below level 2 or with a full quota goes without it.
 *
 * Threads: one. Errors: 0, or a code that may pass, and the error. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_INTENT_H
#define RAFTD_RAFTCTL_MAINTAIN_INTENT_H

#include "raftctl/maintain/drain.h"

struct intent {
    char text[96];  /* the value that names this replacement; "": it gets no key */
    uint64_t lease; /* 0: the key does not have that value */
};

/* Looks whether an earlier run has stored that `newcomer` is to replace the member of the drain. */
int intent_read(struct intent *i, struct drain *d, const struct cluster_view *v, uint32_t newcomer,
                struct ctl_error *e);
int intent_store(struct intent *i, struct drain *d, struct ctl_error *e); /* after the read */
void intent_drop(struct intent *i, struct drain *d);

#endif
