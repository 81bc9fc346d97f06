/* Clients that contest the name "m", one for each lease id: invariants 25 and 26. The owners renew
 * and revoke these leases, or let them expire. An attempt is one request on one host. */
#include "contestants.h"

#include "base/check.h"
#include "base/err.h"
#include "node/contest.h"

typedef unsigned long long ull;

enum { ATTEMPTS = 8 };

struct attempt {
    struct sim_host *host; /* NULL: the slot is free */
    uint64_t op;
    struct contest contest;
    struct watch *watch; /* NULL: it has not entered yet */
    bool is_ready;
    bool is_abandoned; /* its client has disconnected. The host notices that later */
};

struct win {
    raft_index index; /* that the host had applied */
    uint64_t fence;   /* 0: none */
};

struct sim_contest {
    struct attempt attempts[ATTEMPTS];
    struct win wins[SIM_LEASE_IDS + 1]; /* the last one of each client */
};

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

static int expected(const struct sim *s, const struct attempt *a)
{
    const struct sim_op *op = &s->ops[a->op];
    const struct sim_version *own = key_at(s, op->lease, a->host->applied);

    if (!own || own->create != fence_at(s, op->lease, op->applied_at)) {
        return -RD_ENO_LEASE;
    }
    return own == first_at(s, a->host->applied) ? CONTEST_HOLDS : CONTEST_WAITS;
}

/* Wins are ordered by their index, because a host that lags reports its win late. */
static void check_win(struct sim *s, const struct attempt *a)
{
    const struct win win = {a->host->applied, a->contest.own.fence};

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
    s->contest->wins[a->contest.lease] = win;
    s->stats.wins++;
}

static void check_holder(struct sim *s, const struct attempt *a)
{
    struct state_kv kv;
    int code = contest_holder(&a->contest, node_state(a->host->node), 0, &kv);

    if (!model_matches(first_at(s, a->host->applied), code ? NULL : &kv)) {
        sim_breaks(s, a->host, 25, "the holder differs from the model");
    }
}

void contestants_check_leave(struct sim *s, const struct sim_op *op)
{
    const struct sim_version *v = key_at(s, op->lease, op->applied_at - 1);
    bool stays = key_at(s, op->lease, op->applied_at);

    if (stays && v && v->op == op->expect && v->version == 1) {
        sim_breaks(s, NULL, 26, "attempt %llu has left, and its key stays", (ull)op->expect);
    }
    for (; v && !stays; v = key_at(s, op->lease, v->index - 1)) {
        if (v->op > op->expect) {
            sim_breaks(s, NULL, 26, "attempt %llu deletes the key of attempt %llu", (ull)op->expect,
                       (ull)v->op);
        }
    }
}

/* ---- What a host does for an attempt ---- */

static void end(struct attempt *a)
{
    watch_close(a->watch);
    *a = (struct attempt){0};
}

static void open_watch(struct sim *s, struct attempt *a)
{
    watch_close(a->watch);
    a->watch = contest_watch(&a->contest, node_state(a->host->node),
                             SIM_WATCHERS + (uint64_t)(a - s->contest->attempts));
}

static int look(struct sim *s, struct attempt *a)
{
    check_holder(s, a);
    return contest_look(&a->contest, node_state(a->host->node));
}

static int look_if_changed(struct sim *s, struct attempt *a)
{
    uint64_t budget = UINT64_MAX;
    struct watch_event event;
    bool changed = false;

    while (a->is_ready) {
        enum watch_found found = watch_read(a->watch, &budget, &event);

        if (found == WATCH_CANCELLED) {
            open_watch(s, a);
        }
        changed = changed || found != WATCH_IDLE;
        a->is_ready = found == WATCH_EVENT;
    }
    return changed ? look(s, a) : CONTEST_WAITS;
}

static const char *verdict_text(int verdict)
{
    return verdict == CONTEST_HOLDS ? "holds" : verdict ? err_name(verdict) : "waits";
}

static void judge(struct sim *s, struct attempt *a, int verdict)
{
    if (verdict == CONTEST_HOLDS) {
        check_win(s, a);
    }
    if (verdict != expected(s, a)) {
        sim_breaks(s, a->host, verdict == CONTEST_HOLDS ? 25 : 26,
                   "attempt %llu at index %llu: \"%s\" instead of \"%s\"", (ull)a->op,
                   (ull)a->host->applied, verdict_text(verdict), verdict_text(expected(s, a)));
    }
    if (verdict != CONTEST_WAITS) {
        sim_trace(s, a->host, "ends attempt %llu: %s", (ull)a->op, verdict_text(verdict));
        end(a);
    }
}

