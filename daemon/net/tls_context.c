/* Creates a context from the files of [tls], or says which file is wrong, and why. */
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/crc.h"
#include "base/err.h"
#include "base/fd.h"
#include "base/mem.h"
#include "base/shell.h"
#include "base/units.h"
#include "net/modules.h"
#include "net/tls_internal.h"

enum {
    TLS_CHAIN_MAX = 16 * 1024, /* bytes of certificates that a stranger may send */
    TLS_DEPTH_MAX = 4,         /* intermediate CAs between a node's certificate and tls.ca */
};

/* ---- Errors ---- */

static const char *openssl_reason(void)
{
    const char *text = ERR_reason_error_string(ERR_peek_last_error());

    return text ? text : "it is not a valid PEM file";
}

/* Opens a regular file for reading. Returns the descriptor, or -1 with a message in `why`. raftd
 * opens the file itself, because OpenSSL's message for a missing file does not help. */
static int file_open(const char *path, struct buf *why)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct stat st;

    if (fd >= 0 && fstat(fd, &st) == 0 && !S_ISREG(st.st_mode)) {
        (void)close(fd);
        fd = -1;
        errno = EISDIR;
    }
    if (fd < 0) {
        buf_printf(why, "%s cannot be read: %s", path,
                   errno == EISDIR ? "it is not a regular file" : err_text(-errno));
    }
    return fd;
}

static int file_digest(const char *path, uint64_t *digest, struct buf *why)
{
    uint8_t bytes[4096];
    ssize_t n;
    int fd = file_open(path, why);

    if (fd < 0) {
        return -RD_ECONFIG;
    }
    while ((n = read(fd, bytes, sizeof bytes)) > 0) {
        *digest = hash64(*digest, bytes, (size_t)n);
    }
    int error = errno;
    (void)close(fd);
    if (n < 0) {
        return buf_fail(why, -RD_ECONFIG, "%s cannot be read: %s", path, err_text(-error));
    }
    return 0;
}

/* ---- The three files ---- */

/* Returns -RD_ECONFIG if an interrupted raftctl command has left the file UNFINISHED beside the
 * certificate. If raftd ran anyway, raftctl init could later replace the identity of a member. */
static int check_no_unfinished_flag(const char *cert, struct buf *why)
{
    const char *slash = strrchr(cert, '/');
    struct buf flag_path = BUF_INIT;

    buf_printf(&flag_path, "%.*s" TLS_UNFINISHED, slash ? (int)(slash - cert) + 1 : 0, cert);
    const bool exists = access(buf_str(&flag_path), F_OK) == 0;
    if (exists) {
        buf_printf(why, "%s exists: raftctl init or join was interrupted. Repeat that command",
                   buf_str(&flag_path));
    }
    buf_done(&flag_path);
    return exists ? -RD_ECONFIG : 0;
}

static int load_cert(struct tls_context *x, const struct tls_files *files, struct buf *why)
{
    if (check_no_unfinished_flag(files->cert, why) ||
        file_digest(files->cert, &x->file_hashes[TLS_CERT], why)) {
        return -RD_ECONFIG;
    }
    if (SSL_CTX_use_certificate_chain_file(x->peer_ctx, files->cert) != 1) {
        return buf_fail(why, -RD_ECONFIG, "%s holds no certificate that can be used: %s",
                        files->cert, openssl_reason());
    }
    const ASN1_BIT_STRING *key = X509_get0_pubkey_bitstr(SSL_CTX_get0_certificate(x->peer_ctx));
    x->file_hashes[TLS_KEY] =
        hash64(0, ASN1_STRING_get0_data(key), (size_t)ASN1_STRING_length(key));
    return 0;
}

/* Refuses OpenSSL's request for a password, because raftd cannot ask for one. */
int tls_refuse_password_prompt(char *text, int size, int writing, void *asked)
{
    (void)text;
    (void)size;
    (void)writing;
    if (asked) {
        *(bool *)asked = true;
    }
    return -1;
}

