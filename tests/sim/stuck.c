/* A follower whose disk hangs for good: invariant 33. The usual simulation asks for progress only
 * after its faults have ended, and its values are too small to need time on a link. Here the faults
 * stay, and values and messages have the sizes that raftd allows. */
#include "stuck.h"
#include "contestants.h"
#include "hints.h"

typedef unsigned long long ull;

enum { LARGE_MIN = 100000, LARGE_MAX = 500000, WRITES_PER_T = 10 };

void stuck_setup(struct sim *s)
{
    uint32_t hosts = sim_dice(s, 4) ? 5 : 7, timeout = sim_dice(s, 2) ? 500 : 150;

    hints_setup_calm(s, hosts, timeout);
    s->knobs.delay_max = s->knobs.disk_max = 2000;
    s->config.raft.heartbeat_ms = timeout / 5;
    s->config.raft.append_bytes_max = 1 << 20;
    s->config.raft.inflight_bytes_max = 8 << 20;
    s->config.raft.cache_bytes_max = 16 << 20;
}

static struct sim_host *host_after(struct sim *s, const struct sim_host *h, uint32_t steps)
{
    return &s->hosts[(h->id - 1 + steps) % s->knobs.hosts];
}

/* Writes through `via` until a leader after `term` has committed. False: none has by `until`. */
static bool write_until_led(struct sim *s, struct sim_host *via, raft_term term, sim_us until)
{
    static const uint32_t large_percents[] = {0, 6, 6, 25};
    uint32_t percent = large_percents[sim_dice(s, 4)];

    while (s->now < until && s->commits[s->commits_count - 1].term <= term) {
        bool is_large = sim_dice(s, 100) < percent;

        s->knobs.padding = is_large ? (uint32_t)sim_range(s, LARGE_MIN, LARGE_MAX) : 0;
        if (s->open_count < SIM_OPEN_MAX) {
            client_probe(s, via);
        }
        (void)sim_run_until(s, s->now + sim_timeouts(s, 1.0 / (double)WRITES_PER_T), NULL);
    }
    return s->commits[s->commits_count - 1].term > term;
}

/* The leader reaches a bare majority, and one disk of that majority hangs. */
static void check_giving_way(struct sim *s, struct sim_host *leader)
{
    uint32_t reached = s->knobs.hosts / 2, at = leader->id - 1;
    /* By the slowest clock. The hand-over may fail, and the first election after it, too. */
    sim_us limit = (s->knobs.stall_after + sim_timeouts(s, 4)) * 10 / 9;

    host_after(s, leader, 1 + (uint32_t)sim_dice(s, reached))->stall_until = s->now + 2 * limit;
    for (uint32_t i = reached + 1; i < s->knobs.hosts; i++) {
        uint32_t other = host_after(s, leader, i)->id - 1;

        s->links[at][other].blocked = s->links[other][at].blocked = true;
    }
    if (!write_until_led(s, leader, leader->view.term, s->now + limit)) {
        sim_breaks(s, leader, 33, "has no successor %llu ms after its last commit",
                   (ull)limit / 1000);
    }
}

static void check_step_down(struct sim *s, struct sim_host *leader)
{
    raft_term term = leader->view.term;
    sim_us limit = sim_timeouts(s, 3);

    host_after(s, leader, 1 + (uint32_t)sim_dice(s, 2))->stall_until = s->now + 2 * limit;
    if (sim_dice(s, 2)) {
        client_probe(s, leader);
    }
    host_begin(s, leader);
    node_begin_shutdown(leader->node, host_clock(s, leader) + limit / 1000);
    host_end(s, leader);
    (void)sim_run_until(s, s->now + limit, NULL);
    if (s->commits[s->commits_count - 1].term != term + 1 || s->leader_of[term + 1] == leader->id) {
        sim_breaks(s, leader, 33, "has not handed term %llu to another voter", (ull)term + 1);
    }
}

void stuck_run(struct sim *s)
{
    struct sim_host *leader = hints_settle(s);

    if (sim_dice(s, 3)) {
        check_giving_way(s, leader);
    } else {
        check_step_down(s, leader);
    }
}
