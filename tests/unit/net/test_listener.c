#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/err.h"
#include "fixture.h"

static int accepted_fd = -1;

static bool takes_more = true;

static bool accepted_cb(void *arg, int fd, const struct sockaddr *from)
{
    uint32_t *count = arg;

    assert_true(from->sa_family == AF_INET || from->sa_family == AF_INET6);
    (*count)++;
    if (accepted_fd >= 0) {
        assert_int_equal(close(accepted_fd), 0);
    }
    accepted_fd = fd;
    return takes_more;
}

static void accepted_close(void)
{
    assert_int_equal(close(accepted_fd), 0);
    accepted_fd = -1;
}

static struct listener *open_on(struct world *w, const char *host, uint32_t *count)
{
    struct host_port at = {.port = 0};
    struct listener *l = NULL;

    (void)snprintf(at.host, sizeof at.host, "%s", host);
    assert_int_equal(listener_new_for_peers(w->base, &at, 5000, accepted_cb, count, &l), 0);
    return l;
}

static void accepts_once_started(void **state)
{
    struct world w;
    uint32_t count = 0;

    (void)state;
    world_init(&w);
    struct listener *l = open_on(&w, "127.0.0.1", &count);
    int fd = raw_connect(port_of(l));
    still_ms(&w, 30, count == 0);
    listener_start(l);
    until(&w, count == 1);
    assert_int_not_equal(evutil_make_socket_closeonexec(accepted_fd), -1);
    assert_int_equal(recv(accepted_fd, &fd, 1, 0), -1);
    assert_int_equal(errno, EAGAIN); /* non-blocking */
    accepted_close();
    assert_int_equal(close(fd), 0);
    listener_free(l);
    listener_free(NULL);
    world_done(&w);
}

/* The kernel keeps connections that are not accepted yet. */
static void accepts_only_as_many_as_allowed(void **state)
{
    struct world w;
    uint32_t count = 0;
    int fds[3];

    (void)state;
    world_init(&w);
    struct listener *l = open_on(&w, "127.0.0.1", &count);
    listener_start(l);
    for (int i = 0; i < 3; i++) {
        fds[i] = raw_connect(port_of(l));
    }
    takes_more = false;
    for (uint32_t pass = 1; pass <= 2; pass++) {
        assert_true(event_base_loop(w.base, EVLOOP_ONCE | EVLOOP_NONBLOCK) >= 0);
        assert_int_equal(count, pass);
    }
    takes_more = true;
    listener_set_paused(l, true);
    listener_set_paused(l, true);
    still_ms(&w, 30, count == 2);
    listener_set_paused(l, false);
    until(&w, count == 3);
    accepted_close();
    for (int i = 0; i < 3; i++) {
        assert_int_equal(close(fds[i]), 0);
    }
    listener_free(l);
    world_done(&w);
}

static void any_address_takes_both_families(void **state)
{
    struct world w;
    uint32_t count = 0;

    (void)state;
    world_init(&w);
    struct listener *l = open_on(&w, "::", &count);
    listener_start(l);
    int fd = raw_connect(port_of(l)); /* IPv4 */
    until(&w, count == 1);
    accepted_close();
    assert_int_equal(close(fd), 0);
    listener_free(l);
    world_done(&w);
}

