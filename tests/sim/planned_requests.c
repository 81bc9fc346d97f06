/* The requests of planned work, and what a node shows of the cluster. */
#include "planned.h"

#include "base/check.h"
#include "core/etcd/compile.h"
#include "core/native/request.h"
#include "core/raft/membership.h"

sim_us request_patience(const struct sim *s)
{
    return sim_timeouts(s, 4);
}

bool request_is_taken(const struct site *site)
{
    return host_is_up(site->host) && !site->host->retiring;
}

/* ---- Reads ---- */

static struct sim_op *open_op(struct site *site, enum sim_op_kind kind)
{
    struct sim *s = site->sim;
    struct sim_op *op = client_op(s, site->host, kind, SIM_BY_OPERATOR);

    op->deadline = host_clock(s, site->host) + request_patience(s) / 1000;
    return op;
}

static uint64_t ask(struct site *site, enum sim_op_kind kind,
                    void (*request)(struct node *n, uint64_t token, mono_ms deadline))
{
    const mono_ms deadline = open_op(site, kind)->deadline;
    const uint64_t token = site->sim->ops_count;

    host_begin(site->sim, site->host);
    request(site->host->node, token, deadline);
    host_end(site->sim, site->host);
    return token - 1;
}

uint64_t request_read(struct site *site)
{
    return ask(site, SIM_OP_GET, node_read);
}

uint64_t request_status(struct site *site)
{
    return ask(site, SIM_OP_STATUS, node_ask_progress);
}

/* ---- Writes ---- */

/* Takes the encoded transaction. */
static uint64_t transact(struct site *site, struct buf *encoded)
{
    static struct state_txn txn;
    struct sim *s = site->sim;
    const struct sim_op *op = open_op(site, SIM_OP_CAS);
    const uint64_t token = s->ops_count;

    rd_assert(state_txn_decode(encoded->data, encoded->size, &txn) == 0);
    txn.compares[txn.compares_count++] = txn.compares[0];
    txn.compares[0] = owners_mark(s, op);
    host_begin(s, site->host);
    node_write(site->host->node, token, state_txn_to_blob(&txn), op->deadline);
    host_end(s, site->host);
    buf_done(encoded);
    return token - 1;
}

static uint64_t write_key(struct site *site, enum state_op_type type)
{
    struct permit permit = {.member = site->host->id};
    struct buf value = BUF_INIT, txn = BUF_INIT;

    (void)uuid_text(&site->host->store->id, permit.store_id);
    permit_encode(&permit, &value);
    struct admin_request r = {.key = blob_copy(PERMIT_KEY, sizeof PERMIT_KEY - 1),
                              .value = blob_copy(value.data, value.size),
                              .has_if_revision = true,
                              .if_revision = site->command.revision};
    rd_assert(native_encode_write_txn(&r, type, node_state(site->host->node), &txn) == 0);
    admin_request_done(&r);
    buf_done(&value);
    return transact(site, &txn);
}

uint64_t request_permit(struct site *site)
{
    return write_key(site, STATE_OP_PUT);
}

uint64_t request_return(struct site *site)
{
    return write_key(site, STATE_OP_DELETE);
}

/* As `etcdctl del "" --from-key`. */
uint64_t request_delete_all(struct site *site)
{
    static uint8_t zero[1];
    struct pool pool = {0};
    struct buf txn = BUF_INIT;
    Etcd__DeleteRangeRequest all = ETCD__DELETE_RANGE_REQUEST__INIT;
    Etcd__RequestOp op = ETCD__REQUEST_OP__INIT, *ops = &op;
    Etcd__TxnRequest request = ETCD__TXN_REQUEST__INIT;
    const struct compile_input setting = {
        .state = node_state(site->host->node), .pool = &pool, .encoded_txn = &txn};

    all.key = all.range_end = (ProtobufCBinaryData){sizeof zero, zero};
    op.request_case = ETCD__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    op.request_delete_range = &all;
    request.n_success = 1;
    request.success = &ops;
    rd_assert(compile_txn(&request, &setting, &(struct compiled_txn_info){0}) == ETCD_OK);
    sim_trace(site->sim, site->host, "is asked to delete all keys");
    const uint64_t number = transact(site, &txn);
    pool_done(&pool);
    return number;
}

void request_drained(struct site *site, bool is_drained)
{
    site->host->is_drained = is_drained;
    host_begin(site->sim, site->host);
    host_end(site->sim, site->host);
}

/* ---- The view, as in raftd/show/collect.c and client/cluster_view.c ---- */

static const struct raft_membership *shown(const struct site *site)
{
    return raft_membership_committed(node_raft(site->host->node));
}

static struct member_view member_of(const struct node *n, const struct node_health *health,
                                    const struct raft_member *m)
{
    struct member_view view = {.id = m->id,
                               .is_voter = m->role == RAFT_VOTER,
                               .will_be_promoted = m->auto_promote,
                               .can_write = true,
                               .added_index = m->added_at_index};
    struct raft_peer_view peer;

    view.match_index = node_member_progress(n, m->id, &peer) ? peer.match : 0;
    for (uint32_t i = 0; i < health->count; i++) {
        if (health->members[i].id == m->id) {
            view.can_write = raft_can_write(health->members[i].ability);
        }
    }
    return view;
}

void request_view(const struct site *site, struct cluster_view *out)
{
    const struct node *n = site->host->node;
    const struct raft_membership *m = shown(site);
    const mono_ms now = host_clock(site->sim, site->host);
    struct node_status public;
    struct node_health health;
    struct node_links links;

    node_status_get(n, now, &public);
    node_health_get(n, now, &health);
    node_links_get(n, &health, &links);
    *out = (struct cluster_view){
        .self_id = site->host->id,
        .leader = public.leader,
        .is_voter = public.role == RAFT_VOTER,
        .is_learner = public.role == RAFT_LEARNER,
        .member_in_maintenance = node_maintenance_member(n, &(struct permit){0}),
        .is_health_settled = health.reported_by && !links.may_tolerate_fewer,
        .voter_count = membership_voter_count(m),
        .member_count = m->members_count};
    for (uint32_t i = 0; i < out->member_count; i++) {
        out->members[i] = member_of(n, &health, &m->members[i]);
        for (uint32_t to = 0; to < out->member_count; to++) {
            out->members[i].unreachable_members |=
                (uint32_t)mesh_lacks_link(&links.mesh, MESH_LASTING, m->members[i].id,
                                          m->members[to].id)
                << to;
        }
    }
}

enum permit_ownership request_whose(const struct site *site)
{
    const struct permit *permit = &site->command.permit;
    const struct raft_member *m = membership_find(shown(site), permit->member);

    if (!m || !permit_is_for_member(permit, m->id, UUID_TEXT(&m->store_id))) {
        return MAINTENANCE_FREE;
    }
    return m->id == site->host->id ? MAINTENANCE_OWN : MAINTENANCE_TAKEN;
}