raft_id tls_read_cert_node_id(const char *cert_path)
{
    /* It must not wait for the writer of a pipe. */
    const int fd = open(cert_path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    struct stat st;
    const bool is_file = fd >= 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode);
    BIO *in = is_file ? BIO_new_fd(fd, BIO_NOCLOSE) : NULL;
    X509 *cert = in ? PEM_read_bio_X509_AUX(in, NULL, tls_refuse_password_prompt, NULL) : NULL;
    char uri[TLS_URI_SIZE] = "";
    uint64_t id = 0;

    if (cert) {
        tls_get_cert_uri(cert, uri);
    }
    X509_free(cert);
    BIO_free(in);
    fd_close(fd);
    ERR_clear_error();
    return uri[0] && !units_parse_number(strrchr(uri, '/') + 1, 1, UINT32_MAX, &id) ? (raft_id)id
                                                                                    : 0;
}

static int check_key_permissions(const char *path, struct buf *why)
{
    struct stat st;
    int fd = file_open(path, why);

    if (fd < 0) {
        return -RD_ECONFIG;
    }
    int rc = fstat(fd, &st);
    (void)close(fd);
    if (rc == 0 && st.st_mode & (S_IROTH | S_IWOTH)) {
        return buf_fail(why, -RD_ECONFIG,
                        "%s may be read or written by every user; take that away: chmod o-rwx %s",
                        path, shell_quote_path(path).text);
    }
    return 0;
}

/* Loads the private key in `path` that belongs to the certificate, and returns 1 if there is one.
 * While raftctl renews the certificate, the file has both the old and the new key. */
static int use_matching_key(SSL_CTX *ctx, const char *path)
{
    BIO *file = BIO_new_file(path, "r");
    bool asked = false;
    int rc = 0;
    EVP_PKEY *key;

    while (file && rc != 1 &&
           (key = PEM_read_bio_PrivateKey(file, NULL, tls_refuse_password_prompt, &asked))) {
        rc = X509_check_private_key(SSL_CTX_get0_certificate(ctx), key) == 1
                 ? SSL_CTX_use_PrivateKey(ctx, key)
                 : 0;
        EVP_PKEY_free(key);
    }
    BIO_free(file);
    ERR_clear_error();
    return rc;
}

static int load_key(struct tls_context *x, const struct tls_files *files, struct buf *why)
{
    bool asked = false;

    if (check_key_permissions(files->key, why)) {
        return -RD_ECONFIG;
    }
    if (use_matching_key(x->peer_ctx, files->key) == 1) {
        return 0;
    }
    /* The first key shows what is wrong. */
    SSL_CTX_set_default_passwd_cb(x->peer_ctx, tls_refuse_password_prompt);
    SSL_CTX_set_default_passwd_cb_userdata(x->peer_ctx, &asked);
    int rc = SSL_CTX_use_PrivateKey_file(x->peer_ctx, files->key, SSL_FILETYPE_PEM);
    SSL_CTX_set_default_passwd_cb_userdata(x->peer_ctx, NULL);
    SSL_CTX_set_default_passwd_cb(x->peer_ctx, NULL);
    if (asked) {
        buf_printf(why,
                   "%s is protected by a password, which raftd cannot enter; save the "
                   "key without one, readable by raftd only",
                   files->key);
    } else if ((rc != 1 && ERR_GET_LIB(ERR_peek_error()) == ERR_LIB_X509) ||
               (rc == 1 && SSL_CTX_check_private_key(x->peer_ctx) != 1)) {
        buf_printf(why, "%s is not the key of the certificate in %s", files->key, files->cert);
    } else if (rc != 1) {
        buf_printf(why, "%s holds no private key that can be used: %s", files->key,
                   openssl_reason());
    }
    return why->size == 0 ? 0 : -RD_ECONFIG;
}

