/* call.h - run a command: send its request, wait for the answer, print it. Threads: one. */
#ifndef RAFTD_CLIENT_CALL_H
#define RAFTD_CLIENT_CALL_H

#include "client/command.h"
#include "client/progress_line.h"

/* Run a command to its end and print its result. Exit status, or a negative code to report. */
int command_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e);

/* Send the request of a command and wait for the answer. ctl->client is connected if it is not. The
 * JSON text of the answer is written to the empty `out`. Exit status, or a negative code: then
 * `out` may hold anything. */
int command_call(struct ctl *ctl, const struct invocation *inv, struct buf *out,
                 struct ctl_error *e);

/* What command_call() does for a command without `call`: one request, made by `fill`. */
call_fn command_ask_plain;

/* Send a request and wait for its last reply. Its id and command are set here. The JSON text of the
 * reply is appended to `out`. 0, or a negative code. The answers to `status` and `overview` also
 * have to pass command_check_release(). */
int command_ask(struct ctl *ctl, const struct command *command, struct admin_request *req,
                struct buf *out, struct ctl_error *e);

/* The same. Returns the reply as JSON, owned by the caller. NULL: see the error. */
json_t *command_ask_json(struct ctl *ctl, const struct command *command, struct admin_request *req,
                         struct ctl_error *e);

/* The same for the command with this name. A timeout of 0 stands for that of `ctl`. */
json_t *command_query(struct ctl *ctl, const char *name, struct admin_request req,
                      struct ctl_error *e);

/* ---- For commands that send and receive by themselves ---- */

/* A line of a batch may have a timeout of its own. */
/* Prints a warning of raftd, unless it was the last one, too. */
void command_warn(struct ctl *ctl, const struct command *command, const char *warning);
/* The time beyond its timeout that a change gives the programs of the leader to stop. */
uint32_t command_grace(const struct invocation *inv);
uint32_t command_timeout(const struct ctl *ctl, const struct invocation *inv);
/* Give the request the name of the command, unless it has a name. */
void command_name_request(const struct command *command, struct admin_request *req);

/* Take the last reply to a request. 0 and its JSON text in `out` (may be NULL), or the error. */
int command_reply(struct ctl *ctl, const struct command *command, const struct admin_reply *reply,
                  struct buf *out, struct ctl_error *e);

/* Turn a reply with an error code into an error. Returns the code. */
int command_refused(const struct command *command, const struct admin_reply *reply,
                    struct ctl_error *e);

/* A whole request was sent, and no answer came, because of `code` and `e`. Changes `e` if the
 * outcome is unknown, and closes the client if raftd is gone. Returns the code of `e`. */
int command_unanswered(struct ctl *ctl, const struct command *command, int code,
                       struct ctl_error *e);

/* Fails if this status comes from a raftd that is older than RELEASE_PREVIOUS, or that is connected
 * to such a member. Their answers lack fields on which raftctl's decisions depend. */
int command_check_release(const json_t *status, struct ctl_error *e);

/* raftd sent an answer that is not JSON. Returns the code of the error. */
int command_unreadable(const struct ctl *ctl, struct ctl_error *e);

/* How to show progress while a command waits. */
enum progress_style command_style(const struct ctl *ctl, const struct command *command);

/* Prints a note if raftd has raised the TTL that the user asked for. */
void lease_note_ttl(const struct ctl *ctl, const struct invocation *inv, const json_t *answer);

#endif
