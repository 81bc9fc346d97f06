/* Evaluates the health of this node's disk. */
#include "raftd/server/server.h"

enum {
    /* A commit is slow if it takes longer than this part of the election timeout, because an
     * election takes two commits. The disk counts as slow until SLOW_KNOWN_MS after the last
     * slow commit. */
    SLOW_PART = 2,
    SLOW_KNOWN_MS = 10000,
};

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

enum peer_disk server_disk_status(const struct server *s)
{
    return s->stalled || server_files_status(s) >= STORE_LOG_DAMAGED ? PEER_DISK_STALLED
           : s->space != SERVER_SPACE_ENOUGH                         ? PEER_DISK_LOW
           : s->now < s->health.slow_until                           ? PEER_DISK_SLOW
                                                                     : PEER_DISK_OK;
}

void server_health_turn(struct server *s)
{
    node_set_disk(s->node, server_disk_status(s));
}
