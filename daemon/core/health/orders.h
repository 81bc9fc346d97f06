/* orders.h - the last commands of operators that have changed the cluster, and who gave them.
 *
 * They are only for people: no decision depends on them. Members send each other all orders that
 * they have. The result does not depend on the order of these messages, or on their repetition.
 *
 * Pure. Threads: one set, one thread. Ownership: plain data; all zeros is an empty set. */
#ifndef RAFTD_CORE_HEALTH_ORDERS_H
#define RAFTD_CORE_HEALTH_ORDERS_H

#include "base/buf.h"

enum {
    ORDERS_MAX = 64,
    ORDERS_BYTES_MAX = 32 << 10, /* of their encoding */
};

#define ORDER_NO_UID UINT32_MAX /* the client is not local */

struct order {
    uint64_t id;     /* random */
    uint64_t number; /* above those of all orders that its member knew. The lowest one is dropped */
    uint64_t at_ms;  /* on the wall clock of this node */
    uint32_t member, uid, pid;
    bool names_lock; /* in its arguments */
    char member_name[65];
    char user[65]; /* as the client has named its user; "": it has not */
    char command[32];
    char arguments[160];
    bool has_ended; /* the rest is known */
    uint64_t took_ms;
    uint8_t status; /* the exit status of the command */
    char error[32]; /* the word of its error; "": none */
};

struct orders {
    struct order items[ORDERS_MAX]; /* by number and id */
    uint32_t count;
    uint64_t edits; /* grows whenever the items differ */
};

/* Is called for each order that is new, or has newly ended. */
typedef void orders_news_fn(void *arg, const struct order *order);

const struct order *orders_find(const struct orders *o, uint64_t id); /* NULL: none */
/* Has this process on this member begun an order that has not ended? */
bool orders_is_under_way(const struct orders *o, uint32_t member, uint32_t pid);
/* Adds an order that was given on this member, or the end of a known one. It sets the number.
 * Returns the order in the set. NULL: the set had all of that already. */
const struct order *orders_note(struct orders *o, struct order order);

/* The same bytes are for the memo and for other members. `wall_ms` is the clock of the caller, by
 * which the receiver corrects the times. It is 0 on both sides for the memo. */
void orders_encode(const struct orders *o, uint64_t wall_ms, struct buf *out);
/* Adds what the set lacks, up to the first damaged record. `news` may be NULL. */
void orders_merge(struct orders *o, struct cursor *in, uint64_t wall_ms, orders_news_fn *news,
                  void *arg);

#endif
