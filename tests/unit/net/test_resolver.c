#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <sys/resource.h>

#include "fixture.h"

struct result {
    uint32_t calls;
    struct resolver_answer answer;
    struct resolver_request *cancels; /* the callback cancels this request; may be NULL */
};

static struct world w;
static struct resolver *resolver;

static int setup(void **state)
{
    (void)state;
    world_init(&w);
    resolver = resolver_new(w.base);
    return 0;
}

/* Lookups may still hang here, so this also shows that resolver_free() does not wait for them. */
static int teardown(void **state)
{
    (void)state;
    resolver_free(resolver);
    world_done(&w);
    return 0;
}

static void answered(void *arg, const struct resolver_answer *answer)
{
    struct result *result = arg;

    result->calls++;
    result->answer = *answer;
    if (result->cancels) {
        resolver_cancel(result->cancels);
    }
}

static struct resolver_request *ask(const char *address, struct result *result)
{
    struct host_port name;

    *result = (struct result){0};
    assert_int_equal(units_parse_host_port(address, &name), 0);
    return resolver_resolve(resolver, &name, answered, result);
}

static const char *address_of(const struct result *result, uint32_t i)
{
    static char text[SOCKET_TEXT_SIZE];

    assert_true(i < result->answer.list.count);
    assert_null(result->answer.why);
    socket_format_address(&result->answer.list.items[i].any, text, NULL);
    return text;
}

static void a_numeric_address_is_answered_at_once(void **state)
{
    struct result result;

    (void)state;
    assert_null(ask("127.0.0.1:7400", &result));
    assert_string_equal(address_of(&result, 0), "127.0.0.1:7400");
    assert_null(ask("[::1]:7401", &result));
    assert_string_equal(address_of(&result, 0), "[::1]:7401");
}

static void nothing_is_cached(void **state)
{
    struct result result;

    (void)state;
    names_set("a", "::1 127.0.0.1");
    assert_non_null(ask("a:1", &result));
    until(&w, result.calls == 1);
    assert_string_equal(address_of(&result, 0), "[::1]:1");
    assert_string_equal(address_of(&result, 1), "127.0.0.1:1");
    names_set("a", "127.0.0.2");
    assert_non_null(ask("a:1", &result));
    until(&w, result.calls == 1);
    assert_string_equal(address_of(&result, 0), "127.0.0.2:1");
}

static void only_a_missing_name_is_denied(void **state)
{
    static const int codes[] = {EAI_NONAME, EAI_NODATA, EAI_AGAIN, EAI_FAIL, EAI_SYSTEM};
    struct result result;

    (void)state;
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        names_fail("a", codes[i]);
        assert_non_null(ask("a:1", &result));
        until(&w, result.calls == 1);
        assert_non_null(result.answer.why);
        assert_int_equal(result.answer.is_no_such_host, i < 2);
    }
}

static void a_slow_name_does_not_delay_another(void **state)
{
    struct result slow, fast;

    (void)state;
    names_hang("a");
    names_set("b", "127.0.0.2");
    assert_non_null(ask("a:1", &slow));
    assert_non_null(ask("b:1", &fast));
    until(&w, fast.calls == 1);
    assert_int_equal(slow.calls, 0);
}

static void requests_for_a_name_share_one_lookup(void **state)
{
    struct result cancelled, first, second;

    (void)state;
    names_hang("a");
    for (int i = 0; i < 100; i++) {
        resolver_cancel(ask("a:1", &cancelled));
    }
    assert_non_null(ask("a:1", &first));
    assert_non_null(ask("A:2", &second));
    names_set("a", "127.0.0.1");
    until(&w, first.calls == 1 && second.calls == 1);
    assert_string_equal(address_of(&first, 0), "127.0.0.1:1");
    assert_string_equal(address_of(&second, 0), "127.0.0.1:2");
    assert_int_equal(cancelled.calls, 0);
    assert_int_equal(names_lookups("a"), 1);
}

static void a_callback_may_cancel_another_request(void **state)
{
    struct result first, second;

    (void)state;
    names_set("a", "127.0.0.1");
    struct resolver_request *request = ask("a:1", &first);
    first.cancels = ask("a:2", &second);
    second.cancels = request;
    until(&w, first.calls || second.calls);
    assert_int_equal(first.calls + second.calls, 1);
}

static void a_lookup_fails_without_descriptors(void **state)
{
    struct result result;
    struct rlimit limit;

    (void)state;
    names_set("a", "127.0.0.1");
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, limit.rlim_max}), 0);
    const struct resolver_request *request = ask("a:1", &result);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    assert_null(request);
    assert_non_null(result.answer.why);
    assert_false(result.answer.is_no_such_host);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_numeric_address_is_answered_at_once, setup, teardown),
        cmocka_unit_test_setup_teardown(nothing_is_cached, setup, teardown),
        cmocka_unit_test_setup_teardown(only_a_missing_name_is_denied, setup, teardown),
        cmocka_unit_test_setup_teardown(a_slow_name_does_not_delay_another, setup, teardown),
        cmocka_unit_test_setup_teardown(requests_for_a_name_share_one_lookup, setup, teardown),
        cmocka_unit_test_setup_teardown(a_callback_may_cancel_another_request, setup, teardown),
        cmocka_unit_test_setup_teardown(a_lookup_fails_without_descriptors, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
