/* Connections that other nodes have dialled. They are in one of two lists: `accepted_conns` has
 * members, and founding members while this node is in no cluster; `stranger_conns` has all
 * others. */
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "net/internal.h"

/* ---- Lists ---- */

static void inbound_add_to_list(struct inbound *in, bool inside)
{
    struct net *n = in->net;

    in->is_accepted = inside;
    if (inside) {
        TAILQ_INSERT_TAIL(&n->accepted_conns, in, entry);
        n->accepted_count++;
    } else {
        TAILQ_INSERT_TAIL(&n->stranger_conns, in, entry);
        n->strangers_count++;
    }
}

static void inbound_remove_from_list(struct inbound *in)
{
    struct net *n = in->net;

    if (in->is_accepted) {
        TAILQ_REMOVE(&n->accepted_conns, in, entry);
        n->accepted_count--;
    } else {
        TAILQ_REMOVE(&n->stranger_conns, in, entry);
        n->strangers_count--;
    }
}

/* Removes an inbound connection from its list and schedules it to be freed. Its socket must be
 * closed, or handed over for draining. */
static void inbound_schedule_free(struct inbound *in)
{
    in->conn = NULL;
    inbound_remove_from_list(in);
    SLIST_INSERT_HEAD(&in->net->dead_inbound, in, dead_list_entry);
}

void inbound_close(struct inbound *in)
{
    conn_close(in->conn);
    inbound_schedule_free(in);
}

void inbound_refuse(struct inbound *in, const struct peer_hello *hello,
                    const struct peer_refusal *refusal)
{
    struct conn *c = in->conn;

    inbound_schedule_free(in);
    net_refuse_hello(in->net, c, hello, refusal);
}

static void inbound_protocol_error(struct inbound *in, const char *why)
{
    in->net->stats.bad_frames++;
    net_log_peer_warning(in->net, "connection closed: peer breaks the protocol", in->id, in->conn,
                         -RD_EPROTOCOL, why);
    inbound_close(in);
}

struct inbound *inbound_find(const struct net *n, raft_id id)
{
    struct inbound *in;

    TAILQ_FOREACH (in, &n->accepted_conns, entry) {
        if (in->id == id) {
            return in;
        }
    }
    return NULL;
}

/* ---- Which list ---- */

/* Closes the oldest connection of a stranger if that list is full, because it is the least likely
 * still to be accepted. */
static void evict_stranger_if_full(struct net *n)
{
    if (n->strangers_count >= NET_STRANGERS_MAX) {
        struct inbound *oldest = TAILQ_FIRST(&n->stranger_conns);
        net_log_peer_warning(n, "connection closed: 64 unknown nodes are connected", 0,
                             oldest->conn, -RD_ETOO_LARGE, "a newer connection takes its place");
        inbound_close(oldest);
    }
}

/* If the list of accepted connections is full, closes one from a node that we do not dial. There is
 * such a node, because we dial fewer nodes than the list can hold. */
static void evict_non_member_if_full(struct net *n)
{
    struct inbound *in;

    if (n->accepted_count < NET_ACCEPTED_MAX) {
        return;
    }
    TAILQ_FOREACH (in, &n->accepted_conns, entry) {
        if (!link_find(n, in->id)) {
            net_log_peer_warning(
                n, "connection closed: 64 nodes are connected, and this one is not a member",
                in->id, in->conn, -RD_ETOO_LARGE, "a newer connection takes its place");
            inbound_close(in);
            return;
        }
    }
}

static bool inbound_should_be_accepted(const struct inbound *in, const struct inbound *older)
{
    if (in->relation == NODE_FAMILIAR) { /* cannot be proven while this node is in no cluster */
        return in->net->has_empty_log && (!older || older == in || older->relation != NODE_MEMBER);
    }
    return in->relation == NODE_MEMBER;
}

static void inbound_move_to_accepted(struct inbound *in, struct inbound *older)
{
    if (older) {
        log_debug("net", "newer connection replaces the older", LOG_U64("peer", in->id),
                  LOG_STR("address", in->conn->peer_address));
        inbound_close(older);
    }
    evict_non_member_if_full(in->net);
    inbound_remove_from_list(in);
    inbound_add_to_list(in, true);
    conn_set_deadline(in->conn, 0, "");
}

/* Puts the connection into the right list, by its hello and by what this node knows now. */
static void inbound_classify(struct inbound *in)
{
    struct net *n = in->net;
    struct inbound *older = inbound_find(n, in->id);

    in->relation = n->ops.get_peer_relation(n->ops.arg, in->peer_hello);
    bool inside = inbound_should_be_accepted(in, older);
    if (inside && !in->is_accepted) {
        inbound_move_to_accepted(in, older);
    } else if (!inside && in->is_accepted) {
        evict_stranger_if_full(n);
        inbound_remove_from_list(in);
        inbound_add_to_list(in, false);
        conn_set_deadline(in->conn, NET_STRANGER_MS, "not a member");
    }
    if (in->relation == NODE_MEMBER) {
        conn_allow_large_frames(in->conn);
    } else {
        conn_limit_to_hello_size(in->conn);
    }
}

