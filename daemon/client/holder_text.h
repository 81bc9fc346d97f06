/* holder_text.h - where a lock is held or paused, as text. Threads: any. */
#ifndef RAFTD_CLIENT_HOLDER_TEXT_H
#define RAFTD_CLIENT_HOLDER_TEXT_H

#include <jansson.h>

#include "base/buf.h"

/* The name of its member, or "node N". False: it is not known, and nothing was appended. */
bool holder_put_member(const json_t *holder, struct buf *out);
/* "paused on web1 for 12m. raftctl resume NAME ends that". With a `now_ms` of 0, it has no age. */
void holder_put_pause(const json_t *lock, struct cursor name, uint64_t now_ms, struct buf *out);

#endif
