/* holder_text.h - where a lock is held or paused, as text. Threads: any. */
#ifndef RAFTD_CLIENT_HOLDER_TEXT_H
#define RAFTD_CLIENT_HOLDER_TEXT_H

#include <jansson.h>

#include "base/buf.h"

/* Appends the name of the holder's member, or "node N". Returns false, and appends nothing, if the
 * member is not known. */
bool holder_put_member_name(const json_t *holder, struct buf *out);
/* Appends a description of a lock's pause, such as "paused on web1 for 12m. raftctl resume NAME
 * ends that". If `now_ms` is 0, the duration is left out. */
void holder_describe_lock_pause(const json_t *lock, struct cursor name, uint64_t now_ms,
                                struct buf *out);

#endif
