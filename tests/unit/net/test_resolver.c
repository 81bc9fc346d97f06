#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <arpa/inet.h>
#include <event2/dns.h>
#include <event2/dns_struct.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fixture.h"

static struct {
    uint32_t count;
    uint32_t addresses;
    char first[SOCKET_TEXT_SIZE];
    char why[128];
} answer;

static void answered(void *arg, const struct resolver_answer *got)
{
    (void)arg;
    answer.count++;
    answer.addresses = got->list.count;
    (void)snprintf(answer.why, sizeof answer.why, "%s", got->why ? got->why : "");
    socket_text(&got->list.items[0].any, answer.first, NULL);
}

static struct resolver_request *ask(struct resolver *r, const char *host)
{
    struct host_port name = {.port = 7400};

    memset(&answer, 0, sizeof answer);
    (void)snprintf(name.host, sizeof name.host, "%s", host);
    return resolver_ask(r, &name, answered, NULL);
}

static void file_write(char *path, const char *text)
{
    memcpy(path, "/tmp/raftd-test-net-XXXXXX", 27);
    int fd = mkstemp(path);

    assert_true(fd >= 0);
    assert_int_equal(write(fd, text, strlen(text)), (ssize_t)strlen(text));
    assert_int_equal(close(fd), 0);
}

