/* resolver.h - resolves names to addresses without blocking the loop.
 *
 * Numeric addresses are answered at once; names come from /etc/hosts, then from the name servers
 * of resolv.conf (libevent's evdns). The names of the search list are asked in their order, each of
 * all servers at once, and the address wins that glibc would find. Where glibc would give up, the
 * search goes on. A silent server or domain is passed over after 0.5 s. After an address of one
 * family, the other family gets 50 ms (RFC 8305). Both files are read again when they have changed.
 *
 * Threads:   loop thread only.
 * Ownership: the answer given to the callback is borrowed for the call. */
#ifndef RAFTD_NET_RESOLVER_H
#define RAFTD_NET_RESOLVER_H

#include <event2/event.h>

#include "base/units.h"
#include "net/addresses.h"

struct resolver;
struct resolver_request;

struct resolver_answer {
    struct address_list list;
    const char *why; /* the list is empty; static text. NULL if it is not */
    bool is_denied;  /* the name servers work, and say that the host has no address */
};

typedef void resolver_cb(void *arg, const struct resolver_answer *answer);

/* The paths have to stay valid as long as the resolver. */
struct resolver *resolver_new(struct event_base *base, const char *resolv_conf, const char *hosts);
/* Cancels all requests. libevent completes them in the next pass of the loop, and frees the rest
 * then. */
void resolver_free(struct resolver *r);

/* The callback may run before this returns; then this returns NULL. The request belongs to the
 * resolver and ends with its callback. */
struct resolver_request *resolver_ask(struct resolver *r, const struct host_port *name,
                                      resolver_cb *cb, void *arg);
/* The callback will not be called. */
void resolver_cancel(struct resolver_request *request);

#endif
