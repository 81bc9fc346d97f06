/* Clients that contest the name "m", one for each lease id: invariants 25 and 26. The owners renew
 * and revoke these leases, or let them expire. The calls are those of daemon/core/native and
 * daemon/core/etcd. */
#include "contestants.h"

#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "core/call/lock_candidate.h"
#include "core/etcd/etcd.h"
#include "core/native/native.h"

typedef unsigned long long ull;

/* ---- What the model expects ---- */

static const struct sim_version *key_at(const struct sim *s, uint64_t lease, raft_index index)
{
    return model_at(s, SIM_PLAIN_KEYS + (uint32_t)lease - 1, index);
}

static uint64_t fence_at(const struct sim *s, uint64_t lease, raft_index index)
{
    const struct sim_version *v = key_at(s, lease, index);

    return v ? v->create : 0;
}

/* NULL: the line is empty. */
static const struct sim_version *first_at(const struct sim *s, raft_index index)
{
    const struct sim_version *first = NULL;

    for (uint64_t lease = 1; lease <= SIM_LEASE_IDS; lease++) {
        const struct sim_version *v = key_at(s, lease, index);

        first = v && (!first || v->create < first->create) ? v : first;
    }
    return first;
}

static bool has_entered(const struct sim *s, const struct attempt *a)
{
    return a->entry != SIM_NEVER && s->ops[a->entry].state == SIM_OP_DONE && !s->ops[a->entry].code;
}

/* As lock_queue_check_position(). */
static int expected(const struct sim *s, const struct attempt *a)
{
    const struct sim_version *own = key_at(s, a->lease, a->host->applied);

    if (!own || !has_entered(s, a) ||
        own->create != fence_at(s, a->lease, s->ops[a->entry].applied_at)) {
        return -RD_ENO_LEASE;
    }
    return own == first_at(s, a->host->applied) ? LOCK_QUEUE_HOLDS : LOCK_QUEUE_WAITS;
}

/* ---- Deletions in the log ---- */

static bool is_only_put_by(const struct sim_version *v, uint64_t op)
{
    return v && v->op == op && v->version == 1;
}

void contestants_committed(struct sim *s, const struct sim_op *op)
{
    const struct sim_version *v = key_at(s, op->lease, op->applied_at - 1);
    bool goes = v && !key_at(s, op->lease, op->applied_at);
    ull number = (ull)(op - s->ops);

    if (op->kind == SIM_OP_RESIGN && goes != (v && (!op->expect || op->expect == v->create))) {
        sim_breaks(s, NULL, 26, "resignation %llu %s the key", number, goes ? "deletes" : "keeps");
    }
    if (op->kind == SIM_OP_GIVE_UP && goes && v == first_at(s, op->applied_at - 1)) {
        sim_breaks(s, NULL, 26, "attempt %llu gives up, and deletes the holder", (ull)op->expect);
    }
    if (op->kind == SIM_OP_LEAVE && !goes && is_only_put_by(v, op->expect)) {
        sim_breaks(s, NULL, 26, "attempt %llu has left, and its key stays", (ull)op->expect);
    }
    for (; op->kind == SIM_OP_LEAVE && goes && v; v = key_at(s, op->lease, v->index - 1)) {
        if (v->op > op->expect) {
            sim_breaks(s, NULL, 26, "attempt %llu deletes the key of attempt %llu", (ull)op->expect,
                       (ull)v->op);
        }
    }
}

/* ---- Calls after each turn ---- */

static void check_holder(struct sim *s, const struct attempt *a)
{
    struct state_kv kv;
    int code =
        lock_queue_holder(&a->call->candidate->queue_entry, node_state(a->host->node), 0, &kv);

    if (!model_matches(first_at(s, a->host->applied), code ? NULL : &kv)) {
        sim_breaks(s, a->host, 25, "the holder differs from the model");
    }
}

/* Until when the call may sleep, on the clock of its host. */
static mono_ms sleep_limit(const struct sim *s, const struct attempt *a)
{
    if (s->ops[a->op].kind >= SIM_OP_RENEW && !a->is_confirmed) {
        return host_clock(s, a->host) + LOCK_CANDIDATE_RETRY_MS;
    }
    if (expected(s, a) != LOCK_QUEUE_WAITS) {
        return 0;
    }
    return mono_earlier(a->wait_ends, a->ttl_ms ? a->renewed_at + a->ttl_ms / 2 : UINT64_MAX);
}

