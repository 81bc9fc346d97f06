#include "base/minmax.h"
#include "base/ttl.h"
#include "core/node/internal.h"
#include "core/state/internal_keys.h"

enum {
    TTL_MIN_TIMEOUTS = 4,
    ASKS_MAX = 1024,     /* further requests are dropped, and their senders ask again */
    REVOKING_MAX = 1024, /* so that clients' writes do not wait behind all expired leases */
    ADOPT_MAX = 8192,    /* timers that a new leader sets in one turn */
    LOGGED_MAX = 8192,   /* ids in one entry */
    GRACE_TIMEOUTS = 2,  /* election timeouts for a client to find the new leader */
    READING_SHARE = 4,   /* readings are logged at intervals of the term's age divided by this */
};
static const mono_ms REVOKING = UINT64_MAX; /* a timer's value while the revocation is in the log */
static const uint64_t ROUNDS = UINT64_C(1) << 63U; /* tokens below it belong to reads.c */

/* Rounds the wanted TTL up. A short TTL is based on the longest election timeout of the members,
 * because an election may need any member, and such a TTL has no time to spare for a slower one. */
uint64_t node_lease_ttl_s(const struct node *n, uint64_t wanted_ms)
{
    const uint64_t timeout_ms =
        ttl_is_short(wanted_ms) ? known_timeouts(n).longest : n->config.raft.election_timeout_ms;
    const uint64_t ms = max_u64(TTL_MIN_TIMEOUTS * timeout_ms, wanted_ms);

    return (ms - 1) / 1000 + 1;
}

/* ---- Time ---- */

static mono_ms lease_clock(const struct node *n)
{
    return n->now - n->leases.paused_ms;
}

void leases_begin(struct node *n, mono_ms gap)
{
    if (gap > n->config.raft.election_timeout_ms) {
        n->leases.paused_ms += gap;
    }
}

/* Returns when the lease expires if its TTL begins at `start`. A partly revoked lease is due at
 * once. */
static mono_ms expiry_from(const struct state_lease *lease, mono_ms start)
{
    return lease->ended ? 0 : mono_after(start, lease->ttl_s * 1000);
}

/* Returns the expiry of a lease from an earlier leader: its TTL minus its known idle time. A lease
 * that the previous leader had not let expire gets at least a grace period. */
static mono_ms inherited_expiry(const struct node *n, const struct state_lease *lease)
{
    mono_ms grace = GRACE_TIMEOUTS * (mono_ms)n->config.raft.election_timeout_ms;
    mono_ms idle = stopwatch_idle_ms(n, lease, n->leases.stopwatch_at_start);
    mono_ms used = min_u64(idle > grace ? idle - grace : 0, lease->ttl_s * 1000);

    return expiry_from(lease, n->leases.since) - (lease->ended ? 0 : used);
}

static mono_ms expiry_of(const struct node *n, const struct state_lease *lease)
{
    const struct timer *timer = timers_find(&n->leases.timers, lease->id);

    return timer ? timer->at : inherited_expiry(n, lease);
}

mono_ms node_lease_renewed_ms_ago(const struct node *n, const struct state_lease *lease)
{
    const struct timer *timer = timers_find(&n->leases.timers, lease->id);
    const mono_ms ttl_ms = lease->ttl_s * 1000;

    if (!timer || timer->at == REVOKING || lease->ended || stopwatch_of(n, lease)) {
        return UINT64_MAX;
    }
    return ttl_ms - min_u64(ttl_ms, mono_left(lease_clock(n), timer->at));
}

void leases_free(struct node *n)
{
    for (uint32_t i = 0; i < n->leases.asks_count; i++) {
        mem_free(n->leases.asks[i].items);
    }
    mem_free(n->leases.asks);
    timers_clear(&n->leases.timers);
}

/* Resets the timers when the leadership changes, and returns true if this node leads. Each leader
 * begins without timers, because it does not know which keepalives its predecessor has answered. */
static bool follow_term(struct node *n)
{
    struct leases *l = &n->leases;
    const struct raft_view view = core_view(n);

    raft_term term = view.state == RAFT_LEADER ? view.term : 0;
    if (term != l->term) {
        leases_free(n);
        *l = (struct leases){.term = term, .round = l->round | ROUNDS};
    }
    if (term && !l->is_timing && state_term(n->state) == term) {
        l->is_timing = true;
        l->since = lease_clock(n);
        l->stopwatch_at_start = n->stopwatches.clock;
        l->read_at = l->since;
        l->read_to = state_index(n->state);
        l->first_untimed_id = state_leases(n->state) > 0;
        l->next_reading_id = stopwatches_first_unread(n);
    }
    return term != 0;
}

