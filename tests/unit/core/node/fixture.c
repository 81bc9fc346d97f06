#include "fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

uint32_t rig_no_load(void *arg, raft_index first, uint32_t count_max, uint64_t bytes_max,
                     struct raft_entry *out)
{
    (void)arg, (void)first, (void)count_max, (void)bytes_max, (void)out;
    fail_msg("nothing has left memory");
    return 0;
}

static struct {
    uint64_t entries, bytes, hold_bytes;
    uint32_t piece_bytes;
    uint64_t away_entries;
    uint32_t part_bytes;
} keeps = {1000000, 1 << 30, 1 << 30, 65536, 0, 0};

void rig_keep(uint64_t entries, uint64_t bytes, uint64_t hold_bytes, uint32_t piece_bytes)
{
    keeps.entries = entries;
    keeps.bytes = bytes;
    keeps.hold_bytes = hold_bytes;
    keeps.piece_bytes = piece_bytes;
    keeps.away_entries = 0;
    keeps.part_bytes = 0;
}

void rig_stage(uint32_t part_bytes)
{
    keeps.part_bytes = part_bytes;
}

void rig_keep_for_away(uint64_t entries)
{
    keeps.away_entries = entries;
}

struct node_config rig_config(raft_id id, uint32_t founders)
{
    struct node_config c = {.raft = {.id = id,
                                     .store_id = {.bytes = {0x50, (uint8_t)id}},
                                     .seed = 7 * id,
                                     .heartbeat_ms = 100,
                                     .election_timeout_ms = 500,
                                     .append_bytes_max = 65536,
                                     .append_entries_max = 64,
                                     .inflight_bytes_max = 1 << 20,
                                     .inflight_msgs_max = 16,
                                     .cache_bytes_max = 1 << 24},
                            .incarnation = 1,
                            .state_bytes_max = 1 << 20,
                            .apply_entries_max = 100,
                            .batch_bytes_max = 1 << 20,
                            .persists_state = true,
                            .log_keep_entries = keeps.entries,
                            .log_keep_for_absent = keeps.away_entries,
                            .log_keep_bytes = keeps.bytes,
                            .log_catch_up_bytes_max = keeps.hold_bytes,
                            .snapshot_piece_bytes = keeps.piece_bytes,
                            .snapshot_stage_bytes = keeps.part_bytes,
                            .founders_count = founders};

    (void)snprintf(c.address, sizeof c.address, "h%u:7400", id);
    (void)snprintf(c.name, sizeof c.name, "n%u", id);
    (void)snprintf(c.version, sizeof c.version, "test");
    for (uint32_t i = 0; i < founders; i++) {
        c.founders[i].id = i + 1;
        (void)snprintf(c.founders[i].address, sizeof c.founders[i].address, "h%u:7400", i + 1);
    }
    return c;
}

uint64_t rig_process(const struct rig *g, raft_id id)
{
    return 2000 * id + 2 * g->lives[id]; /* half of it is told, too */
}

static void start(struct rig *g, raft_id id, const struct node_config *config)
{
    struct node_config c = *config;
    struct rig_disk *disk = &g->disks[id];
    struct uuid fresh = {.bytes = {0xfc, (uint8_t)id}};

    g->lives[id]++;
    c.process_nonce = rig_process(g, id);
    c.raft.seed += g->lives[id];
    if (g->timeout_ms[id]) {
        c.raft.election_timeout_ms = g->timeout_ms[id];
    }
    if (g->configure) {
        g->configure(id, &c);
    }
    g->nodes[id] = node_new(&c, rig_no_load, NULL);
    disk_source(disk, g->nodes[id]);
    assert_int_equal(disk_restore(disk, g->nodes[id]), 0);
    node_start(g->nodes[id], g->now, &fresh);
    g->targets_count[id] = node_list_link_targets(g->nodes[id], g->targets[id]);
    g->dead[id] = false;
    g->woken[id] = true;
}

void rig_init(struct rig *g, uint32_t count, uint32_t founders)
{
    memset(g, 0, sizeof *g);
    g->count = count;
    g->now = 1000;
    for (raft_id id = 1; id <= count; id++) {
        struct node_config c = rig_config(id, id <= founders ? founders : 0);
        start(g, id, &c);
    }
}

void rig_forget_answers(struct rig *g)
{
    for (uint32_t i = 0; i < g->answers_count; i++) {
        mem_free(g->answers[i].change_reply);
        mem_free(g->answers[i].leases);
        answer_free(g->answers[i].op_results);
    }
    g->answers_count = 0;
}

