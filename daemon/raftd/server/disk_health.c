/* Evaluates the health of this node's disk. */
#include "raftd/server/server.h"

enum {
    /* A commit is slow if it takes longer than this part of the election timeout, because an
     * election takes two commits. The disk counts as slow until SLOW_KNOWN_MS after the last
     * slow commit. */
    SLOW_PART = 2,
    SLOW_KNOWN_MS = 10000,
};

void server_record_commit_time(struct server *s, uint64_t took_ms)
{
    struct server_disk_health *h = &s->disk_health;
    uint64_t slow_ms = s->config->election_timeout_ms / SLOW_PART;
    bool was_slow = s->now < h->slow_until;

    if (s->is_disk_stalled) { /* a hanging commit says nothing of the next ones */
        return;
    }
    h->average_commit_ms = (3 * h->average_commit_ms + took_ms) / 4;
    h->slow_until =
        h->average_commit_ms > (was_slow ? slow_ms / 2 : slow_ms) ? s->now + SLOW_KNOWN_MS : 0;
}

enum peer_disk server_disk_status(const struct server *s)
{
    return s->is_disk_stalled || server_files_status(s) >= STORE_LOG_DAMAGED ? PEER_DISK_STALLED
           : s->disk_space != SERVER_SPACE_ENOUGH                            ? PEER_DISK_LOW
           : s->now < s->disk_health.slow_until                              ? PEER_DISK_SLOW
                                                                             : PEER_DISK_OK;
}

void server_disk_health_turn(struct server *s)
{
    node_set_disk_state(s->node, server_disk_status(s));
}
