/* Links: the connections that this node dials, one for each target. */
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "net/internal.h"

static void link_set_state(struct link *l, enum link_state state)
{
    l->state = state;
    l->state_since = mono_now_ms();
}

static void link_set_timer(struct link *l, uint32_t ms)
{
    (void)event_add(&l->timer, MONO_TIMEVAL(ms));
}

static void link_cancel_lookup(struct link *l)
{
    if (l->dns_request) {
        resolver_cancel(l->dns_request);
        l->dns_request = NULL;
    }
}

/* Closes the link's dial or connection. A probe or a trial also cancels its name lookup. */
static void link_disconnect(struct link *l)
{
    (void)event_del(&l->timer);
    if (!l->id) {
        link_cancel_lookup(l);
    }
    dial_stop(&l->dial);
    if (l->conn) {
        conn_close(l->conn);
        l->conn = NULL;
    }
    if (l->state == LINK_UP) {
        l->net->stats.outbound--;
    }
    mem_free(l->peer_hello);
    l->peer_hello = NULL;
}

void link_report_down(struct link *l)
{
    l->must_report_down = true;
    event_active(&l->net->report_event, EV_TIMEOUT, 0);
}

void link_report_gone(struct link *l)
{
    l->must_report_gone = true;
    event_active(&l->net->report_event, EV_TIMEOUT, 0);
}

/* Schedules a call of net_ops.failed() with this code and sentence. */
static void link_report_failed(struct link *l, int code, const char *sentence)
{
    l->must_report_failure = true;
    l->failed_code = code;
    l->failed_signs = l->dial.failure_signs;
    l->failed_signs.is_resolving = l->dns_request != NULL;
    (void)snprintf(l->failure_text, sizeof l->failure_text, "%s", sentence);
    event_active(&l->net->report_event, EV_TIMEOUT, 0);
}

__attribute__((format(printf, 2, 3))) static void link_set_why(struct link *l, const char *format,
                                                               ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(l->why, sizeof l->why, format, args);
    va_end(args);
}

/* Returns the id of the node that a link or a trial dials, or 0 for a probe. */
static raft_id link_peer_id(const struct link *l)
{
    return l->trial.kind ? l->trial.id : l->id;
}

/* Logs a link's failure, at most once a minute for each peer and reason. A trial is limited by its
 * address, so that the link's own line does not hide it. */
static void link_log_failure(struct link *l, const char *message, int code)
{
    const raft_id id = link_peer_id(l);
    uint32_t suppressed;

    if (id &&
        log_limit_allows(&l->net->log_limit, log_limit_key_why(l->id, l->address, code, l->why),
                         mono_now_ms(), &suppressed)) {
        log_notice("net", l->trial.kind ? "a link works, but could not be made again" : message,
                   LOG_U64("peer", id), LOG_STR("address", l->address), LOG_STR("why", l->why),
                   LOG_U64("suppressed", suppressed));
        l->logged_down = true;
    }
}

/* Schedules the next attempt, with 20% jitter so that nodes do not dial at the same time. */
static void link_back_off(struct link *l)
{
    struct net *n = l->net;
    uint32_t fifth = l->backoff_ms / 5;

    link_set_timer(
        l, (uint32_t)prng_range(&n->prng, l->backoff_ms - fifth, l->backoff_ms + fifth + 1));
    l->backoff_ms =
        l->backoff_ms > n->config.backoff_max_ms / 2 ? n->config.backoff_max_ms : l->backoff_ms * 2;
}

/* Handles the end of an attempt or a link, with the reason in l->why. A link that has worked for a
 * while is redialled at once, because that shows whether the peer is gone. */