static int load_trusted_cas(SSL_CTX *ctx, const char *path, uint64_t *digest, struct buf *why)
{
    if (file_digest(path, digest, why)) {
        return -RD_ECONFIG;
    }
    if (SSL_CTX_load_verify_file(ctx, path) != 1) {
        return buf_fail(why, -RD_ECONFIG, "%s holds no certificate of a CA: %s", path,
                        openssl_reason());
    }
    return 0;
}

static int load_ca(struct tls_context *x, const struct tls_files *files, struct buf *why)
{
    if (files->reuse_cas_from) {
        SSL_CTX_set1_cert_store(x->peer_ctx,
                                SSL_CTX_get_cert_store(files->reuse_cas_from->peer_ctx));
        x->file_hashes[TLS_CA] = files->reuse_cas_from->file_hashes[TLS_CA];
        return 0;
    }
    return load_trusted_cas(x->peer_ctx, files->ca, &x->file_hashes[TLS_CA], why);
}

/* ---- Checks ---- */

static int verify_chain(const SSL_CTX *ctx, X509 *cert, STACK_OF(X509) * chain, int purpose,
                        bool now)
{
    X509_STORE_CTX *verify = X509_STORE_CTX_new();
    int error = X509_V_ERR_OUT_OF_MEM;

    if (verify && X509_STORE_CTX_init(verify, SSL_CTX_get_cert_store(ctx), cert, chain) == 1) {
        X509_VERIFY_PARAM *rules = X509_STORE_CTX_get0_param(verify);
        X509_VERIFY_PARAM_set_auth_level(rules, SSL_CTX_get_security_level(ctx));
        X509_VERIFY_PARAM_set_depth(rules, TLS_DEPTH_MAX);
        X509_STORE_CTX_set_flags(verify, TLS_TRUST_FLAGS | (now ? 0 : X509_V_FLAG_NO_CHECK_TIME));
        (void)X509_STORE_CTX_set_purpose(verify, purpose);
        error = X509_verify_cert(verify) == 1 ? X509_V_OK : X509_STORE_CTX_get_error(verify);
    }
    X509_STORE_CTX_free(verify);
    return error;
}

static bool is_trusted_ca(const SSL_CTX *ctx, const X509 *cert)
{
    STACK_OF(X509) *trusted = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(ctx));
    bool is_among = false;

    rd_assert(trusted);
    for (int i = 0; !is_among && i < sk_X509_num(trusted); i++) {
        is_among = X509_cmp(sk_X509_value(trusted, i), cert) == 0;
    }
    sk_X509_pop_free(trusted, X509_free);
    return is_among;
}

/* Verifies the signatures again only if the chain has expired or lost a trusted CA, because
 * verifying those of thousands of connections would block the loop. */
bool tls_context_accepts_peer(const struct tls_context *x, const SSL *ssl, enum tls_role end)
{
    const SSL_CTX *ctx = end == TLS_SERVES ? x->https_ctx : x->peer_ctx;
    STACK_OF(X509) *chain = SSL_get0_verified_chain(ssl);
    bool is_intact = true;

    for (int i = 0; is_intact && i < sk_X509_num(chain); i++) {
        const X509 *cert = sk_X509_value(chain, i);
        is_intact = tls_time_is_in_future(X509_get0_notAfter(cert)) &&
                    (is_trusted_ca(ctx, cert) || !is_trusted_ca(SSL_get_SSL_CTX(ssl), cert));
    }
    if (is_intact) {
        return true;
    }
    int error = verify_chain(ctx, SSL_get0_peer_certificate(ssl), SSL_get_peer_cert_chain(ssl),
                             end == TLS_DIALS ? X509_PURPOSE_SSL_SERVER : X509_PURPOSE_SSL_CLIENT,
                             end == TLS_SERVES);
    ERR_clear_error();
    return error == X509_V_OK;
}

/* Verifies our own certificate as a peer would, and returns OpenSSL's X509_V_... result. Expiry is
 * checked only with `now`, and not at the start: raftd also starts with a wrong clock or an expired
 * certificate, and can get another one later. */
