#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/err.h"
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

/* ---- status ---- */

static const struct report_leader leader_1 = {
    .address = "10.0.0.1:7400", .uri = "amqp://one", .name = "n1"};

static struct report_members sample_members(void)
{
    struct report_members m = {.index = 1, .pending = false, .count = 2};

    m.rows[0] = (struct report_member){.id = 1,
                                       .role = RAFT_VOTER,
                                       .name = "n1",
                                       .address = "10.0.0.1:7400",
                                       .uri = "amqp://one",
                                       .version = "0.1.0",
                                       .protocol = 2,
                                       .store = uuid_of(0x01),
                                       .match_index = 21,
                                       .answers = REPORT_YES,
                                       .disk = "ok",
                                       .connected = true};
    m.rows[1] = (struct report_member){.id = 2,
                                       .role = RAFT_LEARNER,
                                       .auto_promote = true,
                                       .name = "",
                                       .address = "10.0.0.2:7400",
                                       .uri = "",
                                       .version = "",
                                       .match_index = REPORT_UNKNOWN,
                                       .lag = REPORT_UNKNOWN,
                                       .contact_ms = REPORT_UNKNOWN,
                                       .answers = REPORT_NO,
                                       .ability = RAFT_SILENT,
                                       .silent_ms = 1200,
                                       .trouble = "refused"};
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
        .store = uuid_of(0x01),
        .public = {.state = NODE_LEADER,
                   .role = RAFT_VOTER,
                   .is_leader = true,
                   .leader = 1,
                   .term = 7,
                   .fence = 7,
                   .lease_remaining_ms = 390},
        .leader = leader_1,
        .commit = 20,
        .applied = 20,
        .first = 1,
        .last = 21,
        .revision = 9,
        .level = 2,
        .keys = 5,
        .leases = 4,
        .key_watches = 3,
        .groups = {{"/a", 1, NULL}, {"/b", 0, "why"}},
        .groups_count = 2,
        .history = {7, 6, 500},
        .history_max_bytes = 4096,
        .digest_index = 20,
        .digest = 0x1f,
        .voters = 3,
        .need = 2,
        .tally = {3, 3, 3},
        .health = {.verdict = {.status = HEALTH_HEALTHY, .tolerates = 1},
                   .line = "healthy: 3 voters",
                   .by = 1},
        .disk_state = "ok",
        .tls = {.is_on = true,
                .cert_until_s = 1798761600,
                .cert_left_s = 86400,
                .ca_until_s = 1798588800,
                .ca_left_s = -86400,
                .cert_until = {"2027-01-01T00:00:00Z"},
                .ca_until = {"2026-12-30T00:00:00Z"}},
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
        .fds = 12,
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
    report_status(&out, &s);
    expect(
        &out,
        "{\"schema\":\"raftd/1\",\"version\":\"" RAFTD_VERSION "\","
        "\"cluster\":{\"id\":\"abababababababababababababababab\",\"name\":\"prod\"},"
        "\"node\":{\"id\":1,\"name\":\"n1\",\"store_id\":\"01010101010101010101010101010101\","
        "\"address\":\"10.0.0.1:7400\",\"listen\":null,\"only_local\":false,\"drained\":false,"
        "\"uri\":\"amqp://"
        "one\",\"http\":[],\"api\":[],\"api_url\":null,\"dns\":[],"
        "\"protocol\":{\"min\":5,\"max\":5}},"
        "\"state\":\"leader\",\"is_leader\":true,\"role\":\"voter\",\"reason\":null,"
        "\"two_clusters\":false,\"called_from\":null,"
        "\"term\":7,\"fence\":7,\"leader\":{\"id\":1,\"address\":\"10.0.0.1:7400\","
        "\"uri\":\"amqp://"
        "one\",\"name\":\"n1\"},\"lease_remaining_ms\":390,\"leader_contact_ms\":0,"
        "\"health\":{\"status\":\"healthy\",\"summary\":\"healthy: 3 "
        "voters\",\"headline\":\"\",\"tolerates\":1,"
        "\"told_by\":1,\"age_ms\":0,\"differences\":[]},\"problems\":[],\"problems_left_out\":0,"
        "\"application\":{\"state\":null,\"summary\":null},\"applications\":[],"
        "\"commit_index\":20,\"applied_index\":20,\"first_index\":1,\"last_index\":21,"
        "\"revision\":9,\"membership\":{\"index\":1,\"pending\":false},"
        "\"digest\":{\"index\":20,\"value\":\"000000000000001f\"},"
        "\"quorum\":{\"voters\":3,\"need\":2,\"reachable\":3,\"failure_tolerance\":1,\"able\":3},"
        "\"level\":2,\"keys\":5,\"key_leases\":4,\"key_watches\":3,"
        "\"abandoned_locks\":0,\"flapping_locks\":0,\"stuck_locks\":0,\"leftover_locks\":0,\"no_"
        "standby_locks\":0,"
        "\"paused_locks\":0,"
        "\"maintenance\":null,"
        "\"history\":{\"oldest_revision\":7,\"changes\":6,\"bytes\":500,\"max_bytes\":4096},"
        "\"members\":[{\"id\":1,\"name\":\"n1\",\"address\":\"10.0.0.1:7400\","
        "\"uri\":\"amqp://one\",\"role\":\"voter\",\"auto_promote\":false,\"invited\":false,"
        "\"store_id\":\"01010101010101010101010101010101\",\"added_index\":null,"
        "\"match_index\":21,\"lag\":0,"
        "\"contact_ms\":0,\"connected\":true,\"trouble\":null,\"version\":\"0.1.0\","
        "\"protocol\":2,\"answers\":true,\"silent_ms\":0,\"disk\":\"ok\",\"ability\":\"sound\","
        "\"cannot_reach\":[],\"drained\":null,\"exec\":null,"
        "\"applications\":null,\"application_failed_ms\":null,\"priority\":null,\"site\":null,"
        "\"verdict\":null,"
        "\"tls\":null,\"tls_fault\":null,\"signed_by\":null,\"trusts\":[]},"
        "{\"id\":2,\"name\":null,\"address\":\"10.0.0.2:7400\",\"uri\":null,"
        "\"role\":\"learner\",\"auto_promote\":true,\"invited\":false,\"store_id\":null,"
        "\"added_index\":null,\"match_index\":null,"
        "\"lag\":null,"
        "\"contact_ms\":null,\"connected\":false,\"trouble\":\"refused\",\"version\":null,"
        "\"protocol\":null,\"answers\":false,\"silent_ms\":1200,\"disk\":null,\"ability\":"
        "\"silent\",\"cannot_reach\":[],\"drained\":null,\"exec\":null,"
        "\"applications\":null,\"application_failed_ms\":null,\"priority\":null,\"site\":null,"
        "\"verdict\":null,"
        "\"tls\":null,\"tls_fault\":null,\"signed_by\":null,\"trusts\":[]}],"
        "\"tls\":{\"cert_not_after\":\"2027-01-01T00:00:00Z\",\"cert_expires_in_s\":86400,"
        "\"ca_not_after\":\"2026-12-30T00:00:00Z\",\"ca_expires_in_s\":-86400,\"https\":false,"
        "\"api_https\":false,"
        "\"optional\":false},"
        "\"disk\":{\"state\":\"ok\",\"log_commit_p99_us\":410,\"log_bytes\":4096,"
        "\"state_bytes\":100,\"log_commit_p50_us\":210,\"free_bytes\":7000,"
        "\"reserve_bytes\":8000,\"format\":1,\"state_used_bytes\":90,"
        "\"state_max_bytes\":2097152},"
        "\"process\":{\"rss_bytes\":5000000,\"fds\":12,\"uptime_ms\":1500},"
        "\"lease_cgroups\":[{\"path\":\"/a\",\"leases\":1,\"trouble\":null},"
        "{\"path\":\"/b\",\"leases\":0,\"trouble\":\"why\"}],\"api_limits\":[],"
        "\"admin_limits\":[],\"config\":{\"loads\":null,\"needs_restart\":[]}}");
}

