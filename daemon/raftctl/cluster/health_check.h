/* health_check.h - the cluster's health, as a line of `status` and as the command `health`.
 * Threads: one. */
#ifndef RAFTD_RAFTCTL_CLUSTER_HEALTH_CHECK_H
#define RAFTD_RAFTCTL_CLUSTER_HEALTH_CHECK_H

#include "client/command.h"
#include "core/health/health.h"

/* Returns the health that raftd reports in an answer to `status`, and appends its summary to
 * `line`. A health status that this raftctl does not know counts as degraded. */
struct health health_from_status(const json_t *status, struct buf *line);

/* Returns the health like health_from_status(), but appends the headline, a shorter summary that
 * does not repeat the list of problems below it. */
struct health health_headline_from_status(const json_t *status, struct buf *line);

enum severity_colour { TONE_GOOD, TONE_WARNING, TONE_BAD };
/* Returns the tone, which selects the colour, for the health line. A critical problem gives
 * TONE_BAD, even if the health status is only "degraded". */
enum severity_colour health_severity_colour(const json_t *status, const struct health *h);
/* Appends a text, in the colour of `tone` if the terminal has colours. */
void verdict_put_json(enum severity_colour tone, const char *text, struct buf *out);

run_fn health_run;
extern const char health_details[]; /* the long help text of `health` */

/* Returns true if the status comes from a raftd that has just started, and still waits for its
 * first connections, a leader or the leader's report. */
bool status_is_starting_up(const json_t *status);
/* Waits up to 2 s for a raftd that has just started to learn the cluster's state. Returns false if
 * raftd does not answer. */
bool await_raftd_startup(struct ctl *ctl, uint32_t timeout_ms);
/* Sends the request of `status`, `members` or `leader`. If the answer is incomplete because raftd
 * has just started, waits with await_raftd_startup() and asks again. */
call_fn request_after_raftd_startup;

#endif
