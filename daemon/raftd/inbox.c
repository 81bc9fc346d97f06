/* What arrived since the last turn, in order, for the node. */
#include "base/log.h"
#include "raftd/internal.h"

struct inbox_item *server_inbox_push(struct server *s, enum inbox_kind kind)
{
    if (s->inbox_count == s->inbox_capacity) {
        s->inbox_capacity = s->inbox_capacity ? s->inbox_capacity * 2 : 256;
        s->inbox = mem_realloc(s->inbox, s->inbox_capacity * sizeof *s->inbox);
    }
    struct inbox_item *item = &s->inbox[s->inbox_count++];
    item->kind = kind;
    return item;
}

struct inbox_item *server_inbox_find(struct server *s, enum inbox_kind kind, raft_id from)
{
    for (uint32_t i = s->inbox_count; i > 0; i--) {
        struct inbox_item *item = &s->inbox[i - 1];
        if (item->kind == kind && item->from == from) {
            return item;
        }
    }
    return NULL;
}

/* Frees the space of a burst when the turns need much less. */
static void inbox_trim(struct server *s, uint32_t used)
{
    if (s->inbox_capacity > SERVER_INBOX_KEEP && used < s->inbox_capacity / 4) {
        mem_free(s->inbox);
        s->inbox = NULL;
        s->inbox_capacity = 0;
    }
}

enum { UNBELIEVED_MS = 60000 }; /* at most one log line in this time */

static void inbox_message(struct server *s, struct inbox_item *item)
{
    uint64_t term = item->message.type == PEER_RAFT ? item->message.raft.term : 0;

    if (node_message(s->node, item->from, &item->message) ||
        (s->unbelieved_at && s->now < s->unbelieved_at + UNBELIEVED_MS)) {
        return;
    }
    s->unbelieved_at = s->now;
    log_error("raft",
              "messages ignored: a member sends impossible terms or indexes; stop it, and if its "
              "own data has them, reset it (raftctl reset); if all other members have them, reset "
              "and replace this node instead",
              LOG_U64("peer", item->from), LOG_U64("term", term));
}

static void inbox_give(struct server *s, struct inbox_item *item)
{
    struct node *n = s->node;

    switch (item->kind) {
    case INBOX_MESSAGE:
        inbox_message(s, item);
        break;
    case INBOX_HELLO:
        node_hello(n, item->hello);
        node_link_up(n, item->hello->id, net_address(s->net, item->hello->id));
        mem_free(item->hello);
        break;
    case INBOX_LINK_DOWN:
        if (net_is_connected(s->net,
                             item->from)) { /* its queue was full, or it is connected again */
            node_messages_lost(n, item->from);
        } else {
            node_link_down(n, item->from);
        }
        break;
    case INBOX_REFUSED:
        node_refused(n, item->from, item->refusal);
        mem_free(item->refusal);
        break;
    case INBOX_UNREACHABLE:
        node_unreachable(n, item->from, item->refusal->code, item->refusal->why);
        mem_free(item->refusal);
        break;
    case INBOX_WEB:
        node_ask_progress(n, item->token, s->now + SERVER_PROGRESS_MS);
        break;
    }
}

void server_inbox_feed(struct server *s)
{
    for (uint32_t i = 0; i < s->inbox_count; i++) {
        inbox_give(s, &s->inbox[i]);
    }
    inbox_trim(s, s->inbox_count);
    s->inbox_count = 0;
    if (s->inbox_dropped) {
        log_warning("raftd", "too many messages from members at once: the rest were dropped",
                    LOG_U64("dropped", s->inbox_dropped));
        s->inbox_dropped = 0;
    }
}

void server_inbox_free(struct server *s)
{
    for (uint32_t i = 0; i < s->inbox_count; i++) {
        struct inbox_item *item = &s->inbox[i];
        if (item->kind == INBOX_MESSAGE) {
            peer_msg_done(&item->message);
        } else if (item->kind == INBOX_HELLO) {
            mem_free(item->hello);
        } else if (item->kind == INBOX_REFUSED || item->kind == INBOX_UNREACHABLE) {
            mem_free(item->refusal);
        }
    }
    mem_free(s->inbox);
}
