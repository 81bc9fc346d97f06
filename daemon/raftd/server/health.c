/* Logs changes of the cluster's health, and judges this node's disk. */
#include <inttypes.h>

#include "base/human.h"
#include "base/log.h"
#include "raftd/server/server.h"

enum {
    /* A problem is logged when several checks in a row have found it. Checks are counted instead
     * of time, because after a pause of this node the first check finds all others silent. */
    LOOKS_PER_TIMEOUT = 2,
    /* A commit is slow if it takes longer than this part of the election timeout, because an
     * election takes two commits. The disk counts as slow until SLOW_KNOWN_MS after the last
     * slow commit. */
    SLOW_PART = 2,
    SLOW_KNOWN_MS = 10000,
    /* A new leader has not heard all members yet. */
    SILENT_LOOKS = 1 + LOOKS_PER_TIMEOUT,
    /* Election timeouts without a quorum until it counts as lost. The first one may be an
     * election. A node that has just started waits longer, because the others may be starting,
     * too. */
    LOST_TIMEOUTS = 2,
    LOST_TIMEOUTS_AT_START = 20,
};

/* ---- The disk ---- */

void server_health_commit(struct server *s, uint64_t took_ms)
{
    struct server_health *h = &s->health;
    uint64_t slow_ms = s->config->election_timeout_ms / SLOW_PART;
    bool was_slow = s->now < h->slow_until;

    if (s->stalled) { /* a hanging commit says nothing of the next ones */
        return;
    }
    h->commit_ms = (3 * h->commit_ms + took_ms) / 4;
    h->slow_until = h->commit_ms > (was_slow ? slow_ms / 2 : slow_ms) ? s->now + SLOW_KNOWN_MS : 0;
}

enum peer_disk server_disk(const struct server *s)
{
    return s->stalled                      ? PEER_DISK_STALLED
           : s->room != SERVER_ROOM_ENOUGH ? PEER_DISK_LOW
           : s->now < s->health.slow_until ? PEER_DISK_SLOW
                                           : PEER_DISK_OK;
}

/* ---- Members that do not answer ---- */

static const struct node_member_health *row_of(const struct node_health *now, raft_id id)
{
    for (uint32_t i = 0; i < now->count; i++) {
        if (now->members[i].id == id) {
            return &now->members[i];
        }
    }
    return NULL;
}

static struct server_silence *silence_of(struct server_health *h, raft_id id)
{
    for (uint32_t i = 0; i < h->silences_count; i++) {
        if (h->silences[i].id == id) {
            return &h->silences[i];
        }
    }
    return NULL;
}

/* Removes members that answer again, and logs that if their silence was logged. */
static void end_silences(struct server *s, const struct node_health *now)
{
    struct server_health *h = &s->health;
    uint32_t kept = 0;

    for (uint32_t i = 0; i < h->silences_count; i++) {
        struct server_silence *silence = &h->silences[i];
        const struct node_member_health *row = row_of(now, silence->id);
        if (row && !row->answers) {
            h->silences[kept++] = *silence;
        } else if (row && silence->is_logged) {
            log_notice("raft", "a member answers again", LOG_U64("id", silence->id),
                       LOG_STR("name", node_member_name(s->node, silence->id)),
                       LOG_U64("silent_ms", s->now - silence->since));
        }
    }
    h->silences_count = kept;
}

static void log_silence(const struct server *s, const struct server_silence *silence,
                        const struct node_health *now)
{
    log_warning("raft", "a member does not answer", LOG_U64("id", silence->id),
                LOG_STR("name", node_member_name(s->node, silence->id)),
                LOG_U64("silent_ms", s->now - silence->since),
                LOG_U64("voters_reachable", now->tally.reachable), LOG_U64("voters", now->voters),
                LOG_U64("voters_needed", now->need));
}

