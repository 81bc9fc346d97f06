/* A TLS session on a descriptor, and the sentences for its errors. */
#include "net/tls.h"

#include <errno.h>
#include <openssl/err.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "base/check.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/units.h"
#include "net/tls_internal.h"

enum { TLS_HANDSHAKE = 22, TLS_ALERT = 21 }; /* first byte of the first record */

struct tls {
    SSL *ssl;
    struct tls_context *context;
    int fd;
    enum tls_role role;
    bool is_first_byte_checked; /* the first byte was checked, and is TLS */
    bool is_peer_plaintext;
    bool peer_trusts_other_ca;
    struct peer_dial_failure failure_signs;
    bool wants_write;
    char why[TLS_WHY_SIZE];
};

struct tls *tls_new(struct tls_context *x, int fd, enum tls_role end)
{
    struct tls *t = mem_zalloc(sizeof *t);

    t->context = tls_context_ref(x);
    t->fd = fd;
    t->role = end;
    t->ssl = SSL_new(end == TLS_SERVES ? x->https_ctx : x->peer_ctx);
    rd_assert(t->ssl && SSL_set_fd(t->ssl, fd) == 1);
    if (end == TLS_DIALS) {
        SSL_set_connect_state(t->ssl);
    } else {
        SSL_set_accept_state(t->ssl);
    }
    return t;
}

void tls_destroy(struct tls *t)
{
    if (t) {
        SSL_free(t->ssl);
        tls_context_unref(t->context);
        mem_free(t);
    }
}

void tls_allow_http2(struct tls *t)
{
    /* For choose_protocol() in tls_context.c. HTTP/1.1 is first, because curl offers both and must
     * not send JSON over HTTP/2. */
    static unsigned char protocols[] = "\x08" TLS_ALPN_WEB "\x02h2";

    rd_assert(SSL_set_app_data(t->ssl, protocols) == 1);
}

/* ---- Error messages ---- */

/* The error phrases for one kind of peer: a member or an HTTP client. */
struct tls_error_phrases {
    const char *not_tls;         /* the bytes are not TLS */
    const char *wrong_alpn;      /* TLS with another protocol inside */
    const char *unknown_ca;      /* the peer does not know the CA of our certificate */
    const char *bad_certificate; /* the peer refuses our certificate; its reason follows */
};

static const struct tls_error_phrases member_phrases = {
    .not_tls = "speaks no TLS; set [tls] there, or take it away here",
    .wrong_alpn = "speaks TLS, but not " TLS_ALPN,
    .unknown_ca = "refuses our certificate: the CA that signed it is not in tls.ca there",
    .bad_certificate = "refuses our certificate: ",
};

static const struct tls_error_phrases client_phrases = {
    .not_tls = "speaks no TLS; write https:// there, or set https = no here",
    .wrong_alpn = "speaks TLS, but not " TLS_ALPN_WEB,
    .unknown_ca = "refuses our certificate: it does not know the CA; give it tls.ca "
                  "(curl: --cacert)",
    .bad_certificate =
        "refuses our certificate; is the host name that it asked for in there? It says: ",
};

static const struct tls_error_phrases *phrases_for(const struct tls *t)
{
    return t->role == TLS_SERVES ? &client_phrases : &member_phrases;
}

static int set_tls_error(struct tls *t, const char *what, const char *detail)
{
    (void)snprintf(t->why, sizeof t->why, "%s%s", what, detail);
    return -RD_ETLS;
}

static raft_id node_id_from_uri(const char *uri)
{
    const char *slash = strrchr(uri, '/');
    uint64_t id = 0;

    return slash && units_parse_number(slash + 1, 1, UINT32_MAX, &id) == 0 ? (raft_id)id : 0;
}

/* Records that the peer's certificate is from an unknown CA, and returns -RD_ETLS. For a dialled
 * node the message has the certificate's name, because another id at a member's address reveals a
 * second cluster. */
static int refuse_unknown_ca(struct tls *t)
{
    STACK_OF(X509) *chain = t->role == TLS_DIALS ? SSL_get_peer_cert_chain(t->ssl) : NULL;
    char uri[TLS_URI_SIZE] = "";

    if (sk_X509_num(chain) > 0) {
        tls_get_cert_uri(sk_X509_value(chain, 0), uri);
        t->failure_signs.unknown_ca_node_id = node_id_from_uri(uri);
    }
    (void)snprintf(t->why, sizeof t->why,
                   "shows a certificate that is not signed by a CA in %s%s%.120s",
                   t->role == TLS_SERVES ? "api.client_ca" : "tls.ca", uri[0] ? ", for " : "", uri);
    return -RD_ETLS;
}

/* Records why we refuse the peer's certificate, given OpenSSL's verification error. Returns
 * -RD_ETLS. */
