/* admin.h - the Unix socket of raftctl: requests in, a table of commands, replies out.
 *
 * Every local user may ask which node leads. Data and changes need root, the daemon's own user,
 * or a member of the group in [admin]. The kernel tells the user and groups of the client
 * (SO_PEERCRED, SO_PEERGROUPS). A command without a permission in the table is refused.
 *
 * Threads:     loop thread only.
 * Connections: the first `sidecars_max` are residents, and may stay as sidecars. 256 further ones are
 *              guests, for commands: a request that shows a sidecar ends such a connection. A guest
 *              that renews a lease becomes a resident, up to twice the limit. A turn accepts 64.
 * Requests:    256 open ones per connection (ADMIN_CALLS_MAX) and 4,000 in all. Above that,
 *              raftd stops reading from the connection until some are answered. A client that sends
 *              little at a time may always have one. 4 watches per connection. A turn takes 256
 *              requests, an equal share from each connection; what one does not use is for the
 *              others. Frames: core/wire/frame.h.
 * Order:       the writes of a connection go to the node in the order in which they were sent.
 * Memory:      of each client's input, raftd keeps less than one frame and 64 KiB. A client that
 *              leaves 8 MiB of replies unread is disconnected.
 * End:         if a client closes its sending side, its open requests are still answered. Then the
 *              connection is closed, which also ends its watches. A client that broke the protocol
 *              has 3 s to read the reason.
 * Ownership:   a call lives until its last reply, or until cancel(). */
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

enum admin_kind {
    ADMIN_ONCE = 1,
    ADMIN_RENEWAL, /* the same, and its client would lose a lease if it could not stay */
    /* The rest shows that the client is a sidecar. */
    ADMIN_CONTESTANT, /* is answered once */
    ADMIN_WATCH,  /* sends replies until the client disconnects. With `force`, also to a guest */
    ADMIN_STREAM, /* sends replies in the same way, but the command limits their number itself */
    ADMIN_HOLDER, /* a client with a claim may also send it while raftd is stopping */
};

/* One row for each command. */
struct admin_command {
    const char *name; /* NULL: the end of the table */
    enum admin_permission permission;
    enum admin_kind kind;
    /* NULL: the request is correct; else what is wrong. The function itself may be NULL. */
    const char *(*check)(const struct admin_request *request);
    /* Answers the call once with admin_answer(), now or later. Before that it may send more
     * replies with admin_answer_more(). May take blobs out of the request. Its timeout_ms is
     * never 0. */
    void (*run)(void *server, struct admin_call *call, struct admin_request *request);
    /* What `run` gets from admin_call_detail(). Without `run`, a struct method: the engine answers. */
    const void *detail;
};
extern const struct admin_command admin_native_commands[]; /* keys, leases and locks */

struct admin_ops {
    void *server;
    struct entrance *entrance; /* of admin_add_entrance(), for the commands with a method */
    struct owners *owners;     /* for those of them that name a control group */
    const struct admin_command *const *tables; /* NULL after the last */
    /* Does this client (admin_call_client()) have a claim that it has not released yet? */
    bool (*holds)(void *server, uint64_t client);
    /* The connection of a client with an application has ended. */
    void (*gone)(void *server, uint64_t client, struct application *app);
    /* The client is gone. The call is freed and must not be answered. Only admin_reap() calls
     * this. */
    void (*cancel)(void *server, struct admin_call *call);
};

struct admin_config {
    const char *socket_path;
    uint32_t mode;
    uint32_t sidecars_max;
    uint64_t descriptors; /* that the process may have. If they are few, so are the sidecars */
};

uint32_t admin_watches_max(const struct admin_config *config);
struct entrance *admin_add_entrance(struct calls *calls, uint32_t watches_max);

/* 0, or -RD_ECONFIG after one log line: the path is too long, the directory is missing, or
 * another raftd answers there. An old socket file is replaced. */
int admin_open(struct event_base *base, const struct admin_config *config,
               const struct admin_ops *ops, struct admin **out);
/* From now on the members of this group may make changes, also on connections that are open. */
void admin_set_group(struct admin *a, gid_t group);
const struct unix_socket_file *admin_socket_file(const struct admin *a);
void admin_close(struct admin *a); /* removes the socket file */

enum admin_limit {
    ADMIN_LIMIT_SIDECARS,
    ADMIN_LIMIT_USER, /* the sidecars of one user without permission for changes */
    ADMIN_LIMIT_COMMANDS,
    ADMIN_LIMIT_WATCHES,
    ADMIN_LIMITS
};
const struct client_limit *admin_limits(const struct admin *a); /* by enum admin_limit */
uint32_t admin_connections(const struct admin *a);

/* The process is about to stop, and has removed the socket file. Clients can send nothing more, so
 * they know which requests were taken: those that could be sent. These are answered, then the
 * connection is closed. Watches go on until admin_close(). A client with a claim can still send
 * `release`, and nothing else. */
void admin_drain(struct admin *a);
/* All requests are answered, and the kernel has the answers. */
bool admin_is_drained(const struct admin *a);
/* Disconnects the clients that wait only for an ADMIN_STREAM, and whose socket is full. */
void admin_drop_slow_streams(struct admin *a);

/* The last reply to a call. Frees the call. */
void admin_answer(struct admin_call *call, int code, uint32_t leader, const char *message,
                  const void *json, size_t json_size);
/* A reply that more will follow. False: the client is gone or too slow, and is being
 * disconnected; cancel() follows. */
bool admin_answer_more(struct admin_call *call, const void *json, size_t json_size);

/* Bytes of replies that the client has not read yet. While there are many, send no more. */
size_t admin_call_unsent(const struct admin_call *call);

/* The number of the call's connection. It is never used again. */
uint64_t admin_call_client(const struct admin_call *call);

bool admin_call_may(const struct admin_call *call, enum admin_permission permission);
const struct credentials *admin_call_credentials(const struct admin_call *call); /* of its client */

/* The application that the client is, for the server to fill in. All zeros at first. */
struct application *admin_call_application(struct admin_call *call);
void admin_visit_applications(struct admin *a,
                              void (*visit)(void *server, struct application *app));
pid_t admin_application_pid(const struct application *app); /* of one that is visited */

/* The server's own number for a call, to find it again in cancel(). */
void admin_call_set(struct admin_call *call, uint64_t token);
uint64_t admin_call_get(const struct admin_call *call);
const void *admin_call_detail(const struct admin_call *call); /* of its command */

/* Once per turn, after calls_begin(): takes requests that were read, and runs their commands. */
void admin_take(struct admin *a);
/* Requests wait, so the next turn has to start at once. */
bool admin_has_work(const struct admin *a);
/* Once per turn: sends the replies, with one write per connection. Reads and accepts again where
 * a limit is no longer reached. */
void admin_flush(struct admin *a);
/* Once per turn: frees closed connections and cancels their open calls. */
void admin_reap(struct admin *a);

#endif
