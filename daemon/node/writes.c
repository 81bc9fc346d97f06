/* Clients' writes (thesis 6.3).
 *
 * The node that a client talks to is responsible for the write. It sends the write to each new
 * leader until it is answered. Each write has a request id in its entry, so it is applied only
 * once. The answer is the leader's reply, or the result when this node applies the entry,
 * whichever comes first. */
#include <inttypes.h>
#include <stdio.h>

#include "base/units.h"
#include "node/internal.h"

enum { DELETE_BYTES = 1024 }; /* more than any delete of one key */

void writes_init(struct node *n)
{
    n->writes.next_seq = 1;
    n->writes.floor = 1;
    n->writes.alarm = UINT64_MAX;
}

void writes_free(struct node *n)
{
    for (uint32_t i = 0; n->writes.slots && i < STATE_WINDOW_MAX; i++) {
        blob_unref(n->writes.slots[i].txn);
    }
    mem_free(n->writes.slots);
}

static struct node_write_slot *slot_of(struct node *n, uint64_t seq)
{
    return &n->writes.slots[seq % STATE_WINDOW_MAX];
}

static struct node_write_slot *find_open(struct node *n, uint64_t seq)
{
    if (seq < n->writes.floor || seq >= n->writes.next_seq) {
        return NULL;
    }
    struct node_write_slot *w = slot_of(n, seq);
    return w->open && w->seq == seq ? w : NULL;
}

static void alarm_by(struct node *n, mono_ms when)
{
    n->writes.alarm = when < n->writes.alarm ? when : n->writes.alarm;
}

/* The write is no longer on its way to the leader, so another one may be. */
static void forward_ended(struct node *n, struct node_write_slot *w)
{
    if (!w->is_forwarded) {
        return;
    }
    w->is_forwarded = false;
    n->writes.forwarded_bytes -= w->txn->size;
    if (n->writes.forwards_wait) {
        alarm_by(n, n->now);
    }
}

static void close_slot(struct node *n, struct node_write_slot *w)
{
    forward_ended(n, w);
    n->writes.held_bytes -= w->txn->size;
    blob_unref(w->txn);
    w->txn = NULL;
    w->open = false;
    n->writes.open--;
    while (n->writes.floor < n->writes.next_seq && !slot_of(n, n->writes.floor)->open) {
        n->writes.floor++;
    }
}

static struct request_id request_id_of(const struct node *n, uint64_t seq)
{
    return (struct request_id){.node = n->config.raft.id,
                               .incarnation = n->config.incarnation,
                               .seq = seq,
                               .floor = n->writes.floor};
}

/* ---- The leader's side ---- */

enum {
    HELD_BYTES_MAX = 64 * 1024 * 1024,     /* clients' writes that wait for an answer */
    FORWARDED_BYTES_MAX = 8 * 1024 * 1024, /* the part of them that is on its way to the leader */
    FORWARD_TIMEOUTS = 32, /* election timeouts until a write is sent again to a silent leader */
    OPEN_BYTES_MAX = 32 * 1024 * 1024, /* proposed by this leader and not applied yet */
};

/* The size of the log with one more entry: what is on disk, entries on their way there, and the
 * new one. Entries count as on their way until they are applied, which is a little too long. */
static uint64_t log_use_with(const struct node *n, size_t size)
{
    return n->disk.log_used + n->writes.open_bytes + size;
}

static bool log_is_full(const struct node *n, size_t size)
{
    return n->disk.log_limit > 0 &&
           log_use_with(n, size) > n->disk.log_limit / 100 * NODE_LOG_FULL_PERCENT;
}

/* Can it make the state larger? */
static bool grows(const struct blob *txn)
{
    struct state_txn *t = mem_alloc(sizeof *t); /* 14 KiB */
    bool puts = state_txn_decode(txn->data, txn->size, t) != 0;

    for (uint32_t i = 0; !puts && i < t->ops_count; i++) {
        puts = t->ops[i].type == STATE_OP_PUT;
    }
    for (uint32_t i = 0; !puts && i < t->else_count; i++) {
        puts = t->else_ops[i].type == STATE_OP_PUT;
    }
    mem_free(t);
    return puts;
}

/* The last part of the reserve is kept for terms, votes, no-ops and memberships. */
static bool is_reserve_used_up(const struct node *n, size_t size)
{
    return n->disk.space.log_reserve_bytes < n->writes.open_bytes + size + NODE_SPACE_KEPT_BYTES;
}

/* Deletes are accepted until the rest of the reserve is needed. */
static bool disk_refuses(const struct node *n, const struct blob *txn)
{
    return n->disk.space.low && (is_reserve_used_up(n, txn->size) || grows(txn));
}

