/* slowness.h - diagnoses whether slow answers or slow disks cause a missing lease or a long
 * election. Only then does a longer election timeout help. No decision depends on it.
 *
 * Silence is not slowness. Neither are late answers after a partition or a pause, because the next
 * request is answered in time. So a delay counts only if it is measured twice in a row, the second
 * time with a request that was sent after the first answer. */
#ifndef RAFTD_CORE_NODE_PEERS_SLOWNESS_H
#define RAFTD_CORE_NODE_PEERS_SLOWNESS_H

#include "core/node/types.h"

struct node;

struct peer_round_trips { /* the round-trip times of one peer */
    mono_ms measured_at;
    uint64_t last_ms, previous_ms; /* the last two round trips */
    uint64_t vote_ms; /* duration of its last vote, which counts if the peer reports a slow disk */
};

enum { SLOWNESS_TEXT_SIZE = 160 };

void slowness_record_reply(struct node *n, const struct raft_msg *m);
/* If slow answers (or, for the second function, slow votes) are the cause, writes that and the
 * advice into `text`, and returns true. Otherwise writes nothing and returns false. */
bool slowness_explain_answers(const struct node *n, mono_ms now, char *text, size_t size);
bool slowness_explain_votes(const struct node *n, mono_ms now, char *text, size_t size);

#endif
