/* Members whose address has changed: the others find them, and the membership gets a new address
 * only if all others reach it. */
#include "asking.h"

#include <stdio.h>
#include <string.h>

#include "../../../lib/scale.h"

/* Each row: this node does not reach this address. 0: no node does. */
static struct {
    raft_id from;
    const char *address;
} walls[8];
static uint32_t walls_count;

/* Node 1 dials node 3 at another address than before. */
static char dialled[RAFT_ADDRESS_SIZE];
static uint32_t turns_to_another;

static bool reaches(raft_id from, const char *address)
{
    if (from == 1 && address[1] == '3' && strcmp(dialled, address) != 0) {
        (void)snprintf(dialled, sizeof dialled, "%s", address);
        turns_to_another++;
    }
    for (uint32_t i = 0; i < walls_count; i++) {
        if ((walls[i].from == 0 || walls[i].from == from) &&
            strcmp(walls[i].address, address) == 0) {
            return false;
        }
    }
    return true;
}

static void wall(raft_id from, const char *address)
{
    walls[walls_count].from = from;
    walls[walls_count++].address = address;
}

/* For each id: where the node is now, if it has the former address of another one. */
static const char *homes[RIG_NODES_MAX + 1];

static raft_id place(const char *address)
{
    for (raft_id id = 1; id <= RIG_NODES_MAX; id++) {
        if (homes[id] && strcmp(homes[id], address) == 0) {
            return id;
        }
    }
    return 0;
}

static const char *said[RIG_NODES_MAX + 1]; /* NULL: the configuration of rig_config() */

static void configure(raft_id id, struct node_config *c)
{
    if (said[id]) {
        (void)snprintf(c->address, sizeof c->address, "%s", said[id]);
    }
}

static void forget(void)
{
    walls_count = turns_to_another = 0;
    dialled[0] = 0;
    memset(said, 0, sizeof said);
    memset(homes, 0, sizeof homes);
}

/* Nodes 1 to 3 are voters, 1 leads. */
static void begin(struct rig *g)
{
    forget();
    rig_grow(g, 3, 3);
    g->reaches = reaches;
}

static void restart_saying(struct rig *g, raft_id id, const char *address)
{
    said[id] = address;
    g->configure = configure;
    rig_restart(g, id);
}

static bool all_linked(const struct rig *g)
{
    for (raft_id from = 1; from <= g->count; from++) {
        for (raft_id to = 1; to <= g->count; to++) {
            if (from != to && !g->links[from][to].up) {
                return false;
            }
        }
    }
    return true;
}

#define assert_listed(g, id, expected)                                                             \
    do {                                                                                           \
        for (raft_id at_ = 1; at_ <= 3; at_++) {                                                   \
            assert_string_equal(rig_member(g, at_, id)->address, expected);                        \
        }                                                                                          \
    } while (0)

static void a_member_that_moved_is_found(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    wall(0, "h3:7400");
    restart_saying(&g, 3, "h3.new:7400");
    rig_run(&g, 5000);
    assert_true(all_linked(&g));
    assert_listed(&g, 3, "h3.new:7400");
    rig_done(&g);
}

static void a_leader_that_moved_is_found(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    wall(0, "h1:7400");
    wall(0, "h3:7400"); /* both at once */
    restart_saying(&g, 3, "h3.new:7400");
    restart_saying(&g, 1, "h1.new:7400");
    rig_run(&g, 10000);
    assert_true(all_linked(&g));
    assert_listed(&g, 1, "h1.new:7400");
    assert_listed(&g, 3, "h3.new:7400");
    rig_done(&g);
}

static void an_address_that_works_stays(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    wall(2, "h3.private:7400");
    restart_saying(&g, 3, "h3.private:7400");
    rig_run(&g, 10000);
    assert_true(all_linked(&g));
    assert_listed(&g, 3, "h3:7400");
    rig_done(&g);
}