/* The machine decides which addresses localhost has. Most have both families. */
static void listens_on_each_address_of_a_name(void **state)
{
    struct evutil_addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct evutil_addrinfo *list = NULL;
    struct world w;
    uint32_t count = 0, addresses = 0;
    char port[8], text[200];

    (void)state;
    world_init(&w);
    struct listener *l = open_on(&w, "localhost", &count);
    listener_start(l);
    (void)snprintf(port, sizeof port, "%u", port_of(l));
    assert_int_equal(evutil_getaddrinfo("localhost", port, &hints, &list), 0);
    for (struct evutil_addrinfo *ai = list; ai; ai = ai->ai_next) {
        int fd = socket(ai->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        assert_int_equal(connect(fd, ai->ai_addr, (socklen_t)ai->ai_addrlen), 0);
        addresses++;
        until(&w, count == addresses);
        accepted_close();
        assert_int_equal(close(fd), 0);
    }
    evutil_freeaddrinfo(list);
    listener_format_addresses(l, text, sizeof text);
    assert_non_null(strstr(text, "127.0.0.1:"));
    assert_true(listener_is_local(l));
    listener_free(l);
    world_done(&w);
}

static void refused(struct world *w, const char *host, uint16_t port, int code, const char *text)
{
    struct host_port at = {.port = port};
    struct listener *l = NULL;

    (void)snprintf(at.host, sizeof at.host, "%s", host);
    log_catch();
    assert_int_equal(listener_new_for_peers(w->base, &at, 5000, accepted_cb, NULL, &l), code);
    assert_int_equal(log_release(text), 1);
    assert_null(l);
}

static void reports_why_it_cannot_listen(void **state)
{
    struct world w;
    uint32_t count = 0;

    (void)state;
    world_init(&w);
    struct listener *l = open_on(&w, "127.0.0.1", &count);
    refused(&w, "127.0.0.1", port_of(l), -RD_ECONFIG, "another process has this address");
    refused(&w, "192.0.2.1", 7400, -RD_ENO_ADDRESS, "does not have that address (yet)");
    refused(&w, "fe80::1%nosuchif", 7400, -RD_ENO_ADDRESS, "cannot be resolved (yet)");
    refused(&w, "fe80::1", 7400, -RD_ECONFIG,
            "has to be an address of this machine"); /* the interface is missing */
    listener_free(l);
    world_done(&w);
}

static void rests_without_descriptors(void **state)
{
    struct world w;
    uint32_t count = 0;
    uint32_t turns = 0;
    struct rlimit before;

    (void)state;
    world_init(&w);
    struct listener *l = open_on(&w, "127.0.0.1", &count);
    listener_start(l);
    int fd = raw_connect(port_of(l));
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    log_catch();
    /* No descriptor at or above the limit can be opened, and all below it are in use. */
    struct rlimit none = {.rlim_cur = 0, .rlim_max = before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
    mono_ms start = mono_now_ms();
    while (mono_now_ms() < start + 600) {
        world_turn(&w);
        turns++;
    }
    assert_int_equal(count, 0);
    assert_true(turns < 400); /* 5 ms each, so the loop does not spin */
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    listener_set_paused(l, true); /* it stays held after the pause */
    still_ms(&w, SHORTAGE_REST_MS + 50, count == 0);
    listener_set_paused(l, false);
    until_ms(&w, 1000, count == 1);
    assert_int_equal(log_release("cannot accept connections"), 1);
    accepted_close();
    assert_int_equal(close(fd), 0);
    listener_free(l);
    world_done(&w);
}

static void accept_without_descriptors(struct listener *l)
{
    struct rlimit before;

    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, before.rlim_max}), 0);
    listener_accept(l, l->fds[0], 1);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
}

/* From time to time a descriptor becomes free. That is not logged. */
static void a_shortage_is_logged_once_a_minute(void **state)
{
    struct world w;
    uint32_t count = 0;

    (void)state;
    world_init(&w);
    struct listener *l = open_on(&w, "127.0.0.1", &count);
    l->kind->shortage_logged_at = 0; /* other tests have had a shortage */
    log_catch();
    for (uint32_t i = 1; i <= 10; i++) {
        int fd = raw_connect(port_of(l));

        accept_without_descriptors(l);
        accept_without_descriptors(l);
        until_ms(&w, 1000, (listener_accept(l, l->fds[0], 1), count == i));
        accepted_close();
        assert_int_equal(close(fd), 0);
    }
    l->kind->shortage_logged_at -= SHORTAGE_LOG_MS; /* a minute ago */
    accept_without_descriptors(l);
    assert_int_equal(log_release("raise LimitNOFILE"), 2);
    listener_free(l);
    world_done(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(accepts_once_started),
        cmocka_unit_test(accepts_only_as_many_as_allowed),
        cmocka_unit_test(any_address_takes_both_families),
        cmocka_unit_test(listens_on_each_address_of_a_name),
        cmocka_unit_test(reports_why_it_cannot_listen),
        cmocka_unit_test(rests_without_descriptors),
        cmocka_unit_test(a_shortage_is_logged_once_a_minute),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
