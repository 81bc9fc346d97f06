/* pipeline.h - several writes are open at the same time, so that raftd commits them together.
 *
 * Answers are given in the order of the lines. Two writes of one key are never open together,
 * because after a change of leader the first could be applied last. Threads: one. */
#ifndef RAFTD_RAFTCTL_KEYS_PIPELINE_H
#define RAFTD_RAFTCTL_KEYS_PIPELINE_H

#include <stdint.h>

#include "client/command.h"

struct pipeline;

/* Takes an answer: its JSON text, or that of an error if `code` is not 0. 0, or a negative code and
 * an error: stop. */
typedef int pipeline_answer(void *arg, int code, struct buf *answer, struct ctl_error *e);

/* Fills `e` from an answer whose code is not 0, and returns that code. */
int pipeline_error(int code, const struct buf *answer, struct ctl_error *e);

struct pipeline *pipeline_new(struct ctl *ctl, pipeline_answer *answer, void *arg);
void pipeline_free(struct pipeline *p); /* NULL is fine */

/* Can this command be sent before earlier ones are answered? */
bool pipeline_takes(const struct invocation *inv);

/* Send it as line number `line`. Waits for earlier answers if necessary. 0, or the code that
 * pipeline_answer() returned. */
int pipeline_send(struct pipeline *p, const struct invocation *inv, uint64_t line,
                  struct ctl_error *e);

/* The same for a request of the command with this name. Frees what the request owns. */
int pipeline_ask(struct pipeline *p, const char *command, struct admin_request *req,
                 struct ctl_error *e);

/* Wait for all answers. Returns as pipeline_send(). */
int pipeline_drain(struct pipeline *p, struct ctl_error *e);

bool pipeline_lost(const struct pipeline *p); /* the connection to raftd was lost */

#endif