/* The old address works for node 2, the new one for the leader. */
static void an_address_that_works_for_one_member_stays(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    wall(1, "h3:7400");
    wall(2, "h3.private:7400");
    restart_saying(&g, 3, "h3.private:7400");
    rig_run(&g, 10000);
    assert_true(all_linked(&g));
    assert_listed(&g, 3, "h3:7400");
    rig_restart(&g, 2); /* it knows only the address in the membership */
    rig_run(&g, 1000);
    rig_kill(&g, 1);
    rig_run(&g, 2000);
    assert_in_range(rig_leader(&g), 2, 3);
    rig_write(&g, 2, 1, "k", "v", 5000);
    assert_code(rig_wait(&g, 1), 0);
    rig_done(&g);
}

static void an_address_is_new_when_the_last_member_reaches_it(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    wall(0, "h3:7400");
    rig_kill(&g, 2);
    restart_saying(&g, 3, "h3.new:7400");
    rig_run(&g, 10000);
    assert_true(g.links[1][3].up);
    assert_string_equal(rig_member(&g, 1, 3)->address, "h3:7400");
    rig_restart(&g, 2);
    rig_run(&g, 10000);
    assert_listed(&g, 3, "h3.new:7400");
    rig_done(&g);
}

/* Node 2 is down, and may reach the old address only when it comes back. */
static void a_member_that_went_down_reports_nothing(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    wall(0, "h3:7400");
    wall(1, "h3.private:7400");
    restart_saying(&g, 3, "h3.private:7400");
    rig_run(&g, 3000);
    assert_true(g.links[2][3].up);
    rig_kill(&g, 2);
    walls_count--;
    rig_run(&g, 10000);
    assert_true(g.links[1][3].up);
    assert_string_equal(rig_member(&g, 1, 3)->address, "h3:7400");
    rig_done(&g);
}

/* Node 2 is down, so the membership does not have its address. */
static void a_member_that_moved_is_removed(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = {.kind = PEER_CHANGE_REMOVE, .id = 3};

    forget();
    rig_grow(&g, 4, 4);
    g.reaches = reaches;
    wall(0, "h3:7400");
    rig_kill(&g, 2);
    restart_saying(&g, 3, "h3.new:7400");
    rig_run(&g, 3000);
    assert_code(rig_do(&g, 1, &c), 0);
    rig_run(&g, 1000);
    assert_null(rig_member(&g, 3, 3)); /* its log has the removal */
    assert_int_equal(rig_public(&g, 3).state, NODE_REMOVED);
    rig_done(&g);
}

static void an_address_that_no_member_reaches_is_not_taken(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    wall(0, "h3.wrong:7400");
    for (uint32_t i = 0; i < scaled(50); i++) {
        restart_saying(&g, 3, "h3.wrong:7400");
        rig_run(&g, 37 * i);
    }
    rig_run(&g, 2000);
    assert_true(all_linked(&g));
    assert_listed(&g, 3, "h3:7400");
    rig_done(&g);
}

static void a_member_without_a_working_address_is_dialled_rarely(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    wall(1, "h3:7400");
    wall(1, "h3.wrong:7400");
    restart_saying(&g, 3, "h3.wrong:7400");
    rig_run(&g, 1000);
    turns_to_another = 0;
    rig_run(&g, 120000);
    assert_in_range(turns_to_another, 2, 12);
    rig_kill(&g, 3); /* nor does it reach us: it has not moved */
    rig_run(&g, 100);
    turns_to_another = 0;
    rig_run(&g, 120000);
    assert_in_range(turns_to_another, 0, 12);
    rig_done(&g);
}

static void a_host_name_is_not_replaced_by_a_number(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = rig_add(4);

    forget();
    rig_grow(&g, 4, 3);
    g.reaches = reaches;
    (void)snprintf(c.address, sizeof c.address, "h4.example:7400");
    restart_saying(&g, 4, "[4]:7400");
    assert_code(rig_do(&g, 1, &c), 0);
    assert_code(rig_do(&g, 1, &c), 0); /* the same again */
    rig_run(&g, 5000);
    assert_listed(&g, 4, "h4.example:7400");
    wall(0, "h4.example:7400"); /* the name server is down */
    rig_restart(&g, 4);
    rig_run(&g, 10000);
    assert_true(all_linked(&g));
    assert_listed(&g, 4, "h4.example:7400");
    rig_done(&g);
}

