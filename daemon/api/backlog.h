/* backlog.h - messages that are encoded as JSON only as fast as their client reads. A client sees no
 * difference: an answer has its Content-Length, and a message of a stream is one chunk. For this
 * directory only. */
#ifndef RAFTD_API_BACKLOG_H
#define RAFTD_API_BACKLOG_H

#include "etcd/etcd.h"
#include "http/server.h"

#define JSON_RESULT_BEGIN "{\"result\":" /* around a message of a stream */
#define JSON_RESULT_END "}\n"

struct backlog {
    STAILQ_HEAD(, backlog_item) items;
    size_t memory;
};

void backlog_init(struct backlog *b);
bool backlog_is_empty(const struct backlog *b);
/* Takes `parts`, which has all of the message but its outermost struct. */
void backlog_add(struct backlog *b, struct http_request *r, const ProtobufCMessage *message,
                 bool is_stream, struct pool *parts);
/* Sends until the client has HTTP_UNREAD_MAX bytes to read. `piece` is empty before and after. */
void backlog_send(struct backlog *b, struct http_request *r, struct buf *piece);
void backlog_done(struct backlog *b);

#endif
