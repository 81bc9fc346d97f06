#include "raftctl/setup/ca.h"

#include <arpa/inet.h>
#include <errno.h>
#include <inttypes.h>
#include <openssl/err.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/check.h"
#include "base/mem.h"
#include "base/mono.h"
#include "base/shell.h"
#include "base/units.h"
#include "client/output.h"
#include "raftctl/setup/pem.h"
#include "raftctl/setup/secret.h"

enum { CHAIN_MAX = 8, DAY_S = 24 * 3600 };

static const time_t earliest_now = 1767225600; /* 2026-01-01. A clock before that is wrong */

struct ca {
    EVP_PKEY *key;
    STACK_OF(X509) * known_certs; /* the certificates of `ca` and of the key's file */
    X509 *
        chain[CHAIN_MAX]; /* the key's certificate, then its issuers; borrowed from `known_certs` */
    uint32_t chain_count;
    struct buf trusted_pem;
};

static time_t now_s(void)
{
    return (time_t)(mono_wall_ms() / 1000);
}

static int fail_in_openssl(const char *what, struct ctl_error *e)
{
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());

    ERR_clear_error();
    return ctl_fail(e, -RD_EINVALID, "OpenSSL cannot make %s: %s", what,
                    reason ? reason : "it gives no reason");
}

/* ---- What all certificates have ---- */

struct extension {
    int nid; /* 0 ends a table */
    const char *value;
};

/* Strict HTTPS clients need all of these extensions. */
static const struct extension ca_extensions[] = {
    {NID_basic_constraints, "critical,CA:true"},
    {NID_key_usage, "critical,keyCertSign,cRLSign"},
    {NID_subject_key_identifier, "hash"},
    {0},
};
static const struct extension node_extensions[] = {
    {NID_basic_constraints, "critical,CA:false"},   {NID_key_usage, "critical,digitalSignature"},
    {NID_ext_key_usage, "serverAuth,clientAuth"},   {NID_subject_key_identifier, "hash"},
    {NID_authority_key_identifier, "keyid,issuer"}, {0},
};

static EVP_PKEY *new_key(void)
{
    return EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
}

static bool add_to_subject(X509 *cert, int nid, const char *text)
{
    X509_NAME *subject = X509_NAME_dup(X509_get_subject_name(cert));
    const bool is_done = subject &&
                         X509_NAME_add_entry_by_NID(subject, nid, MBSTRING_UTF8,
                                                    (const unsigned char *)text, -1, -1, 0) == 1 &&
                         X509_set_subject_name(cert, subject) == 1;

    X509_NAME_free(subject);
    return is_done;
}

/* Sets the serial number, version, public key and validity of a new certificate. The validity
 * begins a day ago, because the clock of another host may be behind. The days count from
 * `earliest_now` at the earliest, so that they are not over when a wrong clock is corrected. */
static bool init_certificate(X509 *cert, EVP_PKEY *key, uint32_t days)
{
    time_t now = now_s() > earliest_now ? now_s() : earliest_now;
    BIGNUM *serial = BN_new();
    bool is_done = serial && BN_rand(serial, 127, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
                   BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(cert));

    BN_free(serial);
    return is_done && X509_set_version(cert, X509_VERSION_3) == 1 &&
           X509_set_pubkey(cert, key) == 1 && X509_gmtime_adj(X509_getm_notBefore(cert), -DAY_S) &&
           X509_time_adj_ex(X509_getm_notAfter(cert), (int)days, 0, &now);
}

static bool sign_certificate(X509 *cert, const struct extension *extensions, X509 *issuer,
                             EVP_PKEY *key)
{
    X509V3_CTX context = {0};
    bool is_done = X509_set_issuer_name(cert, X509_get_subject_name(issuer)) == 1;

    X509V3_set_ctx(&context, issuer, cert, NULL, NULL, 0);
    for (const struct extension *x = extensions; is_done && x->nid; x++) {
        X509_EXTENSION *made = X509V3_EXT_nconf_nid(NULL, &context, x->nid, x->value);
        is_done = made && X509_add_ext(cert, made, -1) == 1;
        X509_EXTENSION_free(made);
    }
    return is_done && X509_sign(cert, key, NULL) > 0; /* with the usual digest for that key */
}

/* ---- A new CA ---- */

/* Sets the subject of a new CA's certificate. The name has a random part, so that it differs from
 * that of the cluster's next CA. */
static bool set_ca_subject(X509 *cert, const char *cluster)
{
    uint32_t number = 0;
    char name[32];

    if (RAND_bytes((unsigned char *)&number, sizeof number) != 1) {
        return false;
    }
    (void)snprintf(name, sizeof name, "raftd CA %08" PRIx32, number);
    return add_to_subject(cert, NID_organizationName, cluster) &&
           add_to_subject(cert, NID_commonName, name);
}