void rig_done(struct rig *g)
{
    for (raft_id id = 1; id <= g->count; id++) {
        node_free(g->nodes[id]);
        disk_clear(&g->disks[id]);
    }
    for (uint32_t i = 0; i < g->queue_count; i++) {
        peer_msg_done(&g->queue[i].msg);
    }
    rig_forget_answers(g);
}

/* ---- Links ---- */

static bool is_reached(const struct rig *g, raft_id a, raft_id b)
{
    return !g->cut[a] && !g->cut[b] && !g->dead[a] && !g->dead[b];
}

void rig_close_link(struct rig *g, raft_id from, raft_id to)
{
    struct rig_link *l = &g->links[from][to];
    bool was_up = l->up;

    *l = (struct rig_link){0};
    if (was_up && !g->dead[from]) {
        node_link_down(g->nodes[from], to);
        g->woken[from] = true;
    }
}

/* The hello of `by` to `to`. A node that is no member gets less. */
static enum node_relation hello_for(const struct rig *g, raft_id by, const struct peer_hello *to,
                                    struct peer_hello *out)
{
    enum node_relation relation = node_hello_relation(g->nodes[by], to);

    node_hello_get(g->nodes[by], out);
    if (relation != NODE_MEMBER) {
        out->cluster = (struct uuid){{0}};
        out->bindings_count = out->moved_count = 0;
    }
    return relation;
}

static bool accepts(struct rig *g, raft_id by, raft_id of, const struct peer_hello *hello)
{
    struct peer_refusal refusal;

    if (node_hello_check(g->nodes[by], hello, &refusal) == 0) {
        return true;
    }
    if (refusal.removed_dialer.has_shown_cluster_id) { /* as raftd tells its own node */
        const struct peer_refusal ours = {.code = refusal.code,
                                          .removed_by_recovery = refusal.removed_by_recovery,
                                          .removed_dialer = refusal.removed_dialer};

        node_on_peer_refusal(g->nodes[by], of, &ours);
        refusal.removed_dialer = (struct peer_removed_dialer){0};
    }
    node_on_peer_refusal(g->nodes[of], by, &refusal);
    g->woken[of] = true;
    if (!g->links[of][by].up) {
        node_unreachable(g->nodes[of], by, refusal.code, refusal.why,
                         (struct peer_dial_failure){0});
    }
    return false;
}

/* `from` has connected to `to`: `to` gets its hello, and answers. False: it refuses. */
static bool hear(struct rig *g, raft_id from, raft_id to, struct peer_hello *answer)
{
    struct peer_hello asked;
    node_hello_get(g->nodes[from], &asked);
    asked.dialled = to;
    if (!accepts(g, to, from, &asked)) {
        return false;
    }
    if (hello_for(g, to, &asked, answer) != NODE_STRANGER) {
        node_on_hello(g->nodes[to], &asked);
        g->woken[to] = true;
    }
    return true;
}

/* The hellos of both sides of a connection from `from`. False: it failed. */
static bool greet(struct rig *g, raft_id from, raft_id to)
{
    struct peer_refusal refusal;
    struct peer_hello answer;

    if (!hear(g, from, to, &answer)) {
        return false;
    }
    if (node_hello_check(g->nodes[from], &answer, &refusal)) {
        node_unreachable(g->nodes[from], to, refusal.code, refusal.why,
                         (struct peer_dial_failure){0});
        node_on_peer_refusal(g->nodes[to], from, &refusal);
        return false;
    }
    node_on_hello(g->nodes[from], &answer);
    g->woken[from] = true;
    return true;
}

static void dial(struct rig *g, raft_id from, const struct node_link_target *target)
{
    struct rig_link *l = &g->links[from][target->id];
    raft_id placed = g->place ? g->place(target->address) : 0;
    raft_id at = placed ? placed : (raft_id)strtoul(target->address + 1, NULL, 10);
    struct peer_hello answer;
    char why[RAFT_ADDRESS_SIZE + 64];

    l->dial_at = g->now + 50;
    if (at == 0 || at > g->count || g->cut[from] || g->cut[at] ||
        (g->stopped[at] && !g->dead[at])) {
        return; /* there is no answer */
    }
    if (g->dead[at] || (g->reaches && !g->reaches(from, target->address))) {
        (void)snprintf(why, sizeof why, "connection refused by %s", target->address);
        node_unreachable(g->nodes[from], target->id, -RD_EUNREACHABLE, why,
                         (struct peer_dial_failure){0});
    } else if (at != target->id) {
        (void)snprintf(why, sizeof why, "%s answers as node %u, not as node %u", target->address,
                       at, target->id);
        if (at != from) {
            (void)hear(g, from, at, &answer);
        }
        node_unreachable(g->nodes[from], target->id, -RD_EINVALID, why,
                         (struct peer_dial_failure){0});
    } else if (greet(g, from, at)) {
        l->up = true;
        memcpy(l->address, target->address, sizeof l->address);
        node_link_up(g->nodes[from], at, target->address);
    }
    g->woken[from] = true;
}