static void link_lost(struct link *l, int code)
{
    bool was_up = l->state == LINK_UP;
    bool has_worked = was_up && !l->refused && mono_now_ms() - l->state_since >= NET_BACKOFF_MIN_MS;

    link_disconnect(l);
    link_set_state(l, LINK_WAITING);
    l->has_failed = true;
    link_log_failure(l, was_up ? "link down" : "no link", code);
    if (was_up) {
        link_report_down(l);
    } else {
        link_report_failed(l, -RD_EUNREACHABLE, l->why);
        l->unreachable = !l->refused;
        link_report_gone(l);
    }
    l->is_fast_redial = has_worked;
    if (has_worked) {
        link_set_timer(l, 0);
    } else if (!l->trial.kind) {
        link_back_off(l);
    }
}

/* Returns true if a failure concerns only one of several addresses, or a remembered one. */
static bool link_may_try_others(const struct link *l)
{
    return l->state != LINK_UP && (l->dial.count > 1 || l->dial.uses_cached_address);
}

static void link_try_next_address(struct link *l, int code, const char *sentence)
{
    if (l->conn) {
        conn_close(l->conn);
        l->conn = NULL;
    }
    link_set_state(l, LINK_CONNECTING);
    dial_reject_and_try_next(&l->dial, code, sentence);
}

/* Handles a connection that has ended without a refusal. l->why has the reason. */
static void link_retry_or_fail(struct link *l, int code)
{
    if (link_may_try_others(l)) {
        link_try_next_address(l, code, l->why);
    } else {
        link_lost(l, code);
    }
}

/* Ends the link or attempt after a refusal. l->why is for `status`, and `sentence` is for
 * net_ops.failed(). */
static void link_end_refused(struct link *l, const struct link_rejection *v, const char *sentence)
{
    bool was_up = l->state == LINK_UP;

    l->refused = true;
    link_lost(l, v->refusal.code);
    if (!was_up) {
        link_report_failed(l, v->refusal.code, sentence);
    }
    if (v->is_by_peer && l->id) {
        l->net->ops.on_refused_by_peer(l->net->ops.arg, l->id, &v->refusal);
    }
}

/* Handles a refusal: ends the attempt, or tries the next address if a wrong node may have answered.
 * Such a refusal says nothing about a member known to be at another address. */
static void link_handle_refused(struct link *l, const struct link_rejection *v,
                                const char *sentence)
{
    const int code = v->refusal.code;

    if (!link_may_try_others(l) || (code != -RD_EINVALID && code != -RD_EWRONG_CLUSTER)) {
        link_end_refused(l, v, sentence);
        return;
    }
    l->dial.reached_other_node |= l->dial.uses_cached_address;
    if (!l->rejection.refusal.code && !dial_may_be_wrong_host(&l->dial)) {
        l->rejection = *v;
    }
    link_try_next_address(l, code, sentence);
}

static void link_refuse(struct link *l, const struct peer_hello *hello,
                        const struct peer_refusal *refusal)
{
    struct conn *c = l->conn;
    char sentence[NET_WHY_SIZE];

    l->conn = NULL;
    link_set_why(l, "refused: %s: %s", err_name(refusal->code), refusal->why);
    (void)snprintf(sentence, sizeof sentence, "%s is refused: %s", c->peer_address, refusal->why);
    net_refuse_hello(l->net, c, hello, refusal);
    link_handle_refused(l, &(struct link_rejection){.refusal = *refusal},
                        hello->id == link_peer_id(l) ? sentence : refusal->why);
}

static void link_refused_by_peer(struct link *l, const struct peer_refusal *refusal)
{
    char sentence[NET_WHY_SIZE];

    link_set_why(l, "refused by %s (%s): %s", l->conn->peer_address, err_name(refusal->code),
                 refusal->why);
    (void)snprintf(sentence, sizeof sentence, "refused by %s: %s", l->conn->peer_address,
                   refusal->why);
    l->dial.failure_signs.peer_lost_its_data |= refusal->sender_lost_its_data;
    link_handle_refused(l, &(struct link_rejection){*refusal, true}, sentence);
}

/* Handles a dial that has reached this node itself. A name may include an address that each host
 * has, such as that of Docker's bridge. */
