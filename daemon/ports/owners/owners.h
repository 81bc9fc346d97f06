/* owners.h - ends a lease as soon as no process of its client is left.
 *
 * An owner is a control group. It has ended if the group is empty, and its witness is gone: the
 * client's process, or for TCP the socket that was used last. A witness that stays shows that the
 * client has moved to another group. Then, and after any failure, the TTL applies.
 *
 * One turn:  owners_take() after calls_begin(), and after the transports have started their calls.
 * Threads:   loop thread only.
 * Limits:    one owner for each sidecar, and OWNERS_SPARE more. Each has two descriptors.
 * Ownership: calls_done() comes before owners_close(). */
#ifndef RAFTD_PORTS_OWNERS_OWNERS_H
#define RAFTD_PORTS_OWNERS_OWNERS_H

#include <sys/types.h>

#include "core/call/call.h"
#include "ports/owners/tcp.h"

enum { OWNERS_SPARE = 1024, OWNERS_LISTED_MAX = 8 };

struct owners;

struct origin {      /* what is known about one connection. All zeros: nothing yet */
    uint64_t number; /* of its owner; 0: it has none */
    uint64_t list;   /* the number of the list that it was compared with */
    pid_t pid;       /* of the client of a Unix socket */
    uint64_t group;  /* the id of the group of a TCP socket */
    struct tcp_end end;
};

/* Revocations are calls of `entrance`. It may be NULL, if only owners_trouble() is needed. */
struct owners *owners_open(struct entrance *entrance);
void owners_close(struct owners *o); /* NULL is allowed */
/* `descriptors`: that the process may have. */
void owners_make_room(struct owners *o, uint32_t sidecars, uint64_t descriptors);
uint64_t owners_descriptors(const struct owners *o); /* at most so many are open now */
/* Sets the groups of [api] lease_cgroup. Each path begins with a slash, and is copied. */
void owners_set_list(struct owners *o, const char *const *paths, uint32_t count);
bool owners_has_list(const struct owners *o);

/* For transports, before calls_start(). A call that neither grants nor renews costs nothing. */
/* The client with this process id has named its group. Its work may go on for `linger_ms` after the
 * group has ended, as a floating address does, and its leases are not revoked before. */
void owners_check_named(struct owners *o, struct call *call, struct origin *origin, pid_t pid,
                        const struct blob *path, uint32_t linger_ms);
/* The client at the other end of the TCP or Unix socket `fd` may be in a group of the list. */
void owners_check_listed(struct owners *o, struct call *call, struct origin *origin, int fd);

int owners_fd(const struct owners *o); /* when it is readable, call owners_wake(). -1: none */
void owners_wake(struct owners *o);
void owners_take(struct owners *o);
mono_ms owners_due(const struct owners *o); /* UINT64_MAX: no time is set */

/* Why the leases of this group of the list cannot end early. NULL: they can. */
const char *owners_trouble(const struct owners *o, const char *path);
uint64_t owners_leases(const struct owners *o, const char *path); /* tied now. NULL: to any group */
uint64_t owners_revoked(const struct owners *o);

#endif
