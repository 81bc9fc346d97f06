/* How long requests wait while the leader changes. Links, disks and processes are held up for a few
 * milliseconds at random, so events come in many orders. In none of them may a hand-over wait for a
 * heartbeat, or a fail-over for an election timeout. A silent leader costs little more than one. */
#include <inttypes.h>
#include <stdlib.h>

#include "../../../lib/scale.h"
#include "base/minmax.h"
#include "base/prng.h"
#include "fixture.h"

enum {
    CLIENTS = 6,    /* at most; each has one request open */
    ROUNDS = 10,    /* in one cluster */
    SEEDS_MAX = 40, /* clusters */
    HEARTBEAT_MS = 100,
    TIMEOUT_MS = 500,
    REST_MS = 520, /* more than T, for which a voter that has started or led refuses votes */
};

struct trial {
    struct rig g;
    struct prng dice;
    uint32_t hold_ms; /* the longest time for which something is held up */
    mono_ms link_free[RIG_NODES_MAX + 1][RIG_NODES_MAX + 1];
    mono_ms disk_free[RIG_NODES_MAX + 1], process_free[RIG_NODES_MAX + 1];
    mono_ms hint_at[RIG_NODES_MAX + 1]; /* 0: it gets none */
    raft_id killed;
    uint32_t clients_count, kinds; /* of requests */
    struct {
        raft_id at; /* 0: no request is open */
        mono_ms since;
    } clients[CLIENTS];
    mono_ms longest; /* wait of a request in this round */
};

static uint32_t roll(struct trial *t, uint32_t sides)
{
    return (uint32_t)prng_range(&t->dice, 0, sides);
}

static raft_id any_but(struct trial *t, raft_id other)
{
    raft_id id;

    do {
        id = 1 + roll(t, t->g.count);
    } while (id == other || t->g.dead[id]);
    return id;
}

/* After each hold, it is free for at least a millisecond. */
static bool is_held(struct trial *t, mono_ms *free_at, uint32_t one_in)
{
    if (t->g.now > *free_at && roll(t, one_in) == 0) {
        *free_at = t->g.now + roll(t, t->hold_ms + 1);
    }
    return t->g.now < *free_at;
}

static void hold_up(struct trial *t)
{
    struct rig *g = &t->g;

    for (raft_id id = 1; id <= g->count; id++) {
        g->disk_held[id] = is_held(t, &t->disk_free[id], 1);
        g->stopped[id] = is_held(t, &t->process_free[id], 8);
        for (raft_id to = 1; to <= g->count; to++) {
            g->links[id][to].held = is_held(t, &t->link_free[id][to], 3);
        }
    }
    for (const struct rig_flight *f = g->queue; f < g->queue + g->queue_count; f++) {
        g->woken[f->to] = g->woken[f->to] || !g->links[f->from][f->to].held;
    }
}

static void let_go(struct rig *g)
{
    for (raft_id id = 1; id <= g->count; id++) {
        g->disk_held[id] = g->stopped[id] = false;
        for (raft_id to = 1; to <= g->count; to++) {
            g->links[id][to].held = false;
        }
    }
}

static void give_hints(struct trial *t)
{
    struct rig *g = &t->g;

    for (raft_id id = 1; id <= g->count; id++) {
        if (t->hint_at[id] && g->now >= t->hint_at[id] && !g->dead[id]) {
            t->hint_at[id] = 0;
            node_begin_turn(g->nodes[id], g->now, 0);
            node_peer_gone(g->nodes[id], t->killed);
            g->woken[id] = true;
        }
    }
}

static void take_answers(struct trial *t)
{
    struct rig *g = &t->g;

    for (uint32_t i = 0; i < g->answers_count; i++) {
        uint64_t client = g->answers[i].token - 1;

        assert_code(&g->answers[i], 0);
        if (client < CLIENTS) {
            t->longest = max_u64(t->longest, g->now - t->clients[client].since);
            t->clients[client].at = 0;
        }
    }
    rig_forget_answers(g);
}