/* A fresh node: what it does not know is null, and nothing else is missing. */
static void test_status_of_an_unconfigured_node(void **state)
{
    struct report_status s = {
        .cluster_name = "",
        .level = 1,
        .id = 3,
        .name = "n3",
        .address = "",
        .uri = "",
        .store = uuid_of(0x03),
        .public = {.state = NODE_UNCONFIGURED, .contact_ms = UINT64_MAX},
        .disk_state = "stalled",
        .health = {.verdict = {.status = HEALTH_NOT_MEMBER}, .age_ms = REPORT_UNKNOWN},
        .free_bytes = REPORT_UNKNOWN};
    struct buf out = BUF_INIT;

    (void)state;
    (void)snprintf(s.public.reason, sizeof s.public.reason, "waits for \"bootstrap\"");
    report_status(&out, &s);
    expect(
        &out,
        "{\"schema\":\"raftd/1\",\"version\":\"" RAFTD_VERSION
        "\",\"cluster\":{\"id\":null,\"name\":null},"
        "\"node\":{\"id\":3,\"name\":\"n3\",\"store_id\":\"03030303030303030303030303030303\","
        "\"address\":null,\"listen\":null,\"only_local\":false,\"drained\":false,\"uri\":null,"
        "\"http\":[],\"api\":[],"
        "\"api_url\":null,\"dns\":[],"
        "\"protocol\":{\"min\":5,\"max\":5}},"
        "\"state\":\"unconfigured\",\"is_leader\":false,\"role\":null,"
        "\"reason\":\"waits for \\\"bootstrap\\\"\",\"two_clusters\":false,\"called_from\":null,"
        "\"term\":0,\"fence\":null,\"leader\":null,"
        "\"lease_remaining_ms\":0,\"leader_contact_ms\":null,"
        "\"health\":{\"status\":\"not_member\",\"summary\":\"\",\"headline\":\"\",\"tolerates\":0,"
        "\"told_by\":null,"
        "\"age_ms\":null,\"differences\":[]},\"problems\":[],\"problems_left_out\":0,"
        "\"application\":{\"state\":null,\"summary\":null},\"applications\":[],"
        "\"commit_index\":0,\"applied_index\":0,\"first_index\":0,\"last_index\":0,"
        "\"revision\":0,\"membership\":{\"index\":0,\"pending\":false},"
        "\"digest\":{\"index\":0,\"value\":\"0000000000000000\"},"
        "\"quorum\":{\"voters\":0,\"need\":0,\"reachable\":0,\"failure_tolerance\":0,\"able\":0},"
        "\"level\":1,\"keys\":0,\"key_leases\":0,\"key_watches\":0,"
        "\"abandoned_locks\":0,\"flapping_locks\":0,\"stuck_locks\":0,\"leftover_locks\":0,\"no_"
        "standby_locks\":0,"
        "\"paused_locks\":0,"
        "\"maintenance\":null,"
        "\"history\":{\"oldest_revision\":null,\"changes\":0,\"bytes\":0,\"max_bytes\":0},"
        "\"members\":[],"
        "\"tls\":null,"
        "\"disk\":{\"state\":\"stalled\",\"log_commit_p99_us\":0,\"log_bytes\":0,"
        "\"state_bytes\":0,\"log_commit_p50_us\":0,\"free_bytes\":null,\"reserve_bytes\":0,"
        "\"format\":0,\"state_used_bytes\":0,\"state_max_bytes\":0},"
        "\"process\":{\"rss_bytes\":0,\"fds\":0,\"uptime_ms\":0},\"lease_cgroups\":[],"
        "\"api_limits\":[],\"admin_limits\":[],\"config\":{\"loads\":null,\"needs_restart\":[]}}");
}

