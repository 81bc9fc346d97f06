/* dial.h - makes one connection to a name that may have several addresses.
 *
 * A network may drop one family of addresses in silence. So if an address has not answered after
 * DIAL_NEXT_MS, the next one is dialled beside it (RFC 8305). The owner gets the first connection,
 * and finds out which node is there. It then calls dial_record_good_address() or
 * dial_reject_and_try_next(). So the owner has only one connection at a time: a peer would replace
 * the first of two by the second.
 *
 * Threads:   loop thread only.
 * Callbacks: dial_start() and dial_reject_and_try_next() end with one of them, or with dial_stop().
 *            `failed` may be called inside both. */
#ifndef RAFTD_NET_DIAL_H
#define RAFTD_NET_DIAL_H

#include "net/addresses.h"
#include "net/conn.h"

enum {
    DIAL_ADDRESSES_MAX = 8,
    DIAL_NEXT_MS = 250,
    DIAL_CONNECT_MS = 3000, /* for each address, with the handshake */
    DIAL_WHY_SIZE = 640,
};

struct dial_ops {
    /* The callee takes the connection, and sets its `ops`. It has a deadline for the answer. */
    void (*connected)(void *arg, struct conn *c);
    void (*failed)(void *arg, int code, const char *why); /* a sentence for each address */
};

struct dial_options {
    struct tls_context *tls; /* borrowed until the dial ends; NULL: no TLS */
    bool allows_plain;       /* an address without TLS is dialled again without it */
    uint32_t user_timeout_ms;
    uint32_t answer_timeout_ms; /* for the peer's first message */
    /* Redials a lost link: if the last winner refuses, the dial ends, because the process there has
     * ended. */
    bool is_redial_after_loss;
};

struct dial_address {
    struct dial *dial;
    union ip_address ip;
    struct conn *conn;   /* NULL: it is not being dialled */
    mono_ms dialled_at;  /* of its last dial */
    uint32_t dial_count; /* since dial_start() */
    bool has_failed;
};

struct dial {
    struct conn_env *env;
    const struct dial_ops *ops;
    void *arg;
    struct dial_options options;
    struct event next_address_timer; /* for the next address */
    struct dial_address addresses[DIAL_ADDRESSES_MAX];
    uint32_t count;
    bool uses_cached_address; /* the name did not resolve, so the only address is the last winner */
    sa_family_t last_dialled_family; /* of the address that was dialled last */
    struct dial_address
        *connected_address;  /* the address whose connection was handed to the owner */
    bool has_short_deadline; /* that connection has a short deadline, because others wait */
    union ip_address
        last_good_ip; /* the last accepted address, or all zeros. It is dialled first */
    int first_error;  /* of the first failure; 0: no address has failed */
    struct peer_dial_failure failure_signs; /* what the failures at all addresses revealed */
    bool reached_other_node;                /* another node is at the recalled address */
    char why[DIAL_WHY_SIZE];
    char silent_address[SOCKET_TEXT_SIZE]; /* an address that a later one has overtaken, or "" */
};

void dial_init(struct dial *d, struct conn_env *env, const struct dial_ops *ops, void *arg);
/* Sets the addresses for later calls of dial_start(). If the list is empty and `recalls` is set,
 * the address that last worked is dialed. Returns false if there is no address. */
bool dial_set_addresses(struct dial *d, const struct address_list *list, bool recalls);
/* true if the list has a new address */
bool dial_lacks_listed_address(const struct dial *d, const struct address_list *list);
/* Returns true if the dial has an address that the list lacks. */
bool dial_has_unlisted_address(const struct dial *d, const struct address_list *list);
void dial_start(struct dial *d, const struct dial_options *options);
void dial_stop(struct dial *d);
void dial_record_good_address(struct dial *d); /* records the connected address as the winner */
/* Rejects the connection that the owner got and has closed, and continues with the other addresses.
 * `why` names the address. */
void dial_reject_and_try_next(struct dial *d, int code, const char *why);

/* Returns true if the owner's connection may lead to a host other than the member's: its address is
 * only remembered, or the name still has the address that last worked and this is a different
 * one. */
bool dial_may_be_wrong_host(const struct dial *d);
bool dial_is_handshaking(const struct dial *d); /* true if a TLS handshake is under way */
bool dial_awaits_tcp_ack(const struct dial *d); /* conn_awaits_tcp_ack() for the oldest attempt */

#endif
