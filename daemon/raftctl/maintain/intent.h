/* intent.h - the key that records which node is to replace which member.
 *
 * The membership does not show that. Without the key, a repeated `replace-server` whose new node
 * already votes would be taken for a wrong address. The key has a lease of a day, so that it
 * expires even if no command deletes it. A cluster below level 2 or with a full quota does without
 * it.
 *
 * Threads: one. Errors: 0, or the code of a temporary error and the error. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_INTENT_H
#define RAFTD_RAFTCTL_MAINTAIN_INTENT_H

#include "raftctl/maintain/drain.h"

struct replacement_intent {
    char key_value[96]; /* the value that names this replacement; "" if no key is used */
    uint64_t lease;     /* 0: the key does not have that value */
};

/* Checks whether an earlier run has stored that `newcomer` is to replace the member of the drain.
 * If so, it sets `i->lease`. */
int intent_read_key(struct replacement_intent *i, struct drain *d, const struct cluster_view *v,
                    uint32_t newcomer, struct ctl_error *e);
/* Writes the replacement key, unless intent_read_key() has found it. */
int intent_write_key(struct replacement_intent *i, struct drain *d, struct ctl_error *e);
void intent_delete_key(struct replacement_intent *i, struct drain *d);

#endif
