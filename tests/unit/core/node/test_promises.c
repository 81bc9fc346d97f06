/* What members remember of each other's promises, and which node stops because of it. */
#include "fixture.h"

#include <stdio.h>
#include <string.h>

static struct peer_promises *memory_in(struct peer_hello *hello, raft_id id)
{
    static struct peer_promises nobody;

    for (uint32_t i = 0; i < hello->bindings_count; i++) {
        if (hello->store_bindings[i].id == id) {
            return &hello->store_bindings[i].promises;
        }
    }
    fail_msg("node %u is not in the hello of node %u", id, hello->id);
    return &nobody;
}

/* What the hello of node `by` has on the promises of node `of`. */
static struct peer_promises remembered(const struct rig *g, raft_id by, raft_id of)
{
    struct peer_hello hello;

    node_hello_get(g->nodes[by], &hello);
    return *memory_in(&hello, of);
}

static void write_some(struct rig *g, raft_id via, uint64_t token)
{
    rig_write(g, via, token, "k", "v", 1000);
    assert_code(rig_wait(g, token), 0);
    rig_run(g, 300);
}

/* ---- Remembering ---- */

static void a_leader_remembers_acknowledgements(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    write_some(&g, 1, 1);
    struct raft_view leader = rig_view(&g, 1);
    struct peer_promises seen = remembered(&g, 1, 2);
    assert_int_equal(seen.term, leader.term);
    assert_int_equal(seen.acked_index, leader.last_index);
    assert_int_equal(seen.process_nonce, rig_process(&g, 2));
    assert_false(seen.voted_for_us);
    assert_int_equal(remembered(&g, 1, 3).acked_index, leader.last_index);
    /* A node remembers nothing of itself, and followers do not talk to each other. */
    assert_int_equal(remembered(&g, 1, 1).term, 0);
    assert_int_equal(remembered(&g, 2, 3).term, 0);
    rig_done(&g);
}

static void followers_remember_what_the_leader_has_durably(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    write_some(&g, 1, 1);
    raft_index last = rig_view(&g, 1).last_index;
    assert_int_equal(remembered(&g, 2, 1).acked_index, last);
    assert_int_equal(remembered(&g, 3, 1).acked_index, last);
    /* Entries that are only on the disks of others are no promise of the leader. */
    g.disk_held[1] = true;
    write_some(&g, 1, 2);
    assert_int_equal(rig_view(&g, 2).last_index, last + 1);
    assert_int_equal(remembered(&g, 2, 1).acked_index, last);
    g.disk_held[1] = false;
    rig_run(&g, 300);
    assert_int_equal(remembered(&g, 2, 1).acked_index, last + 1);
    rig_done(&g);
}

static void an_elected_node_remembers_the_votes(void **state)
{
    (void)state;
    struct rig g;

    rig_init(&g, 3, 3);
    raft_id leader = rig_leader(&g);
    rig_cut(&g, leader, true);
    rig_run(&g, 3000);
    raft_id next =
        rig_view(&g, leader % 3 + 1).state == RAFT_LEADER ? leader % 3 + 1 : (leader + 1) % 3 + 1;
    raft_id voter = 6 - leader - next;
    assert_int_equal(rig_view(&g, next).state, RAFT_LEADER);
    struct peer_promises seen = remembered(&g, next, voter);
    assert_int_equal(seen.term, rig_view(&g, next).term);
    assert_true(seen.voted_for_us);
    assert_false(remembered(&g, voter, next).voted_for_us);
    assert_true(remembered(&g, voter, leader).term < seen.term);
    rig_done(&g);
}

static void hear(struct rig *g, raft_id at, const struct raft_msg *m, uint64_t process)
{
    struct peer_msg msg = {.type = PEER_RAFT, .sender_process = process, .raft = *m};

    msg.raft.to = msg.raft.to ? msg.raft.to : at;
    node_begin_turn(g->nodes[at], g->now, 0);
    node_on_message(g->nodes[at], m->from, &msg);
    (void)node_end_turn(g->nodes[at]);
    node_out_clear(g->nodes[at]);
}

