/* What this node shows over HTTP. */
#include <inttypes.h>
#include <stdio.h>
#include <sys/resource.h>

#include "base/crc.h"
#include "raft/membership.h"
#include "raftd/show/metrics.h"
#include "raftd/show/show.h"

/* ---- Readiness ---- */

enum { CHECK_WHY_SIZE = NODE_REASON_SIZE + 64 };

struct check {
    const char *name;
    /* true: the condition holds; else `why` gets the reason */
    bool (*holds)(const struct server *s, const struct node_public *p, char *why, size_t size);
};

static bool is_member(const struct server *s, const struct node_public *p, char *why, size_t size)
{
    (void)s;
    if (p->role != 0) {
        return true;
    }
    (void)snprintf(why, size, "%s", p->reason[0] ? p->reason : node_state_text(p->state));
    return false;
}

static bool knows_leader(const struct server *s, const struct node_public *p, char *why,
                         size_t size)
{
    (void)s;
    if (p->leader) {
        return true;
    }
    (void)snprintf(why, size, "%s", p->reason[0] ? p->reason : "no leader is known");
    return false;
}

static bool has_disk(const struct server *s, const struct node_public *p, char *why, size_t size)
{
    (void)p;
    if (!s->stalled && !s->disk_low) {
        return true;
    }
    (void)snprintf(why, size, s->stalled ? "a log commit is overdue" : "space is low");
    return false;
}

static bool stays(const struct server *s, const struct node_public *p, char *why, size_t size)
{
    (void)p;
    (void)snprintf(why, size, "this raftd is stopping");
    return !s->draining;
}

static const struct check checks[] = {
    {"member", is_member}, {"leader", knows_leader}, {"disk", has_disk}, {"running", stays}};

enum { CHECKS_COUNT = sizeof checks / sizeof checks[0] };

static bool is_ready(const struct server *s, const struct node_public *p)
{
    char why[CHECK_WHY_SIZE];
    bool ready = true;

    for (size_t i = 0; i < CHECKS_COUNT; i++) {
        ready = ready && checks[i].holds(s, p, why, sizeof why);
    }
    return ready;
}

/* The first line says whether the node is ready, and if not, why. Then a line for each check. */
static void put_ready(void *server, bool verbose, struct buf *out)
{
    const struct server *s = server;
    struct node_public p;
    struct buf lines = BUF_INIT;
    bool ready = true;

    node_public_get(s->node, s->now, &p);
    for (size_t i = 0; i < CHECKS_COUNT; i++) {
        char why[CHECK_WHY_SIZE] = "";
        bool holds = checks[i].holds(s, &p, why, sizeof why);
        if (!holds && ready) {
            buf_printf(out, "not ready: %s: %s\n", checks[i].name, why);
        }
        buf_printf(&lines, "%s %s%s%s\n", holds ? "[+]" : "[-]", checks[i].name,
                   holds ? " ok" : ": ", holds ? "" : why);
        ready = ready && holds;
    }
    if (ready) {
        buf_put_str(out, "ok\n");
    }
    if (verbose) {
        buf_put(out, lines.data, lines.size);
    }
    buf_done(&lines);
}

/* ---- The leader ---- */

/* Why no leader is known, as a word for programs; NULL: one is known. */
static const char *no_leader_word(const struct server *s, const struct node_public *p)
{
    uint32_t need = membership_quorum(raft_membership(node_raft(s->node)));
    struct raft_view view;

    if (p->leader) {
        return NULL;
    }
    switch (p->state) {
    case NODE_UNCONFIGURED:
    case NODE_FORMING:
    case NODE_JOINING:
        return "unconfigured";
    case NODE_REMOVED:
        return "removed";
    case NODE_LEADER:
    case NODE_HANDING_OVER:
        raft_view_get(node_raft(s->node), &view);
        if (!view.leader_committed) { /* just elected: the others had no time to answer */
            return "electing";
        }
        break;
    case NODE_FOLLOWER:
    case NODE_LEARNER:
    case NODE_CANDIDATE:
        break;
    }
    return node_voters_reachable(s->node, s->now) < need ? "no_quorum" : "electing";
}

