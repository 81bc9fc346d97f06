/* hello.h - detects changes of this node's hello, the first message on a connection. node.h
 * declares the functions that build this hello and handle the hellos of other nodes. */
#ifndef RAFTD_CORE_NODE_HELLO_H
#define RAFTD_CORE_NODE_HELLO_H

#include <stdint.h>

struct node;

/* Returns a hash that changes when our hello changes, or when node_hello_check() may give another
 * result. It is cheaper than building the hello. */
uint64_t hello_fingerprint(const struct node *n);

#endif
