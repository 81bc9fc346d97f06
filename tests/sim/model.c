/* A second, simpler implementation of the state. It applies each entry once, in order, as soon
 * as the first node commits it. */
#include "contestants.h"
#include "sim.h"

#include <string.h>

#include "base/err.h"

#define TIMES_8(text) text text text text text text text text

/* The last plain key needs level 3. */
const char *const model_keys[SIM_ALL_KEYS] = {
    "k0",  "k1",  "k2",  "k3",      "k4", "k5", "l6", "l7", "l8" TIMES_8(TIMES_8("-is-long-")),
    "m/1", "m/2", "m/3", PERMIT_KEY};

uint32_t model_key_number(const uint8_t *key, size_t size)
{
    for (uint32_t number = 0; size > 0 && number < SIM_ALL_KEYS; number++) {
        if (size == strlen(model_keys[number]) && memcmp(key, model_keys[number], size) == 0) {
            return number;
        }
    }
    return SIM_ALL_KEYS;
}

bool model_matches(const struct sim_version *v, const struct state_kv *kv)
{
    if (!v || !kv) {
        return !v && !kv;
    }
    return kv->value_size == v->size && memcmp(kv->value, &v->op, sizeof v->op) == 0 &&
           kv->mod_revision == v->mod && kv->create_revision == v->create &&
           kv->version == v->version && kv->lease == v->lease;
}

const struct sim_version *model_at(const struct sim *s, uint32_t key, raft_index index)
{
    const struct sim_key *k = &s->keys[key];

    for (uint32_t i = k->count; i > 0; i--) {
        if (k->versions[i - 1].index <= index) {
            return k->versions[i - 1].op == SIM_NEVER ? NULL : &k->versions[i - 1];
        }
    }
    return NULL;
}

static void add_edit(struct sim *s, uint32_t key, const struct sim_version *old,
                     const struct sim_version *v)
{
    uint64_t bytes = s->edits_count ? s->edits[s->edits_count - 1].bytes : 0;

    bytes += STATE_CHANGE_COST + (old ? STATE_KEY_COST + strlen(model_keys[key]) + old->size : 0);
    s->edits = mem_grow(s->edits, s->edits_count, &s->edits_capacity, sizeof *s->edits);
    s->edits[s->edits_count++] =
        (struct sim_edit){v->mod, v->index, key, v->op == SIM_NEVER, bytes};
}

/* In the next revision. Without `put`, the key is deleted. */
static void set_key(struct sim *s, uint32_t key, raft_index index, const struct state_op *put)
{
    struct sim_key *k = &s->keys[key];
    const struct sim_version *old = model_at(s, key, index);
    uint64_t revision = s->revision + 1;
    struct sim_version v = {.index = index, .op = SIM_NEVER, .mod = revision};

    if (put) {
        memcpy(&v.op, put->value, sizeof v.op);
        v.lease = put->lease;
        v.size = put->value_size;
    }
    add_edit(s, key, old, &v);
    v.create = old ? old->create : revision;
    v.version = old ? old->version + 1 : 1;
    if (k->count == k->capacity) {
        k->capacity = k->capacity ? k->capacity * 2 : 16;
        k->versions = mem_realloc(k->versions, k->capacity * sizeof *k->versions);
    }
    k->versions[k->count++] = v;
}

/* Does the request take effect for the first time? Follows the rules of the state's request
 * windows. */
static bool request_is_new(struct sim *s, const struct sim_host *h, const struct request_id *id)
{
    if (id->origin_node == 0 || id->origin_node > s->knobs.hosts || id->seq == 0 ||
        id->seq > 1000000) {
        sim_violation(s, h, "a committed request is from node %u, number %llu", id->origin_node,
                      (unsigned long long)id->seq);
    }
    struct sim_origin *o = &s->origins[id->origin_node];

    if (id->incarnation < o->incarnation || id->seq < id->lowest_pending_seq) {
        return false;
    }
    if (id->incarnation > o->incarnation) {
        mem_free(o->applied);
        *o = (struct sim_origin){.incarnation = id->incarnation};
    }
    if (id->seq < o->floor || (id->seq < o->capacity && o->applied[id->seq])) {
        return false;
    }
    if (id->lowest_pending_seq > o->floor) {
        o->floor = id->lowest_pending_seq;
    }
    if (id->seq >= o->capacity) {
        uint64_t capacity = id->seq * 2 + 16;

        o->applied = mem_realloc(o->applied, capacity * sizeof *o->applied);
        memset(o->applied + o->capacity, 0, (capacity - o->capacity) * sizeof *o->applied);
        o->capacity = capacity;
    }
    o->applied[id->seq] = true;
    return true;
}

