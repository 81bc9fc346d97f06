/* slowness.h - whether slow answers or slow disks are the cause of a missing lease or of a long
 * election. Only then does a longer election timeout help. No decision depends on it.
 *
 * Silence is no slowness. Neither are the late answers after a partition or a pause, because the
 * next question is answered in time. So a delay counts only if it is measured twice in a row, the
 * second time with a question that was sent after the first answer. */
#ifndef RAFTD_CORE_NODE_PEERS_SLOWNESS_H
#define RAFTD_CORE_NODE_PEERS_SLOWNESS_H

#include "core/node/types.h"

struct node;

struct slowness { /* of one peer */
    mono_ms measured_at;
    uint64_t last_ms, before_ms; /* the last two round trips */
    uint64_t vote_ms;            /* its last vote, which counts if it reports a slow disk */
};

enum { SLOWNESS_TEXT_SIZE = 160 };

void slowness_note(struct node *n, const struct raft_msg *m);
/* These write the cause and the advice. False: slowness is not the cause, and nothing is written. */
bool slowness_of_answers(const struct node *n, mono_ms now, char *text, size_t size);
bool slowness_of_votes(const struct node *n, mono_ms now, char *text, size_t size);

#endif
