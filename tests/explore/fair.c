/* A continuation without faults, with random timeouts. It has to commit a new entry. */
#include <stdio.h>

#include "explore.h"

enum { TIMEOUTS_MAX = 400, EVENTS_MAX = 100000 };

static bool has_majority(const struct raft_membership *m, raft_id down)
{
    uint32_t voters = 0;

    EACH (h) {
        voters += h->id != down && role_in(m, h) == RAFT_VOTER;
    }
    return voters >= membership_quorum(m);
}

/* A majority has to run: of the committed voters, and of all later ones in a log that is left. */
bool fair_is_owed(raft_id down)
{
    bool is_owed = has_majority(&w.members, down);

    EACH (h) {
        for (uint32_t i = 0; i < h->raft->memberships_count && h->id != down; i++) {
            const struct raft_membership *m = &h->raft->memberships[i];

            is_owed = is_owed && (m->index <= w.members.index || has_majority(m, down));
        }
    }
    return is_owed;
}

static bool all_know(raft_index commit)
{
    EACH (h) {
        if (h->raft->commit < commit && role_in(&w.members, h)) {
            return false;
        }
    }
    return w.commit >= commit;
}

static void repair(host *h)
{
    end_slowness(h);
    install(h);
    if (h->raft->is_shutting_down) {
        restart(h);
    }
    run("seed %u %u", h->id, h->id);
}

static void tick_next(raft_index goal)
{
    host *next = NULL;
    raft_id to;

    EACH (h) {
        install(h);
        next = next && raft_deadline(next->raft) <= raft_deadline(h->raft) ? next : h;
    }
    wait_until(mono_earlier(raft_deadline(next->raft), w.g.now + T));
    run("tick %u", next->id);
    if (LEADS(next) && next->raft->log.last < goal) {
        run("propose %u goal", next->id);
    }
    for (uint32_t i = 0; raft_next_snapshot_receiver(next->raft, i, &to); i++) {
        run("piece %u->%u 0 1 last", next->id, to);
    }
    safety_check(next);
}

void fair_continue(raft_id down, bool is_shown)
{
    const mono_ms end = w.g.now + TIMEOUTS_MAX * (mono_ms)T;
    const raft_index goal = w.commit + 1;

    run("drop all");
    if (down) {
        run("crash %u", down);
    }
    if (!w.g.quiet) {
        (void)printf("# From here on, there is no fault. Entry %u has to be committed.\n",
                     (unsigned)goal);
    }
    w.is_fair = true;
    w.g.quiet = !is_shown;
    EACH (h) {
        repair(h);
    }
    for (uint32_t events = 0; !all_know(goal); events++) {
        if (w.g.now > end || events == EVENTS_MAX) {
            violation("dead end: no new commit reaches all members that run");
        } else if (w.g.queue_count) {
            const host *to = &w.g.cores[w.g.queue->to];

            deliver(0, false);
            safety_check(to);
        } else {
            tick_next(goal);
        }
    }
}
