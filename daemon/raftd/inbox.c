/* Queues what has arrived from other nodes since the last turn. libevent's callbacks do not change
 * the node. They put its events into the inbox, in order of arrival, and the next turn passes them
 * on. */
#include <stdio.h>

#include "base/log.h"
#include "raftd/internal.h"

enum {
    INBOX_MAX = 65536,         /* more peer messages are dropped: Raft sends them again */
    INBOX_KEEP = 4096,         /* a larger inbox is freed after the burst */
    IMPOSSIBLE_LOG_MS = 60000, /* at most one log line of impossible messages in this time */
};

enum inbox_kind {
    INBOX_MESSAGE,
    INBOX_HELLO,
    INBOX_LINK_DOWN,
    INBOX_GONE,
    INBOX_REFUSED,
    INBOX_UNREACHABLE,
    INBOX_CALLED,
};

struct inbox_item {
    enum inbox_kind kind;
    raft_id from;
    struct peer_dial_failure dial_failure; /* UNREACHABLE */
    union {
        struct peer_msg message;      /* owned */
        struct peer_hello *hello;     /* owned */
        struct peer_refusal *refusal; /* owned; UNREACHABLE uses code and why */
        char *dialer_host;            /* owned */
    };
};

/* ---- The callbacks of the links, which only queue ---- */

/* Appends an item to the inbox and returns it. The caller fills in the payload. */
static struct inbox_item *inbox_push(struct server *s, enum inbox_kind kind, raft_id from)
{
    s->inbox = mem_grow(s->inbox, s->inbox_count, &s->inbox_capacity, sizeof *s->inbox);
    struct inbox_item *item = &s->inbox[s->inbox_count++];
    item->kind = kind;
    item->from = from;
    return item;
}

/* Returns the last queued item of this kind from this peer, or NULL. The pointer is valid until the
 * next inbox_push(). */
static struct inbox_item *inbox_find(struct server *s, enum inbox_kind kind, raft_id from)
{
    for (uint32_t i = s->inbox_count; i > 0; i--) {
        struct inbox_item *item = &s->inbox[i - 1];
        if (item->kind == kind && item->from == from) {
            return item;
        }
    }
    return NULL;
}

static void peer_refused_cb(void *arg, raft_id peer, const struct peer_refusal *refusal)
{
    struct server *s = arg;
    struct inbox_item *item = inbox_find(s, INBOX_REFUSED, peer);

    if (item) {
        *item->refusal = *refusal;
        return;
    }
    if (s->inbox_count >= INBOX_MAX) {
        s->inbox_dropped++;
        return;
    }
    inbox_push(s, INBOX_REFUSED, peer)->refusal = mem_dup(refusal, sizeof *refusal);
}

static int peer_check_hello_cb(void *arg, const struct peer_hello *hello,
                               struct peer_refusal *refusal)
{
    struct server *s = arg;
    int code = node_hello_check(s->node, hello, refusal);

    if (code && !node_hello_is_join_query(hello)) {
        /* An incompatible peer refuses this node, too, but its refusal may not arrive. So this
         * node's own refusal is shown to its operator. If the peer was removed, that does not
         * concern this node. */
        struct peer_refusal ours = *refusal;
        ours.cluster = (struct uuid){{0}};
        ours.removal_index = 0;
        peer_refused_cb(s, hello->id, &ours);
    }
    return code;
}

static int peer_check_data_copy_cb(void *arg, const struct peer_hello *hello, const char *reached,
                                   struct peer_refusal *refusal)
{
    const struct server *s = arg;

    return node_check_copied_store(s->node, hello, reached, refusal);
}

/* Queues a failure to connect to a peer. It replaces an earlier failure of that peer in the same
 * turn. */
static void peer_dial_failed_cb(void *arg, raft_id peer, int code, const char *why,
                                struct peer_dial_failure signs)
{
    struct inbox_item *item = inbox_find(arg, INBOX_UNREACHABLE, peer);

    if (!item) {
        item = inbox_push(arg, INBOX_UNREACHABLE, peer);
        item->refusal = mem_zalloc(sizeof *item->refusal);
    }
    item->dial_failure = signs;
    item->refusal->code = code;
    (void)snprintf(item->refusal->why, sizeof item->refusal->why, "%s", why);
}

static void get_own_hello_cb(void *arg, struct peer_hello *out)
{
    const struct server *s = arg;

    node_hello_get(s->node, out);
}

static enum node_relation peer_relation_cb(void *arg, const struct peer_hello *hello)
{
    const struct server *s = arg;

    return node_hello_relation(s->node, hello);
}

/* Queues a peer's hello. As with refusals, only the last one of each peer in a turn counts. */
static void peer_hello_received_cb(void *arg, const struct peer_hello *hello)
{
    struct inbox_item *item = inbox_find(arg, INBOX_HELLO, hello->id);

    if (item) {
        /* A peer says hello on its own connection and on ours, and one of the two may lack the
         * cluster id. Keep the one that has it, as node_on_hello() does. */
        bool same = item->hello->process == hello->process &&
                    item->hello->incarnation == hello->incarnation;
        if (!same || uuid_is_set(&hello->cluster) || !uuid_is_set(&item->hello->cluster)) {
            *item->hello = *hello;
        }
        return;
    }
    inbox_push(arg, INBOX_HELLO, hello->id)->hello = mem_dup(hello, sizeof *hello);
}

static void peer_message_cb(void *arg, raft_id from, struct peer_msg *msg)
{
    struct server *s = arg;

    if (s->inbox_count >= INBOX_MAX) {
        s->inbox_dropped++;
        peer_msg_done(msg);
        return;
    }
    inbox_push(s, INBOX_MESSAGE, from)->message = *msg;
}