static void link_reached_itself(struct link *l)
{
    link_set_why(l, "%s is this node itself", l->conn->peer_address);
    if (link_may_try_others(l)) {
        link_try_next_address(l, -RD_EINVALID, l->why);
    } else {
        link_end_refused(l, &(struct link_rejection){.refusal.code = -RD_EINVALID}, l->why);
    }
}

bool link_recheck_peer(struct link *l)
{
    struct peer_refusal refusal;

    if (l->state != LINK_UP || net_check_hello(l->net, l->peer_hello, &refusal) == 0) {
        return true;
    }
    link_refuse(l, l->peer_hello, &refusal);
    return false;
}

static void link_log_silent_address(struct link *l)
{
    const char *silent = l->dial.silent_address;
    uint32_t suppressed;

    if (silent[0] && strcmp(silent, l->conn->peer_address) != 0 &&
        log_limit_allows(&l->net->log_limit, log_limit_key(0, silent, -ETIMEDOUT), mono_now_ms(),
                         &suppressed)) {
        log_warning("net", "an address of a member does not answer, so another one is used",
                    LOG_U64("peer", l->id), LOG_STR("name", l->name.host),
                    LOG_STR("silent", silent), LOG_STR("used", l->conn->peer_address),
                    LOG_STR("do", "open the firewall for it, or take it out of the name"));
    }
}

/* Schedules another lookup for a link that is up although its name does not resolve, because the
 * link has to end if the name gets another address. */
static void link_schedule_lookup(struct link *l)
{
    if (l->state == LINK_UP && l->dns_answer.why && !l->dns_request) {
        link_set_timer(l, NET_RECHECK_MS);
    }
}

static void link_set_established(struct link *l, const struct peer_hello *hello)
{
    dial_record_good_address(&l->dial);
    recall_save_good_address(l);
    link_log_silent_address(l);
    link_set_state(l, LINK_UP);
    (void)event_del(&l->timer);
    link_schedule_lookup(l);
    l->is_fast_redial = false;
    l->net->stats.outbound++;
    l->backoff_ms = NET_BACKOFF_MIN_MS;
    l->tries = 0;
    l->why[0] = 0;
    conn_set_deadline(l->conn, 0, "");
    uint16_t protocol = peer_negotiate_protocol(hello);
    if (l->logged_down || protocol < PEER_PROTOCOL_MAX) {
        l->logged_down = false;
        log_info("net", "link up", LOG_U64("peer", l->id),
                 LOG_STR("address", l->conn->peer_address), LOG_STR("version", hello->version),
                 LOG_U64("protocol", protocol));
    }
    if (l->net->conns.allows_plain && !l->conn->tls) {
        log_notice("net", "link without TLS: the other node has none yet", LOG_U64("peer", l->id),
                   LOG_STR("address", l->conn->peer_address), LOG_STR("do", "set [tls] there"));
    }
}

static void probe_end(struct link *l, raft_id found)
{
    l->probed_id = found;
    link_disconnect(l);
    link_set_state(l, LINK_WAITING);
}

/* Handles a probe or trial that has reached node `id`. A probe ends unless that node is already
 * known and other addresses are left to try. */
static void probe_reached_node(struct link *l, raft_id id)
{
    const struct link *other = link_find(l->net, id);
    const bool is_new = id != l->net->id && !(other && other->state == LINK_UP);

    if (!link_may_try_others(l) || (l->trial.kind ? id == l->trial.id : is_new)) {
        probe_end(l, id);
    } else if (id == l->net->id) {
        link_reached_itself(l);
    } else {
        l->probed_known_id = l->trial.kind ? 0 : id;
        link_set_why(l, "%s answers as node %" PRIu32, l->conn->peer_address, id);
        link_try_next_address(l, -RD_EINVALID, l->why);
    }
}

/* Takes the node id for a probe from the peer's certificate, so that no hello is needed. */
static void probe_read_certificate(struct link *l)
{
    char why[TLS_WHY_SIZE];
    const raft_id id = tls_peer_id(l->conn->tls);
    const int code = tls_peer_check(l->conn->tls, id, why, sizeof why);

    if (code) {
        link_set_why(l, "%s %s", l->conn->peer_address, why);
        link_handle_refused(l, &(struct link_rejection){.refusal.code = code}, l->why);
    } else {
        probe_reached_node(l, id);
    }
}

