/* The clients in an outage, and what they may be told: invariants 28 and 29. They follow the rules
 * of docs/api.md. But some work until the last moment after a refusal, and go on renewing. */
#include "base/minmax.h"
#include "core/node/locks/lock_queue.h"
#include "outage.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "core/etcd/etcd.h"
#include "core/native/native.h"

typedef unsigned long long ull;
typedef void answer_taker(struct errand *e, const void *answer);

/* ---- Work under the lock ---- */

static bool works(const struct sim *s, const struct tenant *t)
{
    return t->has_begun && s->now < t->valid_until && s->now < t->stops_at;
}

static void check_alone(struct sim *s, const struct tenant *t)
{
    const struct outage *o = s->outage;

    for (const struct tenant *other = o->tenants; other < o->tenants + OUTAGE_TENANTS; other++) {
        if (other != t && works(s, other) && !other->is_forgotten) {
            sim_breaks(s, NULL, other->won_in == o->recoveries ? 28 : 29,
                       "fence %llu begins while fence %llu works", (ull)t->fence,
                       (ull)other->fence);
        }
    }
    if (t->fence <= o->fence_begun) {
        sim_breaks(s, NULL, 29, "fence %llu begins after fence %llu", (ull)t->fence,
                   (ull)o->fence_begun);
    }
}

static void begin_if_valid(struct sim *s, struct tenant *t)
{
    if (t->has_begun || !t->fence || s->now >= t->valid_until || s->now >= t->stops_at) {
        return;
    }
    sim_trace(s, NULL, "lease %llu begins with fence %llu", (ull)t->lease, (ull)t->fence);
    check_alone(s, t);
    t->has_begun = true;
    t->stops_at =
        mono_earlier(t->stops_at, s->now + sim_dice(s, sim_dice(s, 2) ? 500000 : 6000000));
    s->outage->fence_begun = t->fence;
    s->outage->begun_at = s->now;
}

static void win(struct sim *s, struct tenant *t, uint64_t fence)
{
    struct outage *o = s->outage;

    if (fence <= o->fence_lost) {
        sim_breaks(s, NULL, 29, "fence %llu wins, and clients got %llu before the recovery",
                   (ull)fence, (ull)o->fence_lost);
    }
    o->fence_told = max_u64(fence, o->fence_told);
    t->fence = fence;
    t->won_in = o->recoveries;
    begin_if_valid(s, t);
}

/* The lease lasts for its TTL on the fastest clock. */
static void extend(const struct errand *e)
{
    struct sim *s = e->sim;
    struct tenant *t = e->tenant;

    if (t->fence && t->won_in != s->outage->recoveries) {
        sim_breaks(s, NULL, 29, "the holder with fence %llu is renewed after a recovery",
                   (ull)t->fence);
    }
    if (e->sent_at > t->evicted_at) {
        sim_breaks(s, NULL, 28, "the holder with fence %llu is renewed after its eviction",
                   (ull)t->fence);
    }
    if (t->has_begun && !works(s, t)) { /* it has stopped for good */
        t->stops_at = mono_earlier(t->stops_at, s->now);
    }
    t->valid_until = e->sent_at + t->ttl_ms * 10000 / 11;
    begin_if_valid(s, t);
}

static void stop_soon(struct sim *s, struct tenant *t)
{
    bool is_stubborn = t->has_begun && sim_dice(s, 3) == 0;

    if (t->revokes_at == SIM_NEVER) {
        sim_trace(s, NULL, "lease %llu is refused", (ull)t->lease);
        t->stops_at = is_stubborn ? t->valid_until : mono_earlier(t->stops_at, s->now);
        t->revokes_at = s->now + (is_stubborn ? 2000 * t->ttl_ms + sim_timeouts(s, 4) : 0);
    }
}

/* ---- Answers ---- */

const char *tenants_field(const void *answer, const char *name)
{
    static char text[1024];
    const struct buf *json = answer;

    (void)snprintf(text, sizeof text, "%.*s", (int)json->size, (const char *)json->data);
    const char *found = strstr(text, name);
    return found ? found + strlen(name) : NULL;
}

static uint64_t fence_in(const void *answer)
{
    return strtoull(tenants_field(answer, "\"fence\":"), NULL, 10);
}

static uint64_t lease_in(const void *answer)
{
    return strtoull(tenants_field(answer, "\"lease\":\""), NULL, 16);
}

static void take_grant(struct errand *e, const void *answer)
{
    e->tenant->lease = lease_in(answer);
    e->tenant->enters_at = e->sim->now + sim_dice(e->sim, 2) * sim_dice(e->sim, 3000000);
    extend(e);
}

static void take_entry(struct errand *e, const void *answer)
{
    (void)answer;
    e->tenant->has_entered = true;
}

static void take_standing(struct errand *e, const void *answer)
{
    extend(e);
    if (!e->tenant->fence && tenants_field(answer, "\"holds\":true")) {
        win(e->sim, e->tenant, fence_in(answer));
    }
    if (tenants_field(answer, "\"holds\":true") && tenants_field(answer, "\"stopping\":true")) {
        e->tenant->stops_at =
            mono_earlier(e->tenant->stops_at, e->sim->now + sim_dice(e->sim, 1000000));
    }
}

