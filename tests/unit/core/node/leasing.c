#include "leasing.h"

#include <stdio.h>

static uint64_t last_token = 100;

int leasing_setup(void **state)
{
    *state = mem_zalloc(sizeof(struct rig));
    return 0;
}

int leasing_teardown(void **state)
{
    rig_done(*state);
    mem_free(*state);
    return 0;
}

static void configure(raft_id id, struct node_config *c)
{
    (void)id;
    c->state_bytes_max = 1 << 26;
    c->history_bytes = 1 << 20;
    c->log_keep_entries = 8; /* the log is trimmed only after a checkpoint */
}

static void configure_earlier(raft_id id, struct node_config *c)
{
    configure(id, c);
    c->uses_state_level_1 = true;
}

static struct rig *grow(struct rig *g, uint32_t voters)
{
    for (raft_id id = 1; id <= g->count; id++) {
        rig_restart(g, id);
    }
    node_bootstrap(g->nodes[1], ++last_token, g->now + PATIENCE_MS);
    succeeds(g, last_token);
    for (raft_id id = 2; id <= voters; id++) {
        assert_code(add(g, 1, id), 0);
    }
    rig_run(g, 1000);
    assert_int_equal(rig_leader(g), 1);
    return g;
}

struct rig *cluster(void **state, uint32_t count, uint32_t voters)
{
    struct rig *g = *state;

    rig_init(g, count, 0);
    g->configure = configure;
    return grow(g, voters);
}

struct rig *upgraded_cluster(void **state, uint32_t count, uint32_t voters)
{
    struct rig *g = *state;

    rig_init(g, count, 0);
    g->configure = configure_earlier;
    grow(g, voters)->configure = configure;
    return g;
}

struct blob *grant_of(uint64_t lease)
{
    const struct state_op op = {.type = STATE_OP_GRANT, .lease = lease, .ttl_s = TTL_MS / 1000};

    return state_txn_encode_single(NULL, &op);
}

struct blob *revocation_of(uint64_t lease)
{
    const struct state_op op = {.type = STATE_OP_REVOKE, .flags = STATE_IN_PARTS, .lease = lease};

    return state_txn_encode_single(NULL, &op);
}

struct blob *put_of(const char *key, uint64_t lease)
{
    const struct state_op op = {.type = STATE_OP_PUT,
                                .flags = STATE_PREVIOUS,
                                .key = (const uint8_t *)key,
                                .key_size = (uint16_t)strlen(key),
                                .lease = lease};

    return state_txn_encode_single(NULL, &op);
}

static struct node *in_turn(struct rig *g, raft_id id)
{
    node_begin_turn(g->nodes[id], g->now, rig_wall_ms(g));
    return g->nodes[id];
}

uint64_t submit(struct rig *g, raft_id via, struct blob *txn)
{
    node_write(in_turn(g, via), ++last_token, txn, g->now + PATIENCE_MS);
    return last_token;
}

uint64_t transact(struct rig *g, raft_id via, struct blob *txn)
{
    node_transact(in_turn(g, via), ++last_token, txn, g->now + PATIENCE_MS);
    return last_token;
}

uint64_t renew(struct rig *g, raft_id via, uint64_t lease)
{
    node_renew_lease(in_turn(g, via), ++last_token, lease, g->now + PATIENCE_MS);
    return last_token;
}

uint64_t ask_times(struct rig *g, raft_id via, uint32_t count)
{
    uint64_t ids[PEER_LEASES_MAX];

    for (uint32_t i = 0; i < PEER_LEASES_MAX; i++) {
        ids[i] = i + 1;
    }
    node_query_lease_times(in_turn(g, via), ++last_token, ids, count, g->now + PATIENCE_MS);
    return last_token;
}

const struct node_answer *succeeds(struct rig *g, uint64_t token)
{
    assert_code(rig_wait(g, token), 0);
    return rig_answer(g, token);
}

mono_ms grant(struct rig *g, uint64_t lease)
{
    succeeds(g, submit(g, 1, grant_of(lease)));
    return g->now;
}

void repeat_op(struct rig *g, struct state_op op, uint32_t count)
{
    struct state_txn *txn = mem_zalloc(sizeof *txn);
    char keys[STATE_OPS_MAX][16];
    struct buf bytes = BUF_INIT;

    for (uint32_t i = 1; i <= count; i++) {
        op.key = (const uint8_t *)keys[txn->ops_count];
        op.key_size = (uint16_t)snprintf(keys[txn->ops_count], sizeof *keys, "k%u", i);
        op.lease = op.type == STATE_OP_GRANT ? i : op.lease;
        txn->ops[txn->ops_count++] = op;
        if (txn->ops_count == STATE_OPS_MAX || i == count) {
            assert_int_equal(state_txn_encode(txn, &bytes), 0);
            submit(g, 1, blob_copy(bytes.data, bytes.size));
            bytes.size = txn->ops_count = 0;
        }
    }
    succeeds(g, last_token);
    rig_run(g, 10);
    buf_done(&bytes);
    mem_free(txn);
}

/* The entries take no revision. */
void trim_log(struct rig *g)
{
    raft_index last = rig_view(g, 1).last_index;

    g->checkpoints = true;
    for (int i = 0; i < 60; i++) {
        succeeds(g, submit(g, 1, state_txn_encode_single(NULL, NULL)));
    }
    run_until(g, rig_view(g, 1).base_index > last);
}

const struct state *state_at(const struct rig *g, raft_id id)
{
    return node_state(g->nodes[id]);
}

mono_ms hand_over(struct rig *g, raft_id to)
{
    const struct peer_change change = change_of(PEER_CHANGE_TRANSFER, to);
    raft_term term = rig_view(g, to).term;

    rig_forget_answers(g);
    rig_change(g, to, 1, &change, PATIENCE_MS);
    run_until(g, state_term(state_at(g, to)) > term);
    return g->now;
}