/* ---- Addresses that were another member's ---- */

static void move_to(struct rig *g, raft_id id, const char *address)
{
    homes[id] = address;
    g->place = place;
    restart_saying(g, id, address);
}

static void a_member_gets_the_former_address_of_another(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    wall(0, "h2:7400");
    move_to(&g, 2, "h3:7400");
    move_to(&g, 3, "h3.new:7400");
    rig_run(&g, 10000);
    assert_true(all_linked(&g));
    assert_listed(&g, 2, "h3:7400");
    assert_listed(&g, 3, "h3.new:7400");
    rig_done(&g);
}

/* Nodes 2 and 3 exchange their addresses first: no member has to find node 3 again. */
static void an_exchange_ends_no_link(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    wall(0, "h2:7400");
    move_to(&g, 2, "h3:7400");
    move_to(&g, 3, "h1:7400");
    move_to(&g, 1, "h1.new:7400");
    for (uint32_t i = 0; i < 1000; i++) {
        bool was_up = g.links[2][3].up;
        rig_run(&g, 10);
        assert_true(g.links[2][3].up || !was_up);
    }
    assert_true(all_linked(&g));
    assert_listed(&g, 1, "h1.new:7400");
    assert_listed(&g, 2, "h3:7400");
    assert_listed(&g, 3, "h1:7400");
    rig_done(&g);
}

static void members_exchange_their_addresses(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    move_to(&g, 2, "h3:7400");
    move_to(&g, 3, "h2:7400");
    rig_run(&g, 10000);
    assert_true(all_linked(&g));
    assert_listed(&g, 2, "h3:7400");
    assert_listed(&g, 3, "h2:7400");
    move_to(&g, 3, "h1:7400"); /* all three, in a circle */
    move_to(&g, 1, "h3:7400");
    move_to(&g, 2, "h2:7400");
    rig_run(&g, 30000);
    assert_true(all_linked(&g));
    assert_listed(&g, 1, "h3:7400");
    assert_listed(&g, 2, "h2:7400");
    assert_listed(&g, 3, "h1:7400");
    rig_done(&g);
}

/* Node 3 is down, so the members cannot find out the addresses. */
static void an_exchange_by_hand(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = {.kind = PEER_CHANGE_ADDRESS, .id = 2, .address = "h3:7400"};

    begin(&g);
    assert_code(rig_do(&g, 1, &c), -RD_EINVALID); /* node 3 answers there */
    (void)snprintf(c.address, sizeof c.address, "h1:7400");
    assert_code(rig_do(&g, 1, &c), -RD_EINVALID); /* and the leader answers here */
    assert_listed(&g, 2, "h2:7400");
    rig_kill(&g, 3);
    move_to(&g, 2, "h3:7400");
    rig_run(&g, 5000);
    assert_string_equal(rig_member(&g, 1, 2)->address, "h2:7400");
    (void)snprintf(c.address, sizeof c.address, "h3:7400");
    assert_code(rig_do(&g, 1, &c), 0);
    assert_string_equal(rig_member(&g, 1, 2)->address, "h3:7400");
    assert_string_equal(rig_member(&g, 1, 3)->address, "h2:7400");
    rig_done(&g);
}

/* ---- A member that is down for long ---- */

static void a_wrong_address_does_not_delay_the_recovery(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    wall(0, "h3.private:7400");
    restart_saying(&g, 3, "h3.private:7400");
    rig_run(&g, 2000);
    for (uint32_t i = 0; i < scaled(12); i++) {
        wall(1, "h3:7400");
        g.links[1][3].up = false;
        node_link_down(g.nodes[1], 3);
        rig_run(&g, 90000 + 7000 * i);
        assert_false(g.links[1][3].up);
        walls_count--;
        rig_run(&g, 1200);
        assert_true(g.links[1][3].up);
    }
    rig_done(&g);
}

