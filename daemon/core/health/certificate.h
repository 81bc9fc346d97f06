/* certificate.h - when a node's certificate is a problem, and when raftd replaces it by itself.
 *
 * Pure. Times are seconds since 1970. Threads: any. */
#ifndef RAFTD_CORE_HEALTH_CERTIFICATE_H
#define RAFTD_CORE_HEALTH_CERTIFICATE_H

#include <stdint.h>

struct certificate_dates {
    int64_t from, until;
};

/* Returns true if the certificate is so close to its end that it should have been renewed. */
bool certificate_is_due(struct certificate_dates dates, int64_t now);

struct certificate_facts { /* of what is loaded */
    int64_t now;
    struct certificate_dates own;
    struct certificate_dates first_authority, last_authority; /* in tls.ca, by their expiry */
    int64_t reloaded_until; /* of the certificate that a reload would load; 0: none */
};

struct certificate_verdict {
    bool expires;     /* soon, and a renewal is the next step */
    bool is_last_day; /* of the certificate or of all authorities, or later */
    bool authority_expires;
    bool wants_successor; /* raftd looks for a certificate to load by itself */
};

struct certificate_verdict certificate_judge(const struct certificate_facts *f);

struct certificate_successor { /* it is valid now by the loaded authorities, and has its key */
    int64_t until;
    bool has_same_signer;
    bool lacks_hosts; /* that the loaded one has, and that clients of HTTPS may use */
};

/* Why raftd does not load it by itself, as a phrase after "the new certificate". NULL: it does. */
const char *certificate_obstacle(const struct certificate_facts *f,
                                 const struct certificate_successor *next);

#endif