static void adopt_inherited_leases(struct node *n)
{
    struct leases *l = &n->leases;

    for (uint32_t i = 0; l->first_untimed_id && i < ADOPT_MAX; i++) {
        const struct state_lease *lease = state_lease_from(n->state, l->first_untimed_id);

        l->first_untimed_id = lease ? lease->id + 1 : 0;
        if (lease) {
            timers_set(&l->timers, lease->id, expiry_of(n, lease));
        }
    }
}

void leases_applied(struct node *n)
{
    struct leases *l = &n->leases;
    uint64_t id;

    for (uint32_t i = 0; (id = state_changed_lease(n->state, i)) != 0; i++) {
        if (!follow_term(n) || !l->is_timing) {
            return;
        }
        const struct state_lease *lease = state_lease(n->state, id);
        const struct timer *timer = timers_find(&l->timers, id);
        bool has_expired = timer && timer->at == REVOKING;

        l->revoking -= has_expired;
        if (lease && lease->ended && !has_expired) {
            /* The client's node sends the other parts and counts the keys, unless it fails. */
            timers_set(&l->timers, id, lease_clock(n) + n->config.raft.election_timeout_ms);
        } else if (lease) {
            timers_set(&l->timers, id, expiry_from(lease, lease_clock(n)));
        } else {
            timers_remove(&l->timers, id);
        }
    }
}

/* ---- Expiry ---- */

/* Proposes the revocation of an expired lease. The entry is valid only in this term, and only for
 * the grant that this leader has timed, because the log may already have a client's revocation and
 * a new grant of the same id. */
static int propose_revocation(struct node *n, uint64_t id)
{
    const struct state_compare own_term = {.type = STATE_COMPARE_TERM, .number = n->leases.term};
    const struct state_op revoke = {.type = STATE_OP_REVOKE,
                                    .flags = STATE_IN_PARTS,
                                    .lease = id,
                                    .granted_by = state_index(n->state)};
    struct blob *txn = state_txn_of(&own_term, &revoke);
    int code = proposals_add(n, &(struct request_id){0}, txn, n->leases.term);

    blob_unref(txn);
    return code;
}

/* Returns when the next revocation may be proposed, or UINT64_MAX. None is proposed while a request
 * that arrived in time still waits for its proof, because it may renew the lease. */
static mono_ms revocation_due(const struct leases *l)
{
    const struct timer *first = timers_first(&l->timers);

    if (!first || l->revoking >= REVOKING_MAX ||
        (l->asks_count > 0 && l->asks[0].arrived <= first->at)) {
        return UINT64_MAX;
    }
    return mono_later(first->at, l->retry_at);
}

static void revoke_expired(struct node *n)
{
    struct leases *l = &n->leases;

    while (revocation_due(l) <= lease_clock(n)) {
        uint64_t id = timers_first(&l->timers)->id;

        if (propose_revocation(n, id)) { /* a handover is under way, or there is no space */
            l->retry_at = lease_clock(n) + n->config.raft.heartbeat_ms;
            return;
        }
        timers_set(&l->timers, id, REVOKING);
        l->revoking++;
    }
}

/* ---- Keepalives, and queries for the remaining time ---- */

void leases_on_ask(struct node *n, raft_id from, const struct peer_leases *items)
{
    struct leases *l = &n->leases;

    if (follow_term(n) && l->asks_count < ASKS_MAX) {
        l->asks = mem_grow(l->asks, l->asks_count, &l->asks_capacity, sizeof *l->asks);
        l->asks[l->asks_count++] =
            (struct lease_ask){.from = from,
                               .items = mem_dup(items, peer_leases_size(items->count)),
                               .arrived = lease_clock(n),
                               .round = l->round + 1};
    }
}

/* Records a read index as the proof of leadership for the requests of this and earlier rounds. If
 * the core refuses the last round, the next turn begins another. */
void leases_on_index(struct node *n, const struct raft_read *read)
{
    struct leases *l = &n->leases;

    for (uint32_t i = 0; i < l->asks_count && l->asks[i].round <= read->token; i++) {
        if (l->asks[i].index == 0) {
            l->asks[i].index = read->code ? 0 : read->index;
        }
    }
    if (read->code && read->token == l->round && l->asks_count > 0) {
        l->asks[l->asks_count - 1].round = l->round + 1;
    }
}