void contestant_check_call(struct sim *s, struct attempt *a)
{
    const struct call *call = a->call;

    if (a->is_over || !has_entered(s, a)) {
        return;
    }
    if (a->looked_at != a->host->applied) {
        a->looked_at = a->host->applied;
        check_holder(s, a);
    }
    if (!call->node_request && !call->queue &&
        (call->sleeps_until > sleep_limit(s, a) || engine_due(a->host) > call->sleeps_until)) {
        sim_breaks(s, a->host, 26, "attempt %llu sleeps until %lld instead of %lld at index %llu",
                   (ull)a->entry, (long long)call->sleeps_until, (long long)sleep_limit(s, a),
                   (ull)a->host->applied);
    }
}

/* A node that stops or was removed cannot clean up. A grant that got no answer may be committed
 * after its revocation. */
void contestant_check_end(struct sim *s, const struct attempt *a)
{
    if (a->entry == SIM_NEVER || a->may_stay || a->host->retiring || a->code == -RD_EREMOVED) {
        return;
    }
    const struct sim_lease *lease = grants_at(s, a->lease, s->commits_count);
    const struct sim_op *entry = &s->ops[a->entry], *last = &s->ops[a->op];
    bool is_late =
        entry->state == SIM_OP_UNKNOWN && last->applied_at && last->applied_at < entry->applied_at;

    if (a->ttl_ms ? lease && lease->granted == entry->applied_at && !is_late
                  : is_only_put_by(key_at(s, a->lease, s->commits_count), a->entry)) {
        sim_breaks(s, a->host, 26, "attempt %llu has ended without a win, and its %s stays",
                   (ull)a->entry, a->ttl_ms ? "lease" : "key");
    }
}

bool contestants_wait(const struct sim *s)
{
    for (uint32_t i = 0; s->contest && i < SIM_ATTEMPTS; i++) {
        const struct attempt *a = &s->contest->attempts[i];

        if (a->host && members_has(members_now(s), a->host)) {
            return true;
        }
    }
    return false;
}

/* ---- What clients are told ---- */

/* Wins are ordered by their index, because a host that lags reports its win late. */
static void note_win(struct sim *s, const struct attempt *a, uint64_t fence)
{
    const struct win win = {a->host->applied, fence};

    for (uint64_t lease = 1; lease <= SIM_LEASE_IDS; lease++) {
        const struct win *other = &s->contest->wins[lease];
        bool is_earlier = other->fence < win.fence;

        if (other->fence && other->fence != win.fence &&
            ((is_earlier && fence_at(s, lease, win.index) == other->fence) ||
             (other->index < win.index) != is_earlier)) {
            sim_breaks(s, a->host, 25, "fence %llu wins at index %llu, and fence %llu at %llu",
                       (ull)win.fence, (ull)win.index, (ull)other->fence, (ull)other->index);
        }
    }
    s->contest->wins[a->lease] = win;
    s->stats.wins++;
}

static void check_win(struct sim *s, const struct attempt *a, const void *answer)
{
    uint64_t fence = fence_at(s, a->lease, a->host->applied);

    if (expected(s, a) != LOCK_QUEUE_HOLDS || (a->fence_of && a->fence_of(answer) != fence)) {
        sim_breaks(s, a->host, 25, "attempt %llu wins at index %llu, and the model differs",
                   (ull)a->entry, (ull)a->host->applied);
    }
    if (!a->is_confirmed) {
        sim_breaks(s, a->host, 25, "attempt %llu wins with a lease that no leader has confirmed",
                   (ull)a->entry);
    }
    check_holder(s, a);
    note_win(s, a, fence);
}

static void check_loss(struct sim *s, const struct attempt *a, int code)
{
    bool has_key = expected(s, a) >= 0;
    bool is_early = host_clock(s, a->host) < a->wait_ends;

    if (code == -RD_ENO_LEASE ? has_key : code == -RD_ECONFLICT && (has_key || is_early)) {
        sim_breaks(s, a->host, 26, "attempt %llu fails with \"%s\" at index %llu", (ull)a->entry,
                   err_name(code), (ull)a->host->applied);
    }
}

