#include "raftctl/setup/pem.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <string.h>
#include <time.h>

#include "base/check.h"
#include "base/err.h"
#include "net/modules.h"
#include "raftctl/setup/secret.h"

int pem_check_openssl(struct ctl_error *e)
{
    struct buf why = BUF_INIT;
    const int code = modules_can_tls(&why) ? 0 : ctl_fail(e, -RD_EINVALID, "%s", buf_str(&why));

    buf_done(&why);
    return code;
}

static BIO *open_memory_bio(const uint8_t *data, size_t size)
{
    BIO *bio = BIO_new_mem_buf(size ? (const void *)data : "", (int)size);

    rd_assert(bio);
    return bio;
}

/* Parses all certificates in the text. OpenSSL is given only the certificates, because it would
 * leave a copy of a private key between them in freed memory. */
STACK_OF(X509) * pem_parse_certs(const struct buf *text)
{
    static const char begin[] = "-----BEGIN " PEM_STRING_X509 "-----";
    STACK_OF(X509) *all = sk_X509_new_null();

    for (size_t at = 0; at < text->size; at += strlen(begin)) {
        const uint8_t *found = memmem(text->data + at, text->size - at, begin, strlen(begin));
        if (!found) {
            break;
        }
        at = (size_t)(found - text->data);
        BIO *bio = open_memory_bio(found, text->size - at);
        X509 *cert = PEM_read_bio_X509(bio, NULL, tls_refuse_password_prompt, NULL);
        rd_assert(!cert || sk_X509_push(all, cert) > 0);
        BIO_free(bio);
    }
    ERR_clear_error();
    return all;
}

void pem_free_certificates(STACK_OF(X509) * all)
{
    sk_X509_pop_free(all, X509_free);
}

EVP_PKEY *pem_parse_key(const struct buf *text, bool *has_password)
{
    BIO *bio = open_memory_bio(text->data, text->size);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(bio, NULL, tls_refuse_password_prompt, has_password);

    BIO_free(bio);
    ERR_clear_error();
    return key;
}

static void append_and_free_bio(BIO *bio, struct buf *out)
{
    char *data = NULL;
    long size = BIO_get_mem_data(bio, &data);

    buf_put(out, data, (size_t)size);
    BIO_free(bio);
}

void pem_put_certificate(const X509 *cert, struct buf *out)
{
    BIO *bio = BIO_new(BIO_s_mem());

    rd_assert(bio && PEM_write_bio_X509(bio, cert) == 1);
    append_and_free_bio(bio, out);
}

void pem_put_key(const EVP_PKEY *key, struct buf *out)
{
    BIO *bio = BIO_new(BIO_s_secmem());

    rd_assert(bio && PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL) == 1);
    secret_reserve(out);
    append_and_free_bio(bio, out);
}

struct pem_date pem_format_date(const ASN1_TIME *time)
{
    struct pem_date date = {"?"};
    struct tm tm;

    if (ASN1_TIME_to_tm(time, &tm) == 1) {
        (void)strftime(date.text, sizeof date.text, "%Y-%m-%d", &tm);
    }
    return date;
}

struct tls_context *pem_make_tls_context(const struct node_tls_files *node, struct ctl_error *e)
{
    const struct tls_credentials objects = {.chain = pem_parse_certs(node->cert),
                                            .key = pem_parse_key(node->key, NULL),
                                            .ca = pem_parse_certs(node->ca),
                                            .cluster = node->cluster,
                                            .id = node->id};
    const bool is_whole = objects.key && sk_X509_num(objects.chain) > 0;
    struct buf why = BUF_INIT;
    struct tls_context *x = is_whole ? tls_context_from_objects(&objects, &why) : NULL;

    if (!x) {
        (void)ctl_fail(e, -RD_EINVALID, "%s",
                       is_whole ? buf_str(&why) : "the certificate or its key is missing");
    }
    buf_done(&why);
    pem_free_certificates(objects.chain);
    pem_free_certificates(objects.ca);
    EVP_PKEY_free(objects.key);
    return x;
}

bool pem_node_is_usable(const struct node_tls_files *node, struct ctl_error *e)
{
    struct tls_context *x = pem_make_tls_context(node, e);

    tls_context_unref(x);
    return x != NULL;
}
