/* admin.h - the Unix socket of raftctl: reads requests, runs their commands, and sends replies.
 *
 * Every local user may ask which node leads. Access to data and changes need root, the daemon's own
 * user, or a member of the group in [admin]. The kernel reports the user and groups of the client
 * (SO_PEERCRED, SO_PEERGROUPS). A command without a permission in the table is refused.
 *
 * Threads: loop thread only.
 *
 * Connections: the first `sidecars_max` are residents, which may stay as long-lived clients
 * (sidecars). 256 further ones are overflow connections for short commands, and are closed if they
 * send a sidecar's request. An overflow connection that renews a lease becomes a resident, up to
 * twice the limit. A turn accepts 64 connections.
 *
 * Requests: 256 may be open per connection (ADMIN_CALLS_MAX) and 4,000 in all. Above that, raftd
 * stops reading from the connection until some are answered. A client that sends little at a time
 * may always have one open request. A connection may have 4 watches. A turn takes 256 requests, an
 * equal share from each connection, and unused shares go to the others. core/wire/frame.h describes
 * the frames.
 *
 * Order: the writes of a connection go to the node in the order in which they were sent.
 *
 * Memory: of each client's input, raftd keeps less than one frame and 64 KiB. A client that leaves
 * 8 MiB of replies unread is disconnected.
 *
 * End: if a client closes its sending side, its open requests are still answered. Then the
 * connection is closed, which also ends its watches. A client that broke the protocol has 3 s to
 * read the reason.
 *
 * Ownership: a call lives until its last reply, or until cancel_call(). */
#ifndef RAFTD_PORTS_ADMIN_ADMIN_H
#define RAFTD_PORTS_ADMIN_ADMIN_H

#include <event2/event.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/client_limit.h"
#include "core/call/call.h"
#include "core/wire/admin.h"
#include "net/unix_socket.h"
#include "ports/admin/credentials.h"
#include "ports/owners/owners.h"

struct admin;
struct admin_call; /* one open request */

enum { ADMIN_CALLS_MAX = 256 };

enum admin_command_kind {
    ADMIN_ONCE = 1,
    ADMIN_RENEWAL, /* is answered once, and its client would lose a lease if it were disconnected */
    /* The remaining kinds identify the client as a sidecar. */
    ADMIN_LOCK_CANDIDATE, /* a request of a lock candidate; is answered once */
    /* Sends replies until the client disconnects. With `force`, an overflow connection may use
     * it. */
    ADMIN_WATCH,
    ADMIN_STREAM, /* like ADMIN_WATCH, but the command itself limits the number of streams */
    ADMIN_HOLDER, /* a client with a claim may also send it while raftd is stopping */
};

/* One row for each command. */
struct admin_command {
    const char *name; /* NULL: the end of the table */
    enum admin_permission permission;
    enum admin_command_kind kind;
    /* Returns NULL if the request is valid, and otherwise an error message. May be NULL. */
    const char *(*validate)(const struct admin_request *request);
    /* Answers the call once with admin_answer(), now or later. Before that it may send more
     * replies with admin_answer_more(). May take blobs out of the request. Its timeout_ms is
     * never 0. */
    void (*run)(void *server, struct admin_call *call, struct admin_request *request);
    /* The value of admin_call_handler_data(). If `run` is NULL, this is the struct method with
     * which the call engine answers the request. */
    const void *handler_data;
};
/* the commands for keys, leases and locks */
extern const struct admin_command admin_native_commands[];

struct admin_ops {
    void *server;
    /* from admin_add_frontend(), for the commands that the call engine runs */
    struct frontend *frontend;
    struct owners *owners;                             /* for requests that name a control group */
    const struct admin_command *const *command_tables; /* NULL-terminated */
    /* Returns true if this client (admin_call_client_id()) has a claim that it has not released
     * yet. */
    bool (*client_has_claim)(void *server, uint64_t client);
    /* Called when the connection of a client that runs an application has ended. */
    void (*on_application_gone)(void *server, uint64_t client, struct application *app);
    /* Called by admin_free_closed_conns() for each open call of a disconnected client. The call is
     * then freed, and must not be answered. */
    void (*cancel_call)(void *server, struct admin_call *call);
};

