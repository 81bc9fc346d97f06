/* dns.h - the [dns] port: answers for NAME.lock.raftd and leader.raftd, over UDP.
 *
 * Threads:   loop thread only.
 * Limits:    a turn reads DNS_READS_MAX packets from each socket. While DNS_WAITING_MAX queries
 *            wait for dns_answer(), another one gets SERVFAIL. An answer has at most 512 bytes.
 * Ownership: a query exists from dns_config.on_query until dns_answer() or dns_close(). */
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
    bool answers_lock_names;
    void *server;
    /* Called by dns_turn() for each query. It must call dns_answer() once, now or later. */
    void (*on_query)(void *server, struct dns_query *query);
};

/* Opens the [dns] port, or no socket if listen_count is 0. Returns 0, or -RD_ENO_ADDRESS or
 * -RD_ECONFIG after logging the reason. */
int dns_open(struct event_base *base, const struct dns_config *config, struct dns **out);
/* Answers the waiting queries with SERVFAIL, closes the sockets, and frees `d`, which may be
 * NULL. */
void dns_close(struct dns *d);
/* Reads and handles the queries that have arrived. Call it once per turn, outside callbacks. */
void dns_turn(struct dns *d);

/* Returns the name of the lock that the query asks for, in lower case, or NULL if it asks for the
 * leader. */
const char *dns_lock_name(const struct dns_query *query);
/* Returns what follows "_tcp." or "_udp." at the start of the name, or NULL. */
const char *dns_skip_protocol_label(const char *name);

enum dns_holder_status {
    DNS_UNSURE,
    DNS_NO_HOLDER,
    DNS_ONLY_BELOW, /* no holder, but a name below this one may have records */
    DNS_FOUND,
};

/* a lock's holder, or the leader. The data is borrowed, and only for DNS_FOUND */
struct dns_holder {
    enum dns_holder_status status;
    struct cursor lock_value;
    /* The name and addresses of the holder's member; "" if unknown. */
    const char *member_name;
    const char *member_address; /* "host:port" */
    const char *member_ip;      /* what that host resolves to */
};
/* Sends the answer that describes `holder`, and frees the query. */
void dns_answer(struct dns_query *query, const struct dns_holder *holder);

struct dns_stats {
    uint64_t queries;
    uint64_t failed; /* answered with SERVFAIL */
};
struct dns_stats dns_stats_get(const struct dns *d);

#endif