static void link_handle_hello(struct link *l, const struct peer_hello *hello)
{
    struct net *n = l->net;
    struct peer_refusal refusal = {.code = -RD_EINVALID};

    if (!l->id) {
        probe_reached_node(l, hello->id);
        return;
    }
    if (net_is_own_hello(n, hello)) {
        link_reached_itself(l);
        return;
    }
    if (hello->id != l->id) {
        (void)snprintf(refusal.why, sizeof refusal.why,
                       "%s answers as node %" PRIu32 ", not as node %" PRIu32,
                       l->conn->peer_address, hello->id, l->id);
        link_refuse(l, hello, &refusal);
        return;
    }
    if (recall_is_peer_renamed(l, hello)) {
        link_set_why(l, "%s advertises %s now", l->conn->peer_address, hello->address);
        link_try_next_address(l, -RD_ENOT_FOUND, l->why);
        return;
    }
    enum hello_novelty news = net_track_hello(n, &l->hello_tracker, hello);
    if (news == HELLO_TOO_FREQUENT) {
        n->stats.bad_frames++;
        link_set_why(l, "%s says hello more than %d times within a second", l->conn->peer_address,
                     NET_HELLOS_MAX);
        link_lost(l, -RD_EPROTOCOL);
        return;
    }
    if (news == HELLO_IS_REPEATED) {
        return;
    }
    if (net_check_hello(n, hello, &refusal) ||
        duplicate_check_with_node(l, hello, true, &refusal)) {
        link_refuse(l, hello, &refusal);
        return;
    }
    if (!l->peer_hello) {
        l->peer_hello = mem_alloc(sizeof *l->peer_hello);
    }
    *l->peer_hello = *hello;
    if (l->state == LINK_HELLO) {
        link_set_established(l, hello);
    }
    n->ops.on_hello(n->ops.arg, hello);
    duplicate_resolve_conflict(l);
}

static void link_message(void *arg, struct peer_msg *msg)
{
    struct link *l = arg;

    if (msg->type == PEER_HELLO) {
        link_handle_hello(l, msg->hello);
    } else if (msg->type == PEER_REFUSAL) {
        link_refused_by_peer(l, msg->refusal);
    } else { /* a node sends messages only on connections that it dialled */
        l->net->stats.bad_frames++;
        link_set_why(l, "%s sends messages on a connection it did not dial", l->conn->peer_address);
        link_retry_or_fail(l, -RD_EPROTOCOL);
    }
    peer_msg_done(msg);
}

static void link_put_first_hello(struct link *l)
{
    struct net *n = l->net;
    struct peer_hello hello;
    const struct peer_msg msg = {.type = PEER_HELLO, .hello = &hello};

    n->ops.get_own_hello(n->ops.arg, &hello);
    if (!l->trial.kind) {
        net_store_hello(n, &hello);
        l->sent_hello_hash = n->own_hellos[NODE_MEMBER].hash;
    }
    hello.connection_test = l->trial.kind;
    hello.dialled = link_peer_id(l) ? link_peer_id(l) : hello.id;
    (void)queue_put(&l->conn->send_queue, &msg, n->config.queue_bytes_max);
}

static void link_verify_and_greet(struct link *l)
{
    const raft_id id = link_peer_id(l);
    struct peer_refusal refusal;

    if (!id && l->conn->tls) {
        probe_read_certificate(l);
        return;
    }
    if (link_may_try_others(l) && l->conn->tls && tls_peer_id(l->conn->tls) == l->net->id) {
        link_reached_itself(l);
        return;
    }
    /* A node gets no hello from us before its certificate has shown that it is the one we
     * dialled. */
    if (net_check_certificate(l->conn, id, &refusal)) {
        link_refuse(l, &(struct peer_hello){.id = id}, &refusal);
        return;
    }
    link_set_state(l, LINK_HELLO);
    l->hello_tracker = (struct hello_tracker){0};
    link_put_first_hello(l);
    conn_flush(l->conn);
}

