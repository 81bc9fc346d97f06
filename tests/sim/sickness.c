/* A follower whose disk hangs or is full for a long time, while the others work: invariant 27. One
 * contestant holds the name, the next one waits on that follower, and the third one on the
 * leader. */
#include "base/minmax.h"
#include "contestants.h"

typedef unsigned long long ull;

struct sickness {
    struct sim_host *host, *leader;
    raft_term term;
    uint64_t writes;    /* that are left. They fill the leader's window for the host */
    raft_index applied; /* by the host */
    sim_us stuck_since; /* it has lacked the next committed entry since then */
};

static bool quorum_can_spare(const struct sim *s, const struct sim_host *h)
{
    const struct sim_members *now = members_now(s);

    return now->voters > 2 || now->of[h->id - 1].role == RAFT_LEARNER;
}

/* False: no follower can fail without harm to the quorum. */
static bool choose(struct sim *s, struct sickness *x)
{
    const struct sim_members *now = members_now(s);
    uint64_t start = sim_dice(s, s->knobs.hosts);

    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        struct sim_host *h = &s->hosts[(start + i) % s->knobs.hosts];

        if (!members_has(now, h)) {
            continue;
        }
        if (!host_is_up(h) || h->retiring) {
            return false;
        }
        if (h->view.state == RAFT_LEADER) {
            x->leader = h;
            x->term = h->view.term;
        } else if (quorum_can_spare(s, h)) {
            x->host = h;
        }
    }
    return x->host && x->leader;
}

static bool leads_still(const struct sickness *x)
{
    return host_is_up(x->leader) && x->leader->view.state == RAFT_LEADER &&
           x->leader->view.term == x->term;
}

/* A shorter lag is only a slow disk, whatever the shortest TTL is. */
static uint64_t lag_limit_s(const struct sim_host *h)
{
    return max_u64(2, (4 * (uint64_t)h->timeout_ms + 999) / 1000);
}

/* In true time: that limit on the host's clock, and some messages. */
static sim_us time_to_notice(const struct sim *s, const struct sim_host *h)
{
    return (sim_us)((double)lag_limit_s(h) * 1e6 / h->rate) + sim_timeouts(s, 3);
}

static void check_renewals(struct sim *s, struct sickness *x)
{
    if (x->host->applied != x->applied || x->applied == s->commits_count) {
        x->applied = x->host->applied;
        x->stuck_since = s->now;
    }
    for (const struct attempt *a = s->contest->attempts; a < s->contest->attempts + SIM_ATTEMPTS;
         a++) {
        if (a->host == x->host && a->is_confirmed &&
            s->ops[a->op].sent_at > x->stuck_since + time_to_notice(s, x->host)) {
            sim_breaks(s, x->host, 27, "renews lease %llu, and has applied nothing for %llu ms",
                       (ull)a->lease, (ull)(s->now - x->stuck_since) / 1000);
        }
    }
}

static void check_answers(struct sim *s, const struct sickness *x)
{
    for (const struct attempt *a = s->contest->attempts; a < s->contest->attempts + SIM_ATTEMPTS;
         a++) {
        if ((a->host == x->host || a->host == x->leader) && !a->is_over) {
            sim_breaks(s, a->host, 27, "attempt %lld gets no answer while the disk of node %u %s",
                       (long long)a->entry, x->host->id, x->host->low ? "is full" : "hangs");
        }
    }
}

static void form_line(struct sim *s, const struct sickness *x)
{
    for (uint64_t lease = 1; lease <= SIM_LEASE_IDS && leads_still(x); lease++) {
        contestant_line_up(s, lease == 2 ? x->host : x->leader, lease);
        (void)sim_run_until(s, s->now + sim_timeouts(s, 0.5), NULL);
    }
}

/* By the slowest clock: two leases expire, and the host notices its lag and ends its calls. */
static sim_us duration(const struct sim *s, const struct sickness *x)
{
    uint64_t ttl_s = owners_ttl_max_s(s) + lag_limit_s(x->host);

    return 4 * ttl_s * 1000000 + time_to_notice(s, x->host) +
           sim_timeouts(s, 2 * CALL_ISOLATED_T + 20);
}

/* A new leader counts each TTL again, so nothing is checked after an election. */
bool sickness_run(struct sim *s)
{
    struct sickness x = {.writes = s->config.raft.inflight_msgs_max + 2};

    if (!s->contest || s->knobs.slow || sim_dice(s, 4) || !choose(s, &x)) {
        return false;
    }
    sim_us ends = s->now + duration(s, &x);
    form_line(s, &x);
    x.host->stall_until = ends;
    x.host->low = sim_dice(s, 2);
    host_room(x.host);
    sim_trace(s, x.host, "its disk %s", x.host->low ? "is full" : "hangs");
    for (sim_us step = 0; s->now + step < ends && leads_still(&x);) {
        (void)sim_run_until(s, s->now + step, NULL);
        check_renewals(s, &x);
        if (x.writes && s->open_count < SIM_OPEN_MAX / 2 && leads_still(&x)) {
            x.writes--;
            client_probe(s, x.leader);
        }
        step = sim_timeouts(s, x.writes ? 0.02 : 0.25);
    }
    if (leads_still(&x) && quorum_can_spare(s, x.host)) { /* it may have been promoted */
        check_answers(s, &x);
    }
    (void)sim_run_until(s, ends, NULL);
    nemesis_stop(s);
    return true;
}
