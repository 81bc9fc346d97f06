#include "api/backlog.h"

#include <string.h>

#include "api/json.h"

/* The values of a message count up to here, because only the message may still keep them. With more,
 * one large answer would make the server crowded. */
enum { VALUES_COUNTED = 1 << 20 };

struct backlog_item {
    STAILQ_ENTRY(backlog_item) link;
    struct pool pool; /* has the item too */
    struct transcoder json;
    size_t size, memory;
    bool is_stream, has_begun;
};

void backlog_init(struct backlog *b)
{
    STAILQ_INIT(&b->items);
    b->memory = 0;
}

bool backlog_is_empty(const struct backlog *b)
{
    return STAILQ_EMPTY(&b->items);
}

static const ProtobufCMessage *keep(struct pool *pool, const ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *type = message->descriptor;
    void *copy = pool_dup(pool, message, type->sizeof_message);

    for (const ProtobufCFieldDescriptor *f = type->fields; f < type->fields + type->n_fields; f++) {
        if (f->type == PROTOBUF_C_TYPE_BYTES && f->label != PROTOBUF_C_LABEL_REPEATED) {
            ProtobufCBinaryData *bytes = (void *)((char *)copy + f->offset);

            bytes->data = pool_dup(pool, bytes->data, bytes->len);
        }
    }
    return copy;
}

void backlog_add(struct backlog *b, struct http_request *r, const ProtobufCMessage *message,
                 bool is_stream, struct pool *parts)
{
    struct backlog_item *item = pool_alloc(parts, sizeof *item);
    size_t size = transcode_size(message);

    *item = (struct backlog_item){
        .pool = pool_take(parts),
        .size = size + (is_stream ? strlen(JSON_RESULT_BEGIN JSON_RESULT_END) : 0),
        .is_stream = is_stream};
    item->pool.spare = NULL; /* it may outlive the engine */
    transcoder_begin(&item->json, keep(&item->pool, message));
    item->memory = item->pool.size + (size < VALUES_COUNTED ? size : VALUES_COUNTED);
    STAILQ_INSERT_TAIL(&b->items, item, link);
    b->memory += item->memory;
    http_set_backlog(r, b->memory);
    if (!is_stream) {
        http_reply_begin(r, HTTP_TYPE_JSON, size);
    }
}

static void drop_first(struct backlog *b)
{
    struct backlog_item *item = STAILQ_FIRST(&b->items);

    STAILQ_REMOVE_HEAD(&b->items, link);
    b->memory -= item->memory;
    pool_done(&item->pool);
}

void backlog_send(struct backlog *b, struct http_request *r, struct buf *piece)
{
    while (!backlog_is_empty(b) && !http_is_gone(r) && http_unsent(r) < HTTP_UNREAD_MAX) {
        struct backlog_item *item = STAILQ_FIRST(&b->items);

        if (item->is_stream && !item->has_begun) {
            item->has_begun = true;
            http_stream_announce(r, item->size);
            buf_put_str(piece, JSON_RESULT_BEGIN);
        }
        if (transcoder_write(&item->json, piece, HTTP_UNREAD_MAX)) {
            buf_put_str(piece, item->is_stream ? JSON_RESULT_END : "");
            drop_first(b);
        }
        http_stream_put(r, piece);
        piece->size = 0;
    }
    http_set_backlog(r, b->memory);
}

void backlog_done(struct backlog *b)
{
    while (!backlog_is_empty(b)) {
        drop_first(b);
    }
}
