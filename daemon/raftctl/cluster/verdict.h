/* verdict.h - is the cluster healthy: a line of `status`, and the command `health`. Threads:
 * one. */
#ifndef RAFTD_RAFTCTL_CLUSTER_VERDICT_H
#define RAFTD_RAFTCTL_CLUSTER_VERDICT_H

#include "client/command.h"
#include "core/health/health.h"

/* Returns the health that raftd reports in an answer to `status`, and appends its sentence to
 * `line`. A word that this raftctl does not know counts as degraded. */
struct health verdict_of(const json_t *status, struct buf *line);

/* The same for a line above the list of problems, which does not repeat them. */
struct health verdict_headline(const json_t *status, struct buf *line);

enum tone { TONE_GOOD, TONE_DOUBTFUL, TONE_BAD };
/* A critical problem makes it bad, also if the word is only "degraded". */
enum tone verdict_tone(const json_t *status, const struct health *h);
/* Append a text, in the colour of its tone if the terminal has colours. */
void verdict_put(enum tone tone, const char *text, struct buf *out);

run_fn health_run;
extern const char health_details[]; /* for its help */

/* Does the raftd of this status still wait for its first dials, a leader or the leader's report? */
bool verdict_is_early(const json_t *status);
/* Gives such a raftd up to 2 s. False: it does not answer. */
bool verdict_await_start(struct ctl *ctl, uint32_t timeout_ms);
/* For status, members and leader: asks again after that wait, if the first answer lacks something. */
call_fn verdict_ask_started;

#endif
