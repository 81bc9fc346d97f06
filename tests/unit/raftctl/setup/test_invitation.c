#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/base64.h"
#include "base/crc.h"
#include "raftctl/setup/ca.h"
#include "raftctl/setup/invitation.h"
#include "raftctl/setup/secret.h"

#define HEAD "raftd_invite_1_"

static struct ca *authority;
static struct invitation sample = {.cluster = "prod 1",
                                   .id = 123456,
                                   .name = "web2",
                                   .address = "10.0.0.2:7400",
                                   .members_count = 2,
                                   .members = {{9, "web1.example:7400"}, {1, "[fd00::1]:7401"}}};
static const char *const settings[SHARED_SETTING_COUNT] = {[SHARED_ELECTION_TIMEOUT] = "2s",
                                                           [SHARED_STATE_MAX] = "8G",
                                                           [SHARED_USERS] = "/etc/raftd/users",
                                                           [SHARED_APPLICATIONS] = "billing, mail",
                                                           [SHARED_REPLACE_AFTER] = "1m"};
static struct buf line;
static struct ctl_error error;

static int issue(const char *hosts, struct buf *cert, struct buf *key)
{
    const struct certificate_request request = {
        sample.cluster, sample.id, sample.name, sample.address, hosts, false, 0};

    return ca_issue_certificate(authority, &request, cert, key, &error);
}

static int set_up(void **state)
{
    struct buf key = BUF_INIT;

    (void)state;
    assert_int_equal(ca_create(sample.cluster, &sample.ca, &key, &error), 0);
    assert_int_equal(ca_from_pem(&sample.ca, "ca.crt", &key, "ca.key", &authority, &error), 0);
    assert_int_equal(issue(NULL, &sample.cert, &sample.key), 0);
    for (enum shared_setting i = 0; i < SHARED_SETTING_COUNT; i++) {
        buf_put_str(&sample.settings[i], settings[i] ? settings[i] : "");
    }
    assert_int_equal(invitation_encode(&sample, &line, &error), 0);
    (void)buf_str(&line);
    secret_done(&key);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    ca_free(authority);
    invitation_done(&sample);
    secret_done(&line);
    return 0;
}

static void expect_same(const struct buf *a, const struct buf *b)
{
    assert_int_equal(a->size, b->size);
    assert_memory_equal(a->data, b->data, a->size);
}

static void expect_sample(const void *text, size_t size)
{
    struct invitation in;

    assert_int_equal(invitation_decode(text, size, &in, &error), 0);
    assert_false(in.kind != INVITATION_NEW_HOST || invitation_is_partial(text, size));
    assert_string_equal(in.cluster, sample.cluster);
    assert_int_equal(in.id, sample.id);
    assert_string_equal(in.name, sample.name);
    assert_string_equal(in.address, sample.address);
    assert_int_equal(in.members_count, 2);
    assert_memory_equal(in.members, sample.members, sizeof in.members);
    for (enum shared_setting i = 0; i < SHARED_SETTING_COUNT; i++) {
        assert_string_equal(buf_str(&in.settings[i]), settings[i] ? settings[i] : "");
    }
    expect_same(&in.cert, &sample.cert);
    expect_same(&in.key, &sample.key);
    expect_same(&in.ca, &sample.ca);
    invitation_done(&in);
}

static void expect_refused(const void *text, size_t size, const char *words)
{
    struct invitation in;

    assert_int_equal(invitation_decode(text, size, &in, &error), -RD_EINVALID);
    if (!strstr(error.message, words)) {
        fail_msg("expected '%s' in: %s", words, error.message);
    }
    invitation_done(&in);
}

static void a_line_is_short_and_needs_no_quotes(void **state)
{
    (void)state;
    expect_sample(line.data, line.size);
    assert_in_range(line.size, 1000, 2000); /* a terminal takes 4,095 */
    assert_int_equal(strspn((const char *)line.data, "abcdefghijklmnopqrstuvwxyz0123456789"
                                                     "ABCDEFGHIJKLMNOPQRSTUVWXYZ-_"),
                     line.size);
}

