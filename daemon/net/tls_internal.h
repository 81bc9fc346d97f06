/* tls_internal.h - shared by tls.c and the files tls_*.c only. */
#ifndef RAFTD_NET_TLS_INTERNAL_H
#define RAFTD_NET_TLS_INTERNAL_H

#include <openssl/ssl.h>

#include "net/tls.h"
#include "net/tls_x509.h"

#define TLS_ALPN "raftd/1"
#define TLS_ALPN_WEB "http/1.1"

struct tls_context {
    SSL_CTX *ctx; /* between members */
    SSL_CTX *web; /* the same certificate, for TLS_SERVES */
    uint32_t refs;
    uint64_t digests[TLS_FILES]; /* for the key, a hash of its public half */
    struct tls_times times;
    struct peer_tls hello_info; /* what our hello reports, without mode and fault */
    raft_id id;
    char prefix[TLS_URI_SIZE]; /* the beginning of all names in this cluster: "raftd://CLUSTER/" */
};

void tls_facts_record(struct tls_context *x); /* sets `times` and `hello_info` */

/* Returns true if a session of the context `x` would accept the certificate that the peer of `ssl`
 * has shown. */
bool tls_context_accepts(const struct tls_context *x, const SSL *ssl, enum tls_end end);

/* Checks that `uri` names node `id` of the cluster with this prefix. Returns 0, or
 * -RD_EWRONG_CLUSTER or -RD_EINVALID with a phrase in `why`. */
int tls_name_check(const char *uri, const char *prefix, raft_id id, char *why, size_t why_size);

#endif