/* The other case: node 2 is down, so the membership does not get the address that works. */
static void an_outdated_address_does_not_delay_the_recovery(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    wall(0, "h3:7400");
    rig_kill(&g, 2);
    restart_saying(&g, 3, "h3.new:7400");
    rig_run(&g, 5000);
    for (uint32_t i = 0; i <= scaled(11); i++) { /* each round checks the one before */
        assert_true(g.links[1][3].up);
        wall(1, "h3.new:7400");
        g.links[1][3].up = false;
        node_link_down(g.nodes[1], 3);
        rig_run(&g, 90000 + 7000 * i);
        walls_count--;
        rig_run(&g, 1200);
    }
    rig_done(&g);
}

/* Node 3 has moved. Node 2 finds it, but the leader is cut off from it for long. */
static void a_reported_address_does_not_delay_the_recovery(void **state)
{
    (void)state;

    for (uint32_t i = 0; i < scaled(8); i++) {
        struct rig g;

        begin(&g);
        wall(0, "h3:7400");
        wall(1, "h3.new:7400");
        restart_saying(&g, 3, "h3.new:7400");
        rig_run(&g, 30000 + 4300 * i);
        assert_true(g.links[2][3].up && !g.links[1][3].up);
        walls_count--;
        rig_run(&g, 5000);
        assert_true(g.links[1][3].up);
        rig_done(&g);
    }
}

/* All processes end before the first change is checkpointed, so it is committed again after their
 * start. */
static void a_second_move_after_a_crash(void **state)
{
    (void)state;
    struct rig g;

    begin(&g);
    g.checkpoints = true;
    rig_run(&g, 1000);
    for (raft_id id = 1; id <= 3; id++) {
        g.checkpoint_held[id] = true;
    }
    wall(0, "h3:7400");
    restart_saying(&g, 3, "h3.new:7400");
    rig_run(&g, 3000);
    assert_listed(&g, 3, "h3.new:7400");
    wall(0, "h3.new:7400");
    for (raft_id id = 1; id <= 3; id++) {
        rig_kill(&g, id);
    }
    said[3] = "h3.newer:7400";
    for (raft_id id = 1; id <= 3; id++) {
        rig_restart(&g, id);
        g.checkpoint_held[id] = false;
    }
    rig_run(&g, 10000);
    assert_listed(&g, 3, "h3.newer:7400");
    rig_done(&g);
}

/* ---- Addresses that other members report ---- */

static bool dials(const struct rig *g, raft_id by, const char *address)
{
    for (uint32_t i = 0; i < g->targets_count[by]; i++) {
        if (strcmp(g->targets[by][i].address, address) == 0) {
            return true;
        }
    }
    return false;
}

/* Both are down: this node can learn their addresses only from an operator. */
static void an_exchange_by_hand_is_followed(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = {.kind = PEER_CHANGE_ADDRESS, .id = 2, .address = "h3:7400"};

    forget();
    rig_grow(&g, 5, 5);
    rig_kill(&g, 2);
    rig_kill(&g, 3);
    assert_code(rig_do(&g, 1, &c), 0);
    rig_run(&g, 3000);
    assert_int_equal(g.targets[1][0].id, 2);
    assert_string_equal(g.targets[1][0].address, "h3:7400");
    rig_done(&g);
}

static void only_members_report_the_address_of_a_member(void **state)
{
    (void)state;
    struct rig g;
    struct peer_hello h;

    begin(&g);
    node_hello_get(g.nodes[2], &h);
    h.id = 4;
    h.store.bytes[5] = 77;
    h.process = 4711;
    h.moved_count = 1;
    h.moved_members[0].id = 3;
    (void)snprintf(h.moved_members[0].address, sizeof h.moved_members[0].address, "h3.wrong:7400");
    node_on_hello(g.nodes[1], &h);
    rig_kill(&g, 3);
    for (uint32_t i = 0; i < 600; i++) {
        rig_run(&g, 10);
        assert_false(dials(&g, 1, "h3.wrong:7400"));
    }
    rig_done(&g);
}

