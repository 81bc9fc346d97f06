/* internal.h - for this directory and its tests. Threads: one. */
#ifndef RAFTD_PORTS_DNS_INTERNAL_H
#define RAFTD_PORTS_DNS_INTERNAL_H

#include <arpa/nameser.h>

#include "base/buf.h"
#include "ports/dns/dns.h"

enum {
    DNS_PACKET_MAX = 512,
    DNS_HEADER_SIZE = 12,
    DNS_NAME_MAX = 253, /* as text, without the last dot */
};

struct dns_packet {
    size_t size;
    uint8_t bytes[DNS_PACKET_MAX];
};

/* ---- codec.c: parses a query, and turns it into its answer ---- */

enum { DNS_AUTHORITATIVE = 4, DNS_TRUNCATED = 2 }; /* flags of an answer */

struct dns_request {
    struct dns_packet packet;    /* the query, which becomes the answer */
    char name[DNS_NAME_MAX + 1]; /* of the question. A dot within a label is a slash here */
    uint16_t type, class;
};

/* Parses the query in `packet`, and replaces it by an answer that has the question and no record.
 * Returns false for a bad query. `packet` is then the refusal, or is empty if none is to be
 * sent. */
bool dns_codec_parse(struct dns_request *request);
void dns_codec_add_flags(struct dns_request *request, uint8_t flags);
void dns_codec_set_rcode(struct dns_request *request, int rcode);
/* Appends a record with a TTL of 0, or returns false if it does not fit. `name` points at a label
 * in request->name. Records have to be added in the order of their sections. */
bool dns_codec_add_record(struct dns_request *request, ns_sect section, const char *name, int type,
                          const struct buf *data);

/* Appends a name as labels. Each label has 1 to 63 bytes. */
void dns_put_name(struct buf *out, const char *name);

/* ---- host.c: the host and the port at which clients find a holder. Threads: any ---- */

struct dns_host {
    char text[DNS_NAME_MAX + 1]; /* an IP address or a valid name; "" if unknown */
    uint8_t ip[16];
    uint8_t ip_size; /* 4 or 16; 0 for a name */
    uint16_t port;   /* 0 if unknown */
};

/* Returns the host and port at which clients reach the holder: from its value if that is an
 * address, and otherwise from its member. The member's port is that of raftd, so it is used only
 * for the leader. */
struct dns_host dns_host_of_holder(const struct dns_holder *holder, bool is_leader);

/* ---- zone.c: the names under raftd, and their records ---- */

enum { DNS_ZONE_ASK = -1 };

struct dns_query_target {
    char lock_name[DNS_NAME_MAX + 1]; /* in lower case; "" for the leader */
    size_t srv_prefix_size;           /* length of a prefix such as "_smtp._tcp." before the name */
};

/* Finds out what the query asks for, and stores that in `out`. Returns DNS_ZONE_ASK if the answer
 * depends on the holder. Otherwise it adds the records to the request, and returns the response
 * code. */
int dns_zone_classify_query(struct dns_request *request, bool shows_locks,
                            struct dns_query_target *out);
/* Adds the records that describe `holder` to the request, and returns the response code. */
int dns_zone_add_holder_records(struct dns_request *request, const struct dns_query_target *subject,
                                const struct dns_holder *holder);

#endif
