/* pem.h - certificates and keys between PEM text and OpenSSL's objects.
 * Threads: one. Ownership: the caller frees what it gets. */
#ifndef RAFTD_RAFTCTL_SETUP_PEM_H
#define RAFTD_RAFTCTL_SETUP_PEM_H

#include "base/buf.h"
#include "client/error.h"
#include "net/tls_x509.h"

/* Call this before a command uses OpenSSL. It fails if the host's openssl.cnf leaves no TLS. */
int pem_check_library(struct ctl_error *e);

/* All certificates that can be read. Other text is skipped. Never NULL. */
STACK_OF(X509) * pem_certificates(const struct buf *text);
void pem_free_certificates(STACK_OF(X509) * all);

/* The first private key, or NULL. `has_password` (may be NULL) is set if that is the reason. */
EVP_PKEY *pem_key(const struct buf *text, bool *has_password);

void pem_put_certificate(const X509 *cert, struct buf *out);
void pem_put_key(const EVP_PKEY *key, struct buf *out); /* free `out` by secret_done() */

struct pem_date {
    char text[16]; /* "2036-01-31", in UTC */
};
struct pem_date pem_date(const ASN1_TIME *time); /* NULL: today */

struct pem_node { /* the contents of the three files of [tls] */
    const struct buf *cert, *key, *ca;
    const char *cluster;
    uint32_t id;
};

/* NULL: raftd would refuse these files, and the error has a phrase that says why. */
struct tls_context *pem_context(const struct pem_node *node, struct ctl_error *e);
bool pem_is_usable(const struct pem_node *node, struct ctl_error *e); /* the same, as a check */

#endif