/* Links to nodes that are no longer targets end. Other targets are dialled again. */
static void keep_links(struct rig *g, raft_id from)
{
    for (raft_id to = 1; to <= g->count; to++) {
        bool wanted = false;
        for (uint32_t i = 0; i < g->targets_count[from]; i++) {
            const struct node_link_target *t = &g->targets[from][i];
            wanted = wanted || (t->id == to && strcmp(t->address, g->links[from][to].address) == 0);
        }
        if (g->links[from][to].up && !wanted) {
            g->links[from][to] = (struct rig_link){0};
        }
    }
    for (uint32_t i = 0; i < g->targets_count[from]; i++) {
        const struct node_link_target *t = &g->targets[from][i];
        assert_in_range(t->id, 1, RIG_NODES_MAX);
        if (!g->links[from][t->id].up && g->now >= g->links[from][t->id].dial_at) {
            dial(g, from, t);
        }
    }
}

/* A node whose hello has changed sends it to all others, and checks their hellos again. */
static void review_links(struct rig *g, raft_id id)
{
    for (raft_id other = 1; other <= g->count; other++) {
        if (g->links[id][other].up && !g->stopped[other] && !greet(g, id, other)) {
            rig_close_link(g, id, other);
        }
        if (g->links[other][id].up && !g->stopped[other] && !greet(g, other, id)) {
            rig_close_link(g, other, id);
        }
    }
}

void rig_cut(struct rig *g, raft_id id, bool cut)
{
    g->cut[id] = cut;
    for (raft_id other = 1; other <= g->count; other++) {
        rig_close_link(g, id, other);
        rig_close_link(g, other, id);
        if (!cut && other != id && !g->dead[other] && !g->dead[id]) {
            keep_links(g, other);
        }
    }
    if (!cut && !g->dead[id]) {
        keep_links(g, id);
    }
}

/* ---- Starts and ends of processes ---- */

void rig_kill(struct rig *g, raft_id id)
{
    g->dead[id] = true;
    g->batches[id] = NULL;
    g->checkpointing[id] = NULL;
    for (raft_id other = 1; other <= g->count; other++) {
        rig_close_link(g, id, other);
        rig_close_link(g, other, id);
    }
}

static void rebirth(struct rig *g, raft_id id, const struct node_config *config)
{
    uint32_t kept = 0;

    rig_kill(g, id);
    for (uint32_t i = 0; i < g->queue_count; i++) {
        if (g->queue[i].to == id) {
            peer_msg_done(&g->queue[i].msg);
        } else {
            g->queue[kept++] = g->queue[i];
        }
    }
    g->queue_count = kept;
    node_free(g->nodes[id]);
    g->stopped[id] = false;
    start(g, id, config);
}

static struct uuid store_of(const struct rig *g, raft_id id)
{
    return (struct uuid){.bytes = {0x50, (uint8_t)id, g->stores[id]}};
}

void rig_restart(struct rig *g, raft_id id)
{
    struct node_config c = rig_config(id, 0);

    c.raft.store_id = store_of(g, id);
    c.incarnation = g->lives[id] + 1;
    rebirth(g, id, &c);
}

void rig_empty(struct rig *g, raft_id id)
{
    struct node_config c = rig_config(id, 0);

    g->stores[id]++;
    c.raft.store_id = store_of(g, id);
    rig_replace(g, id, &c);
}

void rig_replace(struct rig *g, raft_id id, const struct node_config *config)
{
    rig_kill(g, id);
    node_free(g->nodes[id]); /* it may still be reading what is freed here */
    g->nodes[id] = NULL;
    disk_clear(&g->disks[id]);
    rebirth(g, id, config);
}

/* ---- The turn ---- */

