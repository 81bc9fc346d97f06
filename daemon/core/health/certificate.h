/* certificate.h - when a node's certificate is a problem, and when raftd replaces it by itself.
 *
 * Pure. Times are seconds since 1970. Threads: any. */
#ifndef RAFTD_CORE_HEALTH_CERTIFICATE_H
#define RAFTD_CORE_HEALTH_CERTIFICATE_H

#include <stdint.h>

struct certificate_dates {
    int64_t valid_from, valid_until;
};

/* Returns true if the certificate is so close to its expiry that it should have been renewed. */
bool certificate_needs_renewal(struct certificate_dates dates, int64_t now);

struct certificate_facts { /* about the certificates that are loaded */
    int64_t now;
    struct certificate_dates node_certificate;
    /* the CAs in tls.ca that expire first and last */
    struct certificate_dates first_expiring_ca, last_expiring_ca;
    int64_t expiry_after_reload; /* expiry of the certificate that a reload would load; 0 if none */
};

struct certificate_status {
    bool expires_soon; /* it expires soon, and a renewal is the next step */
    bool is_last_day;  /* the certificate, or every CA, is in its last day or has expired */
    bool ca_expires_soon;
    bool should_seek_replacement; /* raftd should search for a new certificate to load by itself */
};

struct certificate_status certificate_evaluate(const struct certificate_facts *f);

/* a new certificate that has its key and is valid under the loaded CAs */
struct certificate_successor {
    int64_t valid_until;
    bool has_same_signer;
    bool lacks_host_names; /* it lacks host names of the loaded one, which HTTPS clients may use */
};

/* Returns why raftd does not load the certificate `next` by itself, as a phrase that follows "the
 * new certificate". Returns NULL if raftd may load it. */
const char *certificate_load_obstacle(const struct certificate_facts *f,
                                      const struct certificate_successor *next);

#endif