static int refuse_certificate(struct tls *t, long error)
{
    switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
        return set_tls_error(t, "shows a certificate that has expired", "");
    case X509_V_ERR_CERT_NOT_YET_VALID:
        return set_tls_error(t, "shows a certificate that is not valid yet; compare the clocks",
                             "");
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
        return refuse_unknown_ca(t);
    case X509_V_ERR_INVALID_PURPOSE:
        return set_tls_error(t, "shows a certificate that is not for this end of a connection", "");
    default:
        return set_tls_error(
            t, "shows a certificate that is not accepted: ", X509_verify_cert_error_string(error));
    }
}

static bool has_selected_alpn(const struct tls *t)
{
    const unsigned char *protocol = NULL;
    unsigned int size = 0;

    SSL_get0_alpn_selected(t->ssl, &protocol, &size);
    return size > 0;
}

/* Records why the peer refuses us, given the TLS alert that it sent. Returns -RD_ETLS. */
static int refused_by_alert(struct tls *t, int alert)
{
    switch (alert) {
    case SSL_AD_CERTIFICATE_EXPIRED:
        return set_tls_error(
            t, "refuses our certificate: it has expired, or the clock there is wrong", "");
    case SSL_AD_UNKNOWN_CA:
        t->peer_trusts_other_ca = t->role == TLS_ACCEPTS && has_selected_alpn(t);
        return set_tls_error(t, phrases_for(t)->unknown_ca, "");
    case SSL_AD_CERTIFICATE_REQUIRED:
        return set_tls_error(t, "refuses us: no certificate was shown", "");
    case SSL_AD_BAD_CERTIFICATE:
    case SSL_AD_UNSUPPORTED_CERTIFICATE:
    case SSL_AD_CERTIFICATE_REVOKED:
    case SSL_AD_CERTIFICATE_UNKNOWN:
        return set_tls_error(t, phrases_for(t)->bad_certificate, SSL_alert_desc_string_long(alert));
    case SSL_AD_PROTOCOL_VERSION:
        return set_tls_error(t, "speaks no TLS 1.3", "");
    case SSL_AD_NO_APPLICATION_PROTOCOL:
        return set_tls_error(t, phrases_for(t)->wrong_alpn, "");
    default:
        return set_tls_error(t, "ends TLS with the alert: ", SSL_alert_desc_string_long(alert));
    }
}

static int refuse_plain(struct tls *t)
{
    t->is_peer_plaintext = t->failure_signs.lacks_tls = true;
    return set_tls_error(t, phrases_for(t)->not_tls, "");
}

static int refuse_for_openssl_error(struct tls *t, unsigned long error)
{
    int reason = ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) : 0;
    const char *text = ERR_reason_error_string(error);

    if (reason > SSL_AD_REASON_OFFSET) {
        return refused_by_alert(t, reason - SSL_AD_REASON_OFFSET);
    }
    switch (reason) {
    case SSL_R_CERTIFICATE_VERIFY_FAILED:
        return refuse_certificate(t, SSL_get_verify_result(t->ssl));
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
        return set_tls_error(t, "shows no certificate", "");
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_VERSION_TOO_LOW:
        return set_tls_error(t, "speaks no TLS 1.3", "");
    case SSL_R_NO_APPLICATION_PROTOCOL:
        return set_tls_error(t, phrases_for(t)->wrong_alpn, "");
    case SSL_R_WRONG_VERSION_NUMBER:
        if (!t->is_first_byte_checked) { /* its answer came before the check of the first byte */
            return refuse_plain(t);
        }
        break;
    default:
        break;
    }
    return set_tls_error(t, "breaks TLS: ", text ? text : "no reason is known");
}

/* ---- Steps ---- */

/* Translates a failed OpenSSL call to a negative code, or to 0 at the end of the stream. OpenSSL's
 * error queue must have been empty before the call. */
static int translate_ssl_error(struct tls *t, int rc, int error)
{
    int code = -ECONNRESET;

    t->wants_write = false;
    switch (SSL_get_error(t->ssl, rc)) {
    case SSL_ERROR_WANT_WRITE:
        t->wants_write = true;
        return -EAGAIN;
    case SSL_ERROR_WANT_READ:
        return -EAGAIN;
    case SSL_ERROR_ZERO_RETURN:
        return 0;
    case SSL_ERROR_SYSCALL:
        code = error ? -error : -ECONNRESET;
        break;
    default:
        code = refuse_for_openssl_error(t, ERR_peek_error());
    }
    ERR_clear_error();
    return code;
}

/* Returns true if these first bytes begin a TLS handshake or alert record. The third byte, a part
 * of the TLS version, decides: it is 0 in a plain frame below 64 KiB such as a hello, whose first
 * byte may have any value. */
static bool begins_tls_record(const uint8_t *head, size_t size)
{
    return (head[0] == TLS_HANDSHAKE || head[0] == TLS_ALERT) && (size < 3 || head[2] != 0);
}

/* Peeks at the first bytes before OpenSSL reads them. Returns 0 if they are TLS, -RD_ETLS if they
 * are not, and -EAGAIN if none has arrived. */