static int verify_own_certificate(const struct tls_context *x, bool now)
{
    X509 *cert = SSL_CTX_get0_certificate(x->peer_ctx);
    STACK_OF(X509) *chain = NULL;

    (void)SSL_CTX_get0_chain_certs(x->peer_ctx, &chain);
    int error = verify_chain(x->peer_ctx, cert, chain, X509_PURPOSE_SSL_SERVER, now);
    return error ? error : verify_chain(x->peer_ctx, cert, chain, X509_PURPOSE_SSL_CLIENT, now);
}

const char *tls_context_verify_error(const struct tls_context *x)
{
    int error = verify_own_certificate(x, true);

    ERR_clear_error();
    return error == X509_V_OK ? NULL : X509_verify_cert_error_string(error);
}

/* An expired CA counts as a fault only if our certificate depends on it, because it may no longer
 * sign anything. */
struct peer_tls tls_context_hello_info(const struct tls_context *x, int64_t now)
{
    struct peer_tls info = x->hello_info;

    if (now < x->validity.cert_valid_from) {
        info.fault = PEER_TLS_EARLY;
    } else if (now >= x->validity.first_ca_expires_at &&
               (x->validity.cert_expires_at == x->validity.first_ca_expires_at ||
                (now < x->validity.cert_expires_at && tls_context_verify_error(x)))) {
        info.fault = PEER_TLS_CA_EXPIRED;
    } else if (now >= x->validity.cert_expires_at) {
        info.fault = PEER_TLS_EXPIRED;
    }
    return info;
}

static int check_chain(const struct tls_context *x, const struct tls_files *files, struct buf *why)
{
    int error = verify_own_certificate(x, false);

    if (error == X509_V_ERR_INVALID_PURPOSE) {
        buf_printf(why,
                   "the certificate in %s is not for both ends of a connection; its extended "
                   "key usage has to name serverAuth and clientAuth",
                   files->cert);
    } else if (error != X509_V_OK) {
        buf_printf(why, "the certificate in %s is not signed by a CA in %s: %s", files->cert,
                   files->ca, X509_verify_cert_error_string(error));
    }
    return error == X509_V_OK ? 0 : -RD_ECONFIG;
}

static int check_cert_names_this_node(const struct tls_context *x, const struct tls_files *files,
                                      struct buf *why)
{
    char uri[TLS_URI_SIZE];
    char what[TLS_WHY_SIZE + TLS_URI_SIZE];

    tls_get_cert_uri(SSL_CTX_get0_certificate(x->peer_ctx), uri);
    if (tls_name_check(uri, x->cluster_uri_prefix, x->id, what, sizeof what)) {
        return buf_fail(why, -RD_ECONFIG, "%s %s (cluster.name and node.id)", files->cert, what);
    }
    return 0;
}

/* ---- The context ---- */

/* In ALPN's format: each name after its length. Not const, because OpenSSL passes them on as
 * void *. */
static unsigned char member_protocol[] = "\x07" TLS_ALPN;
static unsigned char web_protocol[] = "\x08" TLS_ALPN_WEB;

/* Selects our ALPN protocol on the accepting side, and refuses all others. If the peer offers none,
 * tls_handshake() detects that. */