static void take_sends(struct rig *g, raft_id from, struct node_out *out)
{
    for (uint32_t i = 0; i < out->sends_count; i++) {
        struct node_send *s = &out->sends[i];
        bool known = s->to >= 1 && s->to <= g->count;
        bool lost = s->msg.type == PEER_FORWARD_REPLY && g->forwards_dropped > 0;
        g->forwards_dropped -= lost;
        if (known && !lost && g->drop && g->drop(g, from, s->to, &s->msg)) {
            lost = true;
            g->dropped++;
        }
        if (lost || !known || !is_reached(g, from, s->to) || !g->links[from][s->to].up) {
            peer_msg_done(&s->msg);
        } else {
            assert_true(g->queue_count < RIG_QUEUE_MAX);
            g->queue[g->queue_count++] =
                (struct rig_flight){.from = from, .to = s->to, .msg = s->msg};
            g->woken[s->to] = true;
        }
    }
    out->sends_count = 0;
}

static void take_answers(struct rig *g, raft_id id, struct node_out *out)
{
    for (uint32_t i = 0; i < out->answers_count; i++) {
        assert_true(g->answers_count < RIG_ANSWERS_MAX);
        g->answered_by[g->answers_count] = id;
        g->answered_at[g->answers_count] = g->now;
        g->answers[g->answers_count++] = out->answers[i];
        out->answers[i].change_reply = NULL; /* the fixture owns them now */
        out->answers[i].leases = NULL;
        out->answers[i].op_results = NULL;
    }
}

/* If the targets change, node_end_turn() has to report it. */
static void take_targets(struct rig *g, raft_id id, const struct node_out *out)
{
    struct node_link_target targets[NODE_TARGETS_MAX];
    uint32_t count = node_list_link_targets(g->nodes[id], targets);
    bool same = count == g->targets_count[id];

    for (uint32_t i = 0; same && i < count; i++) {
        same = targets[i].id == g->targets[id][i].id &&
               strcmp(targets[i].address, g->targets[id][i].address) == 0;
    }
    if (!same) {
        assert_true(out->targets_changed);
        memcpy(g->targets[id], targets, count * sizeof *targets);
        g->targets_count[id] = count;
    }
}

static void take_handover(struct rig *g, raft_id id, const struct node_out *out)
{
    if (out->handover.has_ended && out->handover.code) {
        g->handovers[id].failed++;
        memcpy(g->handovers[id].why, out->handover.why, sizeof out->handover.why);
    } else if (out->handover.has_ended) {
        g->handovers[id].done++;
        g->handovers[id].successor = out->handover.to;
    }
}

static void end_turn(struct rig *g, raft_id id)
{
    struct node_out *out = node_end_turn(g->nodes[id]);

    take_sends(g, id, out);
    take_answers(g, id, out);
    take_handover(g, id, out);
    if (out->batch) {
        g->batches[id] = out->batch;
        g->woken[id] = true;
    }
    bool hello = out->hello_changed;
    assert_int_equal(out->fatal, 0);
    take_targets(g, id, out);
    node_out_clear(g->nodes[id]); /* the links cause input for the next turn */
    keep_links(g, id);
    if (hello) {
        review_links(g, id);
    }
}

/* Does `to` accept messages from this node, as from a member? */
static bool is_heard(const struct rig *g, raft_id from, raft_id to)
{
    struct peer_refusal refusal;
    struct peer_hello hello;

    if (g->dead[from]) {
        return true; /* its old link may still be up */
    }
    node_hello_get(g->nodes[from], &hello);
    return node_hello_check(g->nodes[to], &hello, &refusal) == 0 &&
           node_hello_relation(g->nodes[to], &hello) != NODE_STRANGER;
}

static void deliver(struct rig *g, raft_id id)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < g->queue_count; i++) {
        struct rig_flight *f = &g->queue[i];
        if (f->to != id || g->links[f->from][id].held) {
            g->queue[kept++] = *f;
        } else if (is_heard(g, f->from, id)) {
            node_on_message(g->nodes[id], f->from, &f->msg);
        } else {
            peer_msg_done(&f->msg);
        }
    }
    g->queue_count = kept;
}

static void checkpoint_take(struct rig *g, raft_id id)
{
    bool due = g->now >= g->checkpoint_at[id] || node_checkpoint_is_urgent(g->nodes[id]);

    if (g->checkpoints && due && node_checkpoint_wanted(g->nodes[id])) {
        g->checkpointing[id] = node_checkpoint_take(g->nodes[id]);
        g->checkpoint_at[id] = g->now + 50;
    }
}

