#include "harness.h"

#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>

static const char *hash_of(const char *secret, struct buf *hex)
{
    uint8_t hash[SHA256_DIGEST_LENGTH];

    hex->size = 0;
    buf_put_hex(hex, SHA256((const uint8_t *)secret, strlen(secret), hash), sizeof hash);
    return buf_str(hex);
}

static void the_line_has_the_hash_of_a_new_secret(void **state)
{
    char first[41], second[41], expected[256];
    struct buf hash = BUF_INIT;
    struct run r;

    (void)state;
    ctl_run(&r, "new-user ann /p/");
    assert_int_equal(r.status, 0);
    assert_int_equal(sscanf(buf_str(&r.err), "secret of ann, shown only now: %40s", first), 1);
    (void)snprintf(expected, sizeof expected, "ann sha256:%s /p/\n", hash_of(first, &hash));
    assert_string_equal(buf_str(&r.out), expected);
    run_done(&r);

    ctl_run(&r, "--json new-user ann");
    assert_true(r.status == 0 && r.err.size == 0);
    assert_int_equal(sscanf(buf_str(&r.out), "{\"name\":\"ann\",\"secret\":\"%40s", second), 1);
    (void)snprintf(expected, sizeof expected, "\",\"line\":\"ann sha256:%s\"}\n",
                   hash_of(second, &hash));
    assert_non_null(strstr(buf_str(&r.out), expected));
    assert_string_not_equal(first, second);
    run_done(&r);
    buf_done(&hash);
}

static void it_prints_no_line_that_raftd_would_refuse_or_misread(void **state)
{
    (void)state;
    expect("new-user a:b", 2, "", "the name is not valid");
    expect("new-user '#a'", 2, "", "the name is not valid");
    expect("new-user a '/p /q'", 2, "", "the prefix is not valid");
    expect("new-user a ''", 2, "", "the prefix is empty");
    expect("new-user a -", 2, "", "remove it");
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_line_has_the_hash_of_a_new_secret),
        cmocka_unit_test(it_prints_no_line_that_raftd_would_refuse_or_misread),
    };

    harness_init(argc, argv);
    return cmocka_run_group_tests(tests, NULL, harness_done);
}