static void take_lock(struct errand *e, const void *answer)
{
    e->tenant->lease = lease_in(answer);
    win(e->sim, e->tenant, fence_in(answer));
}

static void take_campaign(struct errand *e, const void *answer)
{
    win(e->sim, e->tenant, (uint64_t)((const Etcd__CampaignResponse *)answer)->leader->rev);
}

/* An answer that was made before the win may lack the key. The client then stops all the same. */
static void take_renewal(struct errand *e, const void *answer)
{
    if (e->tenant->fence && !tenants_field(answer, "\"m/")) {
        stop_soon(e->sim, e->tenant);
    } else {
        extend(e);
    }
}

static void take_keepalive(struct errand *e, const void *message)
{
    if (((const Etcd__LeaseResponse *)message)->ttl == 0) {
        stop_soon(e->sim, e->tenant);
    } else {
        extend(e);
    }
}

static void take_nothing(struct errand *e, const void *answer)
{
    (void)e;
    (void)answer;
}

static void take_eviction(struct errand *e, const void *answer)
{
    struct outage *o = e->sim->outage;
    uint64_t fence = fence_in(answer);

    sim_trace(e->sim, NULL, "fence %llu is evicted", (ull)fence);
    e->sim->stats.evictions++;
    for (struct tenant *t = o->tenants; t < o->tenants + OUTAGE_TENANTS; t++) {
        if (t->fence == fence) {
            t->evicted_at = mono_earlier(t->evicted_at, e->sim->now);
        }
    }
    if (fence > o->evicted.fence) {
        o->evicted.fence = fence;
        o->evicted.since = e->sim->now;
    }
}

static void take_move(struct errand *e, const void *answer)
{
    sim_trace(e->sim, NULL, "fence %llu is asked to step down", (ull)fence_in(answer));
    e->sim->stats.moves++;
}

/* A call may outlast the lease for which it was made. */
static bool is_current(const struct errand *e)
{
    return !e->tenant || e->lease == e->tenant->lease;
}

static void on_message(void *errand, const void *message)
{
    struct errand *e = errand;

    if (is_current(e)) {
        e->take(e, message);
    }
}

static void on_end(void *errand, const void *answer, const struct call_error *error)
{
    struct errand *e = errand;

    if (answer) {
        on_message(e, answer);
    } else if (error && error->code == -RD_ENO_LEASE && e->lease && is_current(e)) {
        stop_soon(e->sim, e->tenant);
    }
    e->take = NULL;
}

static void on_cut(void *errand, const struct call_error *why)
{
    (void)why;
    ((struct errand *)errand)->take = NULL;
}

static void on_hold(void *errand)
{
    (void)errand;
}

static bool has_room(void *errand)
{
    (void)errand;
    return true;
}

static bool fits(void *errand, size_t answer_size)
{
    (void)answer_size;
    return has_room(errand);
}

static const struct call_transport sink = {on_message, on_end, on_cut, on_hold, has_room, fits};

/* ---- Requests, each in a turn of its own on any host ---- */

/* NULL: no host is up. */
static struct sim_host *open_errand(struct errand *e, answer_taker *take)
{
    struct sim *s = e->sim;
    uint64_t start = sim_dice(s, s->knobs.hosts);

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        struct sim_host *h = &s->hosts[(start + i) % s->knobs.hosts];

        if (host_is_up(h)) {
            e->take = take;
            e->lease = e->tenant ? e->tenant->lease : 0;
            e->sent_at = s->now;
            host_begin(s, h);
            calls_begin_turn(h->calls, host_clock(s, h));
            return h;
        }
    }
    return NULL;
}

static void ask(struct errand *e, enum native_op op, answer_taker *take)
{
    struct sim_host *h = open_errand(e, take);

    if (!h) {
        return;
    }
    struct admin_request r = {.key = blob_copy("m", 1),
                              .value = blob_copy("v", 1),
                              .lease = e->lease,
                              .yields_when_asked = e->tenant && e->tenant->style == TENANT_HOLDS,
                              .work_is_running = e->tenant && e->tenant->has_begun,
                              .ttl_ms = e->tenant && !e->lease ? e->tenant->ttl_ms : 0};
    if (op == NATIVE_MOVE) {
        r.member_id = (raft_id)sim_dice(e->sim, e->sim->knobs.hosts + 1);
    }
    sim_trace(e->sim, h, "is asked: call %d, lease %llu", (int)op, (ull)e->lease);
    calls_start_call(native_call_new(h->calls->frontends, &native_methods[op], &r,
                                     &(struct native_options){.lock_wait_ms = UINT32_MAX}, &sink,
                                     e));
    host_end(e->sim, h);
}

