/* tls_x509.h - raftd's rules for certificates, for code that has them as OpenSSL's objects.
 * Threads: one. */
#ifndef RAFTD_NET_TLS_X509_H
#define RAFTD_NET_TLS_X509_H

#include <openssl/x509.h>

#include "net/tls.h"

/* Each certificate in a file of CAs is trusted by itself, even an intermediate one. */
#define TLS_TRUST_FLAGS X509_V_FLAG_PARTIAL_CHAIN

uint64_t tls_ca_id(const X509 *ca); /* a hash of its public key; never 0 */
/* Returns the certificate among `known` that has signed `cert` (borrowed), or NULL. */
X509 *tls_issuer_of(X509 *cert, const STACK_OF(X509) * known);

/* Writes the certificate's raftd:// URI to `uri`, or "" if it has none or more than one. */
void tls_get_cert_uri(X509 *cert, char uri[TLS_URI_SIZE]);
/* Appends the host names and addresses that `cert` has and `except` lacks, separated by `between`.
 * Either certificate may be NULL. Returns false if there are none. */
bool tls_append_cert_hosts(const X509 *cert, const X509 *except, const char *between,
                           struct buf *out);
bool tls_time_is_in_future(const ASN1_TIME *when); /* false also if it is no valid time */
bool tls_cert_made_by_raftctl(const X509 *cert);   /* true if its subject has TLS_PREPARED */
/* Writes "raftd://CLUSTER/" to `prefix`, with %XX for characters that are not allowed in a URI. */
void tls_cluster_uri_prefix(const char *cluster, char prefix[TLS_URI_SIZE]);

/* A password callback that always fails, so that OpenSSL does not prompt on the terminal. Sets the
 * bool at `asked`, unless that is NULL. */
int tls_refuse_password_prompt(char *text, int size, int writing, void *asked);

struct tls_credentials {    /* borrowed */
    STACK_OF(X509) * chain; /* the node's certificate, then the intermediate ones */
    EVP_PKEY *key;
    STACK_OF(X509) * ca;
    const char *cluster;
    raft_id id;
};

/* Creates a context from OpenSSL objects, with the checks of tls_context_new(). It cannot serve
 * HTTP clients. Returns NULL after appending the reason to `why`. */
struct tls_context *tls_context_from_objects(const struct tls_credentials *from, struct buf *why);

#endif
