/* tls_internal.h - shared by tls.c and the files tls_*.c only. */
#ifndef RAFTD_NET_TLS_INTERNAL_H
#define RAFTD_NET_TLS_INTERNAL_H

#include <openssl/ssl.h>

#include "net/tls.h"
#include "net/tls_x509.h"

#define TLS_ALPN "raftd/1"
#define TLS_ALPN_WEB "http/1.1"

struct tls_context {
    SSL_CTX *peer_ctx;  /* between members */
    SSL_CTX *https_ctx; /* the same certificate, for TLS_SERVES */
    uint32_t refs;
    uint64_t file_hashes[TLS_FILES]; /* for the key, a hash of its public half */
    struct tls_validity_times validity;
    struct peer_tls hello_info; /* what our hello reports, without mode and fault */
    raft_id id;
    char cluster_uri_prefix
        [TLS_URI_SIZE]; /* the beginning of all names in this cluster: "raftd://CLUSTER/" */
};

void tls_record_validity_and_cas(struct tls_context *x); /* sets `validity` and `hello_info` */

/* Returns true if a session of the context `x` would accept the certificate that the peer of `ssl`
 * has shown. */
bool tls_context_accepts_peer(const struct tls_context *x, const SSL *ssl, enum tls_role end);

/* Checks that `uri` names node `id` of the cluster with this prefix. Returns 0, or
 * -RD_EWRONG_CLUSTER or -RD_EINVALID with a phrase in `why`. */
int tls_name_check(const char *uri, const char *prefix, raft_id id, char *why, size_t why_size);

#endif