/* Sends our hello if it has changed since the last one on this connection. Returns false if the
 * connection has ended. */
static bool inbound_send_changed_hello(struct inbound *in)
{
    struct net *n = in->net;
    uint64_t hash = n->own_hellos[in->relation].hash;

    if (in->sent_hello_hash == hash) {
        return true;
    }
    in->sent_hello_hash = hash;
    if (!net_queue_hello(n, in->conn, in->relation)) { /* the peer does not read */
        inbound_close(in);
        return false;
    }
    conn_flush(in->conn);
    return in->conn != NULL;
}

static void inbound_report_hello(struct inbound *in)
{
    struct net *n = in->net;
    struct link *l = link_find(n, in->id);

    if (in->is_accepted) {
        n->ops.on_hello(n->ops.arg, in->peer_hello);
    }
    if (l && in->is_accepted) {
        link_redial_for_live_peer(l, in->peer_hello->incarnation);
    } else if (l) {
        link_dial(l); /* our hello may show it that it belongs to this cluster */
    }
}

static int inbound_check_hello(const struct inbound *in, const struct peer_hello *hello,
                               struct peer_refusal *refusal)
{
    const struct net *n = in->net;
    int code = net_check_certificate(in->conn, hello->id, refusal);

    code = code ? code : net_check_hello(n, hello, refusal);
    return code ? code : duplicate_check(link_find(n, hello->id), in->conn, hello, refusal);
}

void inbound_recheck_peer(struct inbound *in)
{
    bool was_inside = in->is_accepted;
    struct peer_refusal refusal;

    if (!in->id) {
        return;
    }
    if (inbound_check_hello(in, in->peer_hello, &refusal)) {
        inbound_refuse(in, in->peer_hello, &refusal);
        return;
    }
    inbound_classify(in);
    if (inbound_send_changed_hello(in) && in->is_accepted && !was_inside) {
        inbound_report_hello(in);
    }
}

/* ---- Messages ---- */

/* Records an acceptable hello and answers with our own, which shows the dialling node that it was
 * accepted. */
static void inbound_accept_hello(struct inbound *in, const struct peer_hello *hello)
{
    bool was_member = in->relation == NODE_MEMBER;

    if (in->id == 0) {
        in->id = hello->id;
        in->first_hello_sequence = ++in->net->dial_hello_counter;
        in->peer_hello = mem_alloc(sizeof *in->peer_hello);
        conn_set_deadline(in->conn, NET_STRANGER_MS, "not a member");
    }
    *in->peer_hello = *hello;
    inbound_classify(in);
    if (in->relation == NODE_MEMBER && !was_member) {
        /* Our hello has to be up to date, because it is the first one for this node. */
        net_refresh_hello(in->net);
    }
    if (inbound_send_changed_hello(in)) {
        inbound_report_hello(in);
    }
}

/* Returns true if the hello was meant for another node, and its sender already has a connection to
 * this one. Without such a connection the hello counts, because it shows where the sender is after
 * members have swapped their addresses. */
static bool inbound_is_misdirected(const struct inbound *in, const struct peer_hello *hello)
{
    const struct inbound *older = inbound_find(in->net, hello->id);

    return hello->dialled && hello->dialled != in->net->id && older && older != in;
}

/* Handles a trial connection from the peer of `l`: dials back if the peer asks, or records that our
 * own trial was answered. */
static void handle_trial(struct link *l, enum peer_connection_test kind)
{
    const struct conn_env *env = &l->net->conns;

    if (kind == PEER_TRIAL_ASK) {
        link_start_trial(
            l, &l->answer_trial,
            &(struct trial_spec){PEER_TRIAL_ANSWER, l->id, env->tls, env->allows_plain});
    } else if (l->ask_trial) {
        l->ask_trial->was_dialled_back = true;
    }
}

/* Answers a hello and ends the connection, without reporting it to the node. The member's regular
 * connection stays open. */
static void inbound_answer_and_close(struct inbound *in, const struct peer_hello *hello)
{
    struct net *n = in->net;
    struct conn *c = in->conn;
    struct link *l = link_find(n, hello->id);
    const enum node_relation relation = n->ops.get_peer_relation(n->ops.arg, hello);

    inbound_schedule_free(in);
    (void)net_queue_hello(n, c, relation);
    conn_drain(c);
    if (l && relation == NODE_MEMBER && hello->connection_test &&
        !inbound_is_misdirected(in, hello)) {
        handle_trial(l, hello->connection_test);
    }
}

