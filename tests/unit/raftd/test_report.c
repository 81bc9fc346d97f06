#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/err.h"
#include "expected_json.h"
#include "raftd/show/report.h"

static struct uuid uuid_of(uint8_t byte)
{
    struct uuid u;

    memset(u.bytes, byte, sizeof u.bytes);
    return u;
}

static void expect(struct buf *out, const char *text)
{
    assert_string_equal(buf_str(out), text);
    buf_done(out);
}

static void expect_file(struct buf *out, const char *file)
{
    assert_json_matches_file(buf_str(out), file);
    buf_done(out);
}

/* ---- status ---- */

static const struct report_leader leader_1 = {
    .address = "10.0.0.1:7400", .uri = "amqp://one", .name = "n1"};

static struct report_members sample_members(void)
{
    struct report_members m = {.membership_index = 1, .has_pending_change = false, .count = 2};

    m.rows[0] = (struct report_member){.id = 1,
                                       .role = RAFT_VOTER,
                                       .name = "n1",
                                       .address = "10.0.0.1:7400",
                                       .uri = "amqp://one",
                                       .version = "0.1.0",
                                       .protocol_version = 2,
                                       .store_id = uuid_of(0x01),
                                       .match_index = 21,
                                       .is_responding = REPORT_YES,
                                       .disk_state = "ok",
                                       .connected = true};
    m.rows[1] = (struct report_member){.id = 2,
                                       .role = RAFT_LEARNER,
                                       .auto_promote = true,
                                       .name = "",
                                       .address = "10.0.0.2:7400",
                                       .uri = "",
                                       .version = "",
                                       .match_index = REPORT_UNKNOWN,
                                       .lag_entries = REPORT_UNKNOWN,
                                       .last_contact_age_ms = REPORT_UNKNOWN,
                                       .is_responding = REPORT_NO,
                                       .write_ability = RAFT_SILENT,
                                       .silent_ms = 1200,
                                       .link_error = "refused"};
    return m;
}

static struct report_status sample_leader(void)
{
    struct report_status s = {
        .cluster = uuid_of(0xab),
        .cluster_name = "prod",
        .id = 1,
        .name = "n1",
        .address = "10.0.0.1:7400",
        .uri = "amqp://one",
        .store_id = uuid_of(0x01),
        .node_state = {.state = NODE_LEADER,
                       .role = RAFT_VOTER,
                       .is_leader = true,
                       .leader = 1,
                       .term = 7,
                       .fence = 7,
                       .lease_remaining_ms = 390},
        .leader = leader_1,
        .commit_index = 20,
        .applied_index = 20,
        .first_index = 1,
        .last_index = 21,
        .revision = 9,
        .feature_level = 2,
        .keys = 5,
        .leases = 4,
        .key_watches = 3,
        .lease_cgroups = {{"/a", 1, NULL}, {"/b", 0, "why"}},
        .lease_cgroups_count = 2,
        .key_history = {7, 6, 500},
        .history_max_bytes = 4096,
        .digest_index = 20,
        .digest = 0x1f,
        .voters = 3,
        .majority = 2,
        .voter_tally = {3, 3, 3},
        .health = {.result = {.status = HEALTH_HEALTHY, .tolerated_failures = 1},
                   .summary = "healthy: 3 voters",
                   .reported_by = 1},
        .disk_state = "ok",
        .tls = {.is_on = true,
                .cert_expires_at_s = 1798761600,
                .cert_left_s = 86400,
                .ca_expires_at_s = 1798588800,
                .ca_left_s = -86400,
                .cert_expiry_date = {"2027-01-01T00:00:00Z"},
                .ca_expiry_date = {"2026-12-30T00:00:00Z"}},
        .log_commit_p99_us = 410,
        .log_bytes = 4096,
        .state_bytes = 100,
        .state_used_bytes = 90,
        .state_max_bytes = 2097152,
        .log_commit_p50_us = 210,
        .free_bytes = 7000,
        .reserve_bytes = 8000,
        .disk_format = 1,
        .rss_bytes = 5000000,
        .open_fds = 12,
        .uptime_ms = 1500,
    };
    s.members = sample_members();
    return s;
}

