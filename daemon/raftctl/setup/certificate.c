#include "raftctl/setup/certificate.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/units.h"
#include "raftctl/setup/pem.h"

uint32_t certificate_node_id(const struct buf *cert, const char *cluster)
{
    STACK_OF(X509) *all = pem_parse_certs(cert);
    char uri[TLS_URI_SIZE] = "", prefix[TLS_URI_SIZE];
    uint64_t id = 0;

    if (sk_X509_num(all) > 0) {
        tls_get_cert_uri(sk_X509_value(all, 0), uri);
    }
    pem_free_certificates(all);
    tls_cluster_uri_prefix(cluster, prefix);
    if (strncmp(uri, prefix, strlen(prefix)) != 0 ||
        units_parse_number(uri + strlen(prefix), 1, UINT32_MAX, &id)) {
        return 0;
    }
    return (uint32_t)id;
}

bool certificate_is_from_setup(const struct buf *cert)
{
    STACK_OF(X509) *all = pem_parse_certs(cert);
    const bool is_prepared =
        sk_X509_num(all) > 0 && tls_cert_made_by_raftctl(sk_X509_value(all, 0));

    pem_free_certificates(all);
    return is_prepared;
}

bool certificate_is_signed_by(const struct buf *cert, const struct buf *ca)
{
    STACK_OF(X509) *chain = pem_parse_certs(cert), *trusted = pem_parse_certs(ca);
    X509_STORE_CTX *verify = X509_STORE_CTX_new();

    rd_assert(verify && X509_STORE_CTX_init(verify, NULL, sk_X509_value(chain, 0), chain) == 1);
    X509_STORE_CTX_set0_trusted_stack(verify, trusted);
    X509_STORE_CTX_set_flags(verify, TLS_TRUST_FLAGS | X509_V_FLAG_NO_CHECK_TIME);
    bool is_signed = sk_X509_num(chain) > 0 && X509_verify_cert(verify) == 1;
    X509_STORE_CTX_free(verify);
    pem_free_certificates(chain);
    pem_free_certificates(trusted);
    ERR_clear_error();
    return is_signed;
}

struct issuers certificate_issuers(const struct buf *cert, const struct buf *ca, struct buf *signer)
{
    STACK_OF(X509) *known = pem_parse_certs(cert), *trusted = pem_parse_certs(ca);
    X509 *at = sk_X509_value(known, 0);
    struct issuers found = {0};

    rd_assert(X509_add_certs(known, trusted, X509_ADD_FLAG_UP_REF) == 1);
    while (at && found.count < ISSUERS_MAX && (at = tls_issuer_of(at, known))) {
        if (signer && found.count == 0) {
            pem_put_certificate(at, signer);
        }
        found.ids[found.count++] = tls_ca_id(at);
        at = X509_self_signed(at, 0) == 1 ? NULL : at;
    }
    pem_free_certificates(known);
    pem_free_certificates(trusted);
    return found;
}

static int check_validity_period(const X509 *cert, struct ctl_error *e)
{
    const ASN1_TIME *from = X509_get0_notBefore(cert), *until = X509_get0_notAfter(cert);
    const bool is_early = tls_time_is_in_future(from);

    if (!is_early && tls_time_is_in_future(until)) {
        return 0;
    }
    return ctl_fail(
        e, -RD_EINVALID,
        "the certificate in the invitation is valid from %s to %s, but the clock of this "
        "host shows %s. %s",
        pem_format_date(from).text, pem_format_date(until).text, pem_format_date(NULL).text,
        is_early ? "Correct the clock here, or on the host that made the invitation"
                 : "Get a new invitation from raftctl invite, or correct the clock");
}

int certificate_check_time(const struct buf *cert, struct ctl_error *e)
{
    STACK_OF(X509) *all = pem_parse_certs(cert);
    int code = sk_X509_num(all) > 0 ? check_validity_period(sk_X509_value(all, 0), e) : 0;

    pem_free_certificates(all);
    return code;
}

/* ---- Host names ---- */

void certificate_describe(const struct buf *cert, struct buf *out)
{
    STACK_OF(X509) *all = pem_parse_certs(cert);

    if (sk_X509_num(all) > 0) {
        buf_printf(out, "valid until %s for ",
                   pem_format_date(X509_get0_notAfter(sk_X509_value(all, 0))).text);
        if (!tls_append_cert_hosts(sk_X509_value(all, 0), NULL, ", ", out)) {
            buf_put_str(out, "no host name");
        }
    }
    pem_free_certificates(all);
}

bool certificate_has_host(const struct buf *cert, const char *host)
{
    STACK_OF(X509) *all = pem_parse_certs(cert);
    X509 *first = sk_X509_value(all, 0);
    const bool has = first && (X509_check_ip_asc(first, host, 0) == 1 ||
                               X509_check_host(first, host, 0, 0, NULL) == 1);

    pem_free_certificates(all);
    return has;
}

bool certificate_lost_hosts(const struct buf *old, const struct buf *fresh, struct buf *out)
{
    STACK_OF(X509) *before = pem_parse_certs(old), *after = pem_parse_certs(fresh);
    const bool has_lost =
        tls_append_cert_hosts(sk_X509_value(before, 0), sk_X509_value(after, 0), ",", out);

    pem_free_certificates(before);
    pem_free_certificates(after);
    return has_lost;
}
