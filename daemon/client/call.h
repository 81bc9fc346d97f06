/* call.h - runs a command: sends its request, waits for the answer, and prints it. Threads: one. */
#ifndef RAFTD_CLIENT_CALL_H
#define RAFTD_CLIENT_CALL_H

#include "client/command.h"
#include "client/progress_line.h"

/* Runs a command to its end and prints its result. Returns the exit status, or a negative code that
 * the caller reports. */
int command_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e);

/* Sends the request of a command, connecting ctl->client first if needed, and writes the answer's
 * JSON text to the empty `out`. Returns the exit status, or a negative code, after which `out` may
 * hold anything. */
int command_fetch_answer(struct ctl *ctl, const struct invocation *inv, struct buf *out,
                         struct ctl_error *e);

/* Sends the single request that the command's `fill_request` builds. command_fetch_answer() uses
 * this for a command that has no `fetch_answer`. */
call_fn command_request_plain;

/* Sends a request, waits for its final reply, and appends the reply's JSON text to `out`. Sets the
 * request's id, and its command if that is empty. Returns 0 or a negative code. The answers to
 * `status` and `overview` also have to pass command_check_raftd_version(). */
int command_request(struct ctl *ctl, const struct command *command, struct admin_request *req,
                    struct buf *out, struct ctl_error *e);

/* Sends a request like command_request(), and returns the parsed reply, which the caller owns.
 * Returns NULL with `e` filled in on failure. */
json_t *command_request_json(struct ctl *ctl, const struct command *command,
                             struct admin_request *req, struct ctl_error *e);

/* Sends a request for the command called `name`, and returns the reply like
 * command_request_json(). A request with a timeout of 0 gets the timeout of `ctl`. */
json_t *command_request_by_name(struct ctl *ctl, const char *name, struct admin_request req,
                                struct ctl_error *e);

/* ---- For commands that send and receive by themselves ---- */

/* Prints a warning from raftd, unless it is the same as the previous warning. */
void command_warn_if_new(struct ctl *ctl, const struct command *command, const char *warning);
/* Returns the time in ms, beyond its timeout, that a change allows for the leader's programs to
 * stop. It is 0 if --timeout is given. */
uint32_t command_stop_grace_ms(const struct invocation *inv);
/* Returns the command's timeout in ms. A line of a batch may override the timeout of `ctl`. */
uint32_t command_timeout(const struct ctl *ctl, const struct invocation *inv);
/* Sets `req->command` to the name of the command, unless it is already set. */
void command_set_request_name(const struct command *command, struct admin_request *req);

/* Handles the final reply to a request. Returns 0 and appends its JSON text to `out`, which may be
 * NULL, or returns a negative code with `e` filled in. */
int command_handle_reply(struct ctl *ctl, const struct command *command,
                         const struct admin_reply *reply, struct buf *out, struct ctl_error *e);

/* Fills `e` from a reply that has an error code, and returns that code. */
int command_fail_refused(const struct command *command, const struct admin_reply *reply,
                         struct ctl_error *e);

/* Handles a request that was sent completely but got no answer; `code` and `e` say why. If the
 * command changes something, `e` becomes -RD_EUNKNOWN_OUTCOME. Closes the client if raftd is gone.
 * Returns the code of `e`. */
int command_fail_unanswered(struct ctl *ctl, const struct command *command, int code,
                            struct ctl_error *e);

/* Fails if this status comes from a raftd that is older than RELEASE_PREVIOUS, or that is connected
 * to such a member. Their answers lack fields on which raftctl's decisions depend. */
int command_check_raftd_version(const json_t *status, struct ctl_error *e);

/* Fills `e` with the error that raftd's answer is not JSON, and returns its code. */
int command_fail_invalid_json(const struct ctl *ctl, struct ctl_error *e);

/* Returns the style in which progress is shown while the command waits. */
enum progress_style command_progress_style(const struct ctl *ctl, const struct command *command);

/* Prints a note if raftd has raised the TTL that the user asked for. */
void lease_advise_of_raised_ttl(const struct ctl *ctl, const struct invocation *inv,
                                const json_t *answer);

#endif
