/* Hellos on both kinds of connections: what this node says, which hellos it accepts, and how it
 * refuses others. */
#include <inttypes.h>
#include <stdio.h>

#include "base/check.h"
#include "base/crc.h"
#include "base/err.h"
#include "base/log.h"
#include "core/wire/peer.h"
#include "net/internal.h"

/* ---- Our hello ---- */

/* Encodes a hello and returns its hash. The hello is copied, because peer_msg has no const
 * pointers. */
static uint64_t net_encode_hello(const struct peer_hello *hello, struct buf *out)
{
    struct peer_hello copy = *hello;
    struct peer_msg msg = {.type = PEER_HELLO, .hello = &copy};

    out->size = 0;
    peer_encode(&msg, out);
    uint64_t hash = hash64(0, out->data, out->size);
    return hash ? hash : 1;
}

static void net_store_hello_for_relation(struct net *n, enum node_relation relation,
                                         const struct peer_hello *hello)
{
    struct net_hello *h = &n->own_hellos[relation];

    h->hash = net_encode_hello(hello, &h->frame);
    rd_assert(h->frame.size <= FRAME_HELLO_MAX);
}

void net_store_hello(struct net *n, const struct peer_hello *hello)
{
    struct peer_hello less = *hello;

    n->id = hello->id;
    n->process_nonce = hello->process;
    n->has_empty_log = hello->empty;
    n->has_tls_fault = hello->tls.fault != PEER_TLS_VALID;
    net_store_hello_for_relation(n, NODE_MEMBER, hello);
    less.cluster = (struct uuid){{0}};
    less.session = less.membership_index = 0;
    less.bindings_count = less.moved_count = 0;
    net_store_hello_for_relation(n, NODE_FAMILIAR, &less);
    less.cluster_name[0] = 0;
    less.founder_list[0] = 0;
    less.tls = (struct peer_tls){0};
    less.users = 0;
    less.uri[0] = 0; /* it may contain a password */
    net_store_hello_for_relation(n, NODE_STRANGER, &less);
}

void net_refresh_hello(struct net *n)
{
    struct peer_hello hello;

    n->ops.get_own_hello(n->ops.arg, &hello);
    net_store_hello(n, &hello);
}

bool net_queue_hello(struct net *n, struct conn *c, enum node_relation relation)
{
    return queue_put_frame(&c->send_queue, &n->own_hellos[relation].frame,
                           n->config.queue_bytes_max);
}

/* ---- The peer's hello ---- */

enum hello_novelty net_track_hello(struct net *n, struct hello_tracker *s,
                                   const struct peer_hello *hello)
{
    mono_ms now = mono_now_ms();
    uint64_t was = s->last_hello_hash;

    if (now - s->window_start >= 1000) {
        s->window_start = now;
        s->hellos_in_window = 0;
    }
    if (++s->hellos_in_window > NET_HELLOS_MAX) {
        return HELLO_TOO_FREQUENT;
    }
    s->last_hello_hash = net_encode_hello(hello, &n->scratch);
    return s->last_hello_hash == was ? HELLO_IS_REPEATED : HELLO_IS_NEW;
}

bool net_is_own_hello(const struct net *n, const struct peer_hello *hello)
{
    return hello->id == n->id && hello->process != 0 && hello->process == n->process_nonce;
}

int net_check_hello(const struct net *n, const struct peer_hello *hello,
                    struct peer_refusal *refusal)
{
    *refusal = (struct peer_refusal){.code = 0};
    refusal->code = n->ops.check_hello(n->ops.arg, hello, refusal);
    return refusal->code;
}

int net_check_certificate(const struct conn *c, raft_id id, struct peer_refusal *refusal)
{
    char why[TLS_WHY_SIZE];

    *refusal = (struct peer_refusal){.code = 0};
    if (c->tls) {
        refusal->code = tls_peer_check(c->tls, id, why, sizeof why);
    }
    if (refusal->code) {
        (void)snprintf(refusal->why, sizeof refusal->why, "node %" PRIu32 " %s", id, why);
    }
    return refusal->code;
}

void net_log_peer_warning(struct net *n, const char *message, raft_id id, const struct conn *c,
                          int code, const char *why)
{
    uint32_t suppressed;

    if (log_limit_allows(&n->log_limit, log_limit_key_why(id, c->host, code, why), mono_now_ms(),
                         &suppressed)) {
        log_warning("net", message, LOG_U64("peer", id), LOG_STR("address", c->peer_address),
                    LOG_STR("code", err_name(code)), LOG_STR("why", why),
                    LOG_U64("suppressed", suppressed));
    }
}

void net_refuse_hello(struct net *n, struct conn *c, const struct peer_hello *hello,
                      const struct peer_refusal *refusal)
{
    struct peer_refusal sent = *refusal;
    struct peer_msg msg = {.type = PEER_REFUSAL, .refusal = &sent};

    /* A stranger must not learn the cluster id here, whatever the node has put into the refusal. */
    if (!uuid_is_set(&sent.cluster) || !uuid_equal(&sent.cluster, &hello->cluster)) {
        sent.cluster = (struct uuid){{0}};
        sent.removal_index = 0;
    }
    /* only raftctl join gets this code, and for it this is a success */
    if (sent.code == -RD_ENOT_READY) {
        log_debug("net", "an invitation is open", LOG_U64("peer", hello->id),
                  LOG_STR("address", c->peer_address));
    } else {
        n->stats.refused_hellos++;
        net_log_peer_warning(n, "hello refused", hello->id, c, sent.code, sent.why);
    }
    (void)queue_put(&c->send_queue, &msg, n->config.queue_bytes_max);
    conn_drain(c);
}