/* Node 1 found node 3 at the address that node 2 reported. Then node 2 loses its own link. */
static void a_link_outlives_the_report_that_led_to_it(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = {.kind = PEER_CHANGE_ADDRESS, .id = 3, .address = "h3.gone:7400"};

    begin(&g);
    wall(0, "h3.wrong:7400");
    wall(0, "h3.gone:7400");
    restart_saying(&g, 3, "h3.wrong:7400");
    rig_run(&g, 3000);
    assert_code(rig_do(&g, 1, &c), 0);
    rig_run(&g, 20000); /* both find it at its last address */
    rig_restart(&g, 1); /* it knows only the address in the membership */
    rig_run(&g, 30000);
    assert_true(g.links[1][3].up);
    wall(2, "h3:7400");
    g.links[2][3].up = false;
    node_link_down(g.nodes[2], 3);
    for (uint32_t i = 0; i < 1000; i++) {
        rig_run(&g, 10);
        assert_true(g.links[1][3].up);
    }
    rig_done(&g);
}

/* A hello has space for three reports. */
static void names_without_a_result_do_not_hide_a_move(void **state)
{
    (void)state;
    static const char *const names[] = {"h2.example:7400", "h3.example:7400", "h4.example:7400"};
    static const char *const numbers[] = {"[2]:7400", "[3]:7400", "[4]:7400"};
    struct rig g;

    forget();
    rig_grow(&g, 5, 5);
    g.reaches = reaches;
    for (raft_id id = 2; id <= 4; id++) {
        struct peer_change c = {.kind = PEER_CHANGE_ADDRESS, .id = id};
        (void)snprintf(c.address, sizeof c.address, "%s", names[id - 2]);
        assert_code(rig_do(&g, 1, &c), 0);
        restart_saying(&g, id, numbers[id - 2]);
        rig_run(&g, 1000);
    }
    for (uint32_t i = 0; i < 3; i++) {
        wall(0, names[i]);
        rig_cut(&g, i + 2, true);
        rig_cut(&g, i + 2, false);
    }
    rig_run(&g, 10000);
    wall(0, "h5:7400");
    restart_saying(&g, 5, "h5.new:7400");
    rig_run(&g, 20000);
    assert_true(all_linked(&g));
    assert_listed(&g, 2, names[0]);
    assert_listed(&g, 5, "h5.new:7400");
    rig_done(&g);
}

/* ---- Changes by the operator ---- */

static void an_address_by_hand_stays_if_it_works(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = {.kind = PEER_CHANGE_ADDRESS, .id = 3, .address = "h3.public:7400"};

    begin(&g);
    assert_code(rig_do(&g, 1, &c), 0);
    rig_run(&g, 10000);
    assert_true(all_linked(&g));
    assert_listed(&g, 3, "h3.public:7400");
    (void)snprintf(c.address, sizeof c.address, "h3.wrong:7400");
    wall(0, c.address);
    assert_code(rig_do(&g, 1, &c), 0);
    rig_run(&g, 10000);
    assert_true(all_linked(&g));
    assert_listed(&g, 3, "h3:7400"); /* as in its own hello */
    rig_done(&g);
}

/* An operator sets four wrong addresses, one after the other. Each is corrected within 300 ms. */
static void a_wrong_address_by_hand_is_corrected_soon(void **state)
{
    (void)state;
    static const char *const wrong[] = {"h3.a:7400", "h3.b:7400", "h3.c:7400", "h3.d:7400"};
    struct rig g;
    struct peer_change c = {.kind = PEER_CHANGE_ADDRESS, .id = 3};

    begin(&g);
    for (uint32_t i = 0; i < 4; i++) {
        wall(0, wrong[i]);
        (void)snprintf(c.address, sizeof c.address, "%s", wrong[i]);
        assert_code(rig_do(&g, 1, &c), 0);
        rig_run(&g, 300);
        assert_true(all_linked(&g));
        assert_listed(&g, 3, "h3:7400");
    }
    rig_done(&g);
}