void contestants_entered(struct sim *s, const struct node_answer *answer)
{
    for (struct attempt *a = s->contest->attempts; a < s->contest->attempts + ATTEMPTS; a++) {
        if (a->host && a->op == answer->token - 1) {
            contest_entered(&a->contest, answer->found);
            open_watch(s, a);
            judge(s, a, look(s, a));
        }
    }
}

void contestants_ready(struct sim *s, uint64_t token)
{
    s->contest->attempts[token - SIM_WATCHERS].is_ready = true;
}

void contestants_turn(struct sim *s, const struct sim_host *h)
{
    for (uint32_t i = 0; s->contest && i < ATTEMPTS; i++) {
        struct attempt *a = &s->contest->attempts[i];

        if (a->host == h && a->watch) {
            judge(s, a, look_if_changed(s, a));
        } else if (a->host == h && s->ops[a->op].answered) { /* it failed to enter */
            end(a);
        }
    }
}

void contestants_host_down(struct sim *s, const struct sim_host *h)
{
    for (uint32_t i = 0; s->contest && i < ATTEMPTS; i++) {
        if (s->contest->attempts[i].host == h) { /* the node has freed the watch */
            s->contest->attempts[i] = (struct attempt){0};
        }
    }
}

bool contestants_wait(const struct sim *s)
{
    for (uint32_t i = 0; s->contest && i < ATTEMPTS; i++) {
        const struct attempt *a = &s->contest->attempts[i];

        if (a->watch && members_has(members_now(s), a->host)) {
            return true;
        }
    }
    return false;
}

/* ---- Requests ---- */

/* In a turn of its own, with the mark of the operation. Takes `bytes`. */
static void transact(struct sim *s, const struct sim_op *op, struct blob *bytes)
{
    static struct state_txn txn;
    struct sim_host *h = &s->hosts[op->host];

    rd_assert(state_txn_decode(bytes->data, bytes->size, &txn) == 0);
    txn.compares[txn.compares_count++] = txn.compares[0];
    txn.compares[0] = owners_mark(s, op);
    host_begin(s, h);
    node_transact(h->node, (uint64_t)(op - s->ops) + 1, state_txn_blob(&txn), op->deadline);
    blob_unref(bytes);
    host_end(s, h);
}

static void campaign(struct sim *s, struct sim_host *h, uint64_t lease)
{
    uint64_t ttl_s =
        grants_at(s, lease, s->commits_count) ? 0 : 1 + sim_dice(s, owners_ttl_max_s(s));

    for (struct attempt *a = s->contest->attempts; a < s->contest->attempts + ATTEMPTS; a++) {
        if (!a->host) {
            *a = (struct attempt){.host = h, .op = s->ops_count};
            contest_init(&a->contest, "m", 1, lease);
            a->contest.only_contestants = a->op % 2; /* all keys of the name are contestants */
            transact(s, owners_op(s, h, SIM_OP_CAMPAIGN, lease),
                     contest_enter(&a->contest, &a->op, sizeof a->op, ttl_s));
            return;
        }
    }
}

static void resign(struct sim *s, struct sim_host *h, uint64_t lease)
{
    const struct state_op delete = {.type = STATE_OP_DELETE,
                                    .key = (const uint8_t *)model_keys[SIM_PLAIN_KEYS + lease - 1],
                                    .key_size = 3};

    transact(s, owners_op(s, h, SIM_OP_RESIGN, lease), state_txn_of(NULL, &delete));
}

static void notice_disconnections(struct sim *s)
{
    for (struct attempt *a = s->contest->attempts; a < s->contest->attempts + ATTEMPTS; a++) {
        if (a->watch && a->is_abandoned && a->host->paused_until <= s->now && !a->host->retiring &&
            sim_dice(s, 3)) {
            struct sim_op *op = owners_op(s, a->host, SIM_OP_LEAVE, a->contest.lease);
            struct blob *txn = contest_leave(&a->contest);

            op->expect = a->op;
            end(a);
            transact(s, op, txn);
        }
    }
}

/* ---- Clients ---- */

static struct attempt *attempt_of(const struct sim *s, uint64_t lease)
{
    for (struct attempt *a = s->contest->attempts; a < s->contest->attempts + ATTEMPTS; a++) {
        if (a->contest.lease == lease && !a->is_abandoned) {
            return a;
        }
    }
    return NULL;
}

static void act(struct sim *s, struct sim_host *h, uint64_t lease)
{
    struct attempt *waiting = attempt_of(s, lease);
    uint64_t fence = s->contest->wins[lease].fence;
    bool holds = fence && fence == fence_at(s, lease, s->commits_count);
    uint64_t dice = sim_dice(s, 10);

    if (waiting && dice < 5) { /* it asks again, or gives up */
        waiting->is_abandoned = true;
    }
    if (dice < 3 || (!waiting && !holds)) {
        campaign(s, h, lease);
    } else if (dice >= (holds ? 6 : 9)) {
        resign(s, h, lease);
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
