#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "net/search_list.h"

static void names_come_in_the_order_of_glibc(void **state)
{
    static const struct {
        const char *lines[2], *host, *names, *local_domain, *options;
    } cases[] = {
        {{"search a b\n", ""}, "n", "n.a n.b n ", NULL, NULL},
        {{"search\ta  b. # c\n", ""}, "n.x", "n.x n.x.a n.x.b. ", NULL, NULL},
        {{"search a", "options rotate ndots:2"}, "n.x", "n.x.a n.x ", NULL, NULL},
        {{"search a", "options ndots:0"}, "n", "n n.a ", NULL, NULL},
        {{"search a", "options ndots:5"}, "n.x.", "n.x. ", NULL, NULL},
        {{"search a . b a", ""}, "n", "n.a n n.b ", NULL, NULL},
        {{"search a b", "domain c d"}, "n", "n.c n ", NULL, NULL},
        {{"domain c", "search a b"}, "n", "n.a n.b n ", NULL, NULL},
        {{"search a", "search\n"}, "n", "n.a n ", NULL, NULL},
        {{"#search a", "searching b"}, "n", "n.own.test n ", NULL, NULL},
        {{"search .", ""}, "n", "n ", NULL, NULL},
        {{"search a", "options ndots:1"}, "n.x", "n.x.e n.x.f n.x ", "e f", "ndots:2"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct buf names = BUF_INIT, text = BUF_INIT;
        struct search_list s;

        search_list_init(&s);
        search_list_take_line(&s, cases[i].lines[0]);
        search_list_take_line(&s, cases[i].lines[1]);
        search_list_finish(&s, cases[i].local_domain, cases[i].options, "host.own.test");
        uint32_t count = search_list_names(&s, cases[i].host, &names);
        for (const char *name = buf_str(&names); count-- > 0; name += strlen(name) + 1) {
            buf_printf(&text, "%s ", name);
        }
        assert_string_equal(buf_str(&text), cases[i].names);
        buf_done(&names);
        buf_done(&text);
        search_list_done(&s);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(names_come_in_the_order_of_glibc)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
