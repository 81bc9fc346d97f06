/* A planned move of a lock. The holder is asked to step down, and the contestants between it and the
 * chosen one lose their place, in one transaction. Nothing is taken from the holder, so a move cannot
 * make two holders. A passed contestant has never held the lock, because the holder is still ahead. */
#include <inttypes.h>
#include <stdio.h>

#include "base/err.h"
#include "call/contestant.h"
#include "native/handlers.h"
#include "native/lock.h"
#include "raft/membership.h"
#include "state/own.h"

enum { WAITING_MAX = 100 }; /* contestants behind the holder that a move looks at */

struct line {
    struct state_kv holder, waiting[WAITING_MAX];
    uint32_t count;
    bool has_more;
};

static const struct node *node_of(const struct call *call)
{
    return call->calls->config.node;
}

/* False: the call has ended. */
static bool read_line(struct call *call, struct line *line)
{
    struct state_kv next;

    if (!native_find_holder(call, &line->holder)) {
        return false;
    }
    next = line->holder;
    line->count = 0;
    while ((line->has_more = state_behind(call_state(call), next.key, next.key_size, &next)) &&
           line->count < WAITING_MAX) {
        line->waiting[line->count++] = next;
    }
    return true;
}

/* ---- Refusals ---- */

static void put_member(struct buf *out, const struct call *call, raft_id id)
{
    const char *name = node_member_name(node_of(call), id);

    if (name[0]) {
        buf_put_str(out, name);
    } else {
        buf_printf(out, "node %" PRIu32, id);
    }
}

/* The sentence is about this contestant. */
static void refuse_for(struct call *call, int code, const char *subject, uint64_t lease,
                       const char *rest)
{
    raft_id member = own_contestant(call_state(call), lease).member;
    struct buf *why = call_text(call);

    buf_printf(why, "%s (lease %" PRIx64, subject, lease);
    if (member) {
        buf_put_str(why, ", on ");
        put_member(why, call, member);
    }
    buf_printf(why, ") %s", rest);
    call_fail(call, code, buf_str(why));
}

static void refuse_empty(struct call *call, const struct line *line)
{
    raft_id wanted = native_request(call)->member_id;
    struct buf *why = call_text(call);

    buf_put_str(why, line->has_more ? "none of the first 100 contestants waits"
                                    : "no other contestant waits");
    if (wanted) {
        buf_put_str(why, " on ");
        put_member(why, call, wanted);
    }
    buf_printf(why, ", so the holder keeps the lock. Start raftctl lock %s first",
               wanted ? "there" : "on another host");
    call_fail(call, -RD_ENO_TARGET, buf_str(why));
}

/* ---- The choice ---- */

static const char *member_trouble(const struct call *call, raft_id id)
{
    struct node_health health;

    node_health_get(node_of(call), call->calls->now, &health);
    for (uint32_t i = 0; i < health.count; i++) {
        const struct node_member_health *m = &health.members[i];

        if (m->id == id && m->answers) {
            return m->disk == PEER_DISK_STALLED ? "is on a member whose disk hangs" : NULL;
        }
    }
    return "is on a member that does not answer";
}

/* NULL: it can take the lock now. A contestant that yields renews four times in each TTL, always
 * through its member. Others have their own habits. */
static const char *trouble_of(const struct call *call, uint64_t lease)
{
    const struct own_contestant c = own_contestant(call_state(call), lease);

    if (c.is_evicted) {
        return "is evicted";
    }
    for (uint32_t i = 0; i < call->leases_count; i++) {
        const struct peer_lease *time = &call->times->items[i];

        if (time->id == lease && time->remaining_ms <= (c.yields ? time->ttl_s * 1000 / 2 : 0)) {
            return "has stopped renewing its lease";
        }
    }
    return c.yields ? member_trouble(call, c.member) : NULL;
}

static bool is_wanted(const struct call *call, uint64_t lease)
{
    raft_id wanted = native_request(call)->member_id;

    return !wanted || own_contestant(call_state(call), lease).member == wanted;
}

static void refuse_troubled(struct call *call, uint64_t lease)
{
    char rest[128];

    (void)snprintf(rest, sizeof rest, "%s, so the holder keeps the lock", trouble_of(call, lease));
    refuse_for(call, -RD_ENO_TARGET, "the waiting contestant", lease, rest);
}

/* The place of the next holder in the line. False: the call has ended. */
static bool choose(struct call *call, const struct line *line, uint32_t *place)
{
    uint64_t troubled = 0;

    for (*place = 0; *place < line->count; ++*place) {
        uint64_t lease = line->waiting[*place].lease;

        if (is_wanted(call, lease)) {
            if (!trouble_of(call, lease)) {
                return true;
            }
            troubled = troubled ? troubled : lease;
        }
    }
    if (troubled) {
        refuse_troubled(call, troubled);
    } else {
        refuse_empty(call, line);
    }
    return false;
}

/* Another client would fail without its key, or even take the lock for its own. An evicted contestant
 * may have held the lock in entries that are lost. False: the call has ended. */
static bool may_pass(struct call *call, const struct line *line, uint32_t place)
{
    for (uint32_t i = 0; i < place; i++) {
        uint64_t lease = line->waiting[i].lease;
        const struct own_contestant c = own_contestant(call_state(call), lease);

        if (!c.yields || c.is_evicted) {
            refuse_for(call, -RD_ENO_TARGET, "a contestant further ahead in the line", lease,
                       c.is_evicted
                           ? "is evicted, and keeps its place until it has stopped. Repeat "
                             "the command after its TTL"
                           : "cannot be asked to give up its place, because it is no "
                             "raftctl lock of this version. Stop that client first");
            return false;
        }
    }
    return true;
}