static void a_single_node_reports_its_own_address(void **state)
{
    (void)state;
    struct rig g;
    struct peer_change c = {.kind = PEER_CHANGE_ADDRESS, .id = 1, .address = "h1.hand:7400"};

    forget();
    rig_grow(&g, 1, 1);
    restart_saying(&g, 1, "h1.new:7400");
    rig_run(&g, 3000);
    assert_string_equal(rig_member(&g, 1, 1)->address, "h1.new:7400");
    assert_code(rig_do(&g, 1, &c), 0);
    rig_run(&g, 3000);
    assert_string_equal(rig_member(&g, 1, 1)->address, "h1.hand:7400");
    restart_saying(&g, 1, "h1.newer:7400");
    rig_run(&g, 3000);
    assert_string_equal(rig_member(&g, 1, 1)->address, "h1.newer:7400");
    rig_done(&g);
}

/* Node 3 knows only nodes 1 and 2, which are gone. Nodes 4 and 5 need its vote. */
static void a_voter_that_knows_no_member_votes_at_its_listed_address(void **state)
{
    (void)state;
    struct rig g;

    forget();
    rig_grow(&g, 5, 3);
    rig_kill(&g, 3);
    assert_code(add(&g, 1, 4), 0);
    assert_code(add(&g, 1, 5), 0);
    assert_code(remove_server(&g, 1, 2, false), 0);
    rig_kill(&g, 1);
    rig_kill(&g, 2);
    g.reaches = reaches;
    wall(0, "h3:7400");
    restart_saying(&g, 3, "h3.new:7400");
    rig_run(&g, 5000);
    assert_int_equal(rig_public(&g, 4).leader, 0);
    forget();
    rig_restart(&g, 3);
    assert_in_range(rig_leader(&g), 4, 5);
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_member_that_moved_is_found),
        cmocka_unit_test(a_leader_that_moved_is_found),
        cmocka_unit_test(an_address_that_works_stays),
        cmocka_unit_test(an_address_that_works_for_one_member_stays),
        cmocka_unit_test(an_address_is_new_when_the_last_member_reaches_it),
        cmocka_unit_test(a_member_that_went_down_reports_nothing),
        cmocka_unit_test(a_member_that_moved_is_removed),
        cmocka_unit_test(an_address_that_no_member_reaches_is_not_taken),
        cmocka_unit_test(a_member_without_a_working_address_is_dialled_rarely),
        cmocka_unit_test(a_host_name_is_not_replaced_by_a_number),
        cmocka_unit_test(a_member_gets_the_former_address_of_another),
        cmocka_unit_test(an_exchange_ends_no_link),
        cmocka_unit_test(members_exchange_their_addresses),
        cmocka_unit_test(an_exchange_by_hand),
        cmocka_unit_test(a_wrong_address_does_not_delay_the_recovery),
        cmocka_unit_test(an_outdated_address_does_not_delay_the_recovery),
        cmocka_unit_test(a_reported_address_does_not_delay_the_recovery),
        cmocka_unit_test(a_second_move_after_a_crash),
        cmocka_unit_test(an_exchange_by_hand_is_followed),
        cmocka_unit_test(only_members_report_the_address_of_a_member),
        cmocka_unit_test(a_link_outlives_the_report_that_led_to_it),
        cmocka_unit_test(names_without_a_result_do_not_hide_a_move),
        cmocka_unit_test(an_address_by_hand_stays_if_it_works),
        cmocka_unit_test(a_wrong_address_by_hand_is_corrected_soon),
        cmocka_unit_test(a_single_node_reports_its_own_address),
        cmocka_unit_test(a_voter_that_knows_no_member_votes_at_its_listed_address),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