static int choose_alpn_protocol(SSL *ssl, const unsigned char **out, unsigned char *out_size,
                                const unsigned char *offered, unsigned int offered_size, void *arg)
{
    const unsigned char *ours = SSL_get_app_data(ssl) ? SSL_get_app_data(ssl) : arg;
    unsigned int size = (unsigned int)strlen((const char *)ours);
    unsigned char *chosen = NULL;
    int rc = SSL_select_next_proto(&chosen, out_size, ours, size, offered, offered_size);

    *out = chosen;
    return rc == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

static void set_protocol_options(SSL_CTX *ctx, unsigned char *protocol)
{
    static char groups[] = MODULES_TLS_GROUPS; /* not const, because the macro casts it away */

    rd_assert(SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION) == 1);
    rd_assert(SSL_CTX_set_max_proto_version(ctx, TLS1_3_VERSION) == 1);
    rd_assert(SSL_CTX_set1_groups_list(ctx, groups) == 1);
    SSL_CTX_set_max_cert_list(ctx, TLS_CHAIN_MAX);
    (void)SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_num_tickets(ctx, 0);
    (void)SSL_CTX_set_options(ctx, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION |
                                       SSL_OP_NO_COMPRESSION | SSL_OP_IGNORE_UNEXPECTED_EOF);
    (void)SSL_CTX_set_mode(ctx,
                           SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    /* Otherwise SSL_read() does not return while a peer sends nothing but key updates. */
    (void)SSL_CTX_clear_mode(ctx, SSL_MODE_AUTO_RETRY);
    SSL_CTX_set_read_ahead(ctx, 0); /* tls_pending() depends on this */
    SSL_CTX_set_alpn_select_cb(ctx, choose_alpn_protocol, protocol);
}

static void require_certificate(SSL_CTX *ctx)
{
    SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_verify_depth(ctx, TLS_DEPTH_MAX);
    rd_assert(X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(ctx), TLS_TRUST_FLAGS) == 1);
}

/* Creates the OpenSSL context for HTTP clients, with the same certificate chain as that for
 * members. It frees empty buffers, because many HTTP clients are idle most of the time. */
static void open_web_context(struct tls_context *x)
{
    STACK_OF(X509) *chain = NULL;

    x->https_ctx = SSL_CTX_new(TLS_server_method());
    rd_assert(x->https_ctx);
    set_protocol_options(x->https_ctx, web_protocol);
    (void)SSL_CTX_set_mode(x->https_ctx, SSL_MODE_RELEASE_BUFFERS);
    (void)SSL_CTX_get0_chain_certs(x->peer_ctx, &chain);
    rd_assert(SSL_CTX_use_cert_and_key(x->https_ctx, SSL_CTX_get0_certificate(x->peer_ctx),
                                       SSL_CTX_get0_privatekey(x->peer_ctx), chain, 1) == 1);
    rd_assert(SSL_CTX_set1_chain_cert_store(x->https_ctx, SSL_CTX_get_cert_store(x->peer_ctx)) ==
              1);
}

static int load_client_ca(struct tls_context *x, const struct tls_files *files, struct buf *why)
{
    if (files->reuse_cas_from ? !files->reuse_cas_from->file_hashes[TLS_CLIENT_CA]
                              : !files->client_ca || !*files->client_ca) {
        return 0;
    }
    require_certificate(x->https_ctx);
    if (files->reuse_cas_from) {
        SSL_CTX_set1_cert_store(x->https_ctx,
                                SSL_CTX_get_cert_store(files->reuse_cas_from->https_ctx));
        x->file_hashes[TLS_CLIENT_CA] = files->reuse_cas_from->file_hashes[TLS_CLIENT_CA];
        return 0;
    }
    return load_trusted_cas(x->https_ctx, files->client_ca, &x->file_hashes[TLS_CLIENT_CA], why);
}

static int load_and_check_files(struct tls_context *x, const struct tls_files *files,
                                enum tls_file *which, struct buf *why)
{
    static int (*const steps[])(struct tls_context *, const struct tls_files *, struct buf *) = {
        [TLS_CERT] = load_cert, [TLS_KEY] = load_key, [TLS_CA] = load_ca};

    for (enum tls_file file = TLS_CERT; file <= TLS_CA; file++) {
        *which = file;
        ERR_clear_error();
        if (steps[file](x, files, why)) {
            return -RD_ECONFIG;
        }
    }
    *which = TLS_CERT;
    if (check_chain(x, files, why) || check_cert_names_this_node(x, files, why)) {
        return -RD_ECONFIG;
    }
    open_web_context(x);
    *which = TLS_CLIENT_CA;
    return load_client_ca(x, files, why);
}

