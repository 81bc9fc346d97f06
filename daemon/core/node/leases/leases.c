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
uint64_t node_round_lease_ttl_s(const struct node *n, uint64_t wanted_ms)
{
    const uint64_t timeout_ms = ttl_is_short(wanted_ms) ? known_election_timeouts(n).longest
                                                        : n->config.raft.election_timeout_ms;
    const uint64_t ms = max_u64(TTL_MIN_TIMEOUTS * timeout_ms, wanted_ms);

    return (ms - 1) / 1000 + 1;
}

/* ---- Time ---- */

static mono_ms lease_clock(const struct node *n)
{
    return n->now - n->leases.paused_ms;
}

void leases_account_for_pause(struct node *n, mono_ms gap)
{
    if (gap > n->config.raft.election_timeout_ms) {
        n->leases.paused_ms += gap;
    }
}

/* Returns when the lease expires if its TTL begins at `start`. A partly revoked lease is due at
 * once. */
static mono_ms expiry_from(const struct state_lease *lease, mono_ms start)
{
    return lease->is_revoked ? 0 : mono_deadline_after(start, lease->ttl_s * 1000);
}

/* Returns the expiry of a lease from an earlier leader: its TTL minus its known idle time. A lease
 * that the previous leader had not let expire gets at least a grace period. */
static mono_ms inherited_expiry(const struct node *n, const struct state_lease *lease)
{
    mono_ms grace = GRACE_TIMEOUTS * (mono_ms)n->config.raft.election_timeout_ms;
    mono_ms idle = stopwatch_idle_ms(n, lease, n->leases.stopwatch_at_start);
    mono_ms used = min_u64(idle > grace ? idle - grace : 0, lease->ttl_s * 1000);

    return expiry_from(lease, n->leases.timing_started_at) - (lease->is_revoked ? 0 : used);
}

static mono_ms expiry_of(const struct node *n, const struct state_lease *lease)
{
    const struct timer *timer = timers_find(&n->leases.expiry_timers, lease->id);

    return timer ? timer->expires_at : inherited_expiry(n, lease);
}

mono_ms node_lease_renewed_ms_ago(const struct node *n, const struct state_lease *lease)
{
    const struct timer *timer = timers_find(&n->leases.expiry_timers, lease->id);
    const mono_ms ttl_ms = lease->ttl_s * 1000;

    if (!timer || timer->expires_at == REVOKING || lease->is_revoked ||
        stopwatch_find_running(n, lease)) {
        return UINT64_MAX;
    }
    return ttl_ms - min_u64(ttl_ms, mono_ms_left(lease_clock(n), timer->expires_at));
}

void leases_free(struct node *n)
{
    for (uint32_t i = 0; i < n->leases.requests_count; i++) {
        mem_free(n->leases.requests[i].items);
    }
    mem_free(n->leases.requests);
    timers_clear(&n->leases.expiry_timers);
}

/* Resets the timers when the leadership changes, and returns true if this node leads. Each leader
 * begins without timers, because it does not know which keepalives its predecessor has answered. */
static bool sync_with_leadership(struct node *n)
{
    struct leases *l = &n->leases;
    const struct raft_view view = core_view(n);

    raft_term term = view.state == RAFT_LEADER ? view.term : 0;
    if (term != l->term) {
        leases_free(n);
        *l = (struct leases){.term = term,
                             .last_read_index_token = l->last_read_index_token | ROUNDS};
    }
    if (term && !l->is_expiry_running && state_term(n->state) == term) {
        l->is_expiry_running = true;
        l->timing_started_at = lease_clock(n);
        l->stopwatch_at_start = n->lease_stopwatches.time_with_leader_ms;
        l->idle_times_logged_at = l->timing_started_at;
        l->idle_times_logged_index = state_applied_index(n->state);
        l->first_untimed_id = state_lease_count(n->state) > 0;
        l->next_lease_to_log = stopwatches_next_id_to_log(n);
    }
    return term != 0;
}

static void adopt_inherited_leases(struct node *n)
{
    struct leases *l = &n->leases;

    for (uint32_t i = 0; l->first_untimed_id && i < ADOPT_MAX; i++) {
        const struct state_lease *lease = state_lease_lower_bound(n->state, l->first_untimed_id);

        l->first_untimed_id = lease ? lease->id + 1 : 0;
        if (lease) {
            timers_set(&l->expiry_timers, lease->id, expiry_of(n, lease));
        }
    }
}

