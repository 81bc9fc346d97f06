#include "raftctl/setup/commands.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <openssl/sha.h>
#include <sys/random.h>

#include "base/check.h"
#include "base/jw.h"
#include "base/user_line.h"
#include "client/output.h"

enum { SECRET_BYTES = 20 };

static int print_user_and_secret(const struct ctl *ctl, const struct user *user, const char *secret,
                                 struct ctl_error *e)
{
    struct buf line = BUF_INIT, out = BUF_INIT;
    struct jw json = jw_begin(&out);

    user_line_write(user, &line);
    if (ctl->prints_json) {
        jw_object(&json, NULL);
        jw_str(&json, "name", user->name);
        jw_str(&json, "secret", secret);
        jw_str(&json, "line", buf_str(&line));
        jw_object_end(&json);
    } else {
        buf_printf(&out, "secret of %s, shown only now: %s\n", user->name, secret);
        ctl_print_stderr(&out); /* on stderr, so that the secret never gets into the users file */
    }
    int code = ctl_write_line(ctl->prints_json ? &out : &line, e);
    buf_done(&line);
    buf_done(&out);
    return code;
}

static void warn_of_key_prefix(const struct user *user)
{
    struct buf warning = BUF_INIT;

    user_line_warn_of_prefix(user, &warning);
    if (warning.size) {
        ctl_warn("new-user", "%s", buf_str(&warning));
    }
    buf_done(&warning);
}

int new_user_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    uint8_t random[SECRET_BYTES];
    struct buf secret = BUF_INIT;
    struct user user;
    const char *wrong =
        user_line_init(&user, inv->args[0], inv->args_count > 1 ? inv->args[1] : "");

    if (wrong || (inv->args_count > 1 && !*user.key_prefix)) {
        return ctl_fail(e, -RD_EUSAGE, "%s",
                        wrong ? wrong
                              : "the prefix is empty; for a user of all keys, leave it out");
    }
    warn_of_key_prefix(&user);
    ctl_make_stdout_private("new-user");
    if (getentropy(random, sizeof random)) {
        return ctl_fail(e, -errno, "the system gives no random numbers: %s", err_text(-errno));
    }
    buf_put_hex(&secret, random, sizeof random);
    /* A broken openssl.cnf would leave OpenSSL without algorithms. */
    rd_assert(OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL) == 1);
    rd_assert(SHA256(secret.data, secret.size, user.secret_hash) != NULL);
    int code = print_user_and_secret(ctl, &user, buf_str(&secret), e);
    buf_done(&secret);
    return code;
}
