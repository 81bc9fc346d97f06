/* pipeline.h - several writes are open at the same time, so that raftd commits them together.
 *
 * Answers are given in the order of the lines. Two writes of one key are never open together,
 * because after a change of leader the first could be applied last. Threads: one. */
#ifndef RAFTD_RAFTCTL_CLIENT_PIPELINE_H
#define RAFTD_RAFTCTL_CLIENT_PIPELINE_H

#include <stdbool.h>
#include <stdint.h>

#include "raftctl/client/command.h"

struct pipeline;

/* Takes an answer: its JSON text, or that of an error if `code` is not 0. 0, or a negative code and
 * an error: stop. */
typedef int pipeline_answer(void *arg, int code, struct buf *answer, struct ctl_error *e);

struct pipeline *pipeline_new(struct ctl *ctl, pipeline_answer *answer, void *arg);
void pipeline_free(struct pipeline *p); /* NULL is fine */

/* Can this command be sent before earlier ones are answered? */
bool pipeline_takes(const struct invocation *inv);

/* Send it as line number `line`. Waits for earlier answers if necessary. 0, or the code that
 * pipeline_answer() returned. */
int pipeline_send(struct pipeline *p, const struct invocation *inv, uint64_t line,
                  struct ctl_error *e);

/* Put one key, or delete it if `value` is NULL. Both blobs belong to the pipeline afterwards.
 * Returns as pipeline_send(). */
int pipeline_write(struct pipeline *p, struct blob *key, struct blob *value, uint64_t line,
                   struct ctl_error *e);

/* Wait for all answers. Returns as pipeline_send(). */
int pipeline_drain(struct pipeline *p, struct ctl_error *e);

bool pipeline_lost(const struct pipeline *p); /* the connection to raftd was lost */

#endif