void leases_on_entry_applied(struct node *n)
{
    struct leases *l = &n->leases;
    uint64_t id;

    for (uint32_t i = 0; (id = state_changed_lease_id(n->state, i)) != 0; i++) {
        if (!sync_with_leadership(n) || !l->is_expiry_running) {
            return;
        }
        const struct state_lease *lease = state_find_lease(n->state, id);
        const struct timer *timer = timers_find(&l->expiry_timers, id);
        bool has_expired = timer && timer->expires_at == REVOKING;

        l->pending_revocations -= has_expired;
        if (lease && lease->is_revoked && !has_expired) {
            /* The client's node sends the other parts and counts the keys, unless it fails. */
            timers_set(&l->expiry_timers, id, lease_clock(n) + n->config.raft.election_timeout_ms);
        } else if (lease) {
            timers_set(&l->expiry_timers, id, expiry_from(lease, lease_clock(n)));
        } else {
            timers_remove(&l->expiry_timers, id);
        }
    }
}

/* ---- Expiry ---- */

/* Proposes the revocation of an expired lease. The entry is valid only in this term, and only for
 * the grant that this leader has timed, because the log may already have a client's revocation and
 * a new grant of the same id. */
static int propose_revocation(struct node *n, uint64_t id)
{
    const struct state_compare own_term = {.type = STATE_COMPARE_TERM, .operand = n->leases.term};
    const struct state_op revoke = {.type = STATE_OP_REVOKE,
                                    .flags = STATE_IN_PARTS,
                                    .lease = id,
                                    .max_grant_index = state_applied_index(n->state)};
    struct blob *txn = state_txn_encode_single(&own_term, &revoke);
    int code = proposals_add(n, &(struct request_id){0}, txn, n->leases.term);

    blob_unref(txn);
    return code;
}

/* Returns when the next revocation may be proposed, or UINT64_MAX. None is proposed while a request
 * that arrived in time still waits for its proof, because it may renew the lease. */
static mono_ms next_revocation_at(const struct leases *l)
{
    const struct timer *first = timers_earliest(&l->expiry_timers);

    if (!first || l->pending_revocations >= REVOKING_MAX ||
        (l->requests_count > 0 && l->requests[0].arrived <= first->expires_at)) {
        return UINT64_MAX;
    }
    return mono_later(first->expires_at, l->revoke_retry_at);
}

static void revoke_expired(struct node *n)
{
    struct leases *l = &n->leases;

    while (next_revocation_at(l) <= lease_clock(n)) {
        uint64_t id = timers_earliest(&l->expiry_timers)->id;

        if (propose_revocation(n, id)) { /* a handover is under way, or there is no space */
            l->revoke_retry_at = lease_clock(n) + n->config.raft.heartbeat_ms;
            return;
        }
        timers_set(&l->expiry_timers, id, REVOKING);
        l->pending_revocations++;
    }
}

/* ---- Keepalives, and queries for the remaining time ---- */

void leases_on_request(struct node *n, raft_id from, const struct peer_leases *items)
{
    struct leases *l = &n->leases;

    if (sync_with_leadership(n) && l->requests_count < ASKS_MAX) {
        l->requests =
            mem_grow(l->requests, l->requests_count, &l->requests_capacity, sizeof *l->requests);
        l->requests[l->requests_count++] =
            (struct pending_lease_request){.from = from,
                                           .items = mem_dup(items, peer_leases_size(items->count)),
                                           .arrived = lease_clock(n),
                                           .read_index_token = l->last_read_index_token + 1};
    }
}

/* Records a read index as the proof of leadership for the requests of this and earlier rounds. If
 * the core refuses the last round, the next turn begins another. */
void leases_on_read_index(struct node *n, const struct raft_read_result *read)
{
    struct leases *l = &n->leases;

    for (uint32_t i = 0; i < l->requests_count && l->requests[i].read_index_token <= read->token;
         i++) {
        if (l->requests[i].read_index == 0) {
            l->requests[i].read_index = read->code ? 0 : read->index;
        }
    }
    if (read->code && read->token == l->last_read_index_token && l->requests_count > 0) {
        l->requests[l->requests_count - 1].read_index_token = l->last_read_index_token + 1;
    }
}

/* Returns true if the answer to this item has to wait for a log entry. The first promise about an
 * inherited lease has to clear its stopwatch on all nodes. */