static void test_failure_tolerance_never_wraps(void **state)
{
    struct report_status s = sample_leader();
    struct buf out = BUF_INIT;

    (void)state;
    s.tally = (struct raft_tally){1, 1, 1};
    report_status(&out, &s);
    assert_non_null(strstr(buf_str(&out), "\"reachable\":1,\"failure_tolerance\":0,\"able\":1}"));
    buf_done(&out);
}

static void test_members(void **state)
{
    struct report_status s = sample_leader();
    struct buf out = BUF_INIT;

    (void)state;
    s.members.count = 0;
    s.members.pending = true;
    s.members.index = 12;
    report_members(&out, &s.members);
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
    s.members.rows[0].lag = 2;
    s.members.rows[0].contact_ms = REPORT_UNKNOWN; /* it has not answered yet */
    report_members(&out, &s.members);
    assert_non_null(strstr(buf_str(&out), "\"match_index\":19,\"lag\":2,\"contact_ms\":null,"));
    out.size = 0;
    memset(s.public.reason, 'r', sizeof s.public.reason - 1);
    report_status(&out, &s);
    assert_non_null(strstr(buf_str(&out), s.public.reason));
    buf_done(&out);
}

/* ---- The leader ---- */

static void test_leader(void **state)
{
    struct report_status s = sample_leader();
    struct buf out = BUF_INIT;

    (void)state;
    report_leader(&out, &s.public, &leader_1);
    expect(&out, "{\"leader\":{\"id\":1,\"address\":\"10.0.0.1:7400\",\"uri\":\"amqp://"
                 "one\",\"name\":\"n1\"},"
                 "\"term\":7,\"fence\":7}");
}