static void peer_link_down_cb(void *arg, raft_id peer)
{
    if (!inbox_find(arg, INBOX_LINK_DOWN, peer)) {
        (void)inbox_push(arg, INBOX_LINK_DOWN, peer);
    }
}

/* Queues a hint that the peer is gone. It is not merged with an earlier hint, because a message
 * between the two cancels the earlier one. */
static void peer_gone_cb(void *arg, raft_id peer)
{
    struct server *s = arg;

    if (s->inbox_count < INBOX_MAX) {
        (void)inbox_push(s, INBOX_GONE, peer);
    }
}

static void dialed_by_stranger_cb(void *arg, const char *host, const struct uuid *cluster)
{
    struct server *s = arg;
    const struct uuid ours = calls_cluster(&s->calls);

    if (!(cluster && uuid_equal(cluster, &ours)) && !inbox_find(s, INBOX_CALLED, 0)) {
        inbox_push(s, INBOX_CALLED, 0)->dialer_host = mem_strdup(host);
    }
}

struct net_ops raftd_inbox_net_callbacks(struct server *s)
{
    return (struct net_ops){.arg = s,
                            .get_own_hello = get_own_hello_cb,
                            .check_hello = peer_check_hello_cb,
                            .check_copied_data = peer_check_data_copy_cb,
                            .get_peer_relation = peer_relation_cb,
                            .on_hello = peer_hello_received_cb,
                            .message = peer_message_cb,
                            .link_down = peer_link_down_cb,
                            .on_peer_gone = peer_gone_cb,
                            .on_refused_by_peer = peer_refused_cb,
                            .on_dialled_by_member = dialed_by_stranger_cb,
                            .admits_connection = server_peer_port_admits,
                            .on_dial_failed = peer_dial_failed_cb};
}

/* ---- The turn ---- */

/* Frees the inbox's array after a burst, when a turn has used less than a quarter of it. */
static void inbox_free_if_oversized(struct server *s, uint32_t used)
{
    if (s->inbox_capacity > INBOX_KEEP && used < s->inbox_capacity / 4) {
        mem_free(s->inbox);
        s->inbox = NULL;
        s->inbox_capacity = 0;
    }
}

static void inbox_deliver_message(struct server *s, struct inbox_item *item)
{
    uint64_t term = item->message.type == PEER_RAFT ? item->message.raft.term : 0;

    if (item->message.type == PEER_PROGRESS && item->message.progress->audit_records) {
        commands_audit_receive(s, item->from, item->message.progress->audit_records);
        peer_msg_done(&item->message);
        return;
    }
    if (node_on_message(s->node, item->from, &item->message) ||
        (s->invalid_term_logged_at && s->now < s->invalid_term_logged_at + IMPOSSIBLE_LOG_MS)) {
        return;
    }
    s->invalid_term_logged_at = s->now;
    log_error("raft",
              "messages ignored: a member sends impossible terms or indexes; stop it, and if its "
              "own data has them, reset it (raftctl reset); if all other members have them, reset "
              "and replace this node instead",
              LOG_U64("peer", item->from), LOG_U64("term", term));
}

static void inbox_deliver(struct server *s, struct inbox_item *item)
{
    struct node *n = s->node;

    switch (item->kind) {
    case INBOX_MESSAGE:
        inbox_deliver_message(s, item);
        break;
    case INBOX_HELLO:
        node_on_hello(n, item->hello);
        node_link_up(n, item->hello->id, net_link_address(s->net, item->hello->id));
        commands_audit_send(s, item->hello->id);
        mem_free(item->hello);
        break;
    case INBOX_LINK_DOWN:
        if (net_is_connected(s->net, item->from)) { /* its queue was full, or it reconnected */
            node_messages_lost(n, item->from);
            commands_audit_send(s, item->from);
        } else {
            node_link_down(n, item->from);
        }
        break;
    case INBOX_GONE:
        node_peer_gone(n, item->from);
        break;
    case INBOX_REFUSED:
        node_on_peer_refusal(n, item->from, item->refusal);
        mem_free(item->refusal);
        break;
    case INBOX_UNREACHABLE:
        if (item->dial_failure.accepted_but_silent) {
            node_on_dial_unanswered(n, item->from);
        }
        node_unreachable(n, item->from, item->refusal->code, item->refusal->why,
                         item->dial_failure);
        mem_free(item->refusal);
        break;
    case INBOX_CALLED:
        node_dialed_by_stranger(n, item->dialer_host);
        mem_free(item->dialer_host);
        break;
    }
}

void raftd_inbox_deliver_all(struct server *s)
{
    for (uint32_t i = 0; i < s->inbox_count; i++) {
        inbox_deliver(s, &s->inbox[i]);
    }
    inbox_free_if_oversized(s, s->inbox_count);
    s->inbox_count = 0;
    if (s->inbox_dropped) {
        log_warning("raftd", "too many messages from members at once: the rest were dropped",
                    LOG_U64("dropped", s->inbox_dropped));
        s->inbox_dropped = 0;
    }
}

void raftd_inbox_free(struct server *s)
{
    for (uint32_t i = 0; i < s->inbox_count; i++) {
        struct inbox_item *item = &s->inbox[i];
        if (item->kind == INBOX_MESSAGE) {
            peer_msg_done(&item->message);
        } else if (item->kind == INBOX_CALLED) {
            mem_free(item->dialer_host);
        } else if (item->kind == INBOX_HELLO) {
            mem_free(item->hello);
        } else if (item->kind == INBOX_REFUSED || item->kind == INBOX_UNREACHABLE) {
            mem_free(item->refusal);
        }
    }
    mem_free(s->inbox);
}