/* ---- The move ---- */

static struct blob *move_txn(const struct line *line, uint32_t place, bool reports_start)
{
    const struct state_kv *chosen = &line->waiting[place];
    struct own_key marks[2];
    struct state_txn txn;

    state_txn_init(&txn);
    contest_require(&line->holder, &txn);
    contest_require(chosen, &txn);
    for (const struct state_kv *passed = line->waiting; passed < chosen; passed++) {
        txn.compares[txn.compares_count++] =
            (struct state_compare){.type = STATE_COMPARE_MOD_REVISION,
                                   .key = passed->key,
                                   .key_size = passed->key_size,
                                   .number = passed->mod_revision};
        txn.ops[txn.ops_count++] = (struct state_op){
            .type = STATE_OP_DELETE, .key = passed->key, .key_size = passed->key_size};
    }
    txn.ops[txn.ops_count++] = own_mark_op(STATE_OP_PUT, OWN_ASKED, line->holder.lease, &marks[0]);
    if (reports_start) {
        txn.ops[txn.ops_count++] = own_mark_op(STATE_OP_PUT, OWN_CHOSEN, chosen->lease, &marks[1]);
    }
    return state_txn_blob(&txn);
}

/* The answer is made before the write, because the holder may be gone when that is answered. */
static void prepare_answer(struct call *call, const struct state_kv *from,
                           const struct state_kv *to)
{
    struct admin_request *r = native_request(call);
    const struct state_kv *both[] = {from, to};
    struct jw json = jw_begin(call_text(call));

    jw_object(&json, NULL);
    for (size_t i = 0; i < 2; i++) {
        jw_object(&json, i ? "to" : "from");
        lock_put_fields(&json, node_of(call), r->key, both[i]);
        jw_u64(&json, "ttl_ms", state_lease(call_state(call), both[i]->lease)->ttl_s * 1000);
        jw_object_end(&json);
    }
    jw_object_end(&json);
    blob_unref(r->value);
    r->value = blob_copy(json.out->data, json.out->size);
}

static void look(struct call *call);

/* After a conflict the line has changed. The request has the fence by now, so it asks no later holder. */
static void moved(struct call *call)
{
    const struct blob *answer = native_request(call)->value;

    if (call->code == -RD_ECONFLICT) {
        call_read(call, look);
    } else if (!call_failed(call)) {
        buf_put(call_text(call), answer->data, answer->size);
        native_reply(call);
    }
}

static void move(struct call *call)
{
    struct line line;
    uint32_t place;

    if (call_failed(call) || !read_line(call, &line) || !choose(call, &line, &place) ||
        !may_pass(call, &line, place)) {
        return;
    }
    const struct state_kv *chosen = &line.waiting[place];
    prepare_answer(call, &line.holder, chosen);
    call_write(call, move_txn(&line, place, own_contestant(call_state(call), chosen->lease).yields),
               moved);
}

static void ask_times(struct call *call, const struct line *line)
{
    struct native *own = native_of(call);

    own->page = own->page ? own->page : mem_alloc(WAITING_MAX * sizeof *own->page);
    for (uint32_t i = 0; i < line->count; i++) {
        own->page[i] = line->waiting[i].lease;
    }
    call->leases = own->page;
    call->leases_count = line->count;
    call_ask(call, ASK_TIME, call_deadline(call), move);
}

/* A transfer to the holder's member is done already. A step-down asks only the holder that it has
 * found first. */
static void look(struct call *call)
{
    struct admin_request *r = native_request(call);
    struct line line;

    if (call_failed(call) || !read_line(call, &line)) {
        return;
    }
    const struct own_contestant holder = own_contestant(call_state(call), line.holder.lease);
    bool is_leaving = holder.is_asked || holder.is_evicted;
    if (!r->member_id) {
        r->fence_set = true;
        r->fence = line.holder.create_revision;
    }
    if (r->member_id && r->member_id == holder.member && !is_leaving) {
        prepare_answer(call, &line.holder, &line.holder);
        moved(call);
    } else if (!holder.yields && !is_leaving) {
        refuse_for(call, -RD_ETRANSFER_FAILED, "the holder", line.holder.lease,
                   node_hides_own_keys(node_of(call))
                       ? "cannot be asked to step down, because it is no raftctl lock of this "
                         "version. Stop that client, or take the lock from it with raftctl evict"
                       : "cannot be asked to step down while a member runs raftd 0.2.0. Finish "
                         "the upgrade, or stop that client");
    } else if (line.count == 0) {
        refuse_empty(call, &line);
    } else {
        ask_times(call, &line);
    }
}

static void name_member(struct call *call)
{
    struct admin_request *r = native_request(call);
    const struct node *node = node_of(call);

    if (call_failed(call)) {
        return;
    }
    r->member_id = r->text[0] ? node_member_named(node, r->text) : r->member_id;
    if (r->text[0] && !r->member_id) {
        (void)snprintf(call->why, sizeof call->why, NODE_NO_SUCH_NAME, r->text);
    } else if (r->member_id && !membership_find(raft_membership(node_raft(node)), r->member_id)) {
        (void)snprintf(call->why, sizeof call->why, "node %" PRIu32 " is not a member",
                       r->member_id);
    } else {
        look(call);
        return;
    }
    call_fail(call, -RD_ENOT_FOUND, call->why);
}

void native_move(struct call *call)
{
    const struct blob *name = native_request(call)->key;

    if (contestant_begin(call, name->data, name->size)) {
        call_read(call, name_member);
    }
}
