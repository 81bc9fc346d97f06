/* Changes of the membership by a leader, and the members that it sends to. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/err.h"
#include "core/raft/internal.h"
#include "core/raft/membership.h"
#include "rig.h"

static struct raft_change change(enum raft_change_kind kind, raft_id id)
{
    struct raft_change c = {.kind = kind, .id = id, .store_id = {.bytes = {(uint8_t)id, 1}}};

    (void)snprintf(c.address, sizeof c.address, "n%u:1", id);
    return c;
}

/* Requests a change and returns the code. The effects, sent messages included, are in g->fx. */
static int ask(struct rig *g, enum raft_change_kind kind, raft_id id, bool force)
{
    struct raft_change c = change(kind, id);

    c.force = force;
    rig_step(g, &(struct raft_event){.type = RAFT_EV_CHANGE, .change = &c});
    int code = g->fx.request_error;
    assert_int_equal(raft_step(g->r, g->now, &(struct raft_event){.type = RAFT_EV_FLUSH}, &g->fx),
                     0);
    return code;
}

/* A follower has stored everything up to `index`. */
static void acknowledge(struct rig *g, raft_id from, raft_index session, raft_index index)
{
    rig_hear(g, (struct raft_msg){.type = RAFT_MSG_APPEND_REPLY,
                                  .from = from,
                                  .term = 2,
                                  .stamp = g->now,
                                  .session = session,
                                  .index = index});
}

static uint32_t messages_to(const struct rig *g, raft_id to)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < g->fx.msgs_count; i++) {
        n += g->fx.msgs[i].msg.to == to;
    }
    return n;
}

static void an_invalid_change_is_refused(void **state)
{
    (void)state;
    struct raft_view before;
    struct raft_view after;
    struct rig g;

    rig_lead_alone(&g);
    raft_view_get(g.r, &before);
    struct raft_change bad[] = {
        change((enum raft_change_kind)0, 2), change(RAFT_CHANGE_COUNT, 2),
        change(RAFT_CHANGE_REMOVE, 0),       change(RAFT_CHANGE_ADD, 0),
        change(RAFT_CHANGE_ADD, 2),          change(RAFT_CHANGE_ADD, 2),
    };
    memset(&bad[4].store_id, 0, sizeof bad[4].store_id);
    bad[5].address[0] = '\0';
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        struct raft_event e = {.type = RAFT_EV_CHANGE, .change = &bad[i]};
        assert_int_equal(raft_step(g.r, g.now, &e, &g.fx), -RD_EINVALID);
    }
    raft_view_get(g.r, &after);
    assert_int_equal(after.last_index, before.last_index);
    assert_false(after.change_pending);
    rig_done(&g);
}

static void a_change_is_in_force_before_it_is_committed(void **state)
{
    (void)state;
    struct raft_view v;
    struct rig g;

    rig_lead_alone(&g);
    assert_int_equal(ask(&g, RAFT_CHANGE_ADD, 2, false), 0);
    assert_int_equal(g.fx.change_index, 3);
    assert_int_equal(raft_membership(g.r)->index, 3);
    assert_int_equal(raft_membership(g.r)->members_count, 2);
    assert_int_equal(raft_membership_committed(g.r)->index, 1);
    raft_view_get(g.r, &v);
    assert_true(v.change_pending);
    rig_save(&g);
    raft_view_get(g.r, &v);
    assert_false(v.change_pending);
    assert_int_equal(raft_membership_committed(g.r)->index, 3);
    rig_done(&g);
}

