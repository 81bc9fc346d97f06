#include "api/calls.h"

#include "base/err.h"
#include "base/log.h"
#include "native/report.h"

enum { LEVEL_RETRY_MS = 100 };

bool share_take(struct share *share)
{
    mono_ms now = mono_now_ms();

    share->until = share->steps ? share->until : now + SHARE_MS;
    return share->steps++ < SHARE_STEPS && now < share->until;
}

enum lane calls_lanes(const struct calls *calls)
{
    return calls->is_resting ? LANE_NORMAL : LANES;
}

/* ---- Level 2: the port asks for it until the cluster has it, even without a client ---- */

static bool has_level_2(const struct call *call)
{
    return state_level(call_state(call)) >= 2;
}

static void raise_level(struct call *call);

static void raise_again(struct call *call)
{
    call_sleep(call, call->code == -RD_ENOT_READY ? API_RETRY_MS : LEVEL_RETRY_MS, raise_level);
}

static void raise_level(struct call *call)
{
    if (has_level_2(call)) {
        call_end(call, API_OK);
    } else {
        call_write(call, state_txn_of(NULL, NULL), raise_again);
    }
}

static const struct method level_method = {.run = raise_level};

/* ---- Life ---- */

void calls_init(struct calls *calls, struct node *node, const struct api_config *config)
{
    *calls =
        (struct calls){.node = node, .config = *config, .review_at = UINT64_MAX, .compacted = -1};
    prng_seed(&calls->lease_ids, config->seed);
    TAILQ_INIT(&calls->asking);
    TAILQ_INIT(&calls->blocked);
    for (enum lane lane = 0; lane < LANES; lane++) {
        TAILQ_INIT(&calls->ready[lane]);
    }
    if (config->listen.count || config->listen.fds_count) {
        call_yield(call_new(calls, &level_method, &(struct messages){0}, NULL, NULL), raise_level);
    }
}

/* Only when all answers of the node's turn are delivered, because the token is used again. */
static void withdraw(struct call *call)
{
    if (call->ask && !call->queue) {
        node_cancel(call->calls->node, call->token);
    }
    blob_unref(blob_take(&call->txn));
    call->ask = ASK_NOTHING;
}

void calls_done(struct calls *calls)
{
    calls->is_draining = true;
    for (uint32_t i = 0; i < calls->slots_count; i++) {
        if (calls->slots[i].call) {
            withdraw(calls->slots[i].call);
            call_cut(calls->slots[i].call);
        }
    }
    mem_free(calls->slots);
    users_free(calls->config.users);
}

/* The review comes before the next step of any call, so a doomed one never runs without its user. */
void calls_set_users(struct calls *calls, struct users *users)
{
    for (uint32_t i = 0; i < calls->slots_count; i++) {
        struct call *call = calls->slots[i].call;

        if (call && call->user) {
            call->user = users_find_same(users, call->user);
            call->is_doomed = !call->user;
        }
    }
    users_free(calls->config.users);
    calls->config.users = users;
    calls->review_at = 0;
}

/* ---- New calls ---- */

enum api_failure calls_identify(const struct calls *calls, const struct method *method,
                                const char *credentials, const struct user **out)
{
    *out = NULL;
    if (!calls->config.users || method->flags & METHOD_PUBLIC) {
        return API_OK;
    }
    const struct uuid cluster = calls_cluster(calls);
    return users_identify(calls->config.users, credentials, &cluster, out);
}

static void refuse_stream(struct call *call)
{
    call_end(call, API_TOO_MANY);
}

static void run_at_level_2(struct call *call)
{
    call->code = 0;
    if (has_level_2(call)) {
        call->method->run(call);
    } else {
        call_end(call, API_NOT_CAPABLE);
    }
}

void calls_start(struct call *call)
{
    struct calls *calls = call->calls;

    if (call->method->flags & METHOD_HELD) {
        if (calls->stats.http.watchers >= calls->config.streams_max) {
            call_sleep(call, API_RETRY_MS, refuse_stream); /* Patroni asks again at once */
            return;
        }
        call->is_counted = true;
        calls->stats.http.watchers++;
        calls->review_at = calls->leaderless_since ? 0 : calls->review_at;
    }
    if (has_level_2(call) || call->method->flags & METHOD_LOCAL) {
        call->method->run(call);
    } else {
        call_write(call, state_txn_of(NULL, NULL), run_at_level_2);
    }
}

/* ---- The node's turn ---- */

/* Any leader counts that may answer. On a slow link it may never have a valid lease, and a new one
 * answers before this node has learnt of its first commit. */
static void look_for_leader(struct calls *calls)
{
    struct raft_view view;

    raft_view_get(node_raft(calls->node), &view);
    bool hears_one =
        view.leader && calls->now < view.leader_contact + calls->config.election_timeout_ms;
    if (view.state == RAFT_LEADER || hears_one) {
        calls->leaderless_since = 0;
    } else if (!calls->leaderless_since) {
        calls->leaderless_since = calls->now;
        calls->review_at = 0;
    }
}

void calls_begin(struct calls *calls, mono_ms now)
{
    calls->now = now;
    if (calls->slots_count > 0) { /* else the port is off */
        look_for_leader(calls);
    }
}

void calls_ask(struct calls *calls)
{
    struct call *call;

    while ((call = TAILQ_FIRST(&calls->asking)) != NULL) {
        call_enqueue(call, NULL);
        if (call->ask == ASK_WRITE) {
            node_transact(calls->node, call->token, blob_take(&call->txn), call->deadline);
        } else if (call->ask == ASK_READ) {
            node_read(calls->node, call->token, call->deadline);
        } else if (call->ask == ASK_RENEW) {
            node_renew_lease(calls->node, call->token, call->lease, call->deadline);
        } else if (call->leases_count) {
            node_time_leases(calls->node, call->token, call->leases, call->leases_count,
                             call->deadline);
        } else {
            node_time_leases(calls->node, call->token, &call->lease, 1, call->deadline);
        }
    }
}