static void only_what_is_durable_counts(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    rig_run(&g, 300);
    struct raft_view view = rig_view(&g, 2);
    struct raft_msg m = {.type = RAFT_MSG_PRE_VOTE,
                         .from = 3,
                         .term = view.term + 7,
                         .cluster = view.cluster,
                         .log_term = 1,
                         .index = 1};
    hear(&g, 2, &m, 0); /* no node is in this term yet */
    assert_int_equal(remembered(&g, 2, 3).term, 0);
    m.type = RAFT_MSG_PRE_VOTE_REPLY;
    hear(&g, 2, &m, 0);
    assert_int_equal(remembered(&g, 2, 3).term, 0);
    m.type = RAFT_MSG_VOTE_REPLY;
    m.cluster.bytes[0] ^= 1; /* from another cluster */
    hear(&g, 2, &m, 0);
    assert_int_equal(remembered(&g, 2, 3).term, 0);
    m.cluster = view.cluster;
    m.to = 1; /* to another node */
    hear(&g, 2, &m, 0);
    assert_int_equal(remembered(&g, 2, 3).term, 0);
    m.to = 0;
    m.term = RAFT_NUMBER_MAX + 1;
    hear(&g, 2, &m, 0);
    assert_int_equal(remembered(&g, 2, 3).term, 0);
    m.term = 1;
    hear(&g, 2, &m, rig_process(&g, 3) + 1); /* not from the process that is connected now */
    assert_int_equal(remembered(&g, 2, 3).term, 0);
    m.type = RAFT_MSG_APPEND_REPLY;
    m.index = RAFT_NUMBER_MAX + 1;
    hear(&g, 2, &m, rig_process(&g, 3));
    assert_int_equal(remembered(&g, 2, 3).term, 0);
    m.index = 5;
    m.reject = true;
    hear(&g, 2, &m, rig_process(&g, 3));
    assert_int_equal(remembered(&g, 2, 3).term, 1);
    assert_int_equal(remembered(&g, 2, 3).acked_index, 0);
    m.type = RAFT_MSG_PRE_VOTE_REPLY; /* a refusal has the voter's own term */
    m.term = 2;
    hear(&g, 2, &m, rig_process(&g, 3));
    assert_int_equal(remembered(&g, 2, 3).term, 2);
    rig_done(&g);
}

static void in_a_higher_term_the_log_may_lose_entries(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    write_some(&g, 1, 1);
    struct peer_promises seen = remembered(&g, 1, 3);
    struct raft_msg m = {.type = RAFT_MSG_VOTE_REPLY,
                         .from = 3,
                         .term = seen.term - 1,
                         .cluster = rig_view(&g, 1).cluster};
    assert_true(seen.acked_index > 0);
    hear(&g, 1, &m, 0); /* it arrives late */
    assert_int_equal(remembered(&g, 1, 3).acked_index, seen.acked_index);
    assert_false(remembered(&g, 1, 3).voted_for_us);
    m.term = seen.term + 1;
    m.reject = true;
    hear(&g, 1, &m, 0);
    assert_int_equal(remembered(&g, 1, 3).term, seen.term + 1);
    assert_int_equal(remembered(&g, 1, 3).acked_index, 0); /* a later term may remove the entry */
    rig_done(&g);
}

static void memory_belongs_to_a_data_directory(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    write_some(&g, 1, 1);
    struct peer_promises seen = remembered(&g, 1, 3);
    rig_restart(&g, 3);
    struct peer_hello hello;
    node_hello_get(g.nodes[3], &hello);
    node_begin_turn(g.nodes[1], g.now, 0);
    node_on_hello(g.nodes[1], &hello);
    struct node_out *out = node_end_turn(g.nodes[1]);
    assert_true(
        out->hello_changed &&
        out->sends_hello_first); /* it has to know the promises before it gets any message */
    node_out_clear(g.nodes[1]);
    assert_int_equal(remembered(&g, 1, 3).acked_index, seen.acked_index);
    assert_int_equal(remembered(&g, 1, 3).process_nonce,
                     seen.process_nonce); /* the process that promised it */
    node_begin_turn(g.nodes[1], g.now, 0);
    node_on_hello(g.nodes[1], &hello); /* the same hello once more */
    out = node_end_turn(g.nodes[1]);
    assert_false(out->sends_hello_first);
    node_out_clear(g.nodes[1]);
    write_some(&g, 1, 2);
    assert_int_equal(remembered(&g, 1, 3).process_nonce, rig_process(&g, 3));
    hello.store.bytes[9] ^= 1; /* another directory has promised nothing */
    node_on_hello(g.nodes[1], &hello);
    assert_int_equal(remembered(&g, 1, 3).term, 0);
    node_hello_get(g.nodes[3], &hello);
    node_on_hello(g.nodes[1], &hello);
    assert_int_equal(remembered(&g, 1, 3).term, 0);
    rig_done(&g);
}

/* ---- Checking ---- */

struct found { /* what a data directory has at the start */
    raft_term term;
    raft_id vote;
    uint64_t entries;
};

