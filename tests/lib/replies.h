/* replies.h - encodes a decoded admin reply again. Threads: any. */
#ifndef RAFTD_TESTS_LIB_REPLIES_H
#define RAFTD_TESTS_LIB_REPLIES_H

#include "core/wire/admin.h"

/* Returns as admin_reply_put(). */
static inline int admin_reply_encode(const struct admin_reply *r, struct buf *out)
{
    struct buf message = BUF_INIT;

    if (r->message) {
        buf_put(&message, r->message->data, r->message->size);
    }
    int code =
        admin_reply_put(out, r->id, r->code, r->has_more_replies, r->leader_id, buf_str(&message),
                        r->json ? r->json->data : NULL, r->json ? r->json->size : 0);
    buf_done(&message);
    return code;
}

#endif
