/* owners.h - ends a lease as soon as no process of its client is left.
 *
 * An owner is a control group. It has ended if the group is empty, and its witness is gone: the
 * client's process, or for TCP the socket that was used last. A witness that stays shows that the
 * client has moved to another group. Then, and after any failure, the TTL applies.
 *
 * One turn: owners_turn() after calls_begin_turn(), and after the transports have started their
 * calls. Threads: loop thread only.
 * Limits: one owner for each sidecar, and OWNERS_SPARE more. Each has two descriptors.
 * Ownership: calls_done() comes before owners_close(). */
#ifndef RAFTD_PORTS_OWNERS_OWNERS_H
#define RAFTD_PORTS_OWNERS_OWNERS_H

#include <sys/types.h>

#include "core/call/call.h"
#include "ports/owners/tcp.h"

enum { OWNERS_SPARE = 1024, OWNERS_LISTED_MAX = 8 };

struct owners;

struct client_origin { /* what is known about the client of one connection; all zeros at first */
    uint64_t owner_number;        /* of its owner; 0 if it has none */
    uint64_t cgroup_list_version; /* the version of [api] lease_cgroup that it was compared with */
    pid_t pid;                    /* of the client of a Unix socket */
    uint64_t cgroup_id;           /* the id of the group of a TCP socket */
    struct tcp_socket_id tcp_socket;
};

/* Creates the watcher of control groups. It revokes leases through calls of `frontend`, which may
 * be NULL if only owners_cgroup_problem() is needed. */
struct owners *owners_open(struct frontend *frontend);
/* Stops watching all groups, and frees `o`, which may be NULL. */
void owners_close(struct owners *o);
/* Sets how many groups may be watched, from the limit of sidecars and the process's limit of open
 * files. */
void owners_set_limits(struct owners *o, uint32_t sidecars, uint64_t descriptors);
/* Returns an upper bound for the descriptors that the watched groups use now. */
uint64_t owners_descriptors_used(const struct owners *o);
/* Sets the groups of [api] lease_cgroup. Each path begins with a slash, and is copied. */
void owners_set_listed_cgroups(struct owners *o, const char *const *paths, uint32_t count);
bool owners_has_listed_cgroups(const struct owners *o);

/* Transports call the next two functions before calls_start_call(). A call that neither grants nor
 * renews a lease costs nothing. */
/* Makes the control group `path`, which the client has named, the owner of the call's lease, if
 * process `pid` really is in it. The client's work may continue for `linger_ms` after the group has
 * ended, as a virtual IP does, and its leases are not revoked before that. */
void owners_bind_to_named_cgroup(struct owners *o, struct call *call, struct client_origin *origin,
                                 pid_t pid, const struct blob *path, uint32_t linger_ms);
/* Makes a group of [api] lease_cgroup the owner of the call's lease, if the client at the other end
 * of the TCP or Unix socket `fd` is in that group. */
void owners_bind_to_listed_cgroup(struct owners *o, struct call *call, struct client_origin *origin,
                                  int fd);

/* Returns the descriptor whose readability has to cause owners_set_events_pending(), or -1. */
int owners_fd(const struct owners *o);
void owners_set_events_pending(struct owners *o);
void owners_turn(struct owners *o);
/* Returns when the watched groups next need a turn, or UINT64_MAX. */
mono_ms owners_due(const struct owners *o);

/* Returns why the leases of this group of [api] lease_cgroup cannot end early, or NULL if they
 * can. */
const char *owners_cgroup_problem(const struct owners *o, const char *path);
/* Returns how many leases are bound to the listed group `path`, or to any group if `path` is
 * NULL. */
uint64_t owners_count_leases(const struct owners *o, const char *path);
uint64_t owners_revoked_count(const struct owners *o);

#endif