/* A client that knows its lease keeps its place after a failure, and may ask again. */
static void on_end(void *attempt, const void *answer, const struct call_error *error)
{
    struct attempt *a = attempt;
    struct sim *s = a->host->sim;

    sim_trace(s, a->host, "ends attempt %lld: %s", (long long)a->entry,
              error ? err_name(error->code) : "done");
    if (error) {
        check_loss(s, a, error->code);
    } else if (!a->resigns) {
        check_win(s, a, answer);
    }
    a->is_over = true;
    a->may_stay = !error || !a->ttl_ms;
}

/* It also keeps its place if it leaves an isolated node. */
static void on_cut(void *attempt, const struct call_error *why)
{
    struct attempt *a = attempt;

    sim_trace(a->host->sim, a->host, "cuts attempt %lld: %s", (long long)a->entry,
              why ? err_name(why->code) : "its client has left");
    a->is_over = true;
    a->may_stay = !a->ttl_ms && (why || calls_lack_leader(a->host->calls, CALL_ISOLATED_T));
}

static void on_hold(void *attempt)
{
    (void)attempt;
}

static bool fits(void *attempt, size_t answer_size)
{
    (void)attempt;
    (void)answer_size;
    return true;
}

static const struct call_transport sink = {.end_call = on_end,
                                           .abort_call = on_cut,
                                           .watch_for_disconnect = on_hold,
                                           .has_space_for_answer = fits};

/* ---- Requests ---- */

typedef struct call *request_maker(struct sim *s, struct attempt *a);

static uint64_t fence_of_json(const void *answer)
{
    struct buf text = BUF_INIT;

    buf_put(&text, ((const struct buf *)answer)->data, ((const struct buf *)answer)->size);
    uint64_t fence =
        strtoull(strstr(buf_str(&text), "\"fence\":") + strlen("\"fence\":"), NULL, 10);
    buf_done(&text);
    return fence;
}

static struct call *native(struct attempt *a, enum native_op op, uint64_t wait_ms)
{
    struct admin_request r = {.key = blob_copy("m", 1),
                              .value = blob_copy("v", 1),
                              .lease = a->ttl_ms ? 0 : a->lease,
                              .ttl_ms = a->ttl_ms};

    return native_call_new(a->host->calls->frontends, &native_methods[op], &r,
                           &(struct native_options){.lock_wait_ms = wait_ms}, &sink, a);
}

static struct call *lock(struct sim *s, struct attempt *a)
{
    uint64_t wait_ms = sim_dice(s, 2) ? UINT32_MAX : sim_dice(s, sim_timeouts(s, 4)) / 1000;
    struct call *call = native(a, NATIVE_LOCK, wait_ms);

    a->wait_ends = call->started_at + wait_ms;
    a->fence_of = fence_of_json;
    call->survives_leader_loss = sim_dice(s, 2);
    return call;
}

static struct call *lock_with_new_lease(struct sim *s, struct attempt *a)
{
    a->ttl_ms =
        1000 * node_round_lease_ttl_s(a->host->node, 1000 * sim_dice(s, owners_ttl_max_s(s)));
    return lock(s, a);
}

static struct call *unlock(struct sim *s, struct attempt *a)
{
    (void)s;
    a->resigns = true;
    return native(a, NATIVE_UNLOCK, 0);
}

static ProtobufCBinaryData bytes_of(const char *text)
{
    return (ProtobufCBinaryData){strlen(text), (uint8_t *)(uintptr_t)text};
}

/* Its request is empty. */
static struct call *etcd(struct attempt *a, const char *path)
{
    const struct etcd_method *m = etcd_find_http_method(path);
    struct call *call = call_new(a->host->calls->frontends, &m->handler, &sink, a);
    struct pool pool = {0};
    void *request = etcd_new_protobuf(&pool, m->request_type);

    call_add_request(call, request, pool);
    return call;
}

static uint64_t fence_of_campaign(const void *answer)
{
    return (uint64_t)((const Etcd__CampaignResponse *)answer)->leader->rev;
}

static struct call *campaign(struct sim *s, struct attempt *a)
{
    struct call *call = etcd(a, "election/campaign");
    Etcd__CampaignRequest *request = call_request(call);

    (void)s;
    request->name = bytes_of("m");
    request->lease = (int64_t)a->lease;
    a->fence_of = fence_of_campaign;
    return call;
}

static struct call *lock_as_in_etcd(struct sim *s, struct attempt *a)
{
    struct call *call = etcd(a, "lock/lock");
    Etcd__LockRequest *request = call_request(call);