static void inbound_report_dialling_host(const struct inbound *in, const struct uuid *cluster)
{
    const struct net_ops *ops = &in->net->ops;

    if (ops->on_dialled_by_member) {
        ops->on_dialled_by_member(ops->arg, in->conn->host, cluster);
    }
}

static void inbound_handle_hello(struct inbound *in, const struct peer_hello *hello)
{
    struct peer_refusal refusal;

    if (in->id && hello->id != in->id) {
        inbound_protocol_error(in, "its id is not that of its first hello");
        return;
    }
    if (!in->id && uuid_is_set(&hello->cluster) && !hello->empty) {
        inbound_report_dialling_host(in, &hello->cluster);
    }
    const enum hello_novelty news = net_track_hello(in->net, &in->hello_tracker, hello);
    const bool is_own = net_is_own_hello(in->net, hello);
    if (news == HELLO_TOO_FREQUENT) {
        inbound_protocol_error(in, "more than 100 hellos within a second");
    } else if (news == HELLO_IS_NEW && !is_own && inbound_check_hello(in, hello, &refusal)) {
        inbound_refuse(in, hello, &refusal);
    } else if (is_own || hello->connection_test || inbound_is_misdirected(in, hello)) {
        inbound_answer_and_close(in, hello);
    } else if (news == HELLO_IS_NEW) {
        inbound_accept_hello(in, hello);
    }
}

/* Passes a member's message to the node. Returns true if it did, and the node then owns the
 * message. */
static bool inbound_deliver(struct inbound *in, struct peer_msg *msg)
{
    struct net *n = in->net;

    if (!in->id) {
        inbound_protocol_error(in, "a message before the hello");
        return false;
    }
    if (msg->type == PEER_RAFT && msg->raft.from != in->id) {
        inbound_protocol_error(in, "a message in the name of another node");
        return false;
    }
    if (in->relation != NODE_MEMBER) {
        /* No error: the hello that names our cluster may be on its way, or our own new
         * membership. */
        log_debug("net", "message of another cluster dropped", LOG_U64("peer", in->id),
                  LOG_STR("address", in->conn->peer_address));
        return false;
    }
    msg->sender_process = in->peer_hello->process;
    n->ops.message(n->ops.arg, in->id, msg);
    return true;
}

static void inbound_message(void *arg, struct peer_msg *msg)
{
    struct inbound *in = arg;

    if (msg->type == PEER_HELLO) {
        inbound_handle_hello(in, msg->hello);
    } else if (msg->type == PEER_REFUSAL) {
        net_log_peer_warning(in->net, "hello refused by the peer", in->id, in->conn,
                             msg->refusal->code, msg->refusal->why);
        if (in->is_accepted ||
            (in->id && in->net->has_empty_log)) { /* a refusal by a stranger means nothing */
            in->net->ops.on_refused_by_peer(in->net->ops.arg, in->id, msg->refusal);
        }
        inbound_close(in);
    } else if (inbound_deliver(in, msg)) {
        return; /* the callee owns the message */
    }
    peer_msg_done(msg);
}

static void inbound_failed(void *arg, int code, const char *why)
{
    struct inbound *in = arg;

    if (code == -RD_EPROTOCOL || code == -RD_ETOO_LARGE) {
        net_log_peer_warning(in->net, "connection closed: peer breaks the protocol", in->id,
                             in->conn, code, why);
    } else if (code == -RD_ETLS) {
        net_log_peer_warning(in->net, "inbound connection refused", in->id, in->conn, code, why);
    } else if (code == -ETIMEDOUT && !in->id) {
        net_log_peer_warning(in->net, "connection closed: no hello within 3 s", 0, in->conn, code,
                             why);
    } else {
        log_debug("net", "inbound connection ended", LOG_U64("peer", in->id),
                  LOG_STR("address", in->conn->peer_address), LOG_STR("why", why));
    }
    if (in->conn->has_tls_mismatch) {
        inbound_report_dialling_host(in, NULL);
    }
    struct link *l = in->is_accepted ? link_find(in->net, in->id) : NULL;
    if (l) { /* its dial may have failed first */
        link_report_gone(l);
    }
    inbound_schedule_free(in);
}

static const struct conn_ops inbound_ops = {.message = inbound_message, .failed = inbound_failed};

void inbound_new(struct net *n, int fd, const struct sockaddr *from)
{
    evict_stranger_if_full(n);
    struct inbound *in = mem_zalloc(sizeof *in);
    in->net = n;
    in->conn = conn_new_accepted(&n->conns, fd, from, &inbound_ops, in);
    inbound_add_to_list(in, false);
    conn_set_deadline(in->conn, NET_HELLO_MS, "hello timed out");
}
