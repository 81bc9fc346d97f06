/* hello.h - detects changes of this node's hello, the first message on a connection. node.h
 * declares the functions that build this hello and handle the hellos of other nodes. */
#ifndef RAFTD_CORE_NODE_HELLO_H
#define RAFTD_CORE_NODE_HELLO_H

#include <stdint.h>

struct node;

/* Another value when our hello has changed, or what node_hello_check() says of others. Cheaper
 * than building the hello. */
uint64_t hello_mark(const struct node *n);

#endif
