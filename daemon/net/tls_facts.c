/* Facts about a context's files: their validity times, their CAs, and questionable contents. */
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <time.h>

#include "base/check.h"
#include "base/crc.h"
#include "base/mono.h"
#include "net/tls_internal.h"

/* ---- CAs ---- */

uint64_t tls_ca_id(const X509 *ca)
{
    const ASN1_BIT_STRING *key = X509_get0_pubkey_bitstr(ca);

    return hash64(0, ASN1_STRING_get0_data(key), (size_t)ASN1_STRING_length(key)) | 1;
}

X509 *tls_issuer_of(X509 *cert, const STACK_OF(X509) * known)
{
    X509 *found = NULL;

    /* Two CAs may have the same name, so the signature decides. */
    for (int i = 0; !found && i < sk_X509_num(known); i++) {
        X509 *ca = sk_X509_value(known, i);

        if (X509_check_issued(ca, cert) == X509_V_OK &&
            X509_verify(cert, X509_get0_pubkey(ca)) == 1) {
            found = ca;
        }
    }
    ERR_clear_error();
    return found;
}

static X509_STORE *store_of(const struct tls_context *x, enum tls_file file)
{
    return SSL_CTX_get_cert_store(file == TLS_CLIENT_CA ? x->web : x->ctx);
}

/* Returns all CA certificates of one of the context's files. Free the result with free_all(). */
static STACK_OF(X509) * cas_in(const struct tls_context *x, enum tls_file file)
{
    STACK_OF(X509) *all = X509_STORE_get1_all_certs(store_of(x, file));

    rd_assert(all);
    return all;
}

static void free_all(STACK_OF(X509) * all)
{
    sk_X509_pop_free(all, X509_free);
}

/* ---- Times ---- */

static int64_t seconds_of(const ASN1_TIME *time)
{
    struct tm tm;

    return ASN1_TIME_to_tm(time, &tm) == 1 ? (int64_t)timegm(&tm) : 0;
}

bool tls_is_future(const ASN1_TIME *when)
{
    return seconds_of(when) > (int64_t)(mono_wall_ms() / 1000);
}

static void record_cert_times(struct tls_times *t, const X509 *cert)
{
    int64_t from = seconds_of(X509_get0_notBefore(cert));
    int64_t until = seconds_of(X509_get0_notAfter(cert));

    t->cert_from = from > t->cert_from ? from : t->cert_from;
    t->cert_until = until < t->cert_until ? until : t->cert_until;
}

static void record_cas(struct tls_context *x, const STACK_OF(X509) * trusted)
{
    for (int i = 0; i < sk_X509_num(trusted); i++) {
        const X509 *ca = sk_X509_value(trusted, i);
        const int64_t from = seconds_of(X509_get0_notBefore(ca));
        const int64_t until = seconds_of(X509_get0_notAfter(ca));

        if (until < x->times.ca_until) {
            x->times.ca_from = from;
            x->times.ca_until = until;
        }
        if (until > x->times.last_ca_until) {
            x->times.last_ca_from = from;
            x->times.last_ca_until = until;
        }
        if (sk_X509_num(trusted) <= PEER_TRUSTS_MAX) {
            x->hello_info.trusted_cas[i] = tls_ca_id(ca);
        }
    }
}

void tls_facts_record(struct tls_context *x)
{
    STACK_OF(X509) *trusted = cas_in(x, TLS_CA), *chain = NULL;
    X509 *cert = SSL_CTX_get0_certificate(x->ctx);

    x->times = (struct tls_times){.cert_until = INT64_MAX, .ca_until = INT64_MAX};
    record_cert_times(&x->times, cert);
    (void)SSL_CTX_get0_chain_certs(x->ctx, &chain);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        record_cert_times(&x->times, sk_X509_value(chain, i));
    }
    record_cas(x, trusted);
    const X509 *signer = tls_issuer_of(cert, chain);
    signer = signer ? signer : tls_issuer_of(cert, trusted);
    x->hello_info.signer = signer ? tls_ca_id(signer) : 0;
    x->hello_info.valid_from = (uint64_t)x->times.cert_from;
    x->hello_info.valid_until = x->times.cert_until > 0 ? (uint64_t)x->times.cert_until : 0;
    free_all(trusted);
}

