/* certificate.h - what a node's certificate says. Certificates are PEM text; the first one counts.
 * Threads: one. */
#ifndef RAFTD_RAFTCTL_SETUP_CERTIFICATE_H
#define RAFTD_RAFTCTL_SETUP_CERTIFICATE_H

#include <stdint.h>

#include "base/buf.h"
#include "client/error.h"

/* The id of the node of this cluster that it names. 0: it names none, or is no certificate. */
uint32_t certificate_node(const struct buf *cert, const char *cluster);

/* Has raftctl init or join prepared its node? */
bool certificate_is_prepared(const struct buf *cert);

/* Is it signed by an authority in `ca`? Expiry does not count. */
bool certificate_is_signed_by(const struct buf *cert, const struct buf *ca);

enum { ISSUERS_MAX = 8 };

struct issuers { /* as tls_authority_id() names them: its signer, the signer of that, and so on */
    uint64_t ids[ISSUERS_MAX];
    uint32_t count;
};
/* Finds them after the certificate and in `ca`. Appends the first one to `signer`, unless that is
 * NULL. */
struct issuers certificate_issuers(const struct buf *cert, const struct buf *ca,
                                   struct buf *signer);

/* Is the certificate of a line valid now, by the clock of this host? 0, or -RD_EINVALID. */
int certificate_check_time(const struct buf *cert, struct ctl_error *e);

/* Appends "valid until 2036-01-31 for web2, 10.0.0.2, localhost, 127.0.0.1, ::1". */
void certificate_describe(const struct buf *cert, struct buf *out);

/* Is it valid for this host name or IP address? */
bool certificate_has_host(const struct buf *cert, const char *host);

/* Appends the host names and IP addresses that `old` has and `fresh` lacks, as --host takes them.
 * False: there are none. */
bool certificate_lost_hosts(const struct buf *old, const struct buf *fresh, struct buf *out);

#endif