/* 31 members, added one after the other. */
static void members_have_a_limit(void **state)
{
    (void)state;
    struct rig g;

    rig_lead_alone(&g);
    for (raft_id id = 2; id <= RAFT_MEMBERS_MAX; id++) {
        assert_int_equal(ask(&g, RAFT_CHANGE_ADD, 100 - id, false), 0);
        rig_save(&g);
    }
    assert_int_equal(ask(&g, RAFT_CHANGE_ADD, 100, false), -RD_ETOO_LARGE);
    assert_int_equal(g.fx.refusal.text_arguments[0], RAFT_MEMBERS_MAX);
    const struct raft_membership *m = raft_membership(g.r);
    assert_int_equal(m->members_count, RAFT_MEMBERS_MAX);
    for (uint32_t i = 1; i < m->members_count; i++) {
        assert_true(m->members[i - 1].id < m->members[i].id);
    }
    rig_done(&g);
}

static void assert_peer(const struct rig *g, raft_index match, mono_ms contact)
{
    struct raft_peer_view peer;

    assert_true(raft_get_peer_view(g->r, 2, &peer));
    assert_int_equal(peer.match, match);
    assert_int_equal(peer.last_reply_at, contact);
}

static void only_answers_of_the_current_session_count(void **state)
{
    (void)state;
    struct raft_peer_view peer;
    struct rig g;

    rig_lead_alone(&g);
    assert_false(raft_get_peer_view(g.r, 2, &peer));
    assert_int_equal(ask(&g, RAFT_CHANGE_ADD, 2, false), 0);
    assert_peer(&g, 0, 0);
    assert_int_equal(messages_to(&g, 2), 1);
    assert_int_equal(g.fx.msgs[0].msg.session, 3);
    rig_save(&g);
    acknowledge(&g, 2, 3, 3);
    assert_peer(&g, 3, g.now);
    assert_int_equal(ask(&g, RAFT_CHANGE_REMOVE, 2, false), 0);
    rig_save(&g);
    assert_int_equal(ask(&g, RAFT_CHANGE_ADD, 2, false), 0);
    rig_save(&g);
    acknowledge(&g, 2, 3, 5); /* of the first session */
    assert_peer(&g, 0, 0);
    acknowledge(&g, 2, 5, 5);
    assert_peer(&g, 5, g.now);
    assert_int_equal(ability_count_voters(g.r, raft_membership(g.r)).reachable, 1);
    assert_int_equal(ask(&g, RAFT_CHANGE_PROMOTE, 2, false), 0);
    assert_int_equal(ability_count_voters(g.r, raft_membership(g.r)).reachable, 2);
    rig_done(&g);
}

/* rule-farewell and rule-farewell-has-an-end show when a removed server leaves the list. */
static void removed_servers_are_listed_by_the_leader(void **state)
{
    (void)state;
    const char *address;
    raft_id id;
    struct rig g;

    rig_lead(&g);
    assert_false(raft_removed_peer_at(g.r, 0, &id, &address));
    for (raft_id added = 4; added <= 5; added++) {
        raft_index index = added * 2 - 5; /* 3, 5: added; 4, 6: removed */
        assert_int_equal(ask(&g, RAFT_CHANGE_ADD, added, false), 0);
        rig_save(&g);
        acknowledge(&g, 2, 1, index);
        assert_int_equal(ask(&g, RAFT_CHANGE_REMOVE, added, false), 0);
        rig_save(&g);
        acknowledge(&g, 2, 1, index + 1);
    }
    for (uint32_t i = 0; i < 2; i++) {
        assert_true(raft_removed_peer_at(g.r, i, &id, &address));
        assert_int_equal(id, 4 + i);
        assert_string_equal(address, i ? "n5:1" : "n4:1");
    }
    assert_false(raft_removed_peer_at(g.r, 2, &id, &address));
    rig_hear(&g, (struct raft_msg){.type = RAFT_MSG_APPEND_REPLY, .from = 2, .term = 9});
    assert_false(raft_removed_peer_at(g.r, 0, &id, &address)); /* no longer the leader */
    rig_done(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_invalid_change_is_refused),
        cmocka_unit_test(a_change_is_in_force_before_it_is_committed),
        cmocka_unit_test(members_have_a_limit),
        cmocka_unit_test(only_answers_of_the_current_session_count),
        cmocka_unit_test(removed_servers_are_listed_by_the_leader),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
