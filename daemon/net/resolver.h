/* resolver.h - resolves host names with getaddrinfo(), without blocking the loop.
 *
 * A numeric address is answered at once. Each lookup of a name runs on its own thread, so that a
 * slow name does not delay the others. Nothing is cached.
 *
 * Threads:   loop thread only. No function waits for a lookup.
 * Limits:    one lookup runs for each name. A request joins the lookup that is already running.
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
    const char *why;      /* why the list is empty (static text), or NULL */
    bool is_no_such_host; /* the name servers work, and say that the host has no address */
};

typedef void resolver_cb(void *arg, const struct resolver_answer *answer);

struct resolver *resolver_new(struct event_base *base);
/* Cancels all requests. The threads of their lookups end by themselves. */
void resolver_free(struct resolver *r);

/* Resolves `name` and passes the answer to `cb`. Returns the request, which belongs to the resolver
 * and ends with its callback, or NULL if the callback has already run. */
struct resolver_request *resolver_resolve(struct resolver *r, const struct host_port *name,
                                          resolver_cb *cb, void *arg);
/* Cancels a request, so that its callback is not called. The lookup continues, because it cannot be
 * interrupted. */
void resolver_cancel(struct resolver_request *request);

#endif
