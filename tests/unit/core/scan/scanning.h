/* scanning.h - a simulated cluster whose members scan for problems after each step. */
#ifndef RAFTD_TESTS_SCAN_SCANNING_H
#define RAFTD_TESTS_SCAN_SCANNING_H

#include "../node/leasing.h"
#include "core/node/locks/lock_end.h"
#include "core/node/locks/lock_queue.h"
#include "core/scan/problem_scan.h"

enum { NODES = 3, TTL_S = 10, START_MS = 60000, STEP_MS = 100 };

static struct {
    struct rig *rig;
    struct problem_scan surveys[NODES + 1];
    struct scan_result seen;     /* at the last look of any member */
    bool is_critical[NODES + 1]; /* the service "a", at the last look */
    bool is_listed[NODES + 1];   /* the same, with any severity */
    bool is_unled[NODES + 1];    /* the lack of a leader is critical */
    bool lacks_standby[NODES + 1];
    char advice[NODES + 1][sizeof(struct problem){}.advice]; /* of the last `lock_down` */
    uint32_t alarms; /* looks in which the service was critical */
    struct application copies[NODES + 1];
    uint32_t pids;
    struct application_list applications;
    struct application_list listed; /* locks */
    uint64_t renewed;               /* this lease, through node 1; 0: none */
    uint64_t waiting;               /* this one, too */
} w;

static inline void look(raft_id id)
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
    problem_scan_run(&w.surveys[id], w.rig->nodes[id], &in, &w.seen, &line);
    buf_done(&line);
    w.is_critical[id] = w.is_listed[id] = w.is_unled[id] = w.lacks_standby[id] = false;
    PROBLEM_EACH (p, &w.seen.problems) {
        w.is_critical[id] |= p->severity == SEVERITY_CRITICAL && strcmp(p->subject, "a") == 0;
        w.is_listed[id] |= strcmp(p->subject, "a") == 0;
        w.is_unled[id] |= p->severity == SEVERITY_CRITICAL && !p->subject[0];
        w.lacks_standby[id] |=
            p->code == PROBLEM_APPLICATION_NO_STANDBY || p->code == PROBLEM_LOCK_NO_STANDBY;
        if (p->code == PROBLEM_LOCK_DOWN) {
            memcpy(w.advice[id], p->advice, sizeof p->advice);
        }
    }
    w.alarms += w.is_critical[id];
}

static inline void look_on_all(void)
{
    for (raft_id id = 1; id <= NODES; id++) {
        if (!w.rig->dead[id]) {
            look(id);
        }
    }
}

/* Lets an exec report its state. One that waits gets no claim during a handover. */
static inline void report_state(raft_id id, struct application *copy)
{
    struct node *n = w.rig->nodes[id];

    if (w.rig->dead[id] || !copy->is_connected || !copy->is_exec) {
        return;
    }
    copy->has_claim = rig_view(w.rig, id).state == RAFT_LEADER &&
                      (copy->has_claim || !rig_view(w.rig, id).transfer_target);
    node_application_set_facts(n, copy,
                               (struct instance_facts){.state = !copy->has_claim ? INSTANCE_WAITING
                                                                : copy->is_starting
                                                                    ? INSTANCE_STARTING
                                                                    : INSTANCE_UP});
}

static inline void run(mono_ms duration)
{
    for (mono_ms passed = 0; passed < duration; passed += STEP_MS) {
        if (w.renewed && passed % 1000 == 0) {
            rig_forget_answers(w.rig);
            (void)renew(w.rig, 1, w.renewed);
        }
        if (w.waiting && passed % 1000 == 0) {
            (void)renew(w.rig, 1, w.waiting);
        }
        for (raft_id id = 1; id <= NODES; id++) {
            report_state(id, &w.copies[id]);
        }
        rig_run(w.rig, STEP_MS);
        look_on_all();
    }
}

static inline void open_cluster(void **state)
{
    memset(&w, 0, sizeof w);
    w.rig = cluster(state, NODES, NODES);
    w.rig->epoch_ms = UINT64_C(1700000000000);
    for (raft_id id = 1; id <= NODES; id++) {
        node_set_drained(w.rig->nodes[id], false);
    }
    run(5000);
}

