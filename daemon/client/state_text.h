/* state_text.h - the state of this node or of a lock, as text. Threads: any. */
#ifndef RAFTD_CLIENT_STATE_TEXT_H
#define RAFTD_CLIENT_STATE_TEXT_H

#include <jansson.h>

#include "base/buf.h"

bool answer_is_lock_state(const json_t *answer); /* true if the answer is about a lock */
/* Appends the name of a state or role, with blanks in place of its underscores. */
void state_put_name(struct buf *out, const char *name);
/* Appends the state of this node, or of a lock, as part of a sentence: "this node is follower in
 * term 7, node 1 leads". */
void state_put_summary(const json_t *answer, struct buf *out);

#endif
