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

static X509_STORE *ca_store_for_file(const struct tls_context *x, enum tls_file file)
{
    return SSL_CTX_get_cert_store(file == TLS_CLIENT_CA ? x->https_ctx : x->peer_ctx);
}

/* Returns all CA certificates of one of the context's files. Free the result with
 * free_certificate_list(). */
static STACK_OF(X509) * list_ca_certificates(const struct tls_context *x, enum tls_file file)
{
    STACK_OF(X509) *all = X509_STORE_get1_all_certs(ca_store_for_file(x, file));

    rd_assert(all);
    return all;
}

static void free_certificate_list(STACK_OF(X509) * all)
{
    sk_X509_pop_free(all, X509_free);
}

/* ---- Times ---- */

static int64_t asn1_time_to_seconds(const ASN1_TIME *time)
{
    struct tm tm;

    return ASN1_TIME_to_tm(time, &tm) == 1 ? (int64_t)timegm(&tm) : 0;
}

bool tls_time_is_in_future(const ASN1_TIME *when)
{
    return asn1_time_to_seconds(when) > (int64_t)(mono_wall_ms() / 1000);
}

static void record_cert_times(struct tls_validity_times *t, const X509 *cert)
{
    int64_t from = asn1_time_to_seconds(X509_get0_notBefore(cert));
    int64_t until = asn1_time_to_seconds(X509_get0_notAfter(cert));

    t->cert_valid_from = from > t->cert_valid_from ? from : t->cert_valid_from;
    t->cert_expires_at = until < t->cert_expires_at ? until : t->cert_expires_at;
}

static void record_ca_times_and_ids(struct tls_context *x, const STACK_OF(X509) * trusted)
{
    for (int i = 0; i < sk_X509_num(trusted); i++) {
        const X509 *ca = sk_X509_value(trusted, i);
        const int64_t from = asn1_time_to_seconds(X509_get0_notBefore(ca));
        const int64_t until = asn1_time_to_seconds(X509_get0_notAfter(ca));

        if (until < x->validity.first_ca_expires_at) {
            x->validity.first_ca_valid_from = from;
            x->validity.first_ca_expires_at = until;
        }
        if (until > x->validity.last_ca_expires_at) {
            x->validity.last_ca_valid_from = from;
            x->validity.last_ca_expires_at = until;
        }
        if (sk_X509_num(trusted) <= PEER_TRUSTS_MAX) {
            x->hello_info.trusted_cas[i] = tls_ca_id(ca);
        }
    }
}

void tls_record_validity_and_cas(struct tls_context *x)
{
    STACK_OF(X509) *trusted = list_ca_certificates(x, TLS_CA), *chain = NULL;
    X509 *cert = SSL_CTX_get0_certificate(x->peer_ctx);

    x->validity =
        (struct tls_validity_times){.cert_expires_at = INT64_MAX, .first_ca_expires_at = INT64_MAX};
    record_cert_times(&x->validity, cert);
    (void)SSL_CTX_get0_chain_certs(x->peer_ctx, &chain);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        record_cert_times(&x->validity, sk_X509_value(chain, i));
    }
    record_ca_times_and_ids(x, trusted);
    const X509 *signer = tls_issuer_of(cert, chain);
    signer = signer ? signer : tls_issuer_of(cert, trusted);
    x->hello_info.signer_ca_id = signer ? tls_ca_id(signer) : 0;
    x->hello_info.valid_from = (uint64_t)x->validity.cert_valid_from;
    x->hello_info.valid_until =
        x->validity.cert_expires_at > 0 ? (uint64_t)x->validity.cert_expires_at : 0;
    free_certificate_list(trusted);
}

struct tls_validity_times tls_context_validity_times(const struct tls_context *x)
{
    return x->validity;
}

/* ---- Comparing an old and a new context ---- */

bool tls_context_has_same_signer(const struct tls_context *x, const struct tls_context *other)
{
    return x->hello_info.signer_ca_id &&
           x->hello_info.signer_ca_id == other->hello_info.signer_ca_id;
}

bool tls_context_lacks_hosts_of(const struct tls_context *x, const struct tls_context *other)
{
    struct buf lost = BUF_INIT;
    const bool lacks = tls_append_cert_hosts(SSL_CTX_get0_certificate(other->peer_ctx),
                                             SSL_CTX_get0_certificate(x->peer_ctx), ",", &lost);

    buf_done(&lost);
    return lacks;
}

/* ---- Questionable contents ---- */

/* Returns true if our key can sign a TLS 1.3 handshake. That depends on OpenSSL's version and
 * configuration, so it is tested with a handshake in memory. */
static bool can_key_sign_handshake(const struct tls_context *x)
{
    SSL *client = SSL_new(x->peer_ctx), *server = SSL_new(x->peer_ctx);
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
    const EVP_PKEY *key = SSL_CTX_get0_privatekey(x->peer_ctx);
    char curve[64];

    if (can_key_sign_handshake(x)) {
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
    if (!store_has_revocations(ca_store_for_file(x, file))) {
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
    STACK_OF(X509) *all = list_ca_certificates(x, file);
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
    free_certificate_list(all);
    return root != NULL;
}