/* Makes a CA's certificate valid from `earliest_now`, so that a clock that is ahead does not
 * produce a CA that is not valid yet. */
static bool backdate_certificate(X509 *cert)
{
    return now_s() < earliest_now + DAY_S || ASN1_TIME_set(X509_getm_notBefore(cert), earliest_now);
}

void ca_warn_of_clock(const char *command)
{
    if (now_s() < earliest_now) {
        ctl_warn(command,
                 "the clock of this host shows %s, which cannot be right. Set it, because it "
                 "decides which certificates this host accepts",
                 pem_format_date(NULL).text);
    }
}

int ca_create(const char *cluster, struct buf *cert, struct buf *key, struct ctl_error *e)
{
    EVP_PKEY *pair = new_key();
    X509 *made = X509_new();
    bool is_made = pair && made && init_certificate(made, pair, CA_DAYS) &&
                   backdate_certificate(made) && set_ca_subject(made, cluster) &&
                   sign_certificate(made, ca_extensions, made, pair);

    if (is_made) {
        pem_put_certificate(made, cert);
        pem_put_key(pair, key);
    }
    X509_free(made);
    EVP_PKEY_free(pair);
    return is_made ? 0 : fail_in_openssl("a CA", e);
}

/* ---- An existing CA ---- */

static bool expires_before(const X509 *a, const X509 *b)
{
    return ASN1_TIME_compare(X509_get0_notAfter(a), X509_get0_notAfter(b)) < 0;
}

/* Returns the known issuer of `cert`, or if `cert` is NULL, the CA certificate that matches the
 * key. Among several matches, it returns the one that is valid longest. Returns NULL if there is
 * none. */
static X509 *find_ca_certificate(const struct ca *a, X509 *cert)
{
    X509 *best = NULL;

    for (int i = 0; i < sk_X509_num(a->known_certs); i++) {
        X509 *ca = sk_X509_value(a->known_certs, i);
        bool fits = cert ? X509_check_issued(ca, cert) == X509_V_OK
                         : X509_check_ca(ca) && X509_check_private_key(ca, a->key) == 1;
        if (fits && (!best || expires_before(best, ca))) {
            best = ca;
        }
    }
    ERR_clear_error();
    return best;
}

static bool is_root(X509 *cert)
{
    return X509_self_signed(cert, 0) == 1;
}

static void build_issuer_chain(struct ca *a)
{
    for (X509 *ca = find_ca_certificate(a, NULL); ca && a->chain_count < CHAIN_MAX;
         ca = is_root(ca) ? NULL : find_ca_certificate(a, ca)) {
        a->chain[a->chain_count++] = ca;
    }
}

#define IF_CLOCK_IS_RIGHT                                                                          \
    "If that is right, the CA has expired or was made with a wrong clock: replace it with "        \
    "raftctl new-authority"

static int check_chain_validity(const struct ca *a, const char *key_path, struct ctl_error *e)
{
    for (uint32_t i = 0; i < a->chain_count; i++) {
        const ASN1_TIME *from = X509_get0_notBefore(a->chain[i]);
        const ASN1_TIME *until = X509_get0_notAfter(a->chain[i]);
        if (!tls_time_is_in_future(until)) {
            return ctl_fail(e, -RD_EINVALID,
                            "the CA of %s was valid from %s to %s, and the clock of this "
                            "host shows %s. " IF_CLOCK_IS_RIGHT,
                            key_path, pem_format_date(from).text, pem_format_date(until).text,
                            pem_format_date(NULL).text);
        }
        if (tls_time_is_in_future(from)) {
            return ctl_fail(e, -RD_EINVALID,
                            "the CA of %s is not valid before %s, and the clock of this "
                            "host shows %s. " IF_CLOCK_IS_RIGHT,
                            key_path, pem_format_date(from).text, pem_format_date(NULL).text);
        }
    }
    return 0;
}