/* Is there space for it? 0; -RD_ENO_SPACE; -RD_ETRANSFER: not here, but another node will lead
 * soon. */
static int check_space(const struct node *n, const struct blob *txn)
{
    if (log_is_full(n, txn->size)) {
        return -RD_ENO_SPACE;
    }
    if (disk_refuses(n, txn)) {
        return handover_finds_space(n) ? -RD_ETRANSFER : -RD_ENO_SPACE;
    }
    return 0;
}

static int propose(struct node *n, const struct request_id *id, const struct blob *txn,
                   raft_term term)
{
    if (n->writes.open_term != term) {
        n->writes.open_term = term;
        n->writes.open_bytes = 0;
    }
    if (n->writes.open_bytes > OPEN_BYTES_MAX) {
        return -RD_ENOT_READY;
    }
    int code = check_space(n, txn);
    if (code) {
        return code;
    }
    struct state_command command = {.request = *id,
                                    .time_ms = n->wall_ms,
                                    .quota = n->config.state_bytes_max,
                                    .txn = txn->data,
                                    .txn_size = txn->size};
    n->scratch.size = 0;
    state_command_encode(&command, &n->scratch);
    struct blob *data = blob_copy(n->scratch.data, n->scratch.size);
    core_step(n, &(struct raft_event){.type = RAFT_EV_PROPOSE, .propose = {.data = data}});
    n->writes.open_bytes += n->fx.propose_code ? 0 : data->size;
    blob_unref(data);
    return n->fx.propose_code;
}

static struct peer_forward_reply *reply_to(struct node *n, raft_id origin,
                                           const struct request_id *id,
                                           const struct state_result *result)
{
    struct peer_msg *msg = output_send(n, origin);

    *msg = (struct peer_msg){
        .type = PEER_FORWARD_REPLY,
        .forward_reply = {.incarnation = id->incarnation, .seq = id->seq, .result = *result}};
    return &msg->forward_reply;
}

/* Says what is full, with the numbers. */
static void reply_no_space(struct node *n, raft_id origin, const struct peer_forward *f)
{
    struct state_result result = {.code = -RD_ENO_SPACE};
    bool by_log = log_is_full(n, f->txn->size);

    result.actual = by_log ? log_use_with(n, f->txn->size) : 0;
    struct peer_forward_reply *reply = reply_to(n, origin, &f->request, &result);
    reply->disk_low = !by_log;
    reply->free_bytes = by_log ? 0 : n->disk.space.free_bytes;
    reply->reserve_bytes = by_log ? 0 : n->disk.space.reserve_bytes;
}

/* Is the result of this request known? Until this node has applied the entry that added the
 * origin, its state may hold results of an earlier member with the same id (trap 12). */
static bool recall(const struct node *n, const struct peer_forward *f, struct state_result *result)
{
    return state_index(n->state) >= f->session && state_recall(n->state, &f->request, result);
}

void writes_on_forward(struct node *n, raft_id from, struct peer_forward *f)
{
    struct raft_view view;
    struct state_result result = {0};

    const struct raft_member *origin = membership_find(raft_membership(n->raft), from);
    if (f->request.node != from || (origin && origin->session != f->session)) {
        return; /* from an earlier member with this id (trap 12) */
    }
    raft_view_get(n->raft, &view);
    if (view.state != RAFT_LEADER) {
        result.code = -RD_ENOT_LEADER;
    } else if (!origin) {
        /* The origin is removed, but that may be undone. If not, its write would come after its
         * removal. */
        result.code = view.change_pending ? -RD_ENOT_READY : -RD_EREMOVED;
    } else if (!state_txn_is_known(f->txn->data, f->txn->size)) {
        result.code = -RD_EINVALID; /* all members have to know every command in the log */
    } else if (!recall(n, f, &result)) {
        result.code = propose(n, &f->request, f->txn, view.term);
        if (result.code == 0) {
            return; /* answered when applied */
        }
        if (result.code == -RD_ENO_SPACE) {
            reply_no_space(n, from, f);
            return;
        }
    }
    (void)reply_to(n, from, &f->request, &result);
}

/* ---- The origin's side ---- */

static void log_refusal(const struct node *n, const struct blob *txn, char *text, size_t size)
{
    uint64_t percent = n->disk.log_limit / 100;
    char limit[32];

    units_size_text(n->disk.log_limit, limit, sizeof limit);
    (void)snprintf(text, size,
                   "the log fills %" PRIu64 "%% of storage.map_size (%s), with this write %" PRIu64
                   "%%, and at most %d%% are for writes: raise it",
                   n->disk.log_used / percent, limit, log_use_with(n, txn->size) / percent,
                   NODE_LOG_FULL_PERCENT);
}