/* Few clients and kinds leave a missing turn or message unrepaired, so their numbers vary. */
static void request(struct trial *t, raft_id at, uint64_t token)
{
    struct node *n = t->g.nodes[at];
    uint32_t kind = roll(t, t->kinds);
    mono_ms deadline = t->g.now + 10000;

    node_begin_turn(n, t->g.now, 0);
    if (kind < 2) {
        (kind ? node_write : node_transact)(n, token, rig_put("k", "v"), deadline);
    } else if (kind == 2) {
        node_read(n, token, deadline);
    } else {
        node_renew_lease(n, token, 1, deadline);
    }
    t->g.woken[at] = true;
}

/* No client uses the node `spared`. */
static void ask(struct trial *t, raft_id spared)
{
    for (uint32_t i = 0; i < t->clients_count; i++) {
        if (!t->clients[i].at) {
            t->clients[i].at = any_but(t, spared);
            t->clients[i].since = t->g.now;
            request(t, t->clients[i].at, i + 1);
        }
    }
}

static void step(struct trial *t)
{
    hold_up(t);
    rig_step(&t->g);
    give_hints(t);
    take_answers(t);
}

static void load(struct trial *t, uint32_t ms, raft_id spared)
{
    for (uint32_t i = 0; i < ms; i++) {
        ask(t, spared);
        step(t);
    }
}

static void finish_requests(struct trial *t)
{
    for (uint32_t i = 0; i < CLIENTS; i++) {
        while (t->clients[i].at) {
            step(t);
        }
    }
    let_go(&t->g);
}

/* ---- The rounds ---- */

static void hand_over(struct trial *t, raft_id leader)
{
    struct peer_change change = {.kind = PEER_CHANGE_TRANSFER};
    raft_term term = rig_view(&t->g, leader).term;

    load(t, 20 + roll(t, 20), 0);
    change.id = roll(t, 2) ? any_but(t, leader) : 0;
    rig_change(&t->g, any_but(t, 0), CLIENTS + 1, &change, 10000);
    while (rig_view(&t->g, leader).term == term) {
        load(t, 1, 0);
    }
    load(t, 20, 0);
    finish_requests(t);
}

/* Messages of the leader that have not arrived are lost, so the logs differ. */
static void kill_leader(struct trial *t, raft_id leader)
{
    struct rig *g = &t->g;
    uint32_t kept = 0;

    t->killed = leader;
    rig_kill(g, leader);
    for (uint32_t i = 0; i < g->queue_count; i++) {
        if (g->queue[i].from == leader) {
            peer_msg_done(&g->queue[i].msg);
        } else {
            g->queue[kept++] = g->queue[i];
        }
    }
    g->queue_count = kept;
}

/* In some rounds, further voters are down. */
static void kill_some_followers(struct trial *t, raft_id leader)
{
    for (uint32_t down = roll(t, 3) ? 0 : roll(t, t->g.count / 2); down > 0; down--) {
        rig_kill(&t->g, any_but(t, leader));
    }
}

static void restart_the_dead(struct trial *t)
{
    struct rig *g = &t->g;

    for (raft_id id = 1; id <= g->count; id++) {
        if (g->dead[id]) {
            rig_restart(g, id);
        }
    }
    rig_run(g, REST_MS + roll(t, 100));
}

static void fail_over(struct trial *t, raft_id leader)
{
    kill_some_followers(t, leader);
    load(t, roll(t, 2) * 30, leader);
    kill_leader(t, leader);
    for (raft_id id = 1; id <= t->g.count; id++) {
        t->hint_at[id] = t->g.now + roll(t, roll(t, 2) ? 3 : 30);
    }
    ask(t, leader);
    finish_requests(t);
    memset(t->hint_at, 0, sizeof t->hint_at);
    restart_the_dead(t);
}

static bool has_claim(const struct rig *g)
{
    for (raft_id id = 1; id <= g->count; id++) {
        if (!g->dead[id] && rig_public(g, id).is_leader) {
            return true;
        }
    }
    return false;
}