/* The next step may run in a later turn. A read is still linearizable then. */
void calls_answer(struct calls *calls, struct node_answer *answer)
{
    struct call *call = calls->slots[answer->token >> 32U].call;

    if (call->method == &level_method && answer->code == -RD_ENOT_READY &&
        call->code != answer->code) {
        log_warning("api", "clients get \"not capable\" until the cluster is at level 2",
                    LOG_STR("why", answer->message));
    }
    calls->stats.reads += call->ask == ASK_READ && answer->code == 0;
    answer_free(call->found);
    call->found = answer->found;
    answer->found = NULL;
    call->code = answer->code;
    call->result = answer->result;
    call->time = answer->leases ? answer->leases->items[0] : call->time;
    if (call->leases_count && answer->leases) {
        call->times = pool_keep(&call->requests.pool, answer->leases);
        answer->leases = NULL;
    }
    if (call->v1 && call->code) {
        report_refusal(answer, call->v1->why, sizeof call->v1->why);
    }
    call->ask = ASK_NOTHING;
    call_yield(call, call->next);
}

void calls_wake(struct calls *calls, uint64_t token)
{
    struct call *call = calls->slots[token >> 32U].call;

    call->watches[token % API_TOKEN].is_ready = true;
    if (!call->ask && !call->queue) {
        call_yield(call, call->next);
    }
}

/* ---- The review: what time, clients and the process do to calls that wait ---- */

/* A client must not trust the silence of a node that may be cut off from the others. */
static mono_ms isolated_at(const struct call *call)
{
    mono_ms since = call->calls->leaderless_since;

    if (!since || !call->is_counted || !call->client) {
        return UINT64_MAX;
    }
    return (since > call->began ? since : call->began) +
           (mono_ms)API_ISOLATED_T * call->calls->config.election_timeout_ms;
}

/* A stream is cut, not ended: after a proper end, LavinMQ would not ask another member. */
static bool is_to_cut(const struct call *call)
{
    bool has_no_end = call->method->flags & METHOD_HELD && call->ask != ASK_WRITE &&
                      call->queue != &call->calls->ready[method_lane(call->method)];

    return call->is_doomed || (call->is_abandoned && !call->leave) ||
           call->calls->now >= isolated_at(call) ||
           (call->calls->is_draining && (has_no_end || call->method == &level_method));
}

static void review(struct call *call)
{
    struct calls *calls = call->calls;

    if (calls->is_draining && call->stop && !call->is_abandoned && !call->is_doomed) {
        withdraw(call);
        call_yield(call, call->stop);
        call->stop = NULL;
    } else if (is_to_cut(call)) {
        withdraw(call);
        call_cut(call);
    } else if (call->is_abandoned && call->client) {
        withdraw(call);
        call->sink->cut(call->client);
        call->client = NULL;
        call_yield(call, call->leave);
    } else if (calls->is_draining && call->ask && calls_lack_leader(calls, API_LEADERLESS_T)) {
        withdraw(call);
        call_end(call, API_TIMED_OUT);
    } else {
        if (call->sleeps_until && calls->now >= call->sleeps_until) {
            call_yield(call, call->next);
        }
        calls->review_at = mono_earlier(calls->review_at, isolated_at(call));
        calls->review_at =
            mono_earlier(calls->review_at, call->sleeps_until ? call->sleeps_until : UINT64_MAX);
    }
}

static void review_all(struct calls *calls)
{
    calls->review_at = calls->is_draining ? calls->now + SHARE_MS : UINT64_MAX;
    for (uint32_t i = 0; i < calls->slots_count; i++) {
        if (calls->slots[i].call) {
            review(calls->slots[i].call);
        }
    }
}

/* ---- Steps ---- */

static void resume_blocked(struct calls *calls)
{
    for (struct call *call = TAILQ_FIRST(&calls->blocked), *next; call; call = next) {
        next = TAILQ_NEXT(call, link);
        if (call->sink->has_room(call->client)) {
            call_yield(call, call->next);
        }
    }
}

void calls_checkpointing(struct calls *calls)
{
    for (uint32_t i = 0; i < calls->slots_count; i++) {
        struct call *call = calls->slots[i].call;

        if (call && call->method->flags & METHOD_RESUMES && call->watches && call->sleeps_until &&
            call->v1->told < state_revision(call_state(call))) {
            call->v1->due = 0;
            call_yield(call, call->next);
        }
    }
}

void calls_run(struct calls *calls)
{
    struct call *call;

    if (calls->now >= calls->review_at) {
        review_all(calls);
    }
    resume_blocked(calls);
    for (enum lane lane = 0; lane < calls_lanes(calls); lane++) {
        struct share share = {0};

        while ((call = TAILQ_FIRST(&calls->ready[lane])) != NULL && share_take(&share)) {
            call_enqueue(call, NULL);
            call->next(call);
        }
    }
}

mono_ms calls_due(struct calls *calls)
{
    resume_blocked(calls);
    bool is_idle = TAILQ_EMPTY(&calls->asking) && TAILQ_EMPTY(&calls->ready[LANE_URGENT]) &&
                   TAILQ_EMPTY(&calls->ready[LANE_NORMAL]);

    return is_idle ? calls->review_at : calls->now;
}