/* Returns true if the answer to this item has to wait for a log entry. The first promise about an
 * inherited lease has to clear its stopwatch on all nodes. */
static bool needs_entry(const struct node *n, const struct peer_lease *item)
{
    const struct state_lease *lease =
        item->renews || item->binds_later_leaders ? state_lease(n->state, item->id) : NULL;

    return lease && stopwatch_of(n, lease) && !lease->ended && expiry_of(n, lease) != REVOKING &&
           !lease_is_evicted(n->state, item->id);
}

static void put_renewals(const struct node *n, struct buf *out)
{
    const struct leases *l = &n->leases;
    uint32_t count = 0;

    buf_put_u8(out, STOPWATCH_RENEWED);
    for (uint32_t i = 0; i < l->asks_count && count < LOGGED_MAX; i++) {
        const struct peer_leases *m = l->asks[i].items;

        for (uint32_t k = 0; k < m->count && count < LOGGED_MAX; k++) {
            if (needs_entry(n, &m->items[k])) {
                buf_put_u64(out, m->items[k].id);
                count++;
            }
        }
    }
}

static void propose_noop(struct node *n, const struct buf *payload)
{
    struct blob *data = blob_copy(payload->data, payload->size);

    core_step(n, &(struct raft_event){.type = RAFT_EV_PROPOSE,
                                      .propose = {.data = data, .is_noop = true}});
    blob_unref(data);
    if (n->fx.propose_code == 0) { /* otherwise a handover holds it back */
        n->leases.logged = n->fx.propose_index;
    }
}

/* Proposes a no-op with the inherited leases that are being renewed. Without space for that, one
 * short entry clears all stopwatches, and this term needs no further entry. */
static void log_renewals(struct node *n)
{
    struct leases *l = &n->leases;
    struct buf *payload = &n->scratch;

    if (!l->is_timing || l->asks_count == 0 || state_index(n->state) < l->logged) {
        return;
    }
    payload->size = 0;
    put_renewals(n, payload);
    if (payload->size == 1) {
        return;
    }
    if (!proposals_have_space(n, payload->size)) {
        payload->size = 0;
        buf_put_u8(payload, STOPWATCH_GIVEN_UP);
    }
    propose_noop(n, payload);
}

/* Returns true if the stopwatches should be logged again. The intervals grow with the age of the
 * term, but new readings come before the last ones are trimmed from the log. */
static bool readings_are_due(const struct node *n)
{
    const struct leases *l = &n->leases;
    mono_ms passed = lease_clock(n) - l->read_at;
    bool are_far_back = state_index(n->state) - l->read_to > n->trim.entries / 2;

    return passed >= n->config.raft.heartbeat_ms &&
           (are_far_back || passed >= (l->read_at - l->since) / READING_SHARE);
}

/* Logs the readings of the stopwatches when they are due. A reading must not follow an entry that
 * clears its stopwatch, so it waits until that entry is applied. If it cannot be logged, the next
 * reading makes up for it. */
static void log_readings(struct node *n)
{
    struct leases *l = &n->leases;
    struct buf *payload = &n->scratch;

    if (!l->is_timing || l->logged > state_index(n->state) || !readings_are_due(n)) {
        return;
    }
    payload->size = 0;
    l->next_reading_id = stopwatches_put_readings(n, l->next_reading_id, payload);
    if (payload->size > 0 && proposals_have_space(n, payload->size)) {
        propose_noop(n, payload);
    }
    if (l->next_reading_id == 0) {
        l->read_at = lease_clock(n);
        l->read_to = max_u64(l->logged, state_index(n->state));
    }
}

void leases_turn(struct node *n)
{
    struct leases *l = &n->leases;

    if (!follow_term(n)) {
        return;
    }
    if (l->asks_count > 0 && l->asks[l->asks_count - 1].round > l->round) {
        core_step(n, &(struct raft_event){.type = RAFT_EV_READ, .read = {.token = ++l->round}});
    }
    adopt_inherited_leases(n);
    revoke_expired(n);
    log_renewals(n);
    log_readings(n);
}

static void answer_item(struct node *n, struct peer_lease *item)
{
    const struct state_lease *lease = state_lease(n->state, item->id);
    mono_ms now = lease_clock(n);

    *item = (struct peer_lease){.seq = item->seq,
                                .id = item->id,
                                .renews = item->renews,
                                .binds_later_leaders = item->binds_later_leaders};
    item->is_outdated = lease_predates_loss(n->state, item->id);
    item->is_evicted = lease_is_evicted(n->state, item->id);
    if (!lease || lease->ended || (item->renews && item->is_evicted)) {
        return;
    }
    item->ttl_s = lease->ttl_s;
    item->is_ending = expiry_of(n, lease) == REVOKING;
    if (item->is_ending) {
        return;
    }
    if (item->renews) {
        timers_set(&n->leases.timers, lease->id, expiry_from(lease, now));
    }
    item->remaining_ms = mono_left(now, expiry_of(n, lease));
}