static int load_key_and_chain(struct ca *a, const char *ca_path, const struct buf *key,
                              const char *key_path, struct ctl_error *e)
{
    bool has_password = false;

    if (sk_X509_num(a->known_certs) == 0) {
        return ctl_fail(e, -RD_EINVALID,
                        "%s contains no certificate. Copy that file from another member", ca_path);
    }
    for (int i = 0; i < sk_X509_num(a->known_certs); i++) {
        pem_put_certificate(sk_X509_value(a->known_certs, i), &a->trusted_pem);
    }
    a->key = pem_parse_key(key, &has_password);
    if (has_password) {
        return ctl_fail(e, -RD_EINVALID,
                        "%s is protected by a password. Let openssl ask for it: "
                        "--ca-key <(openssl pkey -in %s)",
                        key_path, shell_quote_path(key_path).text);
    }
    if (!a->key) {
        return ctl_fail(e, -RD_EINVALID,
                        "%s contains no private key in PEM format. Give the key of the CA "
                        "with --ca-key",
                        key_path);
    }
    STACK_OF(X509) *beside = pem_parse_certs(key);
    rd_assert(X509_add_certs(a->known_certs, beside, X509_ADD_FLAG_UP_REF) == 1);
    pem_free_certificates(beside);
    build_issuer_chain(a);
    if (a->chain_count == 0) {
        return ctl_fail(e, -RD_EINVALID,
                        "%s is not the key of a CA in %s. Give the key of this cluster's "
                        "CA with --ca-key",
                        key_path, ca_path);
    }
    return check_chain_validity(a, key_path, e);
}

int ca_from_pem(const struct buf *ca, const char *ca_path, const struct buf *key,
                const char *key_path, struct ca **out, struct ctl_error *e)
{
    struct ca *a = mem_zalloc(sizeof *a);

    a->known_certs = pem_parse_certs(ca);
    int code = load_key_and_chain(a, ca_path, key, key_path, e);
    if (code) {
        ca_free(a);
        return code;
    }
    *out = a;
    return 0;
}

static int read_file(const char *path, struct buf *out, struct ctl_error *e)
{
    int code = secret_read_file(path, out);

    if (code == -EACCES) {
        return ctl_fail(e, -RD_EPERMISSION, "this user may not read %s: run the command as root",
                        path);
    }
    return code ? ctl_fail(e, -RD_EINVALID, "%s cannot be read: %s", path, err_text(code)) : 0;
}

int ca_open(const struct ca_files *files, struct ca **out, struct ctl_error *e)
{
    struct buf ca = BUF_INIT, key = BUF_INIT;
    int code = read_file(files->key, &key, e);

    code = code ? code : read_file(files->ca, &ca, e);
    if (code == 0 && files->cert) {
        buf_put_u8(&key, '\n');
        /* errors are ignored: this may be the file that has to be renewed */
        (void)secret_read_file(files->cert, &key);
    }
    code = code ? code : ca_from_pem(&ca, files->ca, &key, files->key, out, e);
    secret_done(&ca);
    secret_done(&key);
    return code;
}

bool ca_key_file_is_usable(const char *ca, const char *cert, const char *key)
{
    struct ca *a = NULL;
    struct ctl_error ignored;
    const bool has = pem_check_openssl(&ignored) == 0 &&
                     ca_open(&(struct ca_files){ca, key, cert}, &a, &ignored) == 0;

    ca_free(a);
    return has;
}

uint64_t ca_last_id_if_key_matches(const struct buf *ca, const struct buf *key)
{
    STACK_OF(X509) *all = pem_parse_certs(ca);
    EVP_PKEY *pair = pem_parse_key(key, NULL);
    X509 *last = sk_X509_value(all, sk_X509_num(all) - 1);
    const bool fits = pair && last && is_root(last) && X509_check_private_key(last, pair) == 1;
    const uint64_t id = fits ? tls_ca_id(last) : 0;

    EVP_PKEY_free(pair);
    pem_free_certificates(all);
    ERR_clear_error();
    return id;
}

void ca_free(struct ca *a)
{
    if (a) {
        EVP_PKEY_free(a->key);
        pem_free_certificates(a->known_certs);
        buf_done(&a->trusted_pem);
        mem_free(a);
    }
}

const struct buf *ca_trusted_certificates(const struct ca *a)
{
    return &a->trusted_pem;
}

/* ---- The names of a node ---- */

/* Returns true if the text is a host name, optionally with a leading "*.". The last label must not
 * be only digits, so that a mistyped IP address is not accepted. */
static bool is_host_name(const char *text)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";

    for (text += strncmp(text, "*.", 2) == 0 ? 2 : 0;; text++) {
        size_t size = strspn(text, allowed), digits = strspn(text, "0123456789");
        if (size == 0 || size > 63 || text[0] == '-') {
            return false;
        }
        text += size;
        if (*text != '.') {
            return *text == 0 && digits < size;
        }
    }
}

static void add_alt_name(GENERAL_NAMES *names, int type, const char *text)
{
    GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, type, text, 0);

    rd_assert(name);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        if (GENERAL_NAME_cmp(sk_GENERAL_NAME_value(names, i), name) == 0) {
            GENERAL_NAME_free(name);
            return;
        }
    }
    rd_assert(sk_GENERAL_NAME_push(names, name) > 0);
}