static void test_status_of_a_leader(void **state)
{
    struct report_status s = sample_leader();
    struct buf out = BUF_INIT;

    (void)state;
    report_put_status(&out, &s);
    expect_file(&out, "raftd/expected/status-leader.json");
}

/* A fresh node: what it does not know is null, and nothing else is missing. */
static void test_status_of_an_unconfigured_node(void **state)
{
    struct report_status s = {
        .cluster_name = "",
        .feature_level = 1,
        .id = 3,
        .name = "n3",
        .address = "",
        .uri = "",
        .store_id = uuid_of(0x03),
        .node_state = {.state = NODE_UNCONFIGURED, .leader_heard_ms_ago = UINT64_MAX},
        .disk_state = "stalled",
        .health = {.result = {.status = HEALTH_NOT_MEMBER}, .leader_report_age_ms = REPORT_UNKNOWN},
        .free_bytes = REPORT_UNKNOWN};
    struct buf out = BUF_INIT;

    (void)state;
    (void)snprintf(s.node_state.reason, sizeof s.node_state.reason, "waits for \"bootstrap\"");
    report_put_status(&out, &s);
    expect_file(&out, "raftd/expected/status-unconfigured.json");
}

static void test_failure_tolerance_never_wraps(void **state)
{
    struct report_status s = sample_leader();
    struct buf out = BUF_INIT;

    (void)state;
    s.voter_tally = (struct raft_voter_counts){1, 1, 1};
    report_put_status(&out, &s);
    assert_non_null(strstr(buf_str(&out), "\"reachable\":1,\"failure_tolerance\":0,\"able\":1}"));
    buf_done(&out);
}

static void test_members(void **state)
{
    struct report_status s = sample_leader();
    struct buf out = BUF_INIT;

    (void)state;
    s.members.count = 0;
    s.members.has_pending_change = true;
    s.members.membership_index = 12;
    report_put_members(&out, &s.members);
    expect(&out, "{\"index\":12,\"pending\":true,\"members\":[]}");
}

/* What the leader tells a follower: each number for itself, and the longest sentence in full. */
static void test_members_as_a_follower_is_told(void **state)
{
    struct report_status s = sample_leader();
    struct buf out = BUF_INIT;

    (void)state;
    s.members.count = 1;
    s.members.rows[0].match_index = 19;
    s.members.rows[0].lag_entries = 2;
    s.members.rows[0].last_contact_age_ms = REPORT_UNKNOWN; /* it has not answered yet */
    report_put_members(&out, &s.members);
    assert_non_null(strstr(buf_str(&out), "\"match_index\":19,\"lag\":2,\"contact_ms\":null,"));
    out.size = 0;
    memset(s.node_state.reason, 'r', sizeof s.node_state.reason - 1);
    report_put_status(&out, &s);
    assert_non_null(strstr(buf_str(&out), s.node_state.reason));
    buf_done(&out);
}

/* ---- The leader ---- */

static void test_leader(void **state)
{
    struct report_status s = sample_leader();
    struct buf out = BUF_INIT;

    (void)state;
    report_put_leader(&out, &s.node_state, &leader_1);
    expect_file(&out, "raftd/expected/leader.json");
}

static void test_is_leader(void **state)
{
    struct report_status s = sample_leader();
    struct node_status follower = {.state = NODE_FOLLOWER, .leader = 2, .term = 8, .fence = 8};
    struct buf out = BUF_INIT;

    (void)state;
    report_put_is_leader(&out, &s.node_state);
    expect(&out, "{\"is_leader\":true,\"fence\":7,\"lease_remaining_ms\":390}");
    report_put_is_leader(&out, &follower);
    expect(&out, "{\"is_leader\":false,\"fence\":8,\"lease_remaining_ms\":0}");
}

static void test_watch(void **state)
{
    struct node_status p = {.state = NODE_CANDIDATE, .term = 8, .reason = "no quorum"};
    struct report_leader nobody = {.address = "", .uri = ""};
    struct buf out = BUF_INIT;

    (void)state;
    report_put_leader_event(&out, &p, &nobody);
    expect_file(&out, "raftd/expected/watch.json");
}