static int compare(const struct sim *s, const struct state_compare *c, const struct raft_entry *e)
{
    if (c->type == STATE_COMPARE_TERM) {
        return (c->operand == e->term) == (c->relation == STATE_EQUAL) ? 0 : -RD_ESTALE_FENCE;
    }
    const struct sim_version *v = model_at(s, model_key_number(c->key, c->key_size), e->index);
    const uint64_t numbers[] = {[STATE_COMPARE_MOD_REVISION] = v ? v->mod : 0,
                                [STATE_COMPARE_CREATE_REVISION] = v ? v->create : 0,
                                [STATE_COMPARE_LEASE] = v ? v->lease : 0};

    return c->operand == numbers[c->type] ? 0 : -RD_ECONFLICT;
}

/* Its number is in the value, or in a compare that always holds. */
struct sim_op *model_op(struct sim *s, const struct sim_host *h, const struct state_txn *txn,
                        raft_index index)
{
    bool is_marked = txn->compares_count > 0 && txn->compares[0].relation == STATE_NOT_EQUAL;
    uint64_t number = is_marked ? txn->compares[0].operand - SIM_TERMS_MAX : SIM_NEVER;

    for (uint32_t i = 0; !is_marked && i < txn->ops_count; i++) {
        if (txn->ops[i].type == STATE_OP_PUT && txn->ops[i].value_size >= sizeof number) {
            memcpy(&number, txn->ops[i].value, sizeof number);
        }
    }
    if (number >= s->ops_count) {
        sim_breaks(s, h, 16, "index %llu holds a command that no client asked for",
                   (unsigned long long)index);
    }
    return &s->ops[number];
}

static void end_lease(struct sim *s, struct sim_lease *lease, raft_index index)
{
    lease->ended = index;
    for (uint32_t key = 0; key < SIM_ALL_KEYS; key++) {
        const struct sim_version *v = model_at(s, key, index);

        if (v && v->lease == lease->id) {
            set_key(s, key, index, NULL);
        }
    }
}

static void delete_keys(struct sim *s, const struct key_span *keys, raft_index index)
{
    for (uint32_t key = 0; key < SIM_ALL_KEYS; key++) {
        if (span_has_key(keys, model_keys[key], strlen(model_keys[key])) &&
            model_at(s, key, index)) {
            set_key(s, key, index, NULL);
        }
    }
}

static int run_op(struct sim *s, const struct state_op *o, raft_index index, sim_us sent_at)
{
    struct sim_lease *lease = o->lease ? grants_at(s, o->lease, index) : NULL;
    uint32_t key = model_key_number(o->key, o->key_size);

    if (o->type == STATE_OP_GRANT) {
        if (lease) {
            return -RD_ELEASE_EXISTS;
        }
        grants_add(s, o, index, sent_at);
    } else if (o->lease &&
               (!lease || (o->max_grant_index && lease->granted > o->max_grant_index))) {
        return -RD_ENO_LEASE;
    } else if (o->type == STATE_OP_REVOKE) {
        end_lease(s, lease, index);
    } else if (o->type == STATE_OP_PUT) {
        set_key(s, key, index, o);
    } else if (o->type == STATE_OP_DELETE) {
        delete_keys(s, &SPAN_OF(o), index);
    }
    return 0;
}

