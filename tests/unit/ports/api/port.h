/* port.h - the [api] port on the engine of a desk, with a real socket and virtual time. */
#ifndef RAFTD_TESTS_API_PORT_H
#define RAFTD_TESTS_API_PORT_H

#include "../../core/call/desk.h"
#include "ports/api/api.h"

extern struct api *port;

void port_open(void **state, uint32_t voters, raft_id id); /* desk_run() runs its turns */
int port_teardown(void **state);
int port_connect(void); /* a socket that does not block */
struct api_stats port_stats(void);

#endif
