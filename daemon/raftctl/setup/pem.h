/* pem.h - converts certificates and keys between PEM text and OpenSSL's objects. Threads: one.
 * Ownership: the caller frees what it gets. */
#ifndef RAFTD_RAFTCTL_SETUP_PEM_H
#define RAFTD_RAFTCTL_SETUP_PEM_H

#include "base/buf.h"
#include "client/error.h"
#include "net/tls_x509.h"

/* Fails if the host's openssl.cnf leaves OpenSSL without TLS. Call this before a command uses
 * OpenSSL. */
int pem_check_openssl(struct ctl_error *e);

/* Returns all readable certificates in the text, and never NULL. Other text is skipped. */
STACK_OF(X509) * pem_parse_certs(const struct buf *text);
void pem_free_certificates(STACK_OF(X509) * all);

/* Returns the first private key in the text, or NULL. If the key is encrypted, it sets
 * `has_password`, which may be NULL. */
EVP_PKEY *pem_parse_key(const struct buf *text, bool *has_password);

void pem_put_certificate(const X509 *cert, struct buf *out);
/* Appends the private key as PEM text. Free `out` with secret_done(). */
void pem_put_key(const EVP_PKEY *key, struct buf *out);

struct pem_date {
    char text[16]; /* "2036-01-31", in UTC */
};
/* Formats a certificate's time as a date, or today's date if `time` is NULL. */
struct pem_date pem_format_date(const ASN1_TIME *time);

struct node_tls_files { /* the contents of the three files of [tls] */
    const struct buf *cert, *key, *ca;
    const char *cluster;
    uint32_t id;
};

/* Builds a TLS context from a node's files. Returns NULL if raftd would refuse them, with a phrase
 * in the error that says why. */
struct tls_context *pem_make_tls_context(const struct node_tls_files *node, struct ctl_error *e);
/* Returns true if raftd would accept a node's TLS files, and otherwise sets the error. */
bool pem_node_is_usable(const struct node_tls_files *node, struct ctl_error *e);

#endif