/* ---- Changes ---- */

static void test_bootstrap(void **state)
{
    const struct uuid cluster = uuid_of(0xcd);
    struct buf out = BUF_INIT;

    (void)state;
    report_put_bootstrap(&out, &cluster);
    expect(&out, "{\"cluster_id\":\"cdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcd\"}");
}

static const struct report_change_texts names = {.name = "b", .old_name = "a"};

/* The result of each kind of change, as raftctl(1) describes it. */
static void test_membership_changes(void **state)
{
    struct buf out = BUF_INIT;

    (void)state;
    report_put_change_result(
        &out, &(struct report_change_request){.kind = PEER_CHANGE_ADD, .member_id = 4},
        &(struct peer_change_reply){.index = 12, .role = RAFT_VOTER}, &names);
    expect(&out, "{\"id\":4,\"role\":\"voter\",\"index\":12,\"name\":\"b\"}");
    report_put_change_result(
        &out, &(struct report_change_request){.kind = PEER_CHANGE_DEMOTE, .member_id = 4},
        &(struct peer_change_reply){.index = 13, .role = RAFT_LEARNER}, &names);
    expect(&out, "{\"id\":4,\"role\":\"learner\",\"index\":13,\"name\":\"b\"}");
    report_put_change_result(
        &out, &(struct report_change_request){.kind = PEER_CHANGE_REMOVE, .member_id = 3},
        &(struct peer_change_reply){.index = 14}, &names);
    expect(&out, "{\"id\":3,\"index\":14,\"name\":\"b\"}");
    report_put_change_result(&out,
                             &(struct report_change_request){
                                 .kind = PEER_CHANGE_ADD, .member_id = 5, .replaced_member_id = 3},
                             &(struct peer_change_reply){.index = 15}, &names);
    expect_file(&out, "raftd/expected/replace.json");
}

static void test_hand_over(void **state)
{
    const struct report_change_request asked = {.kind = PEER_CHANGE_TRANSFER};
    struct peer_change_reply done = {.from = 1, .to = 2, .term = 8, .gap_ms = 4};
    struct buf out = BUF_INIT;

    (void)state;
    report_put_change_result(&out, &asked, &done, &names);
    expect(&out,
           "{\"from\":1,\"to\":2,\"term\":8,\"gap_ms\":4,\"from_name\":\"a\",\"to_name\":\"b\"}");
    done.term = 0; /* --no-wait: the end is not known */
    report_put_change_result(&out, &asked, &done, &names);
    expect_file(&out, "raftd/expected/handover-started.json");
}

static void test_progress(void **state)
{
    const struct report_change_request four = {.kind = PEER_CHANGE_ADD, .member_id = 4};
    const struct report_change_request best = {.kind = PEER_CHANGE_TRANSFER};
    struct peer_change_reply r = {.step = PEER_CHANGE_CATCHING_UP, .match = 430, .last = 1000};
    struct buf out = BUF_INIT;

    (void)state;
    report_put_change_progress(&out, &four, &r, "");
    expect_file(&out, "raftd/expected/progress-catching-up.json");
    r = (struct peer_change_reply){.step = PEER_CHANGE_HANDING_OVER};
    report_put_change_progress(&out, &best, &r, "");
    expect(&out, "{\"progress\":{\"step\":\"handing_over\",\"id\":null}}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_status_of_a_leader),
        cmocka_unit_test(test_status_of_an_unconfigured_node),
        cmocka_unit_test(test_failure_tolerance_never_wraps),
        cmocka_unit_test(test_members),
        cmocka_unit_test(test_members_as_a_follower_is_told),
        cmocka_unit_test(test_leader),
        cmocka_unit_test(test_is_leader),
        cmocka_unit_test(test_watch),
        cmocka_unit_test(test_bootstrap),
        cmocka_unit_test(test_membership_changes),
        cmocka_unit_test(test_hand_over),
        cmocka_unit_test(test_progress),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