/* No voter gets a hint. The round's wait is the time until the next claim. */
static void fall_silent(struct trial *t, raft_id leader)
{
    kill_some_followers(t, leader);
    load(t, 30, leader);
    kill_leader(t, leader);
    mono_ms since = t->g.now;
    while (!has_claim(&t->g)) {
        step(t);
    }
    mono_ms waited = t->g.now - since;
    finish_requests(t);
    t->longest = waited;
    restart_the_dead(t);
}

typedef void round_cb(struct trial *t, raft_id leader);

static int by_time(const void *a, const void *b)
{
    mono_ms x = *(const mono_ms *)a, y = *(const mono_ms *)b;

    return (x > y) - (x < y);
}

struct waits {
    mono_ms median, p90, worst;
};

/* Prints and returns the distribution of the rounds' longest waits. */
static struct waits measure(round_cb *round, uint32_t voters, uint32_t hold_ms, uint32_t seeds)
{
    struct trial *t = mem_alloc(sizeof *t);
    mono_ms waits[SEEDS_MAX * ROUNDS];
    size_t count = 0;

    assert_in_range(seeds, 1, SEEDS_MAX);
    for (uint32_t seed = 1; seed <= scaled(seeds); seed++) {
        *t = (struct trial){.hold_ms = hold_ms};
        prng_seed(&t->dice, seed);
        rig_init(&t->g, voters, voters);
        (void)rig_leader(&t->g);
        rig_run(&t->g, REST_MS);
        for (uint32_t i = 0; i < ROUNDS; i++) {
            t->longest = 0;
            t->clients_count = 1 + roll(t, CLIENTS);
            t->kinds = 1 + roll(t, 4);
            round(t, rig_leader(&t->g));
            waits[count++] = t->longest;
        }
        rig_done(&t->g);
    }
    mem_free(t);
    qsort(waits, count, sizeof *waits, by_time);
    print_message("%" PRIu32 " voters, holds up to %" PRIu32 " ms, %zu rounds: median %" PRIu64
                  " ms, p99 %" PRIu64 " ms, worst %" PRIu64 " ms\n",
                  voters, hold_ms, count, waits[count / 2], waits[count * 99 / 100],
                  waits[count - 1]);
    return (struct waits){waits[count / 2], waits[count * 9 / 10], waits[count - 1]};
}

static void a_hand_over_waits_for_no_heartbeat(void **state)
{
    (void)state;
    assert_in_range(measure(hand_over, 3, 2, 10).worst, 1, HEARTBEAT_MS - 1);
    assert_in_range(measure(hand_over, 5, 2, 10).worst, 1, HEARTBEAT_MS - 1);
}

static void an_early_election_waits_for_no_timeout(void **state)
{
    (void)state;
    assert_in_range(measure(fail_over, 5, 6, SEEDS_MAX).worst, 1, TIMEOUT_MS - 1);
    assert_in_range(measure(fail_over, 9, 6, SEEDS_MAX).worst, 1, TIMEOUT_MS - 1);
}

static void a_fail_over_on_fast_hosts_waits_for_no_heartbeat(void **state)
{
    (void)state;
    assert_in_range(measure(fail_over, 3, 2, SEEDS_MAX).worst, 1, HEARTBEAT_MS - 1);
    assert_in_range(measure(fail_over, 5, 2, SEEDS_MAX).worst, 1, HEARTBEAT_MS - 1);
}

static void a_silent_leader_is_replaced_soon_after_the_timeout(void **state)
{
    static const uint32_t voters[] = {3, 5, 9};

    (void)state;
    for (size_t i = 0; i < sizeof voters / sizeof *voters; i++) {
        struct waits waits = measure(fall_silent, voters[i], 2, SEEDS_MAX);

        assert_in_range(waits.median, 1, TIMEOUT_MS * 110 / 100);
        assert_in_range(waits.p90, 1, TIMEOUT_MS * 125 / 100);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hand_over_waits_for_no_heartbeat),
        cmocka_unit_test(an_early_election_waits_for_no_timeout),
        cmocka_unit_test(a_fail_over_on_fast_hosts_waits_for_no_heartbeat),
        cmocka_unit_test(a_silent_leader_is_replaced_soon_after_the_timeout),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