static const char *what_still_works(bool deletes)
{
    return deletes ? "deletes still work" : "the rest is kept for elections";
}

static void disk_refusal(const struct node *n, const struct blob *txn, char *text, size_t size)
{
    bool deletes = grows(txn) && !is_reserve_used_up(n, DELETE_BYTES);

    (void)snprintf(text, size,
                   "the disk is low, and no reachable voter has space: %" PRIu64
                   " bytes are free at %.80s, %" PRIu64 " in reserve: free space there; %s",
                   n->disk.space.free_bytes, n->disk.space.path, n->disk.space.reserve_bytes,
                   what_still_works(deletes));
}

/* This node leads and has no space for the write. */
static void refuse_here(struct node *n, struct node_write_slot *w)
{
    struct node_answer *a = output_answer(n, w->token, -RD_ENO_SPACE);

    if (log_is_full(n, w->txn->size)) {
        log_refusal(n, w->txn, a->message, sizeof a->message);
    } else {
        disk_refusal(n, w->txn, a->message, sizeof a->message);
    }
    close_slot(n, w);
}

/* The leader has no space for the write. */
static void refuse_there(struct node *n, struct node_write_slot *w, raft_id leader,
                         const struct peer_forward_reply *reply)
{
    struct node_answer *a = output_answer(n, w->token, -RD_ENO_SPACE);

    if (reply->disk_low) {
        (void)snprintf(a->message, sizeof a->message,
                       "node %" PRIu32
                       " leads, its disk is low, and no voter that it reaches has space: %" PRIu64
                       " bytes are free there, %" PRIu64 " in reserve: free space there; %s",
                       leader, reply->free_bytes, reply->reserve_bytes,
                       what_still_works(grows(w->txn)));
    } else {
        (void)snprintf(a->message, sizeof a->message,
                       "node %" PRIu32 " leads and its log with this write, %" PRIu64
                       " bytes, fills more than %d%% of storage.map_size: raise it there",
                       leader, reply->result.actual, NODE_LOG_FULL_PERCENT);
    }
    close_slot(n, w);
}

/* Not all writes are sent at once. A waiting write fails as "not applied", one on its way as
 * "unknown", and those on their way have to be sent again when the leader changes. */
static bool may_forward(struct node *n, const struct node_write_slot *w)
{
    bool fits = n->writes.forwarded_bytes == 0 ||
                n->writes.forwarded_bytes + w->txn->size <= FORWARDED_BYTES_MAX;

    n->writes.forwards_wait = n->writes.forwards_wait || !fits; /* keep the order */
    return !n->writes.forwards_wait;
}

/* links.c reports when a message may be lost, and a slow link is no reason to send the write
 * twice. So it is sent again only after a long silence. */
static void forward(struct node *n, struct node_write_slot *w, const struct raft_view *view,
                    const struct request_id *id)
{
    forward_ended(n, w);
    if (!may_forward(n, w)) {
        w->sent_term = 0;
        return;
    }
    w->is_forwarded = true;
    n->writes.forwarded_bytes += w->txn->size;
    w->sent_to = view->leader;
    w->sent_term = view->term;
    w->resend_at = n->now + FORWARD_TIMEOUTS * (mono_ms)n->config.raft.election_timeout_ms;
    w->handed++;
    alarm_by(n, w->resend_at);
    *output_send(n, view->leader) = (struct peer_msg){
        .type = PEER_FORWARD,
        .forward = {.request = *id, .session = n->writes.session, .txn = blob_ref(w->txn)}};
}

static void hand_over(struct node *n, struct node_write_slot *w, const struct raft_view *view)
{
    struct request_id id = request_id_of(n, w->seq);

    n->writes.session = self_member(n) ? self_member(n)->session : n->writes.session;
    if (view->state != RAFT_LEADER) {
        forward(n, w, view, &id);
        return;
    }
    int code = propose(n, &id, w->txn, view->term);
    w->sent_term = view->term;
    w->sent_to = code ? 0 : view->leader;
    w->handed += code == 0;
    if (code == -RD_ENO_SPACE && w->handed == 0) {
        refuse_here(n, w);
    } else if (code) {
        w->resend_at = n->now + n->config.raft.heartbeat_ms;
        alarm_by(n, w->resend_at);
    }
}