/* A hash of all values that a client acts on, without those that always change. */
static uint64_t etag_of(const struct server *s, const struct node_public *p,
                        const struct report_web *web)
{
    struct node_public steady = *p;
    struct report_web same = *web;
    struct buf text = BUF_INIT;

    show_steady(&steady);
    steady.reason[0] = 0;
    same.etag = 0;
    report_web(&text, &steady, &same);
    uint64_t hash = hash64(s->config->node_id, text.data, text.size);
    buf_done(&text);
    return hash ? hash : 1;
}

static void look(const struct server *s, struct node_public *p, struct report_web *web)
{
    struct raft_view view;

    node_public_get(s->node, s->now, p);
    raft_view_get(node_raft(s->node), &view);
    *web = (struct report_web){
        .cluster = view.cluster, .self = s->config->node_id, .word = no_leader_word(s, p)};
    web->leader = show_leader(s, p);
    web->etag = etag_of(s, p, web);
}

static void state(void *server, struct monitor_state *out)
{
    const struct server *s = server;
    struct node_public p;
    struct report_web web;

    look(s, &p, &web);
    *out =
        (struct monitor_state){.etag = web.etag,
                               .is_known = p.leader != 0,
                               .is_leader = p.is_leader,
                               .is_follower = p.state == NODE_FOLLOWER || p.state == NODE_LEARNER,
                               .is_ready = is_ready(s, &p)};
}

static void put_leader(void *server, struct buf *out)
{
    struct node_public p;
    struct report_web web;

    look(server, &p, &web);
    show_told(server, &p);
    report_web(out, &p, &web);
}

static void put_health(void *server, bool claim, struct buf *out)
{
    const struct server *s = server;
    struct node_public p;

    node_public_get(s->node, s->now, &p);
    p.is_leader = p.is_leader && claim;
    show_told(server, &p);
    buf_put_str(out, node_state_text(p.state));
    if (p.is_leader) {
        buf_printf(out, ", fence %" PRIu64 ", may act for %" PRIu32 " ms", p.fence,
                   p.lease_remaining_ms);
    } else if (p.leader && p.leader != s->config->node_id) {
        buf_printf(out, ", node %" PRIu32 " leads", p.leader);
    }
    buf_printf(out, "%s%s\n", p.reason[0] ? ": " : "", p.reason);
}

/* ---- Metrics ---- */

enum { CLOCK_SET_MS = 1000 }; /* smaller changes of the clock are ignored */

static double seconds(const struct timeval *t)
{
    return (double)t->tv_sec + (double)t->tv_usec / 1e6;
}

/* When raftd started, in seconds since 1970. The two clocks are not read at the same time, so
 * each result differs by some milliseconds. The first one is kept until the wall clock is set. */
static double started_s(struct server *s)
{
    uint64_t at = mono_wall_ms() - (mono_now_ms() - s->started);

    if (at > s->started_wall_ms + CLOCK_SET_MS || s->started_wall_ms > at + CLOCK_SET_MS) {
        s->started_wall_ms = at;
    }
    return (double)s->started_wall_ms / 1e3;
}

static void put_metrics(void *server, struct buf *out)
{
    struct server *s = server;
    struct report_status status;
    struct rusage used;

    show_status(s, &status);
    show_told(s, &status.public);
    (void)getrusage(RUSAGE_SELF, &used);
    struct metrics_view view = {
        .status = &status,
        .counts = &s->counts,
        .writes = s->calls.counts[CALL_WRITE],
        .reads = s->calls.counts[CALL_READ],
        .watches_cancelled = s->socket->watches_cancelled,
        .watches = s->watches,
        .holders = holders_alive(&s->holders, s->now),
        .started_s = started_s(s),
        .cpu_s = seconds(&used.ru_utime) + seconds(&used.ru_stime),
    };
    monitor_stats_get(s->monitor, &view.http);
    api_stats_get(s->api, &view.api);
    metrics_put(out, &view);
}

struct monitor_ops show_web_ops(struct server *s)
{
    return (struct monitor_ops){.server = s,
                                .state = state,
                                .put_leader = put_leader,
                                .put_ready = put_ready,
                                .put_health = put_health,
                                .put_metrics = put_metrics,
                                .put_overview = show_overview,
                                .put_history = show_history,
                                .overview_mark = show_overview_mark};
}