struct admin_config {
    const char *socket_path;
    uint32_t socket_mode;
    uint32_t sidecars_max;
    uint64_t
        open_files_limit; /* the process's limit of open files; a low one reduces sidecars_max */
};

uint32_t admin_watches_max(const struct admin_config *config);
struct frontend *admin_add_frontend(struct call_engine *calls, uint32_t watches_max);

/* Starts listening on the admin socket, and replaces a stale socket file. Returns 0, or -RD_ECONFIG
 * after logging the reason: the path is too long, the directory is missing, or another raftd
 * answers there. */
int admin_open(struct event_base *base, const struct admin_config *config,
               const struct admin_ops *ops, struct admin **out);
/* Makes the members of `group` privileged, also on connections that are already open. */
void admin_set_group(struct admin *a, gid_t group);
const struct unix_socket_file *admin_socket_file(const struct admin *a);
/* Closes all connections, removes the socket file, and frees `a`. */
void admin_close(struct admin *a);

enum admin_limit {
    ADMIN_LIMIT_SIDECARS,
    ADMIN_LIMIT_USER, /* the sidecars of one unprivileged user */
    ADMIN_LIMIT_COMMANDS,
    ADMIN_LIMIT_WATCHES,
    ADMIN_LIMITS
};
/* Returns the array of the socket's limits, indexed by enum admin_limit. */
const struct client_limit *admin_limits(const struct admin *a);
uint32_t admin_connection_count(const struct admin *a);

/* Stops taking new requests before a shutdown, after the socket file was removed. Clients can send
 * nothing more, so they know that exactly the requests that they could send were accepted. Each
 * connection is closed when these are answered. Watches continue until admin_close(). A client with
 * a claim can still send `release`, and nothing else. */
void admin_drain(struct admin *a);
/* Returns true if, after admin_drain(), all requests are answered and all replies are sent. */
bool admin_is_drained(const struct admin *a);
/* Disconnects the clients that wait only for an ADMIN_STREAM, and whose socket is full. */
void admin_drop_slow_streams(struct admin *a);

/* Queues the final reply to a call, and frees the call. */
void admin_answer(struct admin_call *call, int code, uint32_t leader, const char *message,
                  const void *json, size_t json_size);
/* Queues a reply that more replies will follow. Returns false if the client is gone or too slow and
 * is being disconnected, in which case cancel_call() follows. */
bool admin_answer_more(struct admin_call *call, const void *json, size_t json_size);

/* Returns how many bytes of replies are still buffered for the call's connection. The caller should
 * send no more while there are many. */
size_t admin_call_unsent_bytes(const struct admin_call *call);

/* Returns the number that identifies the call's connection. Numbers are never reused. */
uint64_t admin_call_client_id(const struct admin_call *call);

bool admin_call_has_permission(const struct admin_call *call, enum admin_permission permission);
/* Returns the credentials of the client that made the call. */
const struct credentials *admin_call_credentials(const struct admin_call *call);

/* Returns the record of the application that the call's client runs. It is all zeros until the
 * server fills it in. */
struct application *admin_call_application(struct admin_call *call);
void admin_visit_applications(struct admin *a,
                              void (*visit)(void *server, struct application *app));
/* Returns the pid of the client of `app`, which must come from admin_visit_applications(). */
pid_t admin_application_pid(const struct application *app);

/* Stores the server's token in the call, so that cancel_call() can find the server's request. */
void admin_call_set_token(struct admin_call *call, uint64_t token);
uint64_t admin_call_token(const struct admin_call *call);
/* Returns the `handler_data` of the call's command. */
const void *admin_call_handler_data(const struct admin_call *call);

/* Takes buffered requests from the connections and runs their commands. Call it once per turn,
 * after calls_begin_turn(). */
void admin_take_requests(struct admin *a);
/* Returns true if requests are still buffered, so that the next turn has to start at once. */
bool admin_has_work(const struct admin *a);
/* Sends the queued replies, with one write per connection, and resumes reading where a limit is no
 * longer reached. Call it once per turn. */
void admin_flush(struct admin *a);
/* Frees closed connections and cancels their open calls. Call it once per turn. */
void admin_free_closed_conns(struct admin *a);

#endif
