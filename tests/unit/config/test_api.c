/* The section [api]. */
#include "fixture.h"

#define API "[node]\nid = 1\nadvertise = h:7400\n[api]\n"
#define HTTPS "https = yes\n[tls]\ncert = /c\nkey = /k\nca = /a\n[cluster]\nname = c\n"

static void assert_one_error(const char *text, const char *begins)
{
    struct loaded l = load_text(text);

    assert_int_equal(l.rc, -RD_ECONFIG);
    if (strncmp(l.errors, begins, strlen(begins)) != 0 || strchr(l.errors, '\n')[1]) {
        fail_msg("%s", l.errors);
    }
    loaded_done(&l);
}

static void assert_url(const char *text, const char *expected)
{
    struct config c = load_good(text, NULL);
    char url[sizeof c.api_advertise];

    config_api_url(&c, c.advertise, url, sizeof url);
    assert_string_equal(url, expected);
}

static void other_hosts_need_a_decision(void **state)
{
    (void)state;
    assert_one_error(API "listen = 0.0.0.0:1\n", "F:5: api.listen: through 0.0.0.0:1, other hosts");
    assert_one_error(API "listen = [::]:1\n", "F:5: api.listen: through [::]:1,");
    assert_one_error(API "listen = 127.0.0.1.example:1\n", "F:5: api.listen: through 127.");
    assert_one_error(API "listen = h:1\nopen = perhaps\n", "F:6: api.open");
    assert_one_error(API "listen = h:1\nusers = /u\n", "F:6: api.users: through h:1, the secrets");
    assert_one_error(API "listen = h:1\nusers = /u\nhttps = maybe\n", "F:7: api.https");
    assert_url(API "listen = h:1\nusers = /u\nhttps = no\n", "http://h:1");
    assert_url(API "listen = h:1\nclient_ca = /a\n" HTTPS, "https://h:1");
}

static void local_users_need_a_decision(void **state)
{
    (void)state;
    assert_one_error(API "listen = [::1]:1\n", "F:5: api.listen: through [::1]:1, every local");
    assert_one_error(API "listen = [::1]:1\nallow =\n", "F:5: api.listen: through [::1]:1,");
    assert_one_error(API "listen = [::1]:1\nlisten = h:1\nallow = a\nusers = /u\n",
                     "F:7: api.allow is only for loopback, but api.listen has h:1");
    assert_one_error(API "listen = [::1]:1\nallow = a\nopen = yes\n", "F:7: api.open is yes, but");
    assert_one_error(API "listen = [::1]:1\nallow = a, a\n", "F:6: api.allow");
    assert_url(API "listen = [::1]:1\nallow = ann, 1001\n", "http://[::1]:1");
    assert_url(API "listen = [::1]:1\nallow = ann\nusers = /u\n", "http://[::1]:1");
    assert_url(API "listen = [::1]:1\nusers = /u\n", "http://[::1]:1");
}

static void options_have_to_fit_together(void **state)
{
    (void)state;
    assert_one_error(API "client_ca = /a\n", "F:5: api.client_ca is set, but");
    assert_one_error(API "https = yes\n", "F:5: api.https is yes, but");
    assert_one_error(API "listen = [::1]:1\nallow = a\n[http]\nlisten = [::1]:1\n",
                     "F:5: api.listen: [::1]:1 is already used by [http] listen");
    assert_one_error(API "listen = unix:/s\n[admin]\nsocket = /s\n",
                     "F:5: api.listen: unix:/s is already used by [admin] socket");
}

static void advertise_is_a_url(void **state)
{
    (void)state;
    assert_one_error(API "advertise = h:1\n", "F:5: api.advertise");
    assert_one_error(API "advertise = http://\n", "F:5: api.advertise");
    assert_one_error(API "advertise = http://h:1/v3\n", "F:5: api.advertise");
    assert_one_error(API "advertise = http://0.0.0.0:1\n", "F:5: api.advertise");
    assert_url(API "advertise = https://proxy:1/\nlisten = unix:/s\n", "https://proxy:1");
    assert_url(API "advertise = http://h:1\n", "");
}

static void the_default_url_has_the_widest_address(void **state)
{
    (void)state;
    assert_url(API, "");
    assert_url(API "listen = unix:/s\n", "unix:/s");
    assert_url(API "listen = unix:/s\nlisten = [::1]:1\nlisten = 127.0.0.2:2\nallow = a\n",
               "http://[::1]:1");
    assert_url(API "open = yes\nlisten = 127.0.0.1:1\nlisten = [::]:2\nlisten = unix:/s\n",
               "http://h:2");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(other_hosts_need_a_decision),
        cmocka_unit_test(local_users_need_a_decision),
        cmocka_unit_test(options_have_to_fit_together),
        cmocka_unit_test(advertise_is_a_url),
        cmocka_unit_test(the_default_url_has_the_widest_address),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
