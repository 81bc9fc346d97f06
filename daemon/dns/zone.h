/* zone.h - the names under raftd, and their records. For this directory and its tests.
 * Threads: that of the codec. */
#ifndef RAFTD_DNS_ZONE_H
#define RAFTD_DNS_ZONE_H

#include "dns/codec.h"
#include "dns/dns.h"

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