static bool answer_needs_log_entry(const struct node *n, const struct peer_lease *item)
{
    const struct state_lease *lease = item->renews || item->must_hold_after_failover
                                          ? state_find_lease(n->state, item->id)
                                          : NULL;

    return lease && stopwatch_find_running(n, lease) && !lease->is_revoked &&
           expiry_of(n, lease) != REVOKING && !lease_is_evicted(n->state, item->id);
}

static void encode_renewed_ids(const struct node *n, struct buf *out)
{
    const struct leases *l = &n->leases;
    uint32_t count = 0;

    buf_put_u8(out, STOPWATCH_RENEWED);
    for (uint32_t i = 0; i < l->requests_count && count < LOGGED_MAX; i++) {
        const struct peer_leases *m = l->requests[i].items;

        for (uint32_t k = 0; k < m->count && count < LOGGED_MAX; k++) {
            if (answer_needs_log_entry(n, &m->items[k])) {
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
        n->leases.last_noop_index = n->fx.propose_index;
    }
}

/* Proposes a no-op with the inherited leases that are being renewed. Without space for that, one
 * short entry clears all stopwatches, and this term needs no further entry. */
static void propose_renewals(struct node *n)
{
    struct leases *l = &n->leases;
    struct buf *payload = &n->scratch;

    if (!l->is_expiry_running || l->requests_count == 0 ||
        state_applied_index(n->state) < l->last_noop_index) {
        return;
    }
    payload->size = 0;
    encode_renewed_ids(n, payload);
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
static bool is_idle_time_logging_due(const struct node *n)
{
    const struct leases *l = &n->leases;
    mono_ms passed = lease_clock(n) - l->idle_times_logged_at;
    bool are_far_back =
        state_applied_index(n->state) - l->idle_times_logged_index > n->trim.entries / 2;

    return passed >= n->config.raft.heartbeat_ms &&
           (are_far_back ||
            passed >= (l->idle_times_logged_at - l->timing_started_at) / READING_SHARE);
}

/* Logs the readings of the stopwatches when they are due. A reading must not follow an entry that
 * clears its stopwatch, so it waits until that entry is applied. If it cannot be logged, the next
 * reading makes up for it. */
static void propose_idle_times(struct node *n)
{
    struct leases *l = &n->leases;
    struct buf *payload = &n->scratch;

    if (!l->is_expiry_running || l->last_noop_index > state_applied_index(n->state) ||
        !is_idle_time_logging_due(n)) {
        return;
    }
    payload->size = 0;
    l->next_lease_to_log = stopwatches_encode_readings(n, l->next_lease_to_log, payload);
    if (payload->size > 0 && proposals_have_space(n, payload->size)) {
        propose_noop(n, payload);
    }
    if (l->next_lease_to_log == 0) {
        l->idle_times_logged_at = lease_clock(n);
        l->idle_times_logged_index = max_u64(l->last_noop_index, state_applied_index(n->state));
    }
}

void leases_turn(struct node *n)
{
    struct leases *l = &n->leases;

    if (!sync_with_leadership(n)) {
        return;
    }
    if (l->requests_count > 0 &&
        l->requests[l->requests_count - 1].read_index_token > l->last_read_index_token) {
        core_step(n, &(struct raft_event){.type = RAFT_EV_READ,
                                          .read = {.token = ++l->last_read_index_token}});
    }
    adopt_inherited_leases(n);
    revoke_expired(n);
    propose_renewals(n);
    propose_idle_times(n);
}

static void renew_and_fill_item(struct node *n, struct peer_lease *item)
{
    const struct state_lease *lease = state_find_lease(n->state, item->id);
    mono_ms now = lease_clock(n);

    *item = (struct peer_lease){.seq = item->seq,
                                .id = item->id,
                                .renews = item->renews,
                                .must_hold_after_failover = item->must_hold_after_failover};
    item->predates_data_loss = lease_predates_data_loss(n->state, item->id);
    item->is_evicted = lease_is_evicted(n->state, item->id);
    if (!lease || lease->is_revoked || (item->renews && item->is_evicted)) {
        return;
    }
    item->ttl_s = lease->ttl_s;
    item->is_being_revoked = expiry_of(n, lease) == REVOKING;
    if (item->is_being_revoked) {
        return;
    }
    if (item->renews) {
        timers_set(&n->leases.expiry_timers, lease->id, expiry_from(lease, now));
    }
    item->remaining_ms = mono_ms_left(now, expiry_of(n, lease));
}

/* Copies a reply with renewals to the other members that have an [api] port. A client may send its
 * next keepalive to one of them, which, if it has no leader then, needs to know how long the client
 * can wait. */
static void copy_reply_to_api_members(struct node *n, const struct pending_lease_request *ask)
{
    const struct raft_membership *m = raft_membership(n->raft);

    for (uint32_t i = 0; i < m->members_count; i++) {
        raft_id id = m->members[i].id;
        const struct node_peer *peer = known_find_peer(n, id);
        bool has_port = id == n->config.raft.id
                            ? n->config.api_url[0] != 0
                            : peer && peer->is_link_up && peer->hello.api_url[0];

        if (has_port && id != ask->from) {
            *output_send(n, id) = (struct peer_msg){
                .type = PEER_LEASES,
                .leases = mem_dup(ask->items, peer_leases_size(ask->items->count))};
        }
    }
}

/* Moves the renewals that wait for a log entry from `m` to a new message, so that they delay no
 * other item. Returns that message, or NULL if there are none. */
static struct peer_leases *split_off_unlogged_renewals(const struct node *n, struct peer_leases *m)
{
    struct peer_leases *unlogged = NULL;
    uint32_t kept = 0;

    for (uint32_t k = 0; k < m->count; k++) {
        if (!answer_needs_log_entry(n, &m->items[k])) {
            m->items[kept++] = m->items[k];
            continue;
        }
        if (!unlogged) {
            unlogged = mem_alloc(peer_leases_size(m->count));
            *unlogged = (struct peer_leases){.requester_process = m->requester_process};
        }
        unlogged->items[unlogged->count++] = m->items[k];
    }
    m->count = kept;
    return unlogged;
}

/* Answers a member's request, and takes over its items. Returns the items that are renewed here but
 * must wait for a log entry, or NULL. */
static struct peer_leases *answer_lease_request(struct node *n,
                                                const struct pending_lease_request *ask)
{
    bool renews = false;

    for (uint32_t k = 0; k < ask->items->count; k++) {
        renew_and_fill_item(n, &ask->items->items[k]);
        renews |= ask->items->items[k].renews;
    }
    struct peer_leases *unlogged = split_off_unlogged_renewals(n, ask->items);
    if (ask->items->count == 0) {
        mem_free(ask->items);
        return unlogged;
    }
    ask->items->is_reply = true;
    if (renews) {
        copy_reply_to_api_members(n, ask);
    }
    *output_send(n, ask->from) = (struct peer_msg){.type = PEER_LEASES, .leases = ask->items};
    return unlogged;
}

/* Answers the proved requests. Renewals that wait for an entry may fill only half of the table, so
 * that others still fit if nothing is committed. The senders of dropped ones ask again. */
void leases_answer_requests(struct node *n)
{
    struct leases *l = &n->leases;
    raft_index applied = state_applied_index(n->state);
    uint32_t kept = 0;

    (void)sync_with_leadership(n);
    l->must_log_renewals = false;
    for (uint32_t i = 0; i < l->requests_count; i++) {
        struct pending_lease_request ask = l->requests[i];

        if (ask.read_index == 0 || applied < ask.read_index) {
            l->requests[kept++] = ask;
            continue;
        }
        ask.items = answer_lease_request(n, &ask);
        if (ask.items && kept < ASKS_MAX / 2) {
            l->must_log_renewals =
                l->last_noop_index <= applied && core_view(n).transfer_phase < TRANSFER_HOLD;
            ask.read_index = max_u64(l->last_noop_index, applied);
            l->requests[kept++] = ask;
        } else {
            mem_free(ask.items);
        }
    }
    l->requests_count = kept;
}

/* Returns when the leases need the next turn. A leader with leases takes a turn at each heartbeat
 * even without followers, because a long gap counts as a pause. */
mono_ms leases_deadline(const struct node *n)
{
    const struct leases *l = &n->leases;

    if (!l->is_expiry_running || state_lease_count(n->state) == 0) {
        return UINT64_MAX;
    }
    bool reads_on = l->next_lease_to_log && l->last_noop_index <= state_applied_index(n->state) &&
                    is_idle_time_logging_due(n);
    bool has_work = l->first_untimed_id || l->must_log_renewals || reads_on;
    mono_ms latest = lease_clock(n) + (has_work ? 0 : n->config.raft.heartbeat_ms);
    return mono_earlier(next_revocation_at(l), latest) + l->paused_ms;
}