struct tls_times tls_context_times(const struct tls_context *x)
{
    return x->times;
}

/* ---- Comparing an old and a new context ---- */

bool tls_context_has_signer_of(const struct tls_context *x, const struct tls_context *other)
{
    return x->hello_info.signer && x->hello_info.signer == other->hello_info.signer;
}

bool tls_context_lacks_hosts_of(const struct tls_context *x, const struct tls_context *other)
{
    struct buf lost = BUF_INIT;
    const bool lacks = tls_put_hosts(SSL_CTX_get0_certificate(other->ctx),
                                     SSL_CTX_get0_certificate(x->ctx), ",", &lost);

    buf_done(&lost);
    return lacks;
}

/* ---- Questionable contents ---- */

/* Returns true if our key can sign a TLS 1.3 handshake. That depends on OpenSSL's version and
 * configuration, so it is tested with a handshake in memory. */
static bool can_sign(const struct tls_context *x)
{
    SSL *client = SSL_new(x->ctx), *server = SSL_new(x->ctx);
    BIO *near = NULL, *far = NULL;

    rd_assert(client && server && BIO_new_bio_pair(&near, 0, &far, 0) == 1);
    SSL_set_bio(client, near, near);
    SSL_set_bio(server, far, far);
    (void)SSL_connect(client);
    ERR_clear_error();
    const bool can = SSL_get_error(server, SSL_accept(server)) != SSL_ERROR_SSL;
    SSL_free(client);
    SSL_free(server);
    ERR_clear_error();
    return can;
}

bool tls_context_has_useless_key(const struct tls_context *x, struct buf *why)
{
    const EVP_PKEY *key = SSL_CTX_get0_privatekey(x->ctx);
    char curve[64];

    if (can_sign(x)) {
        return false;
    }
    const bool has_curve = EVP_PKEY_get_group_name(key, curve, sizeof curve, NULL) == 1;
    ERR_clear_error();
    buf_printf(why,
               "TLS 1.3 cannot use a key of the kind %s, so no connection will work. Use P-256, "
               "P-384, Ed25519 or RSA",
               has_curve ? curve : EVP_PKEY_get0_type_name(key));
    return true;
}

static bool has_revocations(const STACK_OF(X509_OBJECT) * all)
{
    for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
        if (X509_OBJECT_get_type(sk_X509_OBJECT_value(all, i)) == X509_LU_CRL) {
            return true;
        }
    }
    return false;
}

/* Returns true if the store has a certificate revocation list. OpenSSL 4 deprecates the function
 * that lends the objects, and 3.0 lacks the one that copies them. */
static bool store_has_revocations(X509_STORE *store)
{
#if OPENSSL_VERSION_MAJOR >= 4
    STACK_OF(X509_OBJECT) *all = X509_STORE_get1_objects(store);
    const bool has = has_revocations(all);

    sk_X509_OBJECT_pop_free(all, X509_OBJECT_free);
    return has;
#else
    return has_revocations(X509_STORE_get0_objects(store));
#endif
}

bool tls_context_ignores_revocations(const struct tls_context *x, enum tls_file file,
                                     struct buf *why)
{
    if (!store_has_revocations(store_of(x, file))) {
        return false;
    }
    buf_put_str(why, "raftd ignores the revocation list in this file, and admits the "
                     "certificates on it. To shut them out, change to a new CA");
    return true;
}

static void put_subject(const char *before, const X509 *cert, struct buf *out)
{
    char name[128];

    buf_printf(out, "%s%s", before,
               X509_NAME_oneline(X509_get_subject_name(cert), name, sizeof name));
}

bool tls_context_has_needless_root(const struct tls_context *x, enum tls_file file, struct buf *why)
{
    STACK_OF(X509) *all = cas_in(x, file);
    const X509 *root = NULL;

    for (int i = 0; !root && i < sk_X509_num(all); i++) {
        X509 *ca = sk_X509_value(all, i);

        root = X509_self_signed(ca, 0) == 1 ? NULL : tls_issuer_of(ca, all);
        if (root) {
            put_subject("the file has ", ca, why);
            put_subject(" and the CA above it, ", root, why);
            buf_put_str(why, ", so raftd also admits what other CAs below that one sign. "
                             "If that is not intended, delete the upper one from the file");
        }
    }
    free_all(all);
    return root != NULL;
}