/* A process of node 3 starts with this data and gets that hello. Returns its fatal code. */
static int began_with(const struct rig *g, const struct found *found, uint64_t process,
                      const struct peer_hello *hello, char *why)
{
    const struct uuid fresh = {.bytes = {0xfc}};
    const struct rig_disk *disk = &g->disks[3];
    struct node_config c = rig_config(3, 0);

    c.process_nonce = process;
    struct node *n = node_new(&c, rig_no_load, NULL);
    if (found->term) {
        node_restore_hard_state(n, &disk->cluster, found->term, found->vote, 500);
    }
    for (uint64_t i = 0; i < found->entries; i++) {
        assert_int_equal(node_restore_entry(n, &disk->entries[i]), 0);
    }
    node_start(n, g->now, &fresh);
    node_begin_turn(n, g->now, 0);
    node_on_hello(n, hello);
    struct node_out *out = node_end_turn(n);
    int fatal = out->fatal;
    if (why) {
        memcpy(why, out->fatal_why, sizeof out->fatal_why);
    }
    node_free(n);
    return fatal;
}

static void an_older_copy_stops(void **state)
{
    (void)state;
    struct rig g;
    struct peer_hello hello;
    char why[NODE_FATAL_SIZE];

    rig_grow(&g, 3, 3);
    write_some(&g, 1, 1);
    const struct rig_disk *disk = &g.disks[3];
    struct found now = {.term = disk->term, .vote = disk->vote, .entries = disk->entries_count};
    node_hello_get(g.nodes[1], &hello);
    assert_int_equal(began_with(&g, &now, 77, &hello, NULL), 0); /* the newest copy */
    struct found shorter = now;
    shorter.entries--;
    assert_int_equal(began_with(&g, &shorter, 77, &hello, why), -RD_ECORRUPT);
    char numbers[128];
    (void)snprintf(numbers, sizeof numbers,
                   "node 1 remembers this store in term %u, with the log up to index %u;",
                   (unsigned)now.term, (unsigned)now.entries);
    assert_non_null(strstr(why, numbers));
    (void)snprintf(numbers, sizeof numbers,
                   "began this time in term %u (vote %u), with the log up to index %u of term",
                   (unsigned)now.term, now.vote, (unsigned)shorter.entries);
    assert_non_null(strstr(why, numbers));
    assert_non_null(strstr(why, "is an older copy"));
    assert_non_null(strstr(why, "remove-server and add-server)"));
    /* The promises of the running process itself do not count. */
    assert_int_equal(began_with(&g, &shorter, rig_process(&g, 3), &hello, NULL), 0);
    /* A later term may have removed entries. */
    shorter.term++;
    assert_int_equal(began_with(&g, &shorter, 77, &hello, NULL), 0);
    rig_done(&g);
}

