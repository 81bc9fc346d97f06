/* codec.h - libevent's DNS server, as a parser of queries and a writer of answers.
 *
 * It gets one packet at a time through a socket pair. On the real socket it would read for as long
 * as packets arrive, so a flood would stop the heartbeats. It would also answer from any address of
 * a wildcard, take an update for a query, and keep answers that it cannot send.
 *
 * For this directory and its tests. Threads: one. */
#ifndef RAFTD_DNS_CODEC_H
#define RAFTD_DNS_CODEC_H

#include "base/buf.h"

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

#endif