void link_send_hello(struct link *l)
{
    uint64_t hash = l->net->own_hellos[NODE_MEMBER].hash;

    if (l->sent_hello_hash == hash) {
        return;
    }
    if (l->state == LINK_WAITING && l->refused) {
        l->backoff_ms = NET_BACKOFF_MIN_MS;
        link_dial(l);
        return;
    }
    if (l->state != LINK_HELLO && l->state != LINK_UP) {
        return; /* the next connection begins with it */
    }
    l->sent_hello_hash = hash;
    if (net_queue_hello(l->net, l->conn, NODE_MEMBER)) {
        conn_flush(l->conn);
    } else {
        link_set_why(l, "%s does not read any more", l->conn->peer_address);
        link_lost(l, -ETIMEDOUT);
    }
}

static void link_failed(void *arg, int code, const char *why)
{
    struct link *l = arg;
    const struct conn *c = l->conn;

    l->conn = NULL;         /* closed */
    if (code == -RD_ETLS) { /* the peer checks our certificate after our side of the handshake */
        link_set_why(l, "%s %s", c->peer_address, why);
    } else if (l->state == LINK_HELLO) {
        l->dial.failure_signs.accepted_but_silent |= code == -ETIMEDOUT;
        bool foreign = code == -RD_EPROTOCOL || code == -RD_ETOO_LARGE;
        link_set_why(l, "no hello from %s: %s", c->peer_address,
                     foreign ? "what it sends is not raftd's protocol" : why);
    } else {
        link_set_why(l, "%s: %s", why, c->peer_address);
    }
    link_retry_or_fail(l, code);
}

static void link_adopt_connection(void *arg, struct conn *c)
{
    static const struct conn_ops ops = {.message = link_message, .failed = link_failed};
    struct link *l = arg;

    c->ops = &ops;
    c->arg = l;
    l->conn = c;
    link_verify_and_greet(l);
}

static void link_dial_failed(void *arg, int code, const char *why)
{
    struct link *l = arg;

    if (l->dial.uses_cached_address) {
        link_set_why(l, "resolving %s: %s; at its last address: %s", l->name.host,
                     recall_dns_error_text(l), why);
    } else {
        link_set_why(l, "%s", why);
    }
    recall_handle_failed_dial(l);
    if (l->probed_known_id) {
        probe_end(l, l->probed_known_id);
    } else if (l->rejection.refusal.code) {
        link_end_refused(l, &l->rejection, l->why);
    } else {
        link_lost(l, code);
    }
}

static void link_connect(struct link *l)
{
    const struct conn_env *env = &l->net->conns;
    const struct dial_options options = {.tls = l->trial.kind ? l->trial.tls : env->tls,
                                         .allows_plain = l->trial.kind ? l->trial.allows_plain
                                                                       : env->allows_plain,
                                         .user_timeout_ms = l->net->config.user_timeout_ms,
                                         .answer_timeout_ms = NET_HELLO_MS,
                                         .is_redial_after_loss = l->is_fast_redial};

    l->rejection.refusal.code = 0;
    l->dial_sequence = ++l->net->dial_hello_counter;
    link_set_state(l, LINK_CONNECTING);
    if (l->is_fast_redial) {
        link_set_timer(l, NET_REDIAL_MS);
    }
    dial_start(&l->dial, &options);
}

/* Dials the addresses of the last answer, or the recalled one if that answer has none. */
static void link_dial_resolved(struct link *l)
{
    (void)event_del(&l->timer);
    if (dial_set_addresses(&l->dial, &l->dns_answer.list, recall_has_last_address(l))) {
        link_connect(l);
    } else {
        link_set_why(l, "resolving %s: %s", l->name.host, recall_dns_error_text(l));
        l->dial.failure_signs.is_unresolved = true;
        link_lost(l, -RD_ENOT_FOUND);
    }
}

