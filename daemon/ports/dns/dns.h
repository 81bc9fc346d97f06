/* dns.h - the [dns] port: answers for NAME.lock.raftd and leader.raftd, over UDP.
 *
 * Threads:   loop thread only.
 * Limits:    a turn reads DNS_READS_MAX packets from each socket. While DNS_WAITING_MAX queries wait
 *            for dns_answer(), another one gets SERVFAIL. An answer has at most 512 bytes.
 * Ownership: a query exists from dns_config.ask until dns_answer() or dns_close(). */
#ifndef RAFTD_PORTS_DNS_DNS_H
#define RAFTD_PORTS_DNS_DNS_H

#include "base/buf.h"

struct dns;
struct dns_query;
struct event_base;

enum { DNS_READS_MAX = 32, DNS_WAITING_MAX = 512, DNS_LISTEN_MAX = 8 };

struct dns_config {
    uint32_t listen_count;
    const char *listen[DNS_LISTEN_MAX]; /* "host:port" */
    bool shows_locks;
    void *server;
    /* From dns_turn(). dns_answer() answers it, once, now or later. */
    void (*ask)(void *server, struct dns_query *query);
};

/* 0; -RD_ENO_ADDRESS or -RD_ECONFIG after one log line. With a listen_count of 0 it does not
 * listen. */
int dns_open(struct event_base *base, const struct dns_config *config, struct dns **out);
void dns_close(struct dns *d); /* NULL is allowed */
void dns_turn(struct dns *d);  /* once per turn, outside callbacks */

/* The name before .lock.raftd, in lower case. NULL: the query asks for the leader. */
const char *dns_lock_name(const struct dns_query *query);
/* What follows "_tcp." or "_udp." at the start of the name, or NULL. */
const char *dns_after_protocol(const char *name);

enum dns_finding {
    DNS_UNSURE,
    DNS_NO_HOLDER,
    DNS_ONLY_BELOW, /* no holder, but a name below this one may have records */
    DNS_FOUND,
};

struct dns_holder { /* of a lock, or the leader. All is borrowed, and only DNS_FOUND needs it */
    enum dns_finding finding;
    struct cursor value;
    /* Of its member. "": not known. */
    const char *name;
    const char *address; /* "host:port" */
    const char *ip;      /* what that host resolves to */
};
void dns_answer(struct dns_query *query, const struct dns_holder *holder); /* frees the query */

struct dns_stats {
    uint64_t queries;
    uint64_t failed; /* SERVFAIL */
};
struct dns_stats dns_stats_get(const struct dns *d);

#endif
