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
#include <sys/socket.h>

#include "client/error.h"
#include "core/wire/admin.h"

struct client;

/* Connects to raftd's admin socket. Returns 0; -RD_EDAEMON if no process listens, or the backlog
 * was full until the deadline; -RD_EPERMISSION; or -RD_EUSAGE if the path is too long for a
 * socket. */
int client_open(const char *socket, uint64_t deadline, struct client **out, struct ctl_error *e);
void client_close(struct client **client); /* *client may be NULL, and is NULL afterwards */

/* Sends a request under a new id, which is at least 1 and is stored in req->id. Returns 0, or one
 * of these codes, all of which mean that the request was not executed:
 * - -RD_EDAEMON: the request was not sent completely.
 * - -RD_ETIMEOUT: the same, and the connection cannot be used any more.
 * - -RD_ETOO_LARGE, -RD_EINVALID: admin_request_encode() has rejected the request.
 * - Any other: raftd has refused and closed the connection; `e` has raftd's message. */
int client_send(struct client *c, struct admin_request *req, uint64_t deadline,
                struct ctl_error *e);

/* Sends a request that has a command name and no arguments. `*id` gets the id that its replies will
 * have. Returns the same codes as client_send(). */
int client_send_without_args(struct client *c, const char *command, uint64_t timeout_ms,
                             uint64_t deadline, uint64_t *id, struct ctl_error *e);

/* Receives the next reply, whose id says which request it answers. Returns 0; -RD_ETIMEOUT if none
 * came before the deadline, after which the caller may try again; or -RD_EDAEMON if raftd closed
 * the connection or sent something other than a reply. */
int client_receive(struct client *c, uint64_t deadline, struct admin_reply *out,
                   struct ctl_error *e);

/* Returns true if this reply refuses the whole connection instead of answering a request. raftd
 * closes the connection after such a reply. */
bool client_is_connection_refusal(const struct admin_reply *reply);

/* Returns the parsed JSON of a reply, which the caller owns, or NULL if the reply has none. */
json_t *client_parse_reply(const struct admin_reply *reply);

/* Makes client_receive() return -EPIPE as soon as the reader of the output pipe `fd` closes it.
 * Otherwise a command that rarely prints would notice that only at its next line. */
void client_watch_output_pipe(struct client *c, int fd);

/* Returns the connection's descriptor for poll(), or -1 if `c` is NULL. Replies may also be
 * buffered, so call client_receive() until it returns -RD_ETIMEOUT before you poll. */
int client_fd(const struct client *c);

/* Returns the credentials of the process that listens on the socket, or all zeros if `c` is NULL.
 * The process id is 0 for a process in another namespace. */
struct ucred client_peer(const struct client *c);

/* Connects to the admin socket without creating a `struct client`. `*fd` gets a non-blocking,
 * close-on-exec descriptor. Returns the same codes as client_open(). */
int client_connect_socket(const char *socket, uint64_t deadline, int *fd, struct ctl_error *e);

#endif