/* In the clients' transactions only the first operation can fail, so nothing has to be undone. */
static int run(struct sim *s, const struct raft_entry *e, const struct state_txn *txn,
               sim_us sent_at)
{
    uint32_t edits = s->edits_count;
    int code = 0;

    for (uint32_t i = 0; i < txn->compares_count && code == 0; i++) {
        code = compare(s, &txn->compares[i], e);
    }
    for (uint32_t i = 0; i < txn->ops_count && code == 0; i++) {
        code = run_op(s, &txn->ops[i], e->index, sent_at);
    }
    s->revision += s->edits_count > edits;
    return code;
}

static void apply(struct sim *s, const struct sim_host *h, const struct raft_entry *e,
                  const struct state_txn *txn, struct sim_op *op)
{
    uint64_t number = (uint64_t)(op - s->ops);

    if (op->state == SIM_OP_REFUSED) {
        sim_breaks(s, h, 16, "operation %llu was refused, and took effect at %llu",
                   (unsigned long long)number, (unsigned long long)e->index);
    }
    if (op->applied_at != 0) {
        sim_breaks(s, h, 16, "operation %llu takes effect at %llu and again at %llu",
                   (unsigned long long)number, (unsigned long long)op->applied_at,
                   (unsigned long long)e->index);
    }
    op->applied_at = e->index;
    op->code = run(s, e, txn, op->sent_at);
    op->revision = s->revision;
    if (op->kind >= SIM_OP_LEAVE) {
        contestants_committed(s, op);
    }
}

static void apply_command(struct sim *s, const struct sim_host *h, const struct raft_entry *e,
                          const struct state_command *c, const struct state_txn *txn)
{
    if (s->level_revision == 0 && state_txn_version(c->txn, c->txn_size) > 1) {
        s->level_revision = ++s->revision;
    }
    if (c->request_id.origin_node == 0 && txn->ops_count == 1 &&
        txn->ops[0].type == STATE_OP_REVOKE) {
        struct sim_lease *lease = grants_at(s, txn->ops[0].lease, e->index);

        if (run(s, e, txn, 0) == 0) {
            grants_expired(s, lease, e->term, c->time_ms);
        }
        return;
    }
    if (c->request_id.origin_node == 0 && e->index == 2) { /* the founder's empty transaction */
        return;
    }
    struct sim_op *op = model_op(s, h, txn, e->index);

    if (request_is_new(s, h, &c->request_id)) {
        apply(s, h, e, txn, op);
    }
}

void model_commit(struct sim *s, const struct sim_host *h, const struct raft_entry *e,
                  raft_term committed_in)
{
    static struct state_txn txn;

    if (s->commits_count == s->commits_capacity) {
        s->commits_capacity = s->commits_capacity ? s->commits_capacity * 2 : 256;
        s->commits = mem_realloc(s->commits, s->commits_capacity * sizeof *s->commits);
    }
    if (e->type == RAFT_ENTRY_COMMAND) {
        struct state_command c;

        if (state_command_decode(e->data->data, e->data->size, &c) ||
            state_txn_decode(c.txn, c.txn_size, &txn)) {
            sim_violation(s, h, "index %llu holds a command that cannot be decoded",
                          (unsigned long long)e->index);
        }
        apply_command(s, h, e, &c, &txn);
    }
    s->commits[s->commits_count++] = (struct sim_commit){.term = e->term,
                                                         .committed_in = committed_in,
                                                         .chain = e->chain_hash,
                                                         .revision = s->revision,
                                                         .noop = expiry_read_noop(e)};
    if (e->type == RAFT_ENTRY_NOOP) {
        grants_on_noop(s, e->index);
    }
    if (e->type == RAFT_ENTRY_MEMBERSHIP) {
        members_committed(s, h, e);
    }
    s->stats.entries++;
}

void model_done(struct sim *s)
{
    for (uint32_t i = 0; i < SIM_ALL_KEYS; i++) {
        mem_free(s->keys[i].versions);
    }
    for (uint32_t i = 0; i <= SIM_HOSTS_MAX; i++) {
        mem_free(s->origins[i].applied);
    }
    mem_free(s->commits);
    mem_free(s->leases);
    mem_free(s->edits);
    mem_free(s->committed);
    mem_free(s->proposed);
    mem_free(s->changes);
}
