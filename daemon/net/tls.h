/* tls.h - TLS 1.3: creates a context from the files of [tls], and sessions from the context.
 *
 * Between members both sides show a certificate, signed by an authority in tls.ca. The name in
 * it is raftd://CLUSTER/ID, so a certificate of another cluster or another node is refused. The
 * id in a hello is compared with it. Sessions are never resumed, and there is no early data.
 *
 * HTTP clients (TLS_SERVES) get the same certificate, and check the host names in it. They need
 * a certificate of their own only with `client_ca`.
 *
 * A session works on a non-blocking descriptor, which stays the caller's. A write to a closed
 * connection raises SIGPIPE, so the process has to ignore that signal.
 *
 * Threads:   loop thread only.
 * Ownership: contexts are counted. Each session holds a reference until it is freed.
 * Secrets:   only OpenSSL has the private key. It is in no buffer and no message of ours.
 * Errors:    0 or a negative code. After a refusal (-RD_ETLS) tls_why() has the sentence. */
#ifndef RAFTD_NET_TLS_H
#define RAFTD_NET_TLS_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"
#include "core/node/types.h"

enum {
    TLS_WHY_SIZE = 224,
    TLS_RECORD_MAX = 16 * 1024, /* the most bytes in one record */
    TLS_URI_SIZE = 256,
};

/* ---- Context: the certificate of this node, and the authorities that it trusts ---- */

struct tls_context;

/* A certificate is refused while raftctl has a file with this name beside it. */
#define TLS_UNFINISHED "UNFINISHED"
/* The unit (OU) in the subject of a certificate whose node raftctl init or join has prepared. */
#define TLS_PREPARED "prepared by raftctl"

struct tls_files {
    const char *cert, *key, *ca; /* paths of PEM files */
    const char *client_ca; /* HTTP clients need a certificate from it; NULL or "": they need none */
    const char *cluster;   /* name of the cluster, not empty */
    raft_id id;            /* of this node */
    const struct tls_context *trust; /* its authorities replace `ca` and `client_ca`; may be NULL */
};

enum tls_file { TLS_CERT, TLS_KEY, TLS_CA, TLS_CLIENT_CA, TLS_FILES };

struct tls_times { /* seconds since 1970 */
    /* Of this node's certificate and of those between it and the authority. */
    int64_t cert_from, cert_until;
    int64_t ca_from, ca_until;           /* of the CA that expires first */
    int64_t last_ca_from, last_ca_until; /* of the CA that expires last */
};

/* Reads and checks the files. The certificate has to name this node, to allow both ends of a
 * connection, and to be signed by an authority in `ca`. The key has to belong to it, to have no
 * password, and must not be readable by every user. Expiry is not checked. 0; or -RD_ECONFIG,
 * with the wrong file in `which`, and a sentence without a full stop appended to `why`. */
int tls_context_new(const struct tls_files *files, struct tls_context **out, enum tls_file *which,
                    struct buf *why);
/* The node id in the name of that certificate, of any cluster. 0: none. It verifies nothing. */
raft_id tls_node_id(const char *cert_path);
struct tls_context *tls_context_ref(struct tls_context *x);
void tls_context_unref(struct tls_context *x); /* NULL is allowed */
/* Was it created from the same certificates? (The key follows from the certificate.) */
bool tls_context_equals(const struct tls_context *a, const struct tls_context *b);
/* Differs if the content of the file does. 0: `x` is NULL, or has no such file. */
uint64_t tls_context_digest(const struct tls_context *x, enum tls_file file);
struct tls_times tls_context_times(const struct tls_context *x);
bool tls_context_has_signer_of(const struct tls_context *x, const struct tls_context *other);
/* Does the certificate of `other` have a host name or an address that this one lacks? */
bool tls_context_lacks_hosts_of(const struct tls_context *x, const struct tls_context *other);
bool tls_context_is_prepared(const struct tls_context *x); /* TLS_PREPARED; NULL is allowed */
/* Would peers with the same authorities refuse the certificate now? Returns the reason, or NULL. */
const char *tls_context_refused_now(const struct tls_context *x);
/* What a hello says of it at this time, in seconds since 1970. The mode is left to the caller. */
struct peer_tls tls_context_told(const struct tls_context *x, int64_t now);
/* Is its key useless for TLS 1.3? Then this appends a sentence without a full stop. */
bool tls_context_has_useless_key(const struct tls_context *x, struct buf *why);
/* Does TLS_CA or TLS_CLIENT_CA admit more than it seems to? Then this appends such a sentence. */
bool tls_context_ignores_revocations(const struct tls_context *x, enum tls_file file,
                                     struct buf *why);