/* Only the leader asks all members regularly, so only the leader logs silent ones. */
static void note_silences(struct server *s, const struct node_health *now)
{
    struct server_health *h = &s->health;

    for (uint32_t i = 0; i < now->count; i++) {
        const struct node_member_health *row = &now->members[i];
        struct server_silence *silence = silence_of(h, row->id);
        if (row->answers) {
            continue;
        }
        if (!silence) {
            silence = &h->silences[h->silences_count++];
            *silence = (struct server_silence){.id = row->id};
            silence->since = s->now > row->silent_ms ? s->now - row->silent_ms : 0;
        }
        silence->looks++;
        if (!silence->is_logged && silence->looks >= SILENT_LOOKS) {
            silence->is_logged = true;
            log_silence(s, silence, now);
        }
    }
}

/* ---- The quorum ---- */

/* "n2 (node 2) for 5.0s, n3 (node 3) for 1m20s" */
static void put_missing(const struct server *s, const struct node_health *now, struct buf *out)
{
    for (uint32_t i = 0; i < now->count; i++) {
        const struct node_member_health *row = &now->members[i];
        if (raft_can_write(row->ability) || row->role != RAFT_VOTER) {
            continue;
        }
        buf_printf(out, "%s%s", out->size ? ", " : "", node_label(s->node, row->id).text);
        if (row->answers) {
            buf_put_str(out, row->ability == RAFT_STALLED ? " with a stalled disk" : " far behind");
        } else {
            buf_printf(out, " for %s", human_duration_text(row->silent_ms).text);
        }
    }
}

static void log_lost(const struct server *s, const struct node_health *now)
{
    bool is_silence = now->tally.reachable < now->need;
    struct buf missing = BUF_INIT;

    put_missing(s, now, &missing);
    log_error(
        "raft",
        is_silence ? "the quorum is lost: too few voters answer, nothing can be written"
                   : "the quorum is lost: too few voters can store a write",
        LOG_U64("voters_reachable", now->tally.reachable), LOG_U64("voters_needed", now->need),
        LOG_U64("voters", now->voters), LOG_STR("missing", buf_str(&missing)),
        LOG_STR("do",
                is_silence
                    ? node_quorum_advice(
                          s->node,
                          "start the missing nodes, or repair the network; if they are lost for "
                          "good: man raftd-recovery")
                    : "repair the disks of these nodes, or wait until they have caught up"));
    buf_done(&missing);
}

static void note_quorum(struct server *s, const struct node_public *p,
                        const struct node_health *now)
{
    struct server_health *h = &s->health;
    uint32_t patience =
        LOOKS_PER_TIMEOUT * (s->known_leader ? LOST_TIMEOUTS : LOST_TIMEOUTS_AT_START);

    if (p->role == 0 || s->draining || now->tally.able >= now->need) {
        if (h->quorum_is_logged && p->leader) {
            log_notice(
                "raft", "the quorum is back", LOG_U64("voters_reachable", now->tally.reachable),
                LOG_U64("voters", now->voters), LOG_U64("lost_ms", s->now - h->quorum_missing));
            h->quorum_is_logged = false;
        }
        h->quorum_missing = h->quorum_is_logged ? h->quorum_missing : 0;
        h->quorum_looks = 0;
        return;
    }
    h->quorum_missing = h->quorum_missing ? h->quorum_missing : s->now;
    h->quorum_looks++;
    if (!h->quorum_is_logged && h->quorum_looks > patience) {
        h->quorum_is_logged = true;
        log_lost(s, now);
    }
}

void server_health_turn(struct server *s)
{
    struct node_health now;
    struct node_public p;

    node_set_disk(s->node, server_disk(s));
    if (s->now < s->health.look_at) {
        return;
    }
    s->health.look_at = s->now + s->config->election_timeout_ms / LOOKS_PER_TIMEOUT;
    node_health_get(s->node, s->now, &now);
    if (now.by) { /* without a leader's report, the members' state is not known */
        end_silences(s, &now);
    }
    if (now.by == s->config->node_id) {
        note_silences(s, &now);
    }
    node_public_get(s->node, s->now, &p);
    note_quorum(s, &p, &now);
}
