/* Key leases as clients see them, in true time: invariants 19 and 20. A lease counts as expired
 * from the moment at which a leader proposed the revocation that ended it. */
#include "sim.h"

#include <string.h>

typedef unsigned long long ull;

struct sim_lease *grants_at(const struct sim *s, uint64_t id, raft_index index)
{
    for (uint32_t i = s->leases_count; i > 0; i--) {
        struct sim_lease *lease = &s->leases[i - 1];

        if (lease->id == id && lease->granted <= index) {
            return lease->ended && lease->ended <= index ? NULL : lease;
        }
    }
    return NULL;
}

bool grants_have_ended(struct sim *s)
{
    for (uint64_t id = 1; id <= SIM_LEASE_IDS; id++) {
        if (grants_at(s, id, s->commits_count)) {
            return false;
        }
    }
    return true;
}

/* ---- Promises ---- */

/* The promise holds on the clock of the leader that ends the lease. But if an earlier leader has
 * logged a time for it by a clock that is more than 5/4 as fast, it holds on that clock. Bounded
 * clocks never differ so much. A leader also clears a stopwatch when it only tells the time that
 * is left, so that entry counts only for later leaders. expiry.c checks renewals within a term. */
static sim_us promised_by(const struct sim *s, const struct sim_lease *lease, raft_id by)
{
    sim_us until = lease->promised[by - 1];

    for (raft_index i = lease->granted; !s->knobs.bounded_clocks && i < s->commits_count &&
                                        grants_at(s, lease->id, i + 1) == lease;
         i++) {
        const struct sim_commit *c = &s->commits[i];
        raft_id reader = c->noop.idle[lease->id] ? s->leader_of[c->term] : 0;

        if (c->noop.clears >> lease->id & 1U && c->term != lease->expired_in) {
            until = lease->promised[by - 1];
        } else if (reader && 4 * s->hosts[reader - 1].rate > 5 * s->hosts[by - 1].rate) {
            until = mono_earlier(until, lease->promised[reader - 1]);
        }
    }
    return until;
}

static void check_promise(struct sim *s, const struct sim_lease *lease)
{
    raft_id by = lease->expired_in ? s->leader_of[lease->expired_in] : 0;

    if (by && lease->expired_at < promised_by(s, lease, by)) {
        sim_breaks(
            s, &s->hosts[by - 1], 19,
            "lease %llu of index %llu expired %llu us before the time that a client was promised",
            (ull)lease->id, (ull)lease->granted,
            (ull)(promised_by(s, lease, by) - lease->expired_at));
    }
}

/* An answer may arrive after its lease has ended. */
static void promise(struct sim *s, struct sim_lease *lease, sim_us sent_at, uint64_t ms)
{
    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        sim_us until = sent_at + (sim_us)((double)ms * 1000 / s->hosts[i].rate);

        lease->promised[i] = mono_later(until, lease->promised[i]);
    }
    check_promise(s, lease);
}

void grants_add(struct sim *s, const struct state_op *grant, raft_index index, sim_us sent_at)
{
    s->leases = mem_grow(s->leases, s->leases_count, &s->leases_capacity, sizeof *s->leases);
    struct sim_lease *lease = &s->leases[s->leases_count++];

    *lease = (struct sim_lease){.id = grant->lease, .ttl_s = grant->ttl_s, .granted = index};
    sim_trace(s, NULL, "index %llu grants lease %llu for %llu s", (ull)index, (ull)lease->id,
              (ull)lease->ttl_s);
    promise(s, lease, sent_at, lease->ttl_s * 1000);
    s->stats.leases++;
}

void grants_on_noop(struct sim *s, raft_index index)
{
    const struct sim_noop *noop = &s->commits[index - 1].noop;

    for (uint64_t id = 1; id <= SIM_LEASE_IDS; id++) {
        struct sim_lease *lease = grants_at(s, id, index);

        if (lease && noop->starts) {
            lease->inherited = index;
        } else if (lease && noop->clears >> id & 1U && lease->inherited > lease->logged) {
            lease->logged = index;
        }
    }
}