static inline void restart(raft_id id)
{
    rig_restart(w.rig, id);
    node_set_drained(w.rig->nodes[id], false);
    node_set_expected_apps(w.rig->nodes[id], &w.applications);
    w.surveys[id] = (struct problem_scan){0};
    w.copies[id].is_connected = false;
}

/* Only node 1 runs for that time. Returns when it has no critical lack of a leader any more. */
static inline void lose_quorum(mono_ms duration)
{
    rig_kill(w.rig, 2);
    rig_kill(w.rig, 3);
    run(duration);
    restart(2);
    restart(3);
    while (w.is_unled[1] || !rig_public(w.rig, 1).leader) {
        rig_run(w.rig, 1);
        look_on_all();
    }
}

/* The service stays critical on node 1 for that time. */
static inline void assert_stays_critical(mono_ms duration)
{
    for (mono_ms passed = 0; passed < duration; passed += STEP_MS) {
        assert_true(w.is_critical[1]);
        run(STEP_MS);
    }
}

static inline void assert_critical_within(mono_ms from, mono_ms to)
{
    run(from);
    assert_int_equal(w.alarms, 0);
    run(to - from);
    for (raft_id id = 1; id <= NODES; id++) {
        assert_true(w.is_critical[id]);
    }
}

static inline void assert_no_alarm(mono_ms duration)
{
    run(duration);
    assert_int_equal(w.alarms, 0);
}

/* ---- The application "a" ---- */

static inline void list_application()
{
    w.applications = (struct application_list){.is_configured = true, .count = 1, .names = {"a"}};
    for (raft_id id = 1; id <= NODES; id++) {
        node_set_expected_apps(w.rig->nodes[id], &w.applications);
    }
}

/* An exec is a privileged user's, and a sidecar is listed. */
static inline void come_as(raft_id id, struct application copy)
{
    if (!copy.is_exec) {
        list_application();
    }
    w.copies[id] = copy;
    w.copies[id].is_privileged = copy.is_exec;
    w.copies[id].name = "a";
    w.copies[id].pid = copy.pid ? copy.pid : ++w.pids;
    assert_int_equal(node_application_begin(w.rig->nodes[id], &w.copies[id]), 0);
    node_application_set_starting(w.rig->nodes[id], &w.copies[id], copy.start_timeout_ms > 0);
    report_state(id, &w.copies[id]);
    w.rig->woken[id] = true;
}

static inline void come(raft_id id, uint32_t start_ms)
{
    come_as(id, (struct application){.is_exec = true, .start_timeout_ms = start_ms});
}

static inline void go(raft_id id, enum application_end how)
{
    node_application_end(w.rig->nodes[id], &w.copies[id], how);
    w.rig->woken[id] = true;
}

/* Only the leader has a copy, so the leadership stays. */
static inline void open_application(void **state, uint32_t start_ms)
{
    open_cluster(state);
    come(1, start_ms);
    node_application_set_starting(w.rig->nodes[1], &w.copies[1], false);
    run(15000);
}

/* ---- The lock "a" ---- */

static inline void apply(struct blob *txn)
{
    (void)succeeds(w.rig, transact(w.rig, 1, txn));
}

static inline void note(uint64_t lease, uint32_t flags)
{
    const struct status_record n = {.lease = lease,
                                    .flags = CANDIDATE_SERVICE | flags,
                                    .member = 1,
                                    .lock_name = cursor_over("a", 1)};
    struct buf memory = BUF_INIT;
    struct state_txn txn;

    state_txn_init(&txn);
    status_record_put(state_at(w.rig, 1), &n, &memory, &txn);
    apply(state_txn_to_blob(&txn));
    buf_done(&memory);
}

static inline void enter(uint64_t lease, raft_id member)
{
    struct lock_queue_entry contest;

    lock_queue_init(&contest, "a", 1, lease);
    contest.member = member;
    apply(lock_queue_enter_txn(&contest, NULL, 0, TTL_S));
}

static inline void release(uint64_t lease, enum lock_end reason)
{
    apply(lock_end_revoke_txn(&(struct state_op){.type = STATE_OP_REVOKE, .lease = lease}, reason));
}

/* The lease 1 holds a listed lock. */
static inline void open_lock(void **state)
{
    open_cluster(state);
    enter(1, 1);
    w.listed = (struct application_list){.is_configured = true, .count = 1, .names = {"a"}};
    w.renewed = 1;
    run(15000);
}

#endif