    (void)s;
    request->name = bytes_of("m");
    request->lease = (int64_t)a->lease;
    return call;
}

/* With the fence of the last win, which may have ended. */
static struct call *resign(struct sim *s, struct attempt *a)
{
    struct call *call = etcd(a, "election/resign");
    Etcd__LeaderKey *key = etcd_new_protobuf(&STAILQ_FIRST(&call->pending_requests)->pool,
                                             &etcd__leader_key__descriptor);

    a->resigns = true;
    a->fence = s->contest->wins[a->lease].fence;
    key->key = bytes_of(model_keys[SIM_PLAIN_KEYS + a->lease - 1]);
    key->rev = (int64_t)a->fence;
    ((Etcd__ResignRequest *)call_request(call))->leader = key;
    return call;
}

/* In a turn of its own. */
static void start(struct sim *s, struct sim_host *h, uint64_t lease, request_maker *make)
{
    for (struct attempt *a = s->contest->attempts; a < s->contest->attempts + SIM_ATTEMPTS; a++) {
        if (!a->host) {
            *a = (struct attempt){.host = h,
                                  .lease = lease,
                                  .op = SIM_NEVER,
                                  .entry = SIM_NEVER,
                                  .wait_ends = UINT64_MAX};
            host_begin(s, h);
            calls_begin_turn(h->calls, host_clock(s, h));
            a->call = make(s, a);
            a->token = a->call->token;
            calls_start_call(a->call);
            host_end(s, h);
            return;
        }
    }
}

/* ---- Clients ---- */

void contestant_line_up(struct sim *s, struct sim_host *h, uint64_t lease)
{
    start(s, h, lease, lock_with_new_lease);
}

static void notice_disconnections(struct sim *s)
{
    for (struct attempt *a = s->contest->attempts; a < s->contest->attempts + SIM_ATTEMPTS; a++) {
        struct sim_host *h = a->host;

        if (h && a->is_abandoned && !a->is_over && h->paused_until <= s->now && sim_dice(s, 3)) {
            host_begin(s, h);
            calls_mark_client_left(a->call);
            host_end(s, h);
        }
    }
}

static struct attempt *waiting_with(const struct sim *s, uint64_t lease)
{
    for (struct attempt *a = s->contest->attempts; a < s->contest->attempts + SIM_ATTEMPTS; a++) {
        if (a->host && a->lease == lease && !a->resigns && !a->is_abandoned && !a->is_over) {
            return a;
        }
    }
    return NULL;
}

static void act(struct sim *s, struct sim_host *h, uint64_t lease)
{
    static request_maker *const entries[] = {lock, lock, campaign, lock_as_in_etcd};
    struct attempt *waiting = waiting_with(s, lease);
    uint64_t fence = s->contest->wins[lease].fence;
    bool holds = fence && fence == fence_at(s, lease, s->commits_count);
    bool exists = grants_at(s, lease, s->commits_count);
    uint64_t dice = sim_dice(s, 10);

    if (waiting && dice < 5) { /* it asks again, or gives up */
        waiting->is_abandoned = true;
    }
    if (dice < 3 || (!waiting && !holds)) {
        start(s, h, lease, exists ? entries[sim_dice(s, 4)] : lock_with_new_lease);
    } else if (dice >= (holds ? 6 : 9)) {
        start(s, h, lease, fence && sim_dice(s, 2) ? resign : unlock);
    }
}

/* Sometimes the client acts again so soon that its requests may overtake each other. */
void contestant_act(struct sim *s, uint64_t lease)
{
    sim_us pause = sim_dice(s, 3) ? sim_timeouts(s, 8) : s->knobs.delay_max;

    if (s->recovering) {
        return;
    }
    sim_push(s, SIM_EV_CONTESTANT, s->now + 1 + sim_dice(s, pause), 0)->number = lease;
    struct sim_host *h = s->open_count > SIM_OPEN_MAX / 2 ? NULL : owners_pick_host(s);
    if (h && s->level_revision) {
        act(s, h, lease);
        notice_disconnections(s);
    }
}

void contestants_setup(struct sim *s)
{
    s->contest = mem_zalloc(sizeof *s->contest);
    for (uint64_t lease = 1; lease <= SIM_LEASE_IDS; lease++) {
        sim_push(s, SIM_EV_CONTESTANT, 0, 0)->number = lease;
    }
}