static int check_first_bytes(struct tls *t)
{
    uint8_t head[3];

    if (t->is_first_byte_checked) {
        return 0;
    }
    ssize_t n = recv(t->fd, head, sizeof head, MSG_PEEK);
    if (n < 0) {
        return errno == EAGAIN || errno == EINTR ? -EAGAIN : -errno;
    }
    if (n > 0 && !begins_tls_record(head, (size_t)n)) {
        return refuse_plain(t);
    }
    t->is_first_byte_checked = n > 0;
    return 0;
}

/* Handles a peer that closed the connection during the handshake, as a raftd version without TLS
 * does. Returns -RD_ETLS if we dialled, and -ECONNRESET otherwise. */
static int handle_close_in_handshake(struct tls *t)
{
    t->is_peer_plaintext = t->role == TLS_DIALS && !t->is_first_byte_checked;
    (void)set_tls_error(t, "closed the connection during the TLS handshake; has it [tls] set?", "");
    return t->role == TLS_DIALS ? -RD_ETLS : -ECONNRESET;
}

int tls_handshake(struct tls *t)
{
    int code = check_first_bytes(t);

    if (code == -ECONNRESET) {
        return handle_close_in_handshake(t);
    }
    if (code && (code != -EAGAIN || t->role != TLS_DIALS)) {
        t->wants_write = false;
        return code;
    }
    ERR_clear_error();
    errno = 0;
    int rc = SSL_do_handshake(t->ssl);
    if (rc == 1) {
        t->wants_write = false;
        return has_selected_alpn(t) || t->role == TLS_SERVES
                   ? 0
                   : set_tls_error(t, phrases_for(t)->wrong_alpn, "");
    }
    code = translate_ssl_error(t, rc, errno);
    if (code == 0 || code == -ECONNRESET || code == -EPIPE) {
        return handle_close_in_handshake(t);
    }
    return code;
}

ssize_t tls_read(struct tls *t, void *data, size_t size)
{
    size_t n = 0;

    ERR_clear_error();
    errno = 0;
    int rc = SSL_read_ex(t->ssl, data, size, &n);
    return rc == 1 ? (ssize_t)n : translate_ssl_error(t, rc, errno);
}

ssize_t tls_write(struct tls *t, const void *data, size_t size)
{
    size_t n = 0;

    ERR_clear_error();
    errno = 0;
    int rc = SSL_write_ex(t->ssl, data, size, &n);
    if (rc == 1) {
        return (ssize_t)n;
    }
    int code = translate_ssl_error(t, rc, errno);
    return code ? code : -ECONNRESET;
}

bool tls_pending(const struct tls *t)
{
    return SSL_pending(t->ssl) > 0;
}

bool tls_is_amid_record(const struct tls *t)
{
    return SSL_has_pending(t->ssl) && !tls_pending(t);
}

bool tls_wants_write(const struct tls *t)
{
    return t->wants_write;
}

void tls_send_close_notify(struct tls *t)
{
    ERR_clear_error();
    if (!(SSL_get_shutdown(t->ssl) & SSL_SENT_SHUTDOWN)) {
        (void)SSL_shutdown(t->ssl);
    }
    ERR_clear_error();
}

/* ---- The other side ---- */

const char *tls_why(const struct tls *t)
{
    return t->why;
}

struct peer_dial_failure tls_failure_signs(const struct tls *t)
{
    return t->failure_signs;
}

bool tls_peer_is_plaintext(const struct tls *t)
{
    return t->is_peer_plaintext;
}

bool tls_peer_trusts_other_ca(const struct tls *t)
{
    return t->peer_trusts_other_ca;
}

bool tls_is_raftd_client_hello(const uint8_t *data, size_t size)
{
    static const char offer[] = "\x07" TLS_ALPN;

    return size > 0 && begins_tls_record(data, size) && memmem(data, size, offer, sizeof offer - 1);
}

static void get_peer_cert_uri(const struct tls *t, char uri[TLS_URI_SIZE])
{
    X509 *cert = SSL_get0_peer_certificate(t->ssl);

    uri[0] = 0;
    if (cert) {
        tls_get_cert_uri(cert, uri);
    }
}

raft_id tls_peer_id(const struct tls *t)
{
    char uri[TLS_URI_SIZE];

    get_peer_cert_uri(t, uri);
    return node_id_from_uri(uri);
}

int tls_peer_check(const struct tls *t, raft_id id, char *why, size_t why_size)
{
    char uri[TLS_URI_SIZE];

    get_peer_cert_uri(t, uri);
    return tls_name_check(uri, t->context->cluster_uri_prefix, id, why, why_size);
}

bool tls_peer_is_trusted_by(const struct tls *t, const struct tls_context *x)
{
    return t->context == x || !SSL_is_init_finished(t->ssl) ||
           tls_context_accepts_peer(x, t->ssl, t->role);
}