static bool checkpoint_is_over(const struct rig *g, raft_id id)
{
    return g->checkpointing[id] && !g->checkpoint_held[id];
}

static void checkpoint_end(struct rig *g, raft_id id)
{
    const struct node_checkpoint *checkpoint = g->checkpointing[id];

    g->checkpointing[id] = NULL;
    if (g->checkpoint_fails[id]) {
        node_checkpoint_failed(g->nodes[id]);
    } else {
        disk_checkpoint(&g->disks[id], checkpoint);
        node_checkpointed(g->nodes[id]);
    }
}

static void turn(struct rig *g, raft_id id)
{
    g->woken[id] = false;
    node_begin_turn(g->nodes[id], g->now, rig_wall_ms(g));
    deliver(g, id);
    if (g->batches[id] && !g->disk_held[id]) {
        const struct node_batch *batch = g->batches[id];
        g->batches[id] = NULL;
        disk_write(&g->disks[id], &batch->save);
        node_persisted(g->nodes[id], batch->seq);
    }
    if (checkpoint_is_over(g, id)) {
        checkpoint_end(g, id);
    }
    if (g->within_turn) {
        g->within_turn(g, id);
    }
    end_turn(g, id);
    checkpoint_take(g, id);
}

/* Like a process: another turn while the node says that it has work. This has to end. */
static void turns(struct rig *g, raft_id id)
{
    turn(g, id);
    for (int i = 0; node_deadline(g->nodes[id]) <= g->now; i++) {
        if (i == 200) { /* more than can wait to be applied */
            fail_msg("node %u wants a turn again and again", id);
        }
        turn(g, id);
    }
}

/* Returns the time of the node's next turn, unless another node or the test wakes it before. */
static mono_ms next_turn_at(const struct rig *g, raft_id id)
{
    if (g->woken[id] || (g->batches[id] && !g->disk_held[id]) || checkpoint_is_over(g, id)) {
        return g->now;
    }
    mono_ms at = node_deadline(g->nodes[id]);

    for (uint32_t i = 0; i < g->targets_count[id]; i++) {
        const struct rig_link *l = &g->links[id][g->targets[id][i].id];
        at = l->up ? at : mono_earlier(at, l->dial_at);
    }
    if (g->checkpoints && node_checkpoint_wanted(g->nodes[id])) {
        at = mono_earlier(at, g->checkpoint_at[id]);
    }
    return at;
}

static bool runs(const struct rig *g, raft_id id)
{
    return !g->stopped[id] && !g->dead[id];
}

/* The test may have called the node since. */
static void wake_all(struct rig *g)
{
    for (raft_id id = 1; id <= g->count; id++) {
        g->woken[id] = true;
        for (raft_id to = 1; to <= g->count && runs(g, id); to++) {
            if (g->links[id][to].up) {
                node_link_up(g->nodes[id], to, g->links[id][to].address);
            }
        }
    }
}

void rig_step(struct rig *g)
{
    g->now++;
    for (raft_id id = 1; id <= g->count; id++) {
        if (runs(g, id) && next_turn_at(g, id) <= g->now) {
            turns(g, id);
        }
    }
}

void rig_skip_idle_steps(struct rig *g, mono_ms end)
{
    mono_ms next = end;

    for (raft_id id = 1; id <= g->count && next > g->now + 1; id++) {
        next = runs(g, id) ? mono_earlier(next, next_turn_at(g, id)) : next;
    }
    g->now = mono_later(next, g->now + 1) - 1;
}

void rig_run(struct rig *g, mono_ms duration)
{
    mono_ms end = g->now + duration;

    wake_all(g);
    while (g->now < end) {
        rig_skip_idle_steps(g, end);
        rig_step(g);
    }
}

/* The leader on which all running members agree; 0: they do not agree. */
static raft_id agreed_leader(const struct rig *g)
{
    raft_id leader = 0;

    for (raft_id id = 1; id <= g->count; id++) {
        struct node_status p = rig_public(g, id);
        if (!runs(g, id) || p.state == NODE_UNCONFIGURED || p.state == NODE_REMOVED) {
            continue;
        }
        if (p.leader == 0 || (leader && p.leader != leader)) {
            return 0;
        }
        leader = p.leader;
    }
    return leader;
}

raft_id rig_leader(struct rig *g)
{
    for (int i = 0; i < 1000; i++) {
        rig_run(g, 10);
        if (agreed_leader(g)) {
            return agreed_leader(g);
        }
    }
    fail_msg("no leader within 10 s");
    return 0;
}

