/* tls.h - TLS 1.3: creates a context from the files of [tls], and sessions from the context.
 *
 * Between members both sides show a certificate, signed by a CA in tls.ca. The name in it is
 * raftd://CLUSTER/ID, so a certificate of another cluster or another node is refused. The id in a
 * hello is compared with it. Sessions are never resumed, and there is no early data.
 *
 * HTTP clients (TLS_SERVES) get the same certificate, and check the host names in it. They need a
 * certificate of their own only with `client_ca`.
 *
 * A session works on a non-blocking descriptor, which stays the caller's. A write to a closed
 * connection raises SIGPIPE, so the process has to ignore that signal.
 *
 * Threads: loop thread only.
 * Ownership: contexts are reference-counted. Each session holds a reference until it is freed.
 * Secrets: only OpenSSL has the private key. It is in no buffer and no message of ours.
 * Errors: 0 or a negative code. After a refusal (-RD_ETLS) tls_why() has the sentence. */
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

/* ---- Context: the certificate of this node, and the CAs that it trusts ---- */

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
    const struct tls_context
        *reuse_cas_from; /* its CAs replace `ca` and `client_ca`; may be NULL */
};

enum tls_file { TLS_CERT, TLS_KEY, TLS_CA, TLS_CLIENT_CA, TLS_FILES };

struct tls_validity_times { /* seconds since 1970 */
    /* The validity of this node's certificate together with its intermediate certificates. */
    int64_t cert_valid_from, cert_expires_at;
    int64_t first_ca_valid_from, first_ca_expires_at; /* of the CA that expires first */
    int64_t last_ca_valid_from, last_ca_expires_at;   /* of the CA that expires last */
};

/* Creates a context from the PEM files. The certificate has to name this node, allow both ends of a
 * connection, and be signed by a CA in `ca`. The key has to belong to it, have no password, and not
 * be readable by every user. Expiry is not checked. Returns 0, or -RD_ECONFIG with the wrong file
 * in `which` and a sentence without a full stop appended to `why`. */
int tls_context_new(const struct tls_files *files, struct tls_context **out, enum tls_file *which,
                    struct buf *why);
/* Returns the node id named in the certificate at `cert_path`, for any cluster, or 0 if there is
 * none. Verifies nothing. */
raft_id tls_read_cert_node_id(const char *cert_path);
struct tls_context *tls_context_ref(struct tls_context *x);
void tls_context_unref(struct tls_context *x); /* NULL is allowed */
/* Returns true if both contexts were created from the same certificates, and so with the same
 * key. */
bool tls_context_equals(const struct tls_context *a, const struct tls_context *b);
/* Returns a hash of the content of one of the context's files, or 0 if `x` is NULL or has no such
 * file. */
uint64_t tls_context_file_hash(const struct tls_context *x, enum tls_file file);
struct tls_validity_times tls_context_validity_times(const struct tls_context *x);
bool tls_context_has_same_signer(const struct tls_context *x, const struct tls_context *other);
/* Returns true if the certificate of `other` has a host name or an address that the certificate of
 * `x` lacks. */
bool tls_context_lacks_hosts_of(const struct tls_context *x, const struct tls_context *other);
/* true if it has TLS_PREPARED; NULL is allowed */
bool tls_context_made_by_raftctl(const struct tls_context *x);
/* Returns why peers with the same CAs would refuse our certificate now, or NULL if they would
 * accept it. */
const char *tls_context_verify_error(const struct tls_context *x);
/* Returns the certificate information for our hello at the time `now`, in seconds since 1970. The
 * caller sets the mode. */
struct peer_tls tls_context_hello_info(const struct tls_context *x, int64_t now);
/* Returns true if TLS 1.3 cannot use the private key, and then appends a sentence without a full
 * stop to `why`. */
bool tls_context_has_useless_key(const struct tls_context *x, struct buf *why);
/* These return true if the file TLS_CA or TLS_CLIENT_CA admits more than it seems to: it has a
 * revocation list, which raftd ignores, or a CA together with its parent. They then append a
 * sentence without a full stop to `why`. */
bool tls_context_ignores_revocations(const struct tls_context *x, enum tls_file file,
                                     struct buf *why);
bool tls_context_has_needless_root(const struct tls_context *x, enum tls_file file,
                                   struct buf *why);

/* Returns true if the cluster name is also a valid host name. Clients written in Go refuse a
 * certificate if the host part of one of its URIs is not. */
bool tls_name_is_valid_host(const char *cluster);

/* ---- Session ---- */

enum tls_role {
    TLS_DIALS,   /* dials a member */
    TLS_ACCEPTS, /* is dialled by a member */
    TLS_SERVES,  /* serves HTTP clients */
};

struct tls;

struct tls *tls_new(struct tls_context *x, int fd, enum tls_role end);
void tls_destroy(struct tls *t); /* NULL is allowed. A static libssl has the name tls_free. */
/* Lets ALPN choose h2 if the client does not offer http/1.1. Call it before the handshake of a
 * TLS_SERVES session. */
void tls_allow_http2(struct tls *t);

/* Continues the handshake. Returns 0 when it is done, -EAGAIN to wait for the descriptor, -RD_ETLS,
 * -ECONNRESET if an accepted connection has ended, or another -errno. */
int tls_handshake(struct tls *t);
/* As recv() and send(), but they return a negative code instead of setting errno. 0 from
 * tls_read() is the end of the stream. Call tls_read() until it returns -EAGAIN, or while
 * tls_pending(), because the socket is not readable any more for bytes that OpenSSL has taken.
 * tls_write() may write only a part. After -EAGAIN the next call needs the same bytes. */
ssize_t tls_read(struct tls *t, void *data, size_t size);
ssize_t tls_write(struct tls *t, const void *data, size_t size);
bool tls_pending(const struct tls *t);
bool tls_is_amid_record(const struct tls *t); /* only a part of a record has arrived */
/* Returns true if the last -EAGAIN waits for the descriptor to become writable, and false if for
 * readable. */
bool tls_wants_write(const struct tls *t);
/* Sends the TLS shutdown alert, when nothing more will be written. A failure is ignored, because
 * frames show their own end. */
void tls_send_close_notify(struct tls *t);

/* Returns what the peer did wrong after -RD_ETLS, as a phrase that follows its name: "shows no
 * certificate". */
const char *tls_why(const struct tls *t);
struct peer_dial_failure tls_failure_signs(const struct tls *t);
/* Returns true if the peer did not speak TLS at all, and so may understand plain text. */
bool tls_peer_is_plaintext(const struct tls *t);
/* Returns true if a raftd has dialled us and refused our certificate, because it trusts another
 * CA. */
bool tls_peer_trusts_other_ca(const struct tls *t);
/* Returns true if these are the first bytes of a raftd that dials with TLS. Other clients offer
 * other ALPN protocols. */
bool tls_is_raftd_client_hello(const uint8_t *data, size_t size);

raft_id tls_peer_id(const struct tls *t); /* the id in its certificate, of any cluster; 0 if none */
/* Checks, after the handshake, that the peer's certificate names node `id` of our cluster. Returns
 * 0, or -RD_EWRONG_CLUSTER or -RD_EINVALID with a phrase in `why` that follows the peer's name. */
int tls_peer_check(const struct tls *t, raft_id id, char *why, size_t why_size);
/* Returns true if the context `x` also accepts the peer's certificate, or the handshake is not
 * finished. Expiry counts only for HTTP clients, so that a reload does not cut off all members at
 * once. */
bool tls_peer_is_trusted_by(const struct tls *t, const struct tls_context *x);

#endif