static void link_begin_attempt(struct link *l)
{
    (void)event_del(&l->timer);
    l->tries++;
    l->dial.failure_signs = (struct peer_dial_failure){0};
    l->refused = l->unreachable = false;
    link_set_state(l, LINK_RESOLVING);
}

static bool link_awaits_connect(const struct link *l)
{
    return l->state == LINK_CONNECTING && !dial_is_handshaking(&l->dial);
}

/* Returns true if the newly resolved addresses make the link or its attempt obsolete. */
static bool link_has_stale_address(const struct link *l)
{
    const struct address_list *list = &l->dns_answer.list;

    if (l->state == LINK_UP) {
        return !address_list_has(list, &l->dial.connected_address->ip);
    }
    if (l->state == LINK_WAITING) {
        return dial_lacks_listed_address(&l->dial, list);
    }
    return l->state != LINK_RESOLVING &&
           (dial_has_unlisted_address(&l->dial, list) ||
            (link_awaits_connect(l) && dial_lacks_listed_address(&l->dial, list)));
}

/* Ends the link or its attempt, and begins another attempt. */
static void link_start_over(struct link *l)
{
    if (l->state == LINK_UP) {
        link_set_why(l, "%s resolves to other addresses than %s", l->name.host,
                     l->conn->peer_address);
        link_log_failure(l, "link down", -RD_ENOT_FOUND);
        link_report_down(l);
    }
    link_disconnect(l);
    link_begin_attempt(l);
}

/* Takes the answer of a lookup, which may come after the link has stopped waiting for it. */
static void link_resolved(void *arg, const struct resolver_answer *answer)
{
    struct link *l = arg;

    l->dns_request = NULL;
    l->dns_answer = *answer;
    if (answer->list.count) {
        recall_update_after_lookup(l);
        if (link_has_stale_address(l)) {
            link_start_over(l);
        }
    }
    if (l->state == LINK_RESOLVING) {
        link_dial_resolved(l);
    }
    link_schedule_lookup(l);
}

static void link_resolve(struct link *l)
{
    if (!l->dns_request) {
        l->dns_request = resolver_resolve(l->net->resolver, &l->name, link_resolved, l);
    }
}

/* Starts an attempt if the link is waiting. After a lost link, it dials the previous address
 * without waiting for a lookup, because that dial shows whether the peer is gone. */
void link_dial(struct link *l)
{
    if (l->state != LINK_WAITING || !l->name_valid) {
        return;
    }
    link_begin_attempt(l);
    link_resolve(l);
    if (l->dns_request) { /* NULL: it was answered, and the state has changed */
        link_set_timer(l, !recall_has_last_address(l) ? l->lookup_timeout_ms
                          : l->is_fast_redial         ? 0
                                                      : NET_RECALL_MS);
    }
}

/* Repeats an unacknowledged dial after a lost link. The kernel drops a segment that arrives while a
 * dying process closes its listener, and TCP would take up to a second to resend it. */
static void link_repeat_lost_dial(struct link *l)
{
    l->is_fast_redial = false;
    if (l->conn ? conn_awaits_tcp_ack(l->conn) : dial_awaits_tcp_ack(&l->dial)) {
        link_disconnect(l);
        link_connect(l);
    }
}

static void link_on_timer(evutil_socket_t fd, short what, void *arg)
{
    struct link *l = arg;

    (void)fd;
    (void)what;
    if (l->state == LINK_WAITING) {
        link_dial(l);
    } else if (l->state == LINK_RESOLVING) {
        link_dial_resolved(l);
    } else if (l->state == LINK_UP) {
        link_resolve(l);
    } else {
        link_repeat_lost_dial(l);
    }
}

void link_redial_with_new_tls(struct link *l)
{
    struct conn *c = l->conn;

    l->conn = NULL;
    conn_drain(c);
    link_disconnect(l);
    link_set_state(l, LINK_WAITING);
    l->tls_redial_at = mono_now_ms();
    link_set_why(l, "dialling %s again, with the new certificates", l->address);
    link_report_down(l);
    link_dial(l);
}