bool tls_context_has_needless_root(const struct tls_context *x, enum tls_file file,
                                   struct buf *why);

/* Do clients written in Go accept certificates of a cluster with this name? They refuse a
 * certificate if the host part of one of its URIs could not be a host name. */
bool tls_name_is_host(const char *cluster);

/* ---- Session ---- */

enum tls_end {
    TLS_DIALS,   /* dials a member */
    TLS_ACCEPTS, /* is dialled by a member */
    TLS_SERVES,  /* serves HTTP clients */
};

struct tls;

struct tls *tls_new(struct tls_context *x, int fd, enum tls_end end);
void tls_destroy(struct tls *t); /* NULL is allowed. A static libssl has the name tls_free. */
/* Before the handshake of TLS_SERVES: ALPN chooses h2 if the client does not offer http/1.1. */
void tls_allow_http2(struct tls *t);

/* Continues the handshake. 0: done. -EAGAIN: wait for the descriptor. -RD_ETLS; -ECONNRESET: an
 * accepted connection has ended; other -errno. */
int tls_handshake(struct tls *t);
/* As recv() and send(), but they return a negative code instead of setting errno. 0 from
 * tls_read() is the end of the stream. Call tls_read() until it returns -EAGAIN, or while
 * tls_pending(), because the socket is not readable any more for bytes that OpenSSL has taken.
 * tls_write() may write only a part. After -EAGAIN the next call needs the same bytes. */
ssize_t tls_read(struct tls *t, void *data, size_t size);
ssize_t tls_write(struct tls *t, const void *data, size_t size);
bool tls_pending(const struct tls *t);
bool tls_is_amid_record(const struct tls *t); /* only a part of a record has arrived */
/* The last -EAGAIN has to wait until the descriptor is writable; otherwise until it is readable. */
bool tls_wants_write(const struct tls *t);
/* Call this when nothing more will be written. It may fail, because frames show their own end. */
void tls_finish(struct tls *t);

/* After -RD_ETLS: what the other side did, as a phrase after its name: "shows no certificate". */
const char *tls_why(const struct tls *t);
struct peer_signs tls_signs(const struct tls *t);
/* Did the other side not speak TLS at all? Then it may understand plain text. */
bool tls_is_plain(const struct tls *t);
/* Has a raftd dialled, and refused our certificate because it has another authority? */
bool tls_is_foreign(const struct tls *t);
/* Are these the first bytes of a raftd that dials with TLS? Other clients offer other protocols. */
bool tls_is_dial_of_member(const uint8_t *data, size_t size);

raft_id tls_peer_id(const struct tls *t); /* that its certificate names, in any cluster; 0: none */
/* After the handshake: does the certificate name this node of our cluster? 0; or
 * -RD_EWRONG_CLUSTER, -RD_EINVALID, with a phrase that follows the peer's name. */
int tls_peer_check(const struct tls *t, raft_id id, char *why, size_t why_size);
/* Does another context accept the peer's certificate, too? True before the end of the handshake.
 * Expiry counts only for HTTP clients, so that a reload does not cut off all members at once. */
bool tls_is_accepted_by(const struct tls *t, const struct tls_context *x);

#endif
