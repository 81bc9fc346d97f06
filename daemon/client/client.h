/* client.h - one connection to raftd. Calls block until a deadline. Several requests may be open at
 * a time.
 *
 * Deadlines are on mono_now_ms()'s clock. An error has a message that names the socket and says
 * what to check. After -RD_EDAEMON the client can only be closed. Threads: one. Ownership: the
 * caller frees replies (admin_reply_done). */
#ifndef RAFTD_CLIENT_CLIENT_H
#define RAFTD_CLIENT_CLIENT_H

#include <jansson.h>
#include <stdint.h>

#include "client/error.h"
#include "core/wire/admin.h"

struct client;

/* Connect. 0; -RD_EDAEMON: no process listens, or the backlog was full until the deadline;
 * -RD_EPERMISSION; -RD_EUSAGE: the path is too long for a socket. */
int client_open(const char *socket, uint64_t deadline, struct client **out, struct ctl_error *e);
void client_close(struct client **client); /* *client may be NULL, and is NULL afterwards */

/* Send a request under a new id, which is 1 or more and is left in req->id. 0, or: -RD_EDAEMON:
 * part of the request was not sent, so it was not executed; -RD_ETIMEOUT: the same, and the
 * connection cannot be used any more; -RD_ETOO_LARGE, -RD_EINVALID: not sent (see
 * admin_request_encode()); else the code with which raftd refused the connection, with raftd's
 * message: not executed, and the connection is closed. */
int client_send(struct client *c, struct admin_request *req, uint64_t deadline,
                struct ctl_error *e);

/* Send a request that has a name and no arguments. *id: of its replies. Errors as client_send(). */
int client_send_name(struct client *c, const char *command, uint64_t timeout_ms, uint64_t deadline,
                     uint64_t *id, struct ctl_error *e);

/* Receive the next reply, to any request (see its id). 0; -RD_ETIMEOUT: none came until the
 * deadline, and the caller may try again; -RD_EDAEMON: raftd closed the connection, or sent
 * something else than a reply. */
int client_receive(struct client *c, uint64_t deadline, struct admin_reply *out,
                   struct ctl_error *e);

/* Is this reply about the connection instead of a request? raftd closes the connection after it. */
bool client_is_refusal(const struct admin_reply *reply);

/* The JSON object of a reply, owned by the caller. NULL: it has none. */
json_t *client_json(const struct admin_reply *reply);

/* From now on client_receive() also ends, with -EPIPE, when the reader of the pipe `fd` has closed
 * it. Without this a stream that rarely sends something would notice only at its next line. */
void client_mind_reader(struct client *c, int fd);

/* A descriptor for poll(): when it is readable, client_receive() may have a reply. Replies may also
 * be buffered: call client_receive() until -RD_ETIMEOUT before poll(). -1: `c` is NULL. */
int client_fd(const struct client *c);

/* Connect without a client: a non-blocking, close-on-exec descriptor. Errors as client_open(). */
int client_connect(const char *socket, uint64_t deadline, int *fd, struct ctl_error *e);

#endif
