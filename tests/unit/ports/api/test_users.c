#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/err.h"
#include "core/call/access.h"
#include "ports/api/users.h"

/* Of the secret "s:1". */
#define HASH " sha256:1b25f38c1aa8553b03240e793e2562c520496a0469d683b8fcf52ce8206a7e81"
#define EMPTY_HASH " sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
/* Of ann. Members with different versions have to agree on it. */
#define MAC "cb7905139e7f4afc362fd569a1bfaaab5e972d12628c07d349c6229942711a4d"

static const struct uuid cluster = {{1}};

/* `error`: a part of it, or NULL if the file is valid. */
static struct users *load(const char *text, size_t size, mode_t mode, const char *error)
{
    char path[] = "/tmp/raftd-users-XXXXXX";
    int fd = mkstemp(path);
    struct buf errors = BUF_INIT;
    struct users *users = NULL;

    assert_int_equal(write(fd, text, size), size);
    assert_int_equal(fchmod(fd, mode), 0);
    assert_int_equal(close(fd), 0);
    assert_int_equal(users_load(path, &errors, &users), error ? -RD_ECONFIG : 0);
    assert_int_equal(unlink(path), 0);
    assert_true(error ? strstr(buf_str(&errors), error) && !users : errors.size == 0);
    buf_done(&errors);
    return users;
}

#define LOAD(text, error) load(text, sizeof(text) - 1, 0640, error)

static void mistakes_name_their_line(void **state)
{
    (void)state;
    LOAD("# users\n\nann s:1\n", ":3: the line is not NAME");
    LOAD("ann" HASH "\nann" HASH " /p", ":2: an earlier line has the same name");
    LOAD("ann" HASH "\nann" HASH "\nann" HASH, ":3: two earlier lines have the same name");
    LOAD("ann" EMPTY_HASH, ":1: this is the hash of an empty secret");
    LOAD("ann" HASH "\0 /p", ":1: found a NUL byte");
    LOAD("# users\rann" HASH, ":1: found a carriage return");
    LOAD("ann" HASH " /caf\351", ":1: found bytes that are not UTF-8");
    LOAD("ann" HASH "\n\357\273\277bob" HASH, ":2: found a byte order mark");
    LOAD("ann" HASH "\302\240/p", ":1: found a no-break space");
    LOAD("ann" HASH " /p\302\240", ":1: found a no-break space");
    LOAD("ann" HASH " \342\200\234/p\342\200\235", ":1: a word begins with a curly quote");
    users_free(LOAD("o\342\200\231neil" HASH " /caf\303\251 # a\302\240note", NULL));
    load("", 0, 0644, ":0: every local user");
    load("", 0, 0602, ":0: every local user");
}

static void only_a_changed_line_is_another_user(void **state)
{
    struct users *plain = LOAD("ann" HASH "\nbob" HASH " /p\n", NULL);
    struct users *windows = LOAD("\357\273\277ann" HASH "\r\n\r\nbob" HASH " /p", NULL);
    struct users *changed = LOAD("ann" HASH "\nbob" HASH " /q\n", NULL);

    (void)state;
    assert_true(users_equal(plain, windows));
    assert_false(users_equal(plain, changed));
    assert_non_null(users_find_same(changed, users_log_in(plain, "ann", "s:1")));
    assert_null(users_find_same(changed, users_log_in(plain, "bob", "s:1")));
    users_free(plain);
    users_free(windows);
    users_free(changed);
}

static void credentials_identify_a_user(void **state)
{
    static const struct {
        const char *header;
        enum etcd_failure failure;
    } cases[] = {
        {NULL, ETCD_NO_USER},
        {"", ETCD_NO_USER},
        {"Basic YW5uOnM6MQ==", ETCD_OK},           /* ann:s:1 */
        {"Basic YW5uOnM6MQA=", ETCD_WRONG_SECRET}, /* ann:s:1\x00 */
        {"Basic YW5uAHM6MQ==", ETCD_WRONG_SECRET}, /* ann\x00s:1 */
        {"Basic YW5uOg==", ETCD_WRONG_SECRET},     /* ann: */
        {"Basic YW5u", ETCD_WRONG_SECRET},         /* ann */
        {"Basic !", ETCD_WRONG_SECRET},
        {"ann:" MAC, ETCD_OK},
        {"bearer ann:" MAC, ETCD_OK},
        {"ann:" MAC "0", ETCD_BAD_TOKEN},
        {"ann:", ETCD_BAD_TOKEN},
        {"bob:" MAC, ETCD_BAD_TOKEN},
        {"eve:" MAC, ETCD_BAD_TOKEN},
    };
    struct users *users = LOAD("bob" HASH "\nann" HASH, NULL);
    const struct user *user;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        user = NULL;
        assert_int_equal(users_authenticate(users, cases[i].header, &cluster, &user),
                         cases[i].failure);
        assert_string_equal(user ? user->name : "", cases[i].failure ? "" : "ann");
    }
    assert_int_equal(users_authenticate(users, "ann:" MAC, &(struct uuid){{2}}, &user),
                     ETCD_BAD_TOKEN);
    assert_null(users_log_in(users, "ann", "s:2"));
    assert_null(users_log_in(users, "an", "s:1"));
    users_free(users);
}

#define MAY_USE(own, key, end)                                                                     \
    user_may_use_keys(&(struct user){.key_prefix = own},                                           \
                      &(struct key_span){(const uint8_t *)(key), (const uint8_t *)(end),           \
                                         sizeof(key) - 1, sizeof(end) - 1})

static void a_span_has_to_be_within_the_prefix(void **state)
{
    (void)state;
    assert_true(MAY_USE("", "\0", "\0"));
    assert_true(MAY_USE("p/", "p/\xff", ""));
    assert_true(MAY_USE("p/", "p/", "p0"));
    assert_true(MAY_USE("\xff", "\xff", "\0"));
    assert_false(MAY_USE("p/", "p", "p0"));
    assert_false(MAY_USE("p/", "p0", ""));
    assert_false(MAY_USE("p/", "p/", "p0\0"));
    assert_false(MAY_USE("p/", "p/", "\0"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(mistakes_name_their_line),
        cmocka_unit_test(only_a_changed_line_is_another_user),
        cmocka_unit_test(credentials_identify_a_user),
        cmocka_unit_test(a_span_has_to_be_within_the_prefix),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
