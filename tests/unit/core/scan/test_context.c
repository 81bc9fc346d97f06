/* Planned work and a lost quorum explain problems only for a limited time. The lock "db" is listed
 * in some tests, and never has a holder. */
#include "../node/asking.h"
#include "../node/leasing.h"
#include "core/scan/problem_scan.h"

enum { NODES = 3, MINUTE_MS = 60000 };

static struct {
    struct rig *rig;
    struct problem_scan surveys[NODES + 1];
    struct scan_result seen[NODES + 1]; /* at the last look */
    struct application_list listed;     /* locks */
} w;

static void look(raft_id id)
{
    static struct lock_scan locks;
    const struct scan_input in = {.now = w.rig->now,
                                  .wall_ms = rig_wall_ms(w.rig),
                                  .configured_locks = &w.listed,
                                  .locks = &locks,
                                  .free_bytes = HEALTH_UNKNOWN,
                                  .reserve_bytes = HEALTH_UNKNOWN};
    struct buf line = BUF_INIT;

    lock_scan_all(w.rig->nodes[id], in.now, in.wall_ms, &locks);
    problem_scan_run(&w.surveys[id], w.rig->nodes[id], &in, &w.seen[id], &line);
    buf_done(&line);
}

static void run(mono_ms duration)
{
    for (mono_ms passed = 0; passed < duration; passed += SCAN_INTERVAL_MS) {
        rig_run(w.rig, SCAN_INTERVAL_MS);
        for (raft_id id = 1; id <= NODES; id++) {
            if (!w.rig->dead[id]) {
                look(id);
            }
        }
    }
}

static void open_cluster(void **state)
{
    memset(&w, 0, sizeof w);
    w.rig = cluster(state, NODES, NODES);
    for (raft_id id = 1; id <= NODES; id++) {
        node_set_drained(w.rig->nodes[id], false);
    }
    run(5000);
}

static void restart(raft_id id)
{
    rig_restart(w.rig, id);
    node_set_drained(w.rig->nodes[id], false);
    memset(&w.surveys[id], 0, sizeof w.surveys[id]);
}

/* Each running member lists this many problems with that code and severity. */
static void assert_all_list(uint32_t wanted, enum problem_code code, enum problem_severity severity)
{
    for (raft_id id = 1; id <= NODES; id++) {
        uint32_t count = 0;

        PROBLEM_EACH (p, &w.seen[id].problems) {
            count += p->code == code && p->severity == severity;
        }
        assert_true(w.rig->dead[id] || count == wanted);
    }
}

static void a_member_that_does_not_return_from_its_maintenance_is_listed(void **state)
{
    open_cluster(state);
    give_permit(w.rig, 3, 3);
    run(1000);
    rig_kill(w.rig, 3);
    run(14 * MINUTE_MS);
    assert_all_list(0, PROBLEM_MEMBER_SILENT, SEVERITY_WARNING);
    assert_int_equal(w.seen[2].health.status, HEALTH_DEGRADED);
    run(MINUTE_MS);
    assert_all_list(1, PROBLEM_MEMBER_SILENT, SEVERITY_WARNING);
}

/* The value is spelled out, because members of other releases read it. */
static void a_failed_maintenance_explains_nothing_until_it_is_repeated(void **state)
{
    char store[UUID_TEXT_SIZE];
    struct buf failed = BUF_INIT;

    open_cluster(state);
    give_permit(w.rig, 3, 3);
    node_set_drained(w.rig->nodes[3], true);
    run(MINUTE_MS);
    assert_all_list(0, PROBLEM_MEMBER_DRAINED, SEVERITY_WARNING);
    (void)uuid_text(&rig_member(w.rig, 1, 3)->store_id, store);
    buf_printf(&failed, "member=3 store=%s since_ms=0 failed", store);
    rig_write(w.rig, 1, w.rig->now, PERMIT_KEY, buf_str(&failed), 1000);
    buf_done(&failed);
    run(15000);
    assert_all_list(1, PROBLEM_MEMBER_DRAINED, SEVERITY_WARNING);
    assert_int_equal(node_maintenance_member(w.rig->nodes[1], &(struct permit){}), 3);
    give_permit(w.rig, 3, 3);
    run(1000);
    rig_kill(w.rig, 3);
    run(MINUTE_MS);
    assert_all_list(0, PROBLEM_MEMBER_SILENT, SEVERITY_WARNING);
}

static void a_new_cluster_has_5_minutes_for_its_services(void **state)
{
    open_cluster(state);
    w.listed = (struct application_list){.is_configured = true, .count = 1, .names = {"db"}};
    run(2 * MINUTE_MS);
    rig_kill(w.rig, 2);
    restart(2);
    run(2 * MINUTE_MS);
    assert_all_list(1, PROBLEM_LOCK_DOWN, SEVERITY_WARNING);
    run(MINUTE_MS);
    assert_all_list(1, PROBLEM_LOCK_DOWN, SEVERITY_CRITICAL);
}

static void a_consequence_that_lasts_becomes_a_problem_of_its_own(void **state)
{
    struct application instance = {.is_exec = true, .is_privileged = true, .name = "billing"};

    open_cluster(state);
    assert_int_equal(node_application_begin(w.rig->nodes[1], &instance), 0);
    run(15000);
    rig_kill(w.rig, 2);
    rig_kill(w.rig, 3);
    run(20000);
    assert_all_list(1, PROBLEM_NO_QUORUM, SEVERITY_CRITICAL);
    instance.start_timeout_ms = 10 * MINUTE_MS;
    node_application_set_starting(w.rig->nodes[1], &instance, true);
    restart(2);
    restart(3);
    run(20000);
    assert_all_list(1, PROBLEM_NO_QUORUM, SEVERITY_CRITICAL);
    assert_all_list(1, PROBLEM_APPLICATION_DOWN, SEVERITY_WARNING);
    run(20000);
    assert_all_list(0, PROBLEM_NO_QUORUM, SEVERITY_CRITICAL);
    assert_all_list(1, PROBLEM_APPLICATION_DOWN, SEVERITY_CRITICAL);
    node_application_end(w.rig->nodes[1], &instance, APPLICATION_STOPPED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        rig_test(a_member_that_does_not_return_from_its_maintenance_is_listed),
        rig_test(a_failed_maintenance_explains_nothing_until_it_is_repeated),
        rig_test(a_new_cluster_has_5_minutes_for_its_services),
        rig_test(a_consequence_that_lasts_becomes_a_problem_of_its_own),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
