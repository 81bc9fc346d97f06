/* verdict.h - is the cluster healthy: a line of `status`, and the command `health`. Threads:
 * one. */
#ifndef RAFTD_RAFTCTL_CLUSTER_VERDICT_H
#define RAFTD_RAFTCTL_CLUSTER_VERDICT_H

#include "client/command.h"
#include "core/health/health.h"

/* The verdict in an answer to `status`. Its sentence is appended to `line`. An older raftd sends no
 * verdict: then it is made here from the other fields. */
struct health verdict_of(const json_t *status, struct buf *line);

/* Append the sentence of a verdict, in colour if the terminal has colours. */
void verdict_put(const struct health *h, const char *line, struct buf *out);

run_fn health_run;

/* Does the raftd of this status still wait for its first dials, a leader or the leader's report? */
bool verdict_is_early(const json_t *status);
/* Gives such a raftd up to 2 s. False: it does not answer. */
bool verdict_await_start(struct ctl *ctl, uint32_t timeout_ms);
/* For status, members and leader: asks again after that wait, if the first answer lacks something. */
call_fn verdict_ask_started;

#endif