static void each_promise_counts(void **state)
{
    (void)state;
    struct rig g;
    struct peer_hello hello;

    rig_grow(&g, 3, 3);
    write_some(&g, 1, 1);
    node_hello_get(g.nodes[1], &hello);
    struct peer_promises *seen = memory_in(&hello, 3);
    const struct found has = {.term = 5, .vote = 2, .entries = g.disks[3].entries_count};
    raft_term last_term = rig_view(&g, 3).last_term;
    const struct {
        const char *what;
        struct peer_promises seen;
        int expected;
    } cases[] = {
        {"nothing is remembered", {.process_nonce = 1}, 0},
        {"a lower term, whatever it says of the log",
         {.process_nonce = 1, .term = 4, .acked_index = 900},
         0},
        {"all that it has",
         {.process_nonce = 1, .term = 5, .acked_index = has.entries, .acked_log_term = last_term},
         0},
        {"a higher term", {.process_nonce = 1, .term = 6}, -RD_ECORRUPT},
        {"a longer log",
         {.process_nonce = 1, .term = 5, .acked_index = has.entries + 1},
         -RD_ECORRUPT},
        {"a log of a later term",
         {.process_nonce = 1, .term = 5, .acked_index = 1, .acked_log_term = last_term + 1},
         -RD_ECORRUPT},
        {"another vote", {.process_nonce = 1, .term = 5, .voted_for_us = true}, -RD_ECORRUPT},
        {"a vote in an earlier term", {.process_nonce = 1, .term = 4, .voted_for_us = true}, 0},
        {"as much as can be", {.process_nonce = 1, .term = 5 + RAFT_AHEAD_MAX}, -RD_ECORRUPT},
        {"an absurd term", {.process_nonce = 1, .term = 6 + RAFT_AHEAD_MAX}, 0},
        {"an absurd log",
         {.process_nonce = 1, .term = 5, .acked_index = has.entries + RAFT_AHEAD_MAX + 1},
         0},
        {"a log of an absurd term",
         {.process_nonce = 1, .term = 5, .acked_index = 1, .acked_log_term = 6 + RAFT_AHEAD_MAX},
         0},
        {"its own", {.process_nonce = 77, .term = 6, .acked_index = 900, .voted_for_us = true}, 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        *seen = cases[i].seen;
        int code = began_with(&g, &has, 77, &hello, NULL);
        if (code != cases[i].expected) {
            fail_msg("%s: %d", cases[i].what, code);
        }
    }
    *seen = (struct peer_promises){.process_nonce = 1, .term = 5, .voted_for_us = true};
    hello.id = 2; /* it did vote for this node */
    assert_int_equal(began_with(&g, &has, 77, &hello, NULL), 0);
    rig_done(&g);
}

static void only_reports_on_this_data_directory_count(void **state)
{
    (void)state;
    struct rig g;
    struct peer_hello hello;

    rig_grow(&g, 3, 3);
    write_some(&g, 1, 1);
    const struct found older = {.term = 1, .entries = 1};
    node_hello_get(g.nodes[1], &hello);
    assert_int_equal(began_with(&g, &older, 77, &hello, NULL), -RD_ECORRUPT);
    const struct found none = {0}; /* in no cluster: it would join this one */
    assert_int_equal(began_with(&g, &none, 77, &hello, NULL), -RD_ECORRUPT);
    struct peer_hello other = hello;
    other.cluster.bytes[3] ^= 1;
    assert_int_equal(began_with(&g, &older, 77, &other, NULL), 0);
    other.cluster = (struct uuid){{0}};
    assert_int_equal(began_with(&g, &older, 77, &other, NULL), 0);
    assert_int_equal(began_with(&g, &none, 77, &other, NULL), 0);
    other = hello;
    for (uint32_t i = 0; i < other.bindings_count; i++) {
        other.store_bindings[i].store.bytes[9] ^=
            1; /* the sender has another data directory for this id */
    }
    assert_int_equal(began_with(&g, &older, 77, &other, NULL), 0);
    other.bindings_count = 0;
    assert_int_equal(began_with(&g, &older, 77, &other, NULL), 0);
    rig_done(&g);
}

/* The first node that it met may have raised its term. */
static void later_messages_do_not_hide_lost_data(void **state)
{
    (void)state;
    struct rig g;
    struct peer_hello hello;
    const struct uuid fresh = {.bytes = {0xfc}};
    struct node_config c = rig_config(3, 0);

    rig_grow(&g, 3, 3);
    write_some(&g, 1, 1);
    const struct rig_disk *disk = &g.disks[3];
    c.process_nonce = 77;
    struct node *n = node_new(&c, rig_no_load, NULL);
    node_restore_hard_state(n, &disk->cluster, disk->term, 0, 500);
    for (uint64_t i = 0; i + 1 < disk->entries_count; i++) {
        assert_int_equal(node_restore_entry(n, &disk->entries[i]), 0);
    }
    node_start(n, g.now, &fresh);
    struct peer_msg msg = {.type = PEER_RAFT,
                           .raft = {.type = RAFT_MSG_VOTE,
                                    .cluster = disk->cluster,
                                    .from = 2,
                                    .to = 3,
                                    .term = disk->term + 3}};
    node_begin_turn(n, g.now + 2000, 0);
    node_on_message(n, 2, &msg);
    struct node_out *out = node_end_turn(n);
    assert_int_equal(out->fatal, 0);
    struct raft_view view;
    raft_view_get(node_raft(n), &view);
    assert_int_equal(view.term, disk->term + 3);
    node_persisted(n, out->batch->seq);
    node_out_clear(n);
    node_hello_get(g.nodes[1], &hello);
    node_begin_turn(n, g.now + 2001, 0);
    node_on_hello(n, &hello);
    assert_int_equal(node_end_turn(n)->fatal, -RD_ECORRUPT);
    node_free(n);
    rig_done(&g);
}

/* Nodes that lose no data are killed and started again and again: no data directory is refused. */
static void restarts_are_never_refused(void **state)
{
    (void)state;
    struct rig g;

    rig_grow(&g, 3, 3);
    for (uint32_t i = 0; i < 60; i++) {
        raft_id id = i % 3 + 1;
        rig_write(&g, id, 100 + i, "k", "v", 200);
        rig_run(&g, i % 7);
        rig_restart(&g, id); /* a fatal code fails the test */
        rig_run(&g, 40 + 97 * (i % 13));
    }
    assert_in_range(rig_leader(&g), 1, 3);
    write_some(&g, 1, 1);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_leader_remembers_acknowledgements),
        cmocka_unit_test(followers_remember_what_the_leader_has_durably),
        cmocka_unit_test(an_elected_node_remembers_the_votes),
        cmocka_unit_test(only_what_is_durable_counts),
        cmocka_unit_test(in_a_higher_term_the_log_may_lose_entries),
        cmocka_unit_test(memory_belongs_to_a_data_directory),
        cmocka_unit_test(an_older_copy_stops),
        cmocka_unit_test(each_promise_counts),
        cmocka_unit_test(only_reports_on_this_data_directory_count),
        cmocka_unit_test(later_messages_do_not_hide_lost_data),
        cmocka_unit_test(restarts_are_never_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