void link_restart(struct link *l)
{
    link_disconnect(l);
    link_set_state(l, LINK_WAITING);
    link_dial(l);
}

void link_redial_for_live_peer(struct link *l, uint64_t incarnation)
{
    bool stale_link = l->state == LINK_UP && incarnation > l->peer_hello->incarnation;
    bool is_silent = link_awaits_connect(l);
    bool is_old = mono_now_ms() - l->state_since >= NET_STALE_CONNECT_MS;
    bool stale_dial = is_silent && (is_old || l->dial.first_error);
    bool is_dialling = l->state == LINK_CONNECTING || l->state == LINK_HELLO;

    /* The peer may be at an address that has failed. Only once, or two nodes that dial each other
     * at the same time could restart each other's attempts for ever. */
    if (is_dialling && l->dial.first_error && incarnation != l->redialled_incarnation) {
        l->redialled_incarnation = incarnation;
        stale_dial = true;
    }
    if (stale_link) {
        link_set_why(l, "node %" PRIu32 " has restarted", l->id);
        link_lost(l, -ECONNRESET);
    }
    if (stale_dial) { /* it began when the peer was down */
        link_restart(l);
    } else {
        link_dial(l);
    }
}

struct link *link_new(struct net *n, const struct node_link_target *target)
{
    static const struct dial_ops ops = {link_adopt_connection, link_dial_failed};
    struct link *l = mem_zalloc(sizeof *l);

    dial_init(&l->dial, &n->conns, &ops, l);
    l->net = n;
    l->id = target->id;
    memcpy(l->address, target->address, sizeof l->address);
    l->name_valid = units_parse_host_port(l->address, &l->name) == 0;
    l->backoff_ms = NET_BACKOFF_MIN_MS;
    l->lookup_timeout_ms = NET_RESOLVE_MS;
    l->logged_down = true; /* so that "link up" is logged */
    link_set_state(l, LINK_WAITING);
    rd_assert(!event_assign(&l->timer, n->base, -1, 0, link_on_timer, l));
    if (l->name_valid) {
        l->dial.last_good_ip =
            address_book_get(l->id ? n->config.address_book : NULL, &l->name).items[0];
        link_set_why(l, "connecting to %s", l->address);
    } else {
        link_set_why(l, "the address \"%s\" is not HOST:PORT", l->address);
        link_log_failure(l, "no link", -RD_EINVALID);
        link_report_failed(l, -RD_EINVALID, l->why);
    }
    if (l->id) {
        TAILQ_INSERT_TAIL(&n->links, l, entry);
    }
    return l;
}

static void link_destroy(struct link *l)
{
    link_cancel_lookup(l);
    link_disconnect(l);
    tls_context_unref(l->trial.tls);
    l->state = LINK_WAITING;
    if (l->id) {
        TAILQ_REMOVE(&l->net->links, l, entry);
    }
    SLIST_INSERT_HEAD(&l->net->dead_links, l, dead_list_entry);
}

void link_end_trial(struct link **trial)
{
    if (*trial) {
        link_destroy(*trial);
        *trial = NULL;
    }
}

void link_close(struct link *l)
{
    link_end_trial(&l->ask_trial);
    link_end_trial(&l->answer_trial);
    link_destroy(l);
}

struct link *link_new_temporary(struct net *n, const char *address)
{
    struct node_link_target target = {0};

    (void)snprintf(target.address, sizeof target.address, "%s", address);
    struct link *l = link_new(n, &target);
    l->opened_at = l->state_since;
    return l;
}

void link_start_trial(const struct link *l, struct link **trial, const struct trial_spec *spec)
{
    link_end_trial(trial);
    *trial = link_new_temporary(l->net, l->address);
    (*trial)->trial = *spec;
    (*trial)->trial.tls = spec->tls ? tls_context_ref(spec->tls) : NULL;
    (*trial)->dial.last_good_ip = l->dial.last_good_ip;
    link_dial(*trial);
}
