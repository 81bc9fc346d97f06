/* certificate.h - reads the contents of a node's certificate. Certificates are PEM text, and only
 * the first one in a text counts. Threads: one. */
#ifndef RAFTD_RAFTCTL_SETUP_CERTIFICATE_H
#define RAFTD_RAFTCTL_SETUP_CERTIFICATE_H

#include <stdint.h>

#include "base/buf.h"
#include "client/error.h"

/* Returns the id of the node that the certificate names in this cluster, or 0 if it names none or
 * is no certificate. */
uint32_t certificate_node_id(const struct buf *cert, const char *cluster);

/* Returns true if the certificate is flagged as that of a node which `raftctl init` or `join` has
 * set up. */
bool certificate_is_from_setup(const struct buf *cert);

/* Returns true if a CA in `ca` has signed the certificate. Expiry is ignored. */
bool certificate_is_signed_by(const struct buf *cert, const struct buf *ca);

enum { ISSUERS_MAX = 8 };

/* the tls_ca_id() of a certificate's signer, of the signer of that, and so on */
struct issuers {
    uint64_t ids[ISSUERS_MAX];
    uint32_t count;
};
/* Returns the chain of a certificate's issuers, which are searched for after the certificate and in
 * `ca`. Appends the certificate of the direct issuer to `signer`, unless that is NULL. */
struct issuers certificate_issuers(const struct buf *cert, const struct buf *ca,
                                   struct buf *signer);

/* Returns 0 if the certificate of an invitation is valid now by this host's clock, and otherwise
 * -RD_EINVALID. */
int certificate_check_time(const struct buf *cert, struct ctl_error *e);

/* Appends "valid until 2036-01-31 for web2, 10.0.0.2, localhost, 127.0.0.1, ::1". */
void certificate_describe(const struct buf *cert, struct buf *out);

/* Returns true if the certificate is valid for this host name or IP address. */
bool certificate_has_host(const struct buf *cert, const char *host);

/* Appends the host names and IP addresses that `old` has and `fresh` lacks, in the format of
 * --host. Returns false if there are none. */
bool certificate_lost_hosts(const struct buf *old, const struct buf *fresh, struct buf *out);

#endif