/* Adds an IP address or a host name to a certificate's names. Returns false if the text is
 * neither. */
static bool add_host_alt_name(GENERAL_NAMES *names, const char *text, size_t size)
{
    char host[UNITS_HOST_SIZE];
    struct in6_addr address;

    size -= size > 1 && text[size - 1] == '.';
    if (size >= sizeof host) {
        return false;
    }
    (void)snprintf(host, sizeof host, "%.*s", (int)size, text);
    bool is_ip =
        inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1;
    if (!is_ip && !is_host_name(host)) {
        return false;
    }
    add_alt_name(names, is_ip ? GEN_IPADD : GEN_DNS, host);
    return true;
}

static int add_host_list_alt_names(GENERAL_NAMES *names, const char *list, struct ctl_error *e)
{
    for (; list; list = strchr(list, ',') ? strchr(list, ',') + 1 : NULL) {
        list += strspn(list, " ");
        size_t size = strcspn(list, ",");
        if (!add_host_alt_name(names, list, size)) {
            return ctl_fail(e, -RD_EUSAGE,
                            "--host: '%.*s' is neither a host name nor an IP address; write it "
                            "without a port, as in n1.example.org or 10.0.0.1",
                            (int)size, list);
        }
    }
    return 0;
}

static int add_node_alt_names(GENERAL_NAMES *names, const struct certificate_request *r,
                              struct ctl_error *e)
{
    char prefix[TLS_URI_SIZE], uri[TLS_URI_SIZE + 16];
    struct host_port address;

    tls_cluster_uri_prefix(r->cluster, prefix);
    (void)snprintf(uri, sizeof uri, "%s%" PRIu32, prefix, r->id);
    add_alt_name(names, GEN_URI, uri);
    if (r->name) {
        (void)add_host_alt_name(names, r->name, strlen(r->name));
    }
    if (units_parse_host_port(r->address, &address) == 0) {
        (void)add_host_alt_name(names, address.host, strcspn(address.host, "%"));
    }
    int code = add_host_list_alt_names(names, r->extra_hosts, e);
    return code ? code : add_host_list_alt_names(names, "localhost,127.0.0.1,::1", e);
}

/* ---- The certificate of a node ---- */

static bool fill_node_certificate(const struct ca *a, const struct certificate_request *r,
                                  X509 *cert, EVP_PKEY *key)
{
    char name[32];
    bool is_done = init_certificate(cert, key, r->validity_days ? r->validity_days : CA_NODE_DAYS);

    for (uint32_t i = 0; is_done && i < a->chain_count; i++) {
        is_done = !expires_before(a->chain[i], cert) ||
                  X509_set1_notAfter(cert, X509_get0_notAfter(a->chain[i])) == 1;
    }
    (void)snprintf(name, sizeof name, "raftd node %" PRIu32, r->id);
    return is_done &&
           (r->is_manual_setup || add_to_subject(cert, NID_organizationalUnitName, TLS_PREPARED)) &&
           add_to_subject(cert, NID_commonName, name);
}

static int make_node_certificate(const struct ca *a, const struct certificate_request *r,
                                 GENERAL_NAMES *names, struct buf *cert, struct buf *key,
                                 struct ctl_error *e)
{
    EVP_PKEY *pair = new_key();
    X509 *made = X509_new();
    bool is_made = pair && made && fill_node_certificate(a, r, made, pair) &&
                   X509_add1_ext_i2d(made, NID_subject_alt_name, names, 0, 0) == 1 &&
                   sign_certificate(made, node_extensions, a->chain[0], a->key);

    if (is_made) {
        pem_put_certificate(made, cert);
        for (uint32_t i = 0; i < a->chain_count && !is_root(a->chain[i]); i++) {
            pem_put_certificate(a->chain[i], cert);
        }
        pem_put_key(pair, key);
    }
    X509_free(made);
    EVP_PKEY_free(pair);
    return is_made ? 0 : fail_in_openssl("the certificate", e);
}

int ca_issue_certificate(const struct ca *a, const struct certificate_request *request,
                         struct buf *cert, struct buf *key, struct ctl_error *e)
{
    const struct node_tls_files node = {cert, key, &a->trusted_pem, request->cluster, request->id};
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    int code = add_node_alt_names(names, request, e);

    code = code ? code : make_node_certificate(a, request, names, cert, key, e);
    GENERAL_NAMES_free(names);
    /* An operator's own CA may not be in `ca`, have a weak key, or restrict the names. */
    if (code == 0 && !pem_node_is_usable(&node, e)) {
        return ctl_fail(e, e->code,
                        "members would refuse a certificate of this CA: %s. See \"Your "
                        "own authority\" in docs/tls.md",
                        e->message);
    }
    return code;
}
