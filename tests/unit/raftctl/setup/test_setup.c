/* What init and join do to the text of raftd.conf, and how they read addresses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "raftctl/cluster/endpoint.h"
#include "raftctl/setup/conf_text.h"

#define COUNT(rows) (sizeof(rows) / sizeof((rows)[0]))
#define BOM "\xef\xbb\xbf"

static void sets_one_key_and_keeps_the_rest(void **state)
{
    static const char *const rows[][2] = {
        {"", "[node]\nid = 7\n"},
        {"[node]\nid = 1\n", "[node]\nid = 7\n"},
        {"[node]\nid=1", "[node]\nid= 7"},
        {"[node]\n  ID : 1  # first\n", "[node]\n  ID : 7  # first\n"},
        {"[node]\nid = 1 #first\n", "[node]\nid = 7 # first\n"},
        {"[node]\nid = \"1\" ; first\r\n", "[node]\nid = 7 ; first\r\n"},
        {BOM "[node]\r\nname = a\r\n\r\n[log]\r\n",
         BOM "[node]\r\nname = a\r\nid = 7\r\n\r\n[log]\r\n"},
        {"[node]\nname = a", "[node]\nname = a\nid = 7"},
        {"[log]\nid = 1", "[log]\nid = 1\n\n[node]\nid = 7\n"},
        {"# x\r\n", "# x\r\n\r\n[node]\r\nid = 7\r\n"},
        {"[node]\n#id = 1\n\nname = a\n", "[node]\n#id = 1\nid = 7\n\nname = a\n"},
        {"[node]\nidle = 1\n", "[node]\nidle = 1\nid = 7\n"},
        {"[node]\n#id = 2\n[log]\n[ Node ] ; b\nid = 1\n",
         "[node]\n#id = 2\n[log]\n[ Node ] ; b\nid = 7\n"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct buf text = BUF_INIT;

        buf_put_str(&text, rows[i][0]);
        conf_text_set(&text, "node", "id", "7");
        assert_string_equal(buf_str(&text), rows[i][1]);
        buf_done(&text);
    }
}

static void quotes_a_value_that_needs_it(void **state)
{
    struct buf text = BUF_INIT;

    (void)state;
    buf_put_str(&text, "[node]\nname = \"a # b\" # c\n");
    conf_text_set(&text, "node", "name", "d");
    conf_text_set(&text, "node", "data_dir", "/a # b");
    conf_text_set(&text, "node", "uri", "");
    assert_string_equal(buf_str(&text), "[node]\nname = d # c\ndata_dir = \"/a # b\"\nuri =\n");
    buf_done(&text);
}

static void gets_the_last_line_of_a_key(void **state)
{
    struct buf text = BUF_INIT, typed = BUF_INIT;

    (void)state;
    buf_put_str(&text,
                "[node]\ndata_dir = a\r\nData-Dir = b # c\r\n#name = d\n[cluster]\nname = e\n");
    assert_int_equal(conf_text_get(&text, "node", "name", &typed), 0);
    assert_int_equal(conf_text_get(&text, "node", "data_dir", &typed), 3);
    assert_string_equal(buf_str(&typed), " b # c");
    buf_done(&text);
    buf_done(&typed);
}

static void chooses_where_to_listen(void **state)
{
    static const char *const rows[][3] = {
        {"192.0.2.1", "192.0.2.1:7400", "0.0.0.0:7400"},
        {"192.0.2.1:9", "192.0.2.1:9", "0.0.0.0:9"},
        {"2001:db8::1", "[2001:db8::1]:7400", "[::]:7400"},
        {"[2001:db8::1]", "[2001:db8::1]:7400", "[::]:7400"},
        {"127.0.0.2", "127.0.0.2:7400", "127.0.0.2:7400"},
        {"[::1]:9", "[::1]:9", "[::1]:9"},
    };
    char text[UNITS_ADDRESS_SIZE];
    struct host_port own;

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        assert_int_equal(endpoint_parse(rows[i][0], ENDPOINT_PORT, &own), 0);
        endpoint_text(&own, text);
        assert_string_equal(text, rows[i][1]);
        const struct host_port listen = endpoint_listen_address(&own);
        endpoint_text(&listen, text);
        assert_string_equal(text, rows[i][2]);
        assert_true(endpoint_reaches_listener(&own, &listen));
    }
    assert_int_not_equal(endpoint_parse("a:0", ENDPOINT_PORT, &own), 0);
    assert_false(endpoint_reaches_listener(&(struct host_port){"2001:db8::1", 1},
                                           &(struct host_port){"0.0.0.0", 1}));
    assert_false(endpoint_reaches_listener(&(struct host_port){"192.0.2.1", 1},
                                           &(struct host_port){"127.0.0.1", 1}));
    assert_true(units_same_address("[2001:DB8:0::1]:1", "[2001:db8::1]:1"));
    assert_false(units_same_address("a:1", "a:2"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sets_one_key_and_keeps_the_rest),
        cmocka_unit_test(quotes_a_value_that_needs_it),
        cmocka_unit_test(gets_the_last_line_of_a_key),
        cmocka_unit_test(chooses_where_to_listen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
