#include "net/modules.h"

#include <nss.h>
#include <openssl/conf.h>
#include <openssl/err.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>

#include "base/check.h"

/* These two sources are part of glibc. */
static const struct {
    const char *database, *sources;
} lookups[] = {
    {"passwd", "files"},   {"group", "files"},     {"initgroups", "files"},
    {"services", "files"}, {"protocols", "files"}, {"hosts", "files dns"},
};

void modules_disable_if_static(void)
{
    if (!RAFTD_STATIC) {
        return;
    }
    for (size_t i = 0; i < sizeof lookups / sizeof lookups[0]; i++) {
        rd_assert(__nss_configure_lookup(lookups[i].database, lookups[i].sources) == 0);
    }
    rd_assert(OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL) == 1);
}

static bool explain_openssl_failure(bool works, const char *what, struct buf *why)
{
    if (!works) {
        const char *reason = ERR_reason_error_string(ERR_peek_error());
        char *file = CONF_get1_default_config_file();

        buf_printf(why,
                   "OpenSSL offers no %s with the settings of %s (%s); correct that file, or set "
                   "OPENSSL_CONF=/dev/null",
                   what, file ? file : "openssl.cnf", reason ? reason : "no reason is given");
        OPENSSL_free(file);
    }
    ERR_clear_error();
    return works;
}

bool modules_can_hash(struct buf *why)
{
    uint8_t key[32] = {0};
    uint8_t mac[EVP_MAX_MD_SIZE];

    ERR_clear_error();
    return explain_openssl_failure(HMAC(EVP_sha256(), key, sizeof key, key, sizeof key, mac, NULL),
                                   "SHA-256", why);
}

bool modules_can_tls(struct buf *why)
{
    char groups[] = MODULES_TLS_GROUPS; /* not const, because the macro casts it away */
    uint8_t random[1];

    ERR_clear_error();
    SSL_CTX *ctx = SSL_CTX_new(TLS_method());
    const bool works = ctx && SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION) == 1 &&
                       SSL_CTX_set1_groups_list(ctx, groups) == 1 &&
                       RAND_bytes(random, sizeof random) == 1;

    SSL_CTX_free(ctx);
    return explain_openssl_failure(works, "TLS 1.3 with " MODULES_TLS_GROUPS, why) &&
           modules_can_hash(why);
}