/* Copies a reply with renewals to the other members that have an [api] port. A client may send its
 * next keepalive to one of them, which, if it has no leader then, needs to know how long the client
 * can wait. */
static void share_reply(struct node *n, const struct lease_ask *ask)
{
    const struct raft_membership *m = raft_membership(n->raft);

    for (uint32_t i = 0; i < m->members_count; i++) {
        raft_id id = m->members[i].id;
        const struct node_peer *peer = known_find(n, id);
        bool has_port = id == n->config.raft.id ? n->config.api_url[0] != 0
                                                : peer && peer->up && peer->hello.api_url[0];

        if (has_port && id != ask->from) {
            *output_send(n, id) = (struct peer_msg){
                .type = PEER_LEASES,
                .leases = mem_dup(ask->items, peer_leases_size(ask->items->count))};
        }
    }
}

/* Moves the renewals that wait for a log entry from `m` to a new message, so that they delay no
 * other item. Returns that message, or NULL if there are none. */
static struct peer_leases *take_unlogged(const struct node *n, struct peer_leases *m)
{
    struct peer_leases *unlogged = NULL;
    uint32_t kept = 0;

    for (uint32_t k = 0; k < m->count; k++) {
        if (!needs_entry(n, &m->items[k])) {
            m->items[kept++] = m->items[k];
            continue;
        }
        if (!unlogged) {
            unlogged = mem_alloc(peer_leases_size(m->count));
            *unlogged = (struct peer_leases){.process = m->process};
        }
        unlogged->items[unlogged->count++] = m->items[k];
    }
    m->count = kept;
    return unlogged;
}

/* Answers a member's request, and takes over its items. Returns the items that are renewed here but
 * must wait for a log entry, or NULL. */
static struct peer_leases *answer_ask(struct node *n, const struct lease_ask *ask)
{
    bool renews = false;

    for (uint32_t k = 0; k < ask->items->count; k++) {
        answer_item(n, &ask->items->items[k]);
        renews |= ask->items->items[k].renews;
    }
    struct peer_leases *unlogged = take_unlogged(n, ask->items);
    if (ask->items->count == 0) {
        mem_free(ask->items);
        return unlogged;
    }
    ask->items->is_reply = true;
    if (renews) {
        share_reply(n, ask);
    }
    *output_send(n, ask->from) = (struct peer_msg){.type = PEER_LEASES, .leases = ask->items};
    return unlogged;
}

/* Answers the proved requests. Renewals that wait for an entry may fill only half of the table, so
 * that others still fit if nothing is committed. The senders of dropped ones ask again. */
void leases_serve(struct node *n)
{
    struct leases *l = &n->leases;
    raft_index applied = state_index(n->state);
    uint32_t kept = 0;

    (void)follow_term(n);
    l->has_to_log = false;
    for (uint32_t i = 0; i < l->asks_count; i++) {
        struct lease_ask ask = l->asks[i];

        if (ask.index == 0 || applied < ask.index) {
            l->asks[kept++] = ask;
            continue;
        }
        ask.items = answer_ask(n, &ask);
        if (ask.items && kept < ASKS_MAX / 2) {
            l->has_to_log = l->logged <= applied && core_view(n).phase < TRANSFER_HOLD;
            ask.index = max_u64(l->logged, applied);
            l->asks[kept++] = ask;
        } else {
            mem_free(ask.items);
        }
    }
    l->asks_count = kept;
}

/* Returns when the leases need the next turn. A leader with leases takes a turn at each heartbeat
 * even without followers, because a long gap counts as a pause. */
mono_ms leases_deadline(const struct node *n)
{
    const struct leases *l = &n->leases;

    if (!l->is_timing || state_leases(n->state) == 0) {
        return UINT64_MAX;
    }
    bool reads_on = l->next_reading_id && l->logged <= state_index(n->state) && readings_are_due(n);
    bool has_work = l->first_untimed_id || l->has_to_log || reads_on;
    mono_ms latest = lease_clock(n) + (has_work ? 0 : n->config.raft.heartbeat_ms);
    return mono_earlier(revocation_due(l), latest) + l->paused_ms;
}