static void what_pasting_adds_is_skipped(void **state)
{
    static const struct {
        const char *before, *between, *after;
    } forms[] = {
        {"  ", "", "\r\n"},
        {"'", "\\\n", "'\n"},
        {"> ", "\r\n> ", "\nRegards\n"},
        {"\xe2\x80\x9c", "\xc2\xa0", "\xe2\x80\x9d"},
        {"\033[200~", "", "\033[201~"},
        {"{\"id\":1,\"line\":\"", "", "\"}\n"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof forms / sizeof forms[0]; i++) {
        struct buf text = BUF_INIT;
        for (size_t at = 0; at < line.size; at += 72) {
            buf_printf(&text, "%s%.72s", at ? forms[i].between : forms[i].before, line.data + at);
        }
        buf_put_str(&text, forms[i].after);
        expect_sample(text.data, text.size);
        buf_done(&text);
    }
}

static void each_cut_is_named(void **state)
{
    (void)state;
    for (size_t size = 1; size < line.size; size++) {
        expect_refused(line.data, size, "was cut");
        assert_true(invitation_is_partial((const char *)line.data, size));
    }
}

static void each_changed_character_is_named(void **state)
{
    (void)state;
    for (size_t at = strlen(HEAD) - 2; at < line.size; at++) {
        const uint8_t was = line.data[at];
        line.data[at] = at % 7 == 0 ? '!' : was == '2' ? '3' : '2';
        expect_refused(line.data, line.size, "was altered");
        line.data[at] = was;
    }
}

static void other_texts_are_named(void **state)
{
    struct buf text = BUF_INIT;

    (void)state;
    expect_refused(NULL, 0, "is empty");
    expect_refused(" \r\n", 3, "is empty");
    expect_refused("hello\n", 6, "no invitation");
    expect_refused("\xff\xfer\0", 4, "Line 1: the text is UTF-16");
    expect_refused(line.data + 1, line.size - 1, "no invitation");
    buf_printf(&text, "%sA", line.data);
    expect_refused(text.data, text.size, "was altered");
    buf_printf(&text, "\n%s", line.data);
    expect_refused(text.data, text.size, "several invitations");
    buf_done(&text);
}

/* The line with other bytes in place of `old`, and the right checksum. */
static void expect_resealed(uint32_t version, const char *old, const char *fresh, const char *words)
{
    struct buf bytes = BUF_INIT, text = BUF_INIT;

    assert_true(base64_decode((char *)line.data + strlen(HEAD), line.size - strlen(HEAD), &bytes));
    memcpy(memmem(bytes.data, bytes.size, old, strlen(old)), fresh, strlen(old));
    bytes.size -= sizeof(uint32_t);
    buf_put_u32(&bytes, crc32c(version, bytes.data, bytes.size));
    buf_printf(&text, "raftd_invite_%u_", version);
    base64_encode(bytes.data, bytes.size, &text);
    for (size_t i = 0; i < text.size; i++) {
        text.data[i] = text.data[i] == '+' ? '-' : text.data[i] == '/' ? '_' : text.data[i];
    }
    expect_refused(text.data, text.size, words);
    buf_done(&bytes);
    buf_done(&text);
}

static void fields_are_checked_behind_the_checksum(void **state)
{
    (void)state;
    expect_resealed(2, "web2", "web2", "later version (2)");
    expect_resealed(1, "web2", "w\n[a", "name of the node");
    expect_resealed(1, "web2", "w\0b2", "cannot be read");
    expect_resealed(1, "prod 1", "prod ;", "name of the cluster");
    expect_resealed(1, "prod 1", "prod 2", "raftd://prod%202/123456");
    expect_resealed(1, "10.0.0.2", "1\nid = 2", "address of the node");
    expect_resealed(1, "web1.exa", "web1 exa", "address of a member");
    expect_resealed(1, "billing, mail", "b\n[tls]\nca=/x", "cluster.applications");
    expect_resealed(1, "billing, mail", "billing\0 mail", "cluster.applications");
    expect_resealed(1, "after\2", "after\3", "cannot be read");
    expect_resealed(1, "raftd node", "raftd nose", "signature");
}

static void the_key_has_to_be_that_of_the_certificate(void **state)
{
    struct invitation other = sample;
    struct buf cert = BUF_INIT, text = BUF_INIT;

    (void)state;
    other.key = (struct buf)BUF_INIT;
    assert_int_equal(issue(NULL, &cert, &other.key), 0);
    assert_int_equal(invitation_encode(&other, &text, &error), -RD_EINVALID);
    buf_done(&cert);
    secret_done(&other.key);
}

static void plain_names_survive_the_configuration(void **state)
{
    static const char *const others[] = {"",    " a",   "a ",    "a\xc2\xa0", "a\tb",
                                         "a#b", "a ;b", "\"a\"", "\xff",      "a\xe2\x80\xae"};

    (void)state;
    assert_true(invitation_is_plain_name("web-2.example") &&
                invitation_is_plain_name("Z\xc3\xbcrich 1"));
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        assert_false(invitation_is_plain_name(others[i]));
    }
}

