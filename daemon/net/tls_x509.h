/* tls_x509.h - raftd's rules for certificates, for code that has them as OpenSSL's objects.
 * Threads: one. */
#ifndef RAFTD_NET_TLS_X509_H
#define RAFTD_NET_TLS_X509_H

#include <openssl/x509.h>

#include "net/tls.h"

/* Each certificate in a file of authorities is trusted by itself, also an intermediate one. */
#define TLS_TRUST_FLAGS X509_V_FLAG_PARTIAL_CHAIN

uint64_t tls_authority_id(const X509 *authority); /* a hash of its public key; never 0 */
/* The certificate among `known` that has signed `cert`, or NULL. Borrowed. */
X509 *tls_issuer_of(X509 *cert, const STACK_OF(X509) * known);

/* The URI of the certificate that begins with raftd://, or "" if there is none or more than one. */
void tls_name_of(X509 *cert, char uri[TLS_URI_SIZE]);
/* Appends the host names and addresses of `cert` that `except` lacks. Each may be NULL. False: there
 * are none. */
bool tls_put_hosts(const X509 *cert, const X509 *except, const char *between, struct buf *out);
bool tls_is_future(const ASN1_TIME *when); /* false also if it is no valid time */
bool tls_is_prepared(const X509 *cert);    /* has it TLS_PREPARED? */
/* "raftd://CLUSTER/", with %XX for characters that are not allowed in a URI. */
void tls_name_prefix(const char *cluster, char prefix[TLS_URI_SIZE]);

/* For OpenSSL, which would otherwise ask on the terminal. Sets the bool at `asked`, unless that is
 * NULL. */
int tls_no_password(char *text, int size, int writing, void *asked);

struct tls_objects {        /* borrowed */
    STACK_OF(X509) * chain; /* the node's certificate, then those between it and the authority */
    EVP_PKEY *key;
    STACK_OF(X509) * ca;
    const char *cluster;
    raft_id id;
};

/* As tls_context_new(), with the same checks, but not for TLS_SERVES. NULL: a phrase was appended
 * to `why`. */
struct tls_context *tls_context_from(const struct tls_objects *from, struct buf *why);

#endif