static void test_is_leader(void **state)
{
    struct report_status s = sample_leader();
    struct node_public follower = {.state = NODE_FOLLOWER, .leader = 2, .term = 8, .fence = 8};
    struct buf out = BUF_INIT;

    (void)state;
    report_is_leader(&out, &s.public);
    expect(&out, "{\"is_leader\":true,\"fence\":7,\"lease_remaining_ms\":390}");
    report_is_leader(&out, &follower);
    expect(&out, "{\"is_leader\":false,\"fence\":8,\"lease_remaining_ms\":0}");
}

static void test_watch(void **state)
{
    struct node_public p = {.state = NODE_CANDIDATE, .term = 8, .reason = "no quorum"};
    struct report_leader nobody = {.address = "", .uri = ""};
    struct buf out = BUF_INIT;

    (void)state;
    report_watch(&out, &p, &nobody);
    expect(&out, "{\"state\":\"candidate\",\"is_leader\":false,\"term\":8,\"leader\":null,"
                 "\"fence\":null,\"lease_remaining_ms\":0,\"reason\":\"no quorum\"}");
}

/* ---- Changes ---- */

static void test_bootstrap(void **state)
{
    const struct uuid cluster = uuid_of(0xcd);
    struct buf out = BUF_INIT;

    (void)state;
    report_bootstrap(&out, &cluster);
    expect(&out, "{\"cluster_id\":\"cdcdcdcdcdcdcdcdcdcdcdcdcdcdcdcd\"}");
}

static const struct report_words names = {.name = "b", .old_name = "a"};

/* The result of each kind of change, as raftctl(1) describes it. */
static void test_membership_changes(void **state)
{
    struct buf out = BUF_INIT;

    (void)state;
    report_change(&out, &(struct report_asked){.kind = PEER_CHANGE_ADD, .id = 4},
                  &(struct peer_change_reply){.index = 12, .role = RAFT_VOTER}, &names);
    expect(&out, "{\"id\":4,\"role\":\"voter\",\"index\":12,\"name\":\"b\"}");
    report_change(&out, &(struct report_asked){.kind = PEER_CHANGE_DEMOTE, .id = 4},
                  &(struct peer_change_reply){.index = 13, .role = RAFT_LEARNER}, &names);
    expect(&out, "{\"id\":4,\"role\":\"learner\",\"index\":13,\"name\":\"b\"}");
    report_change(&out, &(struct report_asked){.kind = PEER_CHANGE_REMOVE, .id = 3},
                  &(struct peer_change_reply){.index = 14}, &names);
    expect(&out, "{\"id\":3,\"index\":14,\"name\":\"b\"}");
    report_change(&out, &(struct report_asked){.kind = PEER_CHANGE_ADD, .id = 5, .replaces = 3},
                  &(struct peer_change_reply){.index = 15}, &names);
    expect(&out,
           "{\"added\":5,\"removed\":3,\"index\":15,\"added_name\":\"b\",\"removed_name\":\"a\","
           "\"role\":null}");
}

static void test_hand_over(void **state)
{
    const struct report_asked asked = {.kind = PEER_CHANGE_TRANSFER};
    struct peer_change_reply done = {.from = 1, .to = 2, .term = 8, .gap_ms = 4};
    struct buf out = BUF_INIT;

    (void)state;
    report_change(&out, &asked, &done, &names);
    expect(&out,
           "{\"from\":1,\"to\":2,\"term\":8,\"gap_ms\":4,\"from_name\":\"a\",\"to_name\":\"b\"}");
    done.term = 0; /* --no-wait: the end is not known */
    report_change(&out, &asked, &done, &names);
    expect(&out, "{\"from\":1,\"to\":2,\"term\":null,\"gap_ms\":null,\"from_name\":\"a\",\"to_"
                 "name\":\"b\"}");
}

static void test_progress(void **state)
{
    const struct report_asked four = {.kind = PEER_CHANGE_ADD, .id = 4};
    const struct report_asked best = {.kind = PEER_CHANGE_TRANSFER};
    struct peer_change_reply r = {.step = PEER_CHANGE_CATCHING_UP, .match = 430, .last = 1000};
    struct buf out = BUF_INIT;

    (void)state;
    report_progress(&out, &four, &r, "");
    expect(&out, "{\"progress\":{\"step\":\"catching_up\",\"id\":4,\"match_index\":430,"
                 "\"last_index\":1000,\"percent\":43}}");
    r = (struct peer_change_reply){.step = PEER_CHANGE_HANDING_OVER};
    report_progress(&out, &best, &r, "");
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
