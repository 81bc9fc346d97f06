/* command.h - the payload of a command entry: a request id and one transaction.
 *
 * The encoding is stored in the log, so it can only be extended by new versions.
 *
 * Threads: any. Errors: -RD_EINVALID (the bytes are not valid). */
#ifndef RAFTD_CORE_STATE_COMMAND_H
#define RAFTD_CORE_STATE_COMMAND_H

#include "core/state/txn.h"

enum {
    STATE_WINDOW_MAX = 4096,        /* the most open requests of one origin (node) */
    STATE_COMMAND_HEADER_SIZE = 46, /* bytes that the leader adds before the transaction */
};

/* Identifies a request, so that a repeated one is applied only once (thesis 6.3). */
struct request_id {
    uint32_t
        origin_node; /* the member that the client is connected to; 0: no id, applied each time */
    uint64_t incarnation; /* counts the starts of that node's process; durable */
    uint64_t seq;         /* counts the requests of that process, from 1 */
    /* The lowest seq that the process still waits for. Results below it may be forgotten, and a
     * late duplicate below it is not applied. seq - floor < STATE_WINDOW_MAX */
    uint64_t lowest_pending_seq;
};

/* The whole payload of an entry: the fields that the leader adds, then the encoded transaction. */
struct state_command {
    struct request_id request_id;
    uint64_t time_ms; /* leader's wall clock, for information only */
    /* leader's state_max_bytes: part of the entry, so all nodes refuse the same growth */
    uint64_t quota_bytes;
    const uint8_t *txn; /* borrowed */
    size_t txn_size;
};
void state_command_encode(const struct state_command *c, struct buf *out);
/* Decodes the header of a command entry. `c->txn` points to the transaction, which is not
 * decoded. */
int state_command_decode(const void *data, size_t size, struct state_command *c);

#endif