static struct tls_context *open_context(const char *cluster, raft_id id)
{
    struct tls_context *x = mem_zalloc(sizeof *x);

    x->refs = 1;
    x->id = id;
    tls_cluster_uri_prefix(cluster, x->cluster_uri_prefix);
    x->peer_ctx = SSL_CTX_new(TLS_method());
    rd_assert(x->peer_ctx);
    set_protocol_options(x->peer_ctx, member_protocol);
    require_certificate(x->peer_ctx);
    rd_assert(SSL_CTX_set_alpn_protos(x->peer_ctx, member_protocol, sizeof member_protocol - 1) ==
              0);
    return x;
}

int tls_context_new(const struct tls_files *files, struct tls_context **out, enum tls_file *which,
                    struct buf *why)
{
    *which = TLS_CERT;
    if (!modules_can_tls(why)) {
        return -RD_ECONFIG;
    }
    struct tls_context *x = open_context(files->cluster, files->id);
    int code = load_and_check_files(x, files, which, why);
    ERR_clear_error();
    if (code) {
        tls_context_unref(x);
        return code;
    }
    tls_record_validity_and_cas(x);
    *out = x;
    return 0;
}

static bool install_cert_key_and_cas(const struct tls_context *x,
                                     const struct tls_credentials *from)
{
    bool is_used = SSL_CTX_use_cert_and_key(x->peer_ctx, sk_X509_value(from->chain, 0), from->key,
                                            NULL, 1) == 1;

    for (int i = 1; is_used && i < sk_X509_num(from->chain); i++) {
        is_used = SSL_CTX_add1_chain_cert(x->peer_ctx, sk_X509_value(from->chain, i)) == 1;
    }
    for (int i = 0; is_used && i < sk_X509_num(from->ca); i++) {
        is_used = X509_STORE_add_cert(SSL_CTX_get_cert_store(x->peer_ctx),
                                      sk_X509_value(from->ca, i)) == 1;
    }
    return is_used;
}

static bool install_and_verify_objects(const struct tls_context *x,
                                       const struct tls_credentials *from, struct buf *why)
{
    const struct tls_files words = {.cert = "it"};

    if (!install_cert_key_and_cas(x, from)) {
        buf_put_str(why, openssl_reason());
        return false;
    }
    int error = verify_own_certificate(x, false);
    if (error != X509_V_OK) {
        buf_put_str(why, X509_verify_cert_error_string(error));
        return false;
    }
    return check_cert_names_this_node(x, &words, why) == 0;
}

struct tls_context *tls_context_from_objects(const struct tls_credentials *from, struct buf *why)
{
    struct tls_context *x = open_context(from->cluster, from->id);
    bool is_taken = install_and_verify_objects(x, from, why);

    ERR_clear_error();
    if (!is_taken) {
        tls_context_unref(x);
        return NULL;
    }
    tls_record_validity_and_cas(x);
    return x;
}

struct tls_context *tls_context_ref(struct tls_context *x)
{
    x->refs++;
    return x;
}

void tls_context_unref(struct tls_context *x)
{
    if (x && --x->refs == 0) {
        SSL_CTX_free(x->peer_ctx);
        SSL_CTX_free(x->https_ctx);
        mem_free(x);
    }
}

bool tls_context_equals(const struct tls_context *a, const struct tls_context *b)
{
    return memcmp(a->file_hashes, b->file_hashes, sizeof a->file_hashes) == 0;
}

uint64_t tls_context_file_hash(const struct tls_context *x, enum tls_file file)
{
    return x ? x->file_hashes[file] : 0;
}

bool tls_context_made_by_raftctl(const struct tls_context *x)
{
    return x && tls_cert_made_by_raftctl(SSL_CTX_get0_certificate(x->peer_ctx));
}
