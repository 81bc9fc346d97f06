/* The name in a certificate: the URI raftd://CLUSTER/ID. It is written in exactly one way, so
 * names are compared as bytes. The common name is ignored, as everywhere today. */
#include <arpa/inet.h>
#include <inttypes.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/units.h"
#include "base/utf8.h"
#include "net/tls_internal.h"

#define TLS_SCHEME "raftd://"

/* Returns true if the text is a raftd:// URI that fits our buffers and has only printable ASCII
 * characters. */
static bool is_valid_raftd_uri(const unsigned char *text, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (text[i] <= ' ' || text[i] > '~') {
            return false;
        }
    }
    return size < TLS_URI_SIZE && size > strlen(TLS_SCHEME) &&
           memcmp(text, TLS_SCHEME, strlen(TLS_SCHEME)) == 0;
}

void tls_get_cert_uri(X509 *cert, char uri[TLS_URI_SIZE])
{
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    int found = 0;

    uri[0] = 0;
    for (int i = 0; names && i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type != GEN_URI) {
            continue;
        }
        const unsigned char *text = ASN1_STRING_get0_data(name->d.uniformResourceIdentifier);
        size_t size = (size_t)ASN1_STRING_length(name->d.uniformResourceIdentifier);
        if (is_valid_raftd_uri(text, size)) {
            memcpy(uri, text, size);
            uri[size] = 0;
            found++;
        }
    }
    GENERAL_NAMES_free(names);
    if (found > 1) {
        uri[0] = 0; /* a certificate for two nodes is not accepted */
    }
}

bool tls_cert_made_by_raftctl(const X509 *cert)
{
    const X509_NAME *subject = X509_get_subject_name(cert);
    const int at = X509_NAME_get_index_by_NID(subject, NID_organizationalUnitName, -1);

    if (at < 0) {
        return false;
    }
    const ASN1_STRING *unit = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at));
    return (size_t)ASN1_STRING_length(unit) == strlen(TLS_PREPARED) &&
           memcmp(ASN1_STRING_get0_data(unit), TLS_PREPARED, strlen(TLS_PREPARED)) == 0;
}

static bool is_unreserved_uri_char(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           strchr("-._~", c);
}

void tls_cluster_uri_prefix(const char *cluster, char prefix[TLS_URI_SIZE])
{
    size_t size = strlen(TLS_SCHEME);

    memcpy(prefix, TLS_SCHEME, size);
    for (; *cluster && size + 8 < TLS_URI_SIZE; cluster++) {
        if (is_unreserved_uri_char(*cluster)) {
            prefix[size++] = *cluster;
        } else {
            size += (size_t)snprintf(prefix + size, TLS_URI_SIZE - size, "%%%02X",
                                     (unsigned char)*cluster);
        }
    }
    prefix[size++] = '/';
    prefix[size] = 0;
}

/* Applies the same rules as Go's crypto/x509. */
bool tls_name_is_valid_host(const char *cluster)
{
    bool in_label = false;

    for (; *cluster; cluster++) {
        bool is_dot = *cluster == '.';
        if (is_dot ? !in_label : !is_unreserved_uri_char(*cluster) && *cluster != '%') {
            return false;
        }
        in_label = !is_dot;
    }
    return in_label;
}

int tls_name_check(const char *uri, const char *prefix, raft_id id, char *why, size_t why_size)
{
    char wanted[TLS_URI_SIZE + 16];

    (void)snprintf(wanted, sizeof wanted, "%s%" PRIu32, prefix, id);
    if (strcmp(uri, wanted) == 0) {
        return 0;
    }
    if (uri[0] == 0) {
        (void)snprintf(why, why_size, "shows a certificate without a name (one URI %s)", wanted);
        return -RD_EINVALID;
    }
    bool other_cluster = strncmp(uri, prefix, strlen(prefix)) != 0;
    (void)snprintf(why, why_size, "shows the certificate of %s, not of %s", uri, wanted);
    return other_cluster ? -RD_EWRONG_CLUSTER : -RD_EINVALID;
}

/* ---- Host names, which only clients of HTTPS check ---- */

static GENERAL_NAMES *get_subject_alt_names(const X509 *cert)
{
    return cert ? X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL) : NULL;
}

/* Writes a certificate's alternative name as text. Returns false if it is neither a host name nor
 * an IP address. */
static bool format_alt_name_host(const GENERAL_NAME *name, char text[UNITS_HOST_SIZE])
{
    if (name->type == GEN_DNS) {
        (void)snprintf(text, UNITS_HOST_SIZE, "%.*s", ASN1_STRING_length(name->d.dNSName),
                       (const char *)ASN1_STRING_get0_data(name->d.dNSName));
        utf8_make_printable(text, strlen(text));
        return true;
    }
    int size = name->type == GEN_IPADD ? ASN1_STRING_length(name->d.iPAddress) : 0;
    return (size == 4 || size == 16) &&
           inet_ntop(size == 4 ? AF_INET : AF_INET6, ASN1_STRING_get0_data(name->d.iPAddress), text,
                     UNITS_HOST_SIZE);
}

static bool has_host(const GENERAL_NAMES *names, const char *host)
{
    char text[UNITS_HOST_SIZE];

    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        if (format_alt_name_host(sk_GENERAL_NAME_value(names, i), text) &&
            strcasecmp(text, host) == 0) {
            return true;
        }
    }
    return false;
}

bool tls_append_cert_hosts(const X509 *cert, const X509 *except, const char *between,
                           struct buf *out)
{
    GENERAL_NAMES *names = get_subject_alt_names(cert), *others = get_subject_alt_names(except);
    char text[UNITS_HOST_SIZE];
    bool has_any = false;

    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        if (format_alt_name_host(sk_GENERAL_NAME_value(names, i), text) &&
            !has_host(others, text)) {
            buf_printf(out, "%s%s", has_any ? between : "", text);
            has_any = true;
        }
    }
    GENERAL_NAMES_free(names);
    GENERAL_NAMES_free(others);
    return has_any;
}
