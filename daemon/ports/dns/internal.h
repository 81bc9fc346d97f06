/* internal.h - for this directory and its tests. Threads: one.
 *
 * codec.c uses libevent's DNS server as a parser of queries and a writer of answers.
 *
 * It gets one packet at a time through a socket pair. On the real socket it would read for as long
 * as packets arrive, so a flood would stop the heartbeats. It would also answer from any address of
 * a wildcard, take an update for a query, and keep answers that it cannot send. */
#ifndef RAFTD_PORTS_DNS_INTERNAL_H
#define RAFTD_PORTS_DNS_INTERNAL_H

#include "base/buf.h"
#include "ports/dns/dns.h"

struct dns_codec;
struct evdns_server_request;

enum {
    DNS_PACKET_MAX = 512,
    DNS_HEADER_SIZE = 12,
    DNS_NAME_MAX = 253, /* as text, without the last dot */
};

struct dns_packet {
    size_t size;
    uint8_t bytes[DNS_PACKET_MAX];
};

int dns_codec_open(struct dns_codec **out); /* 0, or -errno */
void dns_codec_close(struct dns_codec *c);  /* NULL is allowed. No request may be open */

/* A request with one question, in whose name a dot within a label is a slash. Or NULL, and then
 * `packet` is the refusal, or is empty if there is none to send. */
struct evdns_server_request *dns_codec_parse(struct dns_codec *c, struct dns_packet *packet);
/* Frees the request. `packet` is its query, and becomes the answer, or empty if that is lost. */
void dns_codec_write(struct dns_codec *c, struct evdns_server_request *request, int rcode,
                     struct dns_packet *packet);

/* Appends a name as labels. Each label has 1 to 63 bytes. */
void dns_put_name(struct buf *out, const char *name);

/* ---- host.c: the host and the port at which clients find a holder. Threads: any ---- */

struct dns_host {
    char text[DNS_NAME_MAX + 1]; /* an IP address or a valid name; "": not known */
    uint8_t ip[16];
    uint8_t ip_size; /* 4 or 16; 0: it is a name */
    uint16_t port;   /* 0: not known */
};

/* From the value if that is an address, otherwise from the member. The member's port is that of
 * raftd, so it counts only for the leader. */
struct dns_host dns_host_of(const struct dns_holder *holder, bool is_leader);

/* ---- zone.c: the names under raftd, and their records ---- */

enum { DNS_ZONE_ASK = -1 };

struct dns_subject {
    char lock[DNS_NAME_MAX + 1]; /* in lower case; "": the leader */
    size_t service_size;         /* of "_smtp._tcp." before the name */
};

/* Both add records to the request, and return the code of its answer. The first one returns
 * DNS_ZONE_ASK if the answer depends on the holder of the subject. */
int dns_zone_begin(struct evdns_server_request *request, bool shows_locks, struct dns_subject *out);
int dns_zone_finish(struct evdns_server_request *request, const struct dns_subject *subject,
                    const struct dns_holder *holder);

#endif