void rig_write(struct rig *g, raft_id id, uint64_t token, const char *key, const char *value,
               mono_ms timeout)
{
    node_begin_turn(g->nodes[id], g->now, rig_wall_ms(g));
    node_write(g->nodes[id], token, rig_put(key, value), g->now + timeout);
    end_turn(g, id);
}

void rig_read(struct rig *g, raft_id id, uint64_t token, mono_ms timeout)
{
    node_begin_turn(g->nodes[id], g->now, rig_wall_ms(g));
    node_read(g->nodes[id], token, g->now + timeout);
    end_turn(g, id);
}

const struct node_answer *rig_answer(const struct rig *g, uint64_t token)
{
    const struct node_answer *found = NULL;

    for (uint32_t i = 0; i < g->answers_count; i++) {
        if (g->answers[i].token == token) {
            assert_null(found); /* exactly one answer, and none after it */
            found = g->answers[i].is_progress ? NULL : &g->answers[i];
        }
    }
    return found;
}

/* ---- Changes ---- */

struct peer_change rig_add(raft_id id)
{
    struct peer_change c = {.kind = PEER_CHANGE_ADD, .id = id};

    (void)snprintf(c.address, sizeof c.address, "h%u:7400", id);
    return c;
}

void rig_change(struct rig *g, raft_id via, uint64_t token, const struct peer_change *change,
                mono_ms timeout)
{
    node_begin_turn(g->nodes[via], g->now, rig_wall_ms(g));
    node_request_change(g->nodes[via], token, change, g->now + timeout);
    end_turn(g, via);
}

const struct node_answer *rig_wait(struct rig *g, uint64_t token)
{
    for (int i = 0; i < 20000; i++) {
        if (rig_answer(g, token)) {
            return rig_answer(g, token);
        }
        rig_run(g, 1);
    }
    fail_msg("no answer within 20 s");
    return NULL;
}

static const struct node_answer *find_step(const struct rig *g, uint64_t token,
                                           enum peer_change_step step)
{
    for (uint32_t i = 0; i < g->answers_count; i++) {
        const struct node_answer *a = &g->answers[i];
        if (a->token == token && a->change_reply && a->change_reply->step == step) {
            return a;
        }
    }
    return NULL;
}

const struct node_answer *rig_wait_step(struct rig *g, uint64_t token, enum peer_change_step step)
{
    for (int i = 0; i < 20000; i++) {
        if (find_step(g, token, step)) {
            return find_step(g, token, step);
        }
        rig_run(g, 1);
    }
    fail_msg("not at step %d within 20 s", (int)step);
    return NULL;
}

uint32_t rig_told(const struct rig *g, uint64_t token, enum peer_change_step step)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < g->answers_count; i++) {
        const struct node_answer *a = &g->answers[i];
        count +=
            a->token == token && a->is_progress && (step == 0 || a->change_reply->step == step);
    }
    return count;
}

const struct node_answer *rig_do(struct rig *g, raft_id via, const struct peer_change *change)
{
    static uint64_t token = 1000000;

    token++;
    rig_change(g, via, token, change, 10000);
    return rig_wait(g, token);
}

static void grow(struct rig *g, uint32_t voters)
{
    node_begin_turn(g->nodes[1], g->now, rig_wall_ms(g));
    node_bootstrap(g->nodes[1], 999999, g->now + 1000);
    assert_code(rig_wait(g, 999999), 0);
    for (raft_id id = 2; id <= voters; id++) {
        struct peer_change add = rig_add(id);
        assert_code(rig_do(g, 1, &add), 0);
    }
    assert_int_equal(rig_leader(g), 1);
}

void rig_grow(struct rig *g, uint32_t count, uint32_t voters)
{
    rig_grow_with(g, count, voters, NULL);
}

void rig_grow_with(struct rig *g, uint32_t count, uint32_t voters,
                   void (*configure)(raft_id id, struct node_config *c))
{
    rig_init(g, count, 0);
    g->configure = configure;
    for (raft_id id = 1; configure && id <= count; id++) {
        rig_restart(g, id);
    }
    grow(g, voters);
}

static void found_at_level_1(raft_id id, struct node_config *c)
{
    (void)id;
    c->uses_state_level_1 = true;
}

void rig_grow_at_level_1(struct rig *g, uint32_t count, uint32_t voters)
{
    rig_init(g, count, 0);
    g->configure = found_at_level_1;
    rig_restart(g, 1);
    g->configure = NULL;
    grow(g, voters);
}