static void file_rewrite(const char *path, const char *text)
{
    FILE *file = fopen(path, "w");

    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

/* A name server for one test. It knows "known.test" and no other name, and can be silent. */
struct name_server {
    int fd;
    struct evdns_server_port *port;
    bool silent;
    bool ignorant; /* it does not even know that name */
    bool has_ipv6;
    int holds; /* the type of the queries whose answers wait in `held`; 0: none */
    struct evdns_server_request *held;
    uint32_t asked;
    uint16_t port_number;
};

/* The case of a name matters, as for the name server of podman 4.3. */
static void name_server_cb(struct evdns_server_request *request, void *arg)
{
    struct name_server *s = arg;
    bool known = false;

    s->asked++;
    if (s->silent) {
        assert_int_equal(evdns_server_request_drop(request), 0);
        return;
    }
    for (int i = 0; i < request->nquestions; i++) {
        const struct evdns_server_question *q = request->questions[i];
        if (strcmp(q->name, "known.test") == 0 && !s->ignorant) {
            known = true;
            if (q->type == EVDNS_TYPE_A) {
                struct in_addr at = {.s_addr = htonl(0x0a000009)};
                assert_int_equal(evdns_server_request_add_a_reply(request, q->name, 1, &at, 60), 0);
            } else if (s->has_ipv6) {
                assert_int_equal(
                    evdns_server_request_add_aaaa_reply(request, q->name, 1, &in6addr_loopback, 60),
                    0);
            }
        }
    }
    if (request->questions[0]->type != s->holds) {
        assert_int_equal(evdns_server_request_respond(request, known ? 0 : DNS_ERR_NOTEXIST), 0);
    } else if (!s->held) {
        s->held = request;
    } else {
        assert_int_equal(evdns_server_request_drop(request), 0);
    }
}

static void name_server_release(struct name_server *s)
{
    assert_int_equal(evdns_server_request_respond(s->held, 0), 0);
    s->held = NULL;
}

static void name_server_open(struct world *w, struct name_server *s, char *conf_path)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = {.s_addr = htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof at;
    char conf[64];

    *s = (struct name_server){0};
    s->fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    assert_true(s->fd >= 0);
    assert_int_equal(bind(s->fd, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(getsockname(s->fd, (struct sockaddr *)&at, &size), 0);
    s->port = evdns_add_server_port_with_base(w->base, s->fd, 0, name_server_cb, s);
    assert_non_null(s->port);
    s->port_number = ntohs(at.sin_port);
    (void)snprintf(conf, sizeof conf, "nameserver 127.0.0.1:%u\n", s->port_number);
    file_write(conf_path, conf);
}

static void name_server_close(struct name_server *s, const char *conf_path)
{
    evdns_close_server_port(s->port); /* closes the descriptor, too */
    assert_int_equal(unlink(conf_path), 0);
}

static void numbers_at_once(void **state)
{
    struct world w;

    (void)state;
    world_init(&w);
    struct resolver *r = resolver_new(w.base, "/nonexistent", "/nonexistent");
    assert_null(ask(r, "10.1.2.3"));
    assert_int_equal(answer.count, 1);
    assert_int_equal(answer.addresses, 1);
    assert_string_equal(answer.first, "10.1.2.3:7400");
    assert_null(ask(r, "::1"));
    assert_string_equal(answer.first, "[::1]:7400");
    resolver_free(r);
    world_done(&w);
}

static void hosts_file_and_its_changes(void **state)
{
    struct world w;
    char hosts[32];

    (void)state;
    world_init(&w);
    file_write(hosts, "10.0.0.1 alpha\n");
    struct resolver *r = resolver_new(w.base, "/nonexistent", hosts);
    assert_null(ask(r, "alpha"));
    assert_string_equal(answer.first, "10.0.0.1:7400");
    file_rewrite(hosts, "10.0.0.22 alpha\n");
    assert_null(ask(r, "alpha"));
    assert_string_equal(answer.first, "10.0.0.22:7400");
    resolver_free(r);
    assert_int_equal(unlink(hosts), 0);
    world_done(&w);
}

static void name_server_answers(void **state)
{
    struct world w;
    struct name_server s;
    char conf[32];

    (void)state;
    world_init(&w);
    name_server_open(&w, &s, conf);
    struct resolver *r = resolver_new(w.base, conf, "/nonexistent");
    assert_non_null(ask(r, "known.test"));
    assert_int_equal(answer.count, 0); /* the answer comes later, from the loop */
    until(&w, answer.count == 1);
    assert_int_equal(answer.addresses, 1);
    assert_string_equal(answer.first, "10.0.0.9:7400");
    assert_non_null(ask(r, "unknown.test"));
    until(&w, answer.count == 1);
    assert_int_equal(answer.addresses, 0);
    assert_string_equal(answer.why, "no such name");
    resolver_free(r);
    name_server_close(&s, conf);
    world_done(&w);
}

/* In a container, only the first knows the members, and the second may be out of reach. */
static void one_of_two_name_servers_is_enough(void **state)
{
    struct world w;
    struct name_server s[2];
    char conf[2][32];
    char both[80];

    (void)state;
    world_init(&w);
    name_server_open(&w, &s[0], conf[0]);
    name_server_open(&w, &s[1], conf[1]);
    (void)snprintf(both, sizeof both, "nameserver 127.0.0.1:%u\nnameserver 127.0.0.1:%u\n",
                   s[0].port_number, s[1].port_number);
    file_rewrite(conf[0], both);
    struct resolver *r = resolver_new(w.base, conf[0], "/nonexistent");
    for (int round = 0; round < 40; round++) {
        s[1].ignorant = round / 10 == 1;
        s[1].silent = round / 10 == 2;
        s[0].silent = round / 10 == 3;
        assert_non_null(ask(r, "known.test"));
        until(&w, answer.count == 1);
        assert_string_equal(answer.first, "10.0.0.9:7400");
        if (!s[0].silent) {
            assert_non_null(ask(r, "unknown.test"));
            until(&w, answer.count == 1);
            assert_string_equal(answer.why, "no such name");
        }
    }
    resolver_free(r);
    still_ms(&w, 50, answer.count == 1);
    name_server_close(&s[0], conf[0]);
    name_server_close(&s[1], conf[1]);
    world_done(&w);
}

/* The answer comes before the missing query is repeated, which is after a second. If the other
 * family then has an address, the next request waits for it. */
static void a_missing_family_is_not_waited_for(void **state)
{
    static const struct {
        int holds;
        const char *other;
    } cases[] = {{EVDNS_TYPE_AAAA, "10.0.0.9:7400"}, {EVDNS_TYPE_A, "[::1]:7400"}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct world w;
        struct name_server s;
        char conf[32];

        world_init(&w);
        name_server_open(&w, &s, conf);
        s.has_ipv6 = true;
        s.holds = cases[i].holds;
        struct resolver *r = resolver_new(w.base, conf, "/nonexistent");
        assert_non_null(ask(r, "known.test"));
        until(&w, answer.count == 1 && s.held);
        assert_int_equal(s.asked, 2);
        assert_string_equal(answer.first, cases[i].other);
        still_ms(&w, 200, answer.count == 1);
        name_server_release(&s);
        still_ms(&w, 50, answer.count == 1);
        assert_non_null(ask(r, "known.test"));
        still_ms(&w, 100, answer.count == 0);
        until(&w, s.held);
        name_server_release(&s);
        until(&w, answer.count == 1);
        assert_int_equal(answer.addresses, 2);
        resolver_free(r);
        name_server_close(&s, conf);
        world_done(&w);
    }
}

/* "No address of this family" comes from a cache, and the other answer takes its time. */
static void an_empty_answer_does_not_end_the_wait(void **state)
{
    struct world w;
    struct name_server s;
    char conf[32];

    (void)state;
    world_init(&w);
    name_server_open(&w, &s, conf);
    s.holds = EVDNS_TYPE_A;
    struct resolver *r = resolver_new(w.base, conf, "/nonexistent");
    assert_non_null(ask(r, "known.test"));
    until(&w, s.held);
    still_ms(&w, 700, answer.count == 0);
    name_server_release(&s);
    until(&w, answer.count == 1);
    assert_string_equal(answer.first, "10.0.0.9:7400");
    resolver_free(r);
    name_server_close(&s, conf);
    world_done(&w);
}

static void cancelled_is_silent(void **state)
{
    struct world w;
    struct name_server s;
    char conf[32];

    (void)state;
    world_init(&w);
    name_server_open(&w, &s, conf);
    s.silent = true;
    struct resolver *r = resolver_new(w.base, conf, "/nonexistent");
    struct resolver_request *request = ask(r, "known.test");
    until(&w, s.asked > 0);
    resolver_cancel(request);
    still_ms(&w, 50, answer.count == 0);
    s.silent = false;
    assert_non_null(ask(r, "known.test"));
    until(&w, answer.count == 1);
    resolver_free(r);
    name_server_close(&s, conf);
    world_done(&w);
}

/* Requests that are open when everything ends are neither answered nor leaked. */
static void freed_while_asking(void **state)
{
    struct world w;
    struct name_server s;
    char conf[32];

    (void)state;
    world_init(&w);
    name_server_open(&w, &s, conf);
    s.silent = true;
    struct resolver *r = resolver_new(w.base, conf, "/nonexistent");
    struct resolver_request *first = ask(r, "known.test");
    assert_non_null(first);
    assert_non_null(ask(r, "unknown.test"));
    until(&w, s.asked > 0);
    resolver_cancel(first);
    resolver_free(r);
    still_ms(&w, 50, answer.count == 0);
    name_server_close(&s, conf);
    world_done(&w);
}

static void silent_name_server_is_named(void **state)
{
    struct world w;
    struct name_server s;
    char conf[32];

    (void)state;
    world_init(&w);
    name_server_open(&w, &s, conf);
    s.silent = true;
    struct resolver *r = resolver_new(w.base, conf, "/nonexistent");
    assert_non_null(ask(r, "known.test"));
    until_ms(&w, 10000, answer.count == 1);
    assert_int_equal(answer.addresses, 0);
    assert_int_not_equal(strlen(answer.why), 0);
    resolver_free(r);
    name_server_close(&s, conf);
    world_done(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(numbers_at_once),
        cmocka_unit_test(hosts_file_and_its_changes),
        cmocka_unit_test(name_server_answers),
        cmocka_unit_test(a_missing_family_is_not_waited_for),
        cmocka_unit_test(an_empty_answer_does_not_end_the_wait),
        cmocka_unit_test(cancelled_is_silent),
        cmocka_unit_test(one_of_two_name_servers_is_enough),
        cmocka_unit_test(freed_while_asking),
        cmocka_unit_test(silent_name_server_is_named),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
