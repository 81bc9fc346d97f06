/* dial.h - makes one connection to a name that may have several addresses.
 *
 * A network may drop one family of addresses in silence. So if an address has not answered after
 * DIAL_NEXT_MS, the next one is dialled beside it, and the first connection wins (RFC 8305).
 *
 * Threads:   loop thread only.
 * Callbacks: a start ends with one of them, or with dial_stop(). `failed` may be called inside
 *            dial_start(). */
#ifndef RAFTD_NET_DIAL_H
#define RAFTD_NET_DIAL_H

#include <event2/util.h>

#include "net/conn.h"

enum {
    DIAL_ADDRESSES_MAX = 8,
    DIAL_NEXT_MS = 250,
    DIAL_CONNECT_MS = 3000, /* for each address, with the handshake */
    DIAL_WHY_SIZE = SOCKET_TEXT_SIZE + CONN_WHY_SIZE + 32,
};

struct dial_ops {
    /* The callee takes the connection, and sets its `ops`. `silent` is an address that was dialled
     * earlier and has not answered, or "". */
    void (*connected)(void *arg, struct conn *c, const char *silent);
    void (*failed)(void *arg, int code, const char *why); /* one sentence, with the address */
};

struct dial_manner {
    struct tls_context *tls; /* borrowed until the dial ends; NULL: no TLS */
    bool plain_too;          /* an address without TLS is dialled again without it */
    uint32_t user_timeout_ms;
    /* A refusal at the address that won last ends the dial, because the process there has ended. */
    bool follows_loss;
};

struct dial_address {
    struct dial *dial;
    struct sockaddr_storage to;
    socklen_t size;
    struct conn *conn; /* NULL: it is not being dialled */
};

struct dial {
    struct conn_env *env;
    const struct dial_ops *ops;
    void *arg;
    struct dial_manner manner;
    struct event timer; /* for the next address */
    struct dial_address addresses[DIAL_ADDRESSES_MAX];
    uint32_t count, next;
    struct dial_address winner; /* of the last dial. It is dialled first */
    int code;                   /* of the failure that says most; 0: no address has failed */
    char why[DIAL_WHY_SIZE];
};

void dial_init(struct dial *d, struct conn_env *env, const struct dial_ops *ops, void *arg);
/* Copies the addresses for the next starts. False: there is none. */
bool dial_take(struct dial *d, const struct evutil_addrinfo *list);
void dial_start(struct dial *d, const struct dial_manner *manner);
void dial_stop(struct dial *d);

bool dial_is_answered(const struct dial *d);   /* a handshake of TLS is under way */
bool dial_awaits_kernel(const struct dial *d); /* conn_awaits_kernel(), of the first address */

#endif