/* The state remembers results for STATE_WINDOW_MAX requests from the oldest open one. The limit
 * in bytes protects this node's memory. */
static bool window_is_full(const struct node *n, const struct blob *txn)
{
    return n->writes.next_seq - n->writes.floor >= STATE_WINDOW_MAX ||
           n->writes.held_bytes + txn->size > HELD_BYTES_MAX;
}

static void refuse_full(struct node *n, uint64_t token)
{
    struct node_answer *a = output_answer(n, token, -RD_ENOT_READY);

    (void)snprintf(a->message, sizeof a->message,
                   "%" PRIu32 " writes of %" PRIu64 " bytes wait on this node, the oldest %" PRIu64
                   " writes ago (at most %d and %d bytes): try again",
                   n->writes.open, n->writes.held_bytes, n->writes.next_seq - n->writes.floor,
                   STATE_WINDOW_MAX, HELD_BYTES_MAX);
}

void node_write(struct node *n, uint64_t token, struct blob *txn, mono_ms deadline)
{
    struct raft_view view;

    if (!requests_are_taken(n, token)) {
        blob_unref(txn);
        return;
    }
    if (window_is_full(n, txn)) {
        refuse_full(n, token);
        blob_unref(txn);
        return;
    }
    if (!n->writes.slots) {
        n->writes.slots = mem_zalloc(STATE_WINDOW_MAX * sizeof *n->writes.slots);
    }
    uint64_t seq = n->writes.next_seq++;
    struct node_write_slot *w = slot_of(n, seq);
    *w = (struct node_write_slot){
        .open = true, .token = token, .seq = seq, .txn = txn, .deadline = deadline};
    n->writes.open++;
    n->writes.held_bytes += txn->size;
    alarm_by(n, deadline);
    raft_view_get(n->raft, &view);
    if (!n->writes.forwards_wait && self_reaches_leader(n, &view)) {
        hand_over(n, w, &view);
    }
}

/* `quota`: the one under which the write was applied; 0: not known. */
static void complete(struct node *n, uint64_t seq, const struct state_result *result,
                     uint64_t quota)
{
    struct node_write_slot *w = find_open(n, seq);

    if (!w) {
        return;
    }
    struct node_answer *a = output_answer(n, w->token, result->code);
    a->result = *result;
    a->quota = quota;
    close_slot(n, w);
}

/* Does this reply mean that the write was certainly not applied? A write that the state refused
 * is in the log and has an index. */
static bool is_refused(const struct state_result *result)
{
    return result->code == -RD_ENOT_LEADER || result->code == -RD_ENOT_READY ||
           result->code == -RD_ETRANSFER || result->code == -RD_EREMOVED ||
           (result->code == -RD_ENO_SPACE && result->index == 0);
}

void writes_on_reply(struct node *n, raft_id from, const struct peer_forward_reply *reply)
{
    struct node_write_slot *w = find_open(n, reply->seq);

    if (reply->incarnation != n->config.incarnation || !w) {
        return;
    }
    if (!is_refused(&reply->result)) {
        complete(n, reply->seq, &reply->result, 0);
        return;
    }
    w->handed -= w->handed > 0; /* another attempt may still succeed */
    if (reply->result.code == -RD_ENO_SPACE && w->handed == 0) {
        refuse_there(n, w, from, reply);
        return;
    }
    bool removed = reply->result.code == -RD_EREMOVED || self_is_removed(n);
    if (removed && w->handed == 0) { /* no leader will take it */
        output_refuse(n, w->token, -RD_EREMOVED, self_removed_text);
        close_slot(n, w);
        return;
    }
    if (w->sent_to == from) {
        forward_ended(n, w);
        w->sent_to = 0;
        w->resend_at = n->now + n->config.raft.heartbeat_ms;
        alarm_by(n, w->resend_at);
    }
}

void writes_applied(struct node *n, const struct raft_entry *e, const struct state_command *c,
                    const struct state_result *result)
{
    struct raft_view view;

    if (e->term == n->writes.open_term) {
        n->writes.open_bytes -=
            e->data->size < n->writes.open_bytes ? e->data->size : n->writes.open_bytes;
    }
    if (c->request.node == n->config.raft.id) {
        /* Entries before the one that added us are from an earlier data directory, whose
         * processes and requests have the same numbers. */
        if (c->request.incarnation == n->config.incarnation && n->writes.session &&
            e->index > n->writes.session) {
            complete(n, c->request.seq, result, result->repeated ? 0 : c->quota);
        }
        return;
    }
    raft_view_get(n->raft, &view);
    /* For entries of earlier terms, the origins ask again when they see the new leader. */
    if (view.state == RAFT_LEADER && e->term == view.term) {
        (void)reply_to(n, c->request.node, &c->request, result);
    }
}