static void a_certificate_has_each_host_once(void **state)
{
    static const char *const wrong[] = {"", "a,,b", "a:80", "10.0.0", "https://a", "a..b", "-a"};
    struct buf cert = BUF_INIT, key = BUF_INIT, text = BUF_INIT;

    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        assert_int_equal(issue(wrong[i], &cert, &key), -RD_EUSAGE);
    }
    assert_int_equal(issue("*.example.org., web2,fd00:0::2,::1", &cert, &key), 0);
    certificate_describe(&cert, &text);
    assert_string_equal(strstr(buf_str(&text), " for "),
                        " for web2, 10.0.0.2, *.example.org, fd00::2, ::1, localhost, 127.0.0.1");
    text.size = 0;
    assert_false(certificate_lost_hosts(&sample.cert, &cert, &text));
    assert_true(certificate_lost_hosts(&cert, &sample.cert, &text));
    assert_string_equal(buf_str(&text), "*.example.org,fd00::2");
    buf_done(&cert);
    buf_done(&text);
    secret_done(&key);
}

static void a_certificate_belongs_to_one_cluster_and_authority(void **state)
{
    struct buf ca = BUF_INIT, key = BUF_INIT, none = BUF_INIT;

    (void)state;
    assert_int_equal(certificate_node_id(&sample.cert, sample.cluster), sample.id);
    assert_int_equal(certificate_node_id(&sample.cert, "prod"), 0);
    assert_int_equal(certificate_node_id(&none, "prod"), 0);
    assert_int_equal(certificate_check_time(&sample.cert, &error), 0);
    assert_int_equal(ca_create(sample.cluster, &ca, &key, &error), 0);
    assert_false(certificate_is_signed_by(&sample.cert, &ca));
    assert_false(certificate_is_signed_by(&none, &ca));
    buf_put(&ca, sample.ca.data, sample.ca.size);
    assert_true(certificate_is_signed_by(&sample.cert, &ca));
    buf_done(&ca);
    secret_done(&key);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_line_is_short_and_needs_no_quotes),
        cmocka_unit_test(what_pasting_adds_is_skipped),
        cmocka_unit_test(each_cut_is_named),
        cmocka_unit_test(each_changed_character_is_named),
        cmocka_unit_test(other_texts_are_named),
        cmocka_unit_test(fields_are_checked_behind_the_checksum),
        cmocka_unit_test(the_key_has_to_be_that_of_the_certificate),
        cmocka_unit_test(plain_names_survive_the_configuration),
        cmocka_unit_test(a_certificate_has_each_host_once),
        cmocka_unit_test(a_certificate_belongs_to_one_cluster_and_authority),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
