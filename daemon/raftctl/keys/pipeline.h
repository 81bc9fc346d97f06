/* pipeline.h - keeps several writes in flight, so that raftd commits them together.
 *
 * Answers are delivered in the order of the requests. Two writes of one key are never in flight
 * together, because after a change of leader the first could be applied last. Threads: one. */
#ifndef RAFTD_RAFTCTL_KEYS_PIPELINE_H
#define RAFTD_RAFTCTL_KEYS_PIPELINE_H

#include <stdint.h>

#include "client/command.h"

struct pipeline;

/* A callback that gets the JSON text of an answer, or of an error if `code` is not 0. It returns 0,
 * or a negative code and an error to stop the pipeline. */
typedef int pipeline_answer(void *arg, int code, struct buf *answer, struct ctl_error *e);

/* Fills `e` from an answer whose code is not 0, and returns that code. */
int pipeline_parse_error(int code, const struct buf *answer, struct ctl_error *e);

struct pipeline *pipeline_new(struct ctl *ctl, pipeline_answer *answer, void *arg);
void pipeline_free(struct pipeline *p); /* Frees the pipeline, which may be NULL. */

/* Returns true if this command can be sent before earlier ones are answered. */
bool pipeline_accepts_command(const struct invocation *inv);

/* Sends the command of input line `line`, after waiting for earlier answers if necessary. Returns
 * 0, or the error code of the answer callback. */
int pipeline_send(struct pipeline *p, const struct invocation *inv, uint64_t line,
                  struct ctl_error *e);

/* Sends a request for the named command like pipeline_send(), and frees what the request owns. */
int pipeline_send_request(struct pipeline *p, const char *command, struct admin_request *req,
                          struct ctl_error *e);

/* Waits for all answers. Returns 0, or the error code of the answer callback. */
int pipeline_drain(struct pipeline *p, struct ctl_error *e);

/* Returns true if the connection to raftd was lost. */
bool pipeline_lost_connection(const struct pipeline *p);

#endif