void grants_expired(struct sim *s, struct sim_lease *lease, raft_term term, uint64_t wall_ms)
{
    lease->expired_in = term;
    lease->expired_at = (wall_ms - SIM_EPOCH_MS + 1) * 1000;
    check_promise(s, lease);
    s->stats.expiries++;
}

/* ---- Answers ---- */

/* A client may act on a renewal, and on the time with which it wins a lock. In a list, the time of
 * an inherited lease binds only the leader that tells it (expiry.c): the stopwatch of the next one
 * may have run for longer. */
static bool binds_all_leaders(const struct sim_lease *lease, const struct sim_op *op)
{
    return op->lease || (lease->inherited <= lease->logged && lease->logged <= op->committed);
}

/* The answer was true at some index between the request and now. If several grants fit, the promise
 * holds for the last one, because that was committed after the request. With wild clocks a deposed
 * leader may answer, as for reads. */
static void check_item(struct sim *s, struct sim_host *h, const struct sim_op *op,
                       const struct peer_lease *item)
{
    raft_index first = s->knobs.bounded_clocks ? op->committed : 0;

    for (raft_index index = s->commits_count + 1; index-- > first;) {
        struct sim_lease *lease = grants_at(s, item->id, index);

        if (item->ttl_s == (lease ? lease->ttl_s : 0)) {
            if (lease && item->remaining_ms > 0 && s->knobs.bounded_clocks &&
                binds_all_leaders(lease, op)) {
                promise(s, lease, op->sent_at, item->remaining_ms);
            }
            return;
        }
    }
    sim_breaks(s, h, 20, "lease %llu has not had a TTL of %llu s since index %llu", (ull)item->id,
               (ull)item->ttl_s, (ull)first);
}

void grants_answer(struct sim *s, struct sim_host *h, const struct sim_op *op,
                   const struct peer_leases *answer)
{
    bool keep = op->kind == SIM_OP_RENEW;

    if (!answer || answer->count != (op->lease ? 1 : SIM_LEASE_IDS)) {
        sim_breaks(s, h, 20, "an answer has another number of leases than its request");
    }
    for (uint32_t i = 0; i < answer->count; i++) {
        const struct peer_lease *item = &answer->items[i];
        uint64_t ttl_ms = item->ttl_s * 1000;

        if (item->id != (op->lease ? op->lease : i + 1) || item->renews != keep) {
            sim_breaks(s, h, 20, "operation %llu gets the answer to another one",
                       (ull)(op - s->ops));
        }
        if (keep ? item->remaining_ms != ttl_ms : item->remaining_ms > ttl_ms) {
            sim_breaks(s, h, 20, "operation %llu (kind %d): %llu of %llu ms are left",
                       (ull)(op - s->ops), (int)op->kind, (ull)item->remaining_ms, (ull)ttl_ms);
        }
        check_item(s, h, op, item);
        s->stats.keepalives += keep && ttl_ms > 0;
    }
}

/* For the first host at an index. The others have the same digest. */
void grants_check_state(struct sim *s, struct sim_host *h)
{
    const struct state *state = node_state(h->node);
    struct state_kv kv;

    for (uint64_t id = 1; id <= SIM_LEASE_IDS; id++) {
        const struct sim_lease *want = grants_at(s, id, h->applied);
        const struct state_lease *got = state_find_lease(state, id);

        if (want ? !got || got->ttl_s != want->ttl_s || got->grant_index != want->granted
                 : got != NULL) {
            sim_breaks(s, h, 20, "lease %llu at index %llu differs from the model", (ull)id,
                       (ull)h->applied);
        }
    }
    for (uint32_t key = 0; key < SIM_ALL_KEYS; key++) {
        bool found = state_get(state, model_keys[key], strlen(model_keys[key]), &kv);

        if (!model_matches(model_at(s, key, h->applied), found ? &kv : NULL)) {
            sim_breaks(s, h, 20, "%s at index %llu differs from the model", model_keys[key],
                       (ull)h->applied);
        }
    }
}