/* A snapshot replaced the entries up to `index`, so they will not be applied one by one. The
 * results of open writes among them are in its state. Results of an earlier data directory with
 * this id do not count. */
void writes_installed(struct node *n, raft_index index)
{
    for (uint64_t seq = n->writes.floor;
         seq < n->writes.next_seq && n->writes.session && index > n->writes.session; seq++) {
        const struct node_write_slot *w = slot_of(n, seq);
        const struct request_id id = {.node = n->config.raft.id,
                                      .incarnation = n->config.incarnation,
                                      .seq = seq,
                                      .floor = seq};
        struct state_result result;
        if (w->open && w->handed > 0 && state_recall(n->state, &id, &result)) {
            complete(n, seq, &result, 0);
        }
    }
}

void writes_removed(struct node *n, bool applied)
{
    for (uint64_t seq = n->writes.floor; seq < n->writes.next_seq; seq++) {
        struct node_write_slot *w = slot_of(n, seq);
        /* If a leader got the write, its answer or the log may still arrive. */
        if (w->open && (applied || w->handed == 0)) {
            output_refuse(n, w->token, -RD_EREMOVED, self_removed_text);
            close_slot(n, w);
        }
    }
}

void writes_lost(struct node *n, raft_id peer)
{
    for (uint64_t seq = n->writes.floor; seq < n->writes.next_seq; seq++) {
        struct node_write_slot *w = slot_of(n, seq);
        if (w->open && w->sent_to == peer) {
            forward_ended(n, w);
            w->sent_to = 0;
            w->resend_at = n->now;
            alarm_by(n, n->now);
        }
    }
}

void writes_link_up(struct node *n)
{
    alarm_by(n, n->now);
}

bool writes_cancel(struct node *n, uint64_t token)
{
    for (uint64_t seq = n->writes.floor; seq < n->writes.next_seq; seq++) {
        struct node_write_slot *w = slot_of(n, seq);
        if (w->open && w->token == token) {
            close_slot(n, w);
            return true;
        }
    }
    return false;
}

/* ---- Time ---- */

static void expire(struct node *n, struct node_write_slot *w)
{
    uint64_t token = w->token;
    bool handed = w->handed > 0;

    close_slot(n, w);
    if (handed) {
        output_refuse(n, token, -RD_EUNKNOWN_OUTCOME,
                      "no answer by the deadline: the write may still be applied");
    } else {
        requests_refuse(n, token, "the write was not applied");
    }
}

/* Does the write have to be sent to the leader now? Not while it is in our own log, while a
 * forward may still be answered, or for a moment after a refusal. */
static bool is_due(const struct node *n, const struct node_write_slot *w,
                   const struct raft_view *view)
{
    bool same_term = w->sent_term == view->term;

    if (same_term && w->sent_to == view->leader && view->state == RAFT_LEADER) {
        return false;
    }
    bool waits = same_term && (w->sent_to == view->leader || w->sent_to == 0);
    return !waits || n->now >= w->resend_at;
}

static void turn_slot(struct node *n, struct node_write_slot *w, const struct raft_view *view,
                      bool reachable)
{
    if (n->now >= w->deadline) {
        expire(n, w);
        return;
    }
    alarm_by(n, w->deadline);
    if (!reachable) {
        return;
    }
    if (is_due(n, w, view)) {
        hand_over(n, w, view);
    } else if (view->state != RAFT_LEADER || w->sent_to == 0) {
        alarm_by(n, w->resend_at);
    }
}

void writes_turn(struct node *n)
{
    struct raft_view view;

    raft_view_get(n->raft, &view);
    raft_index session = self_member(n) ? self_member(n)->session : 0;
    bool moved = view.leader != n->writes.last.leader || view.term != n->writes.last.term ||
                 session != n->writes.last.session;
    if (!moved && n->now < n->writes.alarm) {
        return;
    }
    n->writes.last.leader = view.leader;
    n->writes.last.term = view.term;
    n->writes.last.session = session;
    n->writes.alarm = UINT64_MAX;
    n->writes.forwards_wait = false;
    bool reachable = self_reaches_leader(n, &view);
    for (uint64_t seq = n->writes.floor; seq < n->writes.next_seq; seq++) {
        struct node_write_slot *w = slot_of(n, seq);
        if (w->open) {
            turn_slot(n, w, &view, reachable);
        }
    }
}

mono_ms writes_deadline(const struct node *n)
{
    return n->writes.alarm;
}