static void ask_as_in_etcd(struct errand *e, const char *path, answer_taker *take)
{
    static uint8_t name[] = "m";
    const struct etcd_method *m = etcd_find_http_method(path);
    struct sim_host *h = open_errand(e, take);
    struct pool pool = {0};

    if (!h) {
        return;
    }
    struct call *call = call_new(h->calls->frontends, &m->handler, &sink, e);
    void *request = etcd_new_protobuf(&pool, m->request_type);
    if (take == take_campaign) {
        ((Etcd__CampaignRequest *)request)->name = (ProtobufCBinaryData){1, name};
        ((Etcd__CampaignRequest *)request)->lease = (int64_t)e->lease;
    } else {
        ((Etcd__LeaseId *)request)->id = (int64_t)e->lease;
    }
    sim_trace(e->sim, h, "is asked: %s, lease %llu", path, (ull)e->lease);
    call_add_request(call, request, pool);
    call_half_close(call);
    calls_start_call(call);
    host_end(e->sim, h);
}

/* ---- Clients ---- */

static void start_anew(struct sim *s, struct tenant *t)
{
    *t = (struct tenant){.style = (enum tenant_style)sim_dice(s, TENANT_STYLES),
                         .contest = t->contest,
                         .renewal = t->renewal,
                         .ttl_ms = OUTAGE_TTL_MAX_MS - 1000 * sim_dice(s, 2),
                         .stops_at = SIM_NEVER,
                         .revokes_at = SIM_NEVER,
                         .evicted_at = SIM_NEVER};
}

static void contest(struct tenant *t)
{
    if (!t->lease && t->style != TENANT_LOCKS) {
        ask(&t->contest, NATIVE_GRANT, take_grant);
    } else if (t->style == TENANT_CAMPAIGNS) {
        ask_as_in_etcd(&t->contest, "election/campaign", take_campaign);
    } else if (t->style != TENANT_HOLDS) {
        ask(&t->contest, NATIVE_LOCK, take_lock);
    } else if (!t->has_entered) {
        ask(&t->contest, NATIVE_ENTER, take_entry);
    }
}

static void renew(struct sim *s, struct tenant *t)
{
    t->renews_at = s->now + t->ttl_ms * 1000 / 4;
    if (t->style == TENANT_CAMPAIGNS) {
        ask_as_in_etcd(&t->renewal, "lease/keepalive", take_keepalive);
    } else if (t->style != TENANT_HOLDS) {
        ask(&t->renewal, NATIVE_RENEW, take_renewal);
    } else if (t->has_entered) {
        ask(&t->renewal, NATIVE_HOLD, take_standing);
    }
}

/* Some clients die instead of revoking. */
static void leave(struct sim *s, struct tenant *t)
{
    t->stops_at = 0;
    if (sim_dice(s, 10)) {
        ask(&t->renewal, NATIVE_REVOKE, take_nothing);
    }
    start_anew(s, t);
}

/* An operator asks for a step-down, or for a transfer to any member. */
static void move(struct sim *s)
{
    if (!s->outage->move.take) {
        ask(&s->outage->move, NATIVE_MOVE, take_move);
    }
}

void tenant_act(struct sim *s, uint64_t number)
{
    struct tenant *t = &s->outage->tenants[number];
    bool is_refused = t->revokes_at != SIM_NEVER;
    bool is_done = is_refused ? s->now >= t->revokes_at : t->has_begun && !works(s, t);

    sim_push(s, SIM_EV_CONTESTANT, s->now + 1 + sim_dice(s, 300000), 0)->number = number;
    if (t->has_begun && t->style == TENANT_HOLDS && sim_dice(s, 3) == 0) {
        move(s);
    }
    if (!t->contest.take && !t->fence && !is_refused && s->now >= t->enters_at) {
        contest(t);
    }
    if (t->renewal.take || !t->lease) {
        return;
    }
    if (is_done) {
        leave(s, t);
    } else if (s->now >= t->renews_at) {
        renew(s, t);
    }
}

void tenants_evict(struct sim *s)
{
    if (!s->outage->eviction.take) {
        ask(&s->outage->eviction, NATIVE_EVICT, take_eviction);
    }
}

static bool is_in_line(const struct tenant *t, const struct state *data)
{
    struct lock_queue_entry c;
    struct state_kv key;

    lock_queue_init(&c, "m", 1, t->lease);
    return lock_queue_own_key(&c, data, &key);
}

void tenants_recovered(struct sim *s, const struct state *data)
{
    struct outage *o = s->outage;

    for (struct tenant *t = o->tenants; t < o->tenants + OUTAGE_TENANTS; t++) {
        t->is_forgotten |= t->fence && !is_in_line(t, data);
    }
    o->recoveries++;
    o->fence_lost = o->fence_told;
}

void tenants_setup(struct sim *s)
{
    struct outage *o = s->outage;

    o->eviction.sim = o->move.sim = s;
    for (uint64_t i = 0; i < OUTAGE_TENANTS; i++) {
        struct tenant *t = &o->tenants[i];

        t->contest = t->renewal = (struct errand){.sim = s, .tenant = t};
        start_anew(s, t);
        sim_push(s, SIM_EV_CONTESTANT, sim_timeouts(s, 3), 0)->number = i;
    }
}
