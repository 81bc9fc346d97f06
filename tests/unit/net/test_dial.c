/* A name with two addresses. The member is at 127.0.0.2, and something else is at 127.0.0.1. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/err.h"
#include "fixture.h"

static const char right_first[] = "127.0.0.2 127.0.0.1";
static const char wrong_first[] = "127.0.0.1 127.0.0.2";
static char address[32];

static void open_stage(struct stage *s, const char *names)
{
    names_set("two", names);
    world_init(&s->w);
    s->m = world_open(&s->w, 1);
    s->listener = -1;
}

static void use_port(struct stage *s, uint16_t port)
{
    s->port = port;
    (void)snprintf(address, sizeof address, "two:%u", port);
}

static void start_member(struct stage *s)
{
    const struct sockaddr_in at = {.sin_family = AF_INET,
                                   .sin_port = htons(s->port),
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1)};

    s->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    assert_int_equal(setsockopt(s->listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)), 0);
    assert_int_equal(bind(s->listener, (const struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(listen(s->listener, 16), 0);
}

static void stop_member(struct stage *s, int fd)
{
    assert_int_equal(close(s->listener) | close(fd), 0);
    s->listener = -1;
}

/* `other`: a member that is dialled at its own address, or 0. */
static void dial_name(struct stage *s, raft_id other)
{
    struct node_link_target targets[2] = {{.id = 2}, {.id = other}};

    memcpy(targets[0].address, address, sizeof address);
    (void)snprintf(targets[1].address, sizeof targets[1].address, "127.0.0.1:%u", s->port);
    net_set_targets(s->m->net, targets, other ? 2 : 1);
}

static void refuse(struct stage *s, int listener, int code)
{
    struct peer_refusal refusal = {.code = code, .why = "no"};
    const int fd = raw_accept(&s->w, listener);

    raw_send_msg(fd, &(struct peer_msg){.type = PEER_REFUSAL, .refusal = &refusal});
    raw_until_closed(&s->w, fd, 5000);
    assert_int_equal(close(fd), 0);
}

static void the_node_itself_does_not_win(void **state)
{
    struct stage s;

    (void)state;
    open_stage(&s, right_first);
    use_port(&s, s.m->port);
    start_member(&s);
    dial_name(&s, 0);
    stop_member(&s, stage_up(&s, 1));
    until(&s.w, s.m->fails[2] >= 3);
    assert_true(trouble_has(&s, "connection refused by 127.0.0.2:"));
    assert_true(trouble_has(&s, "; 127.0.0.1:") && trouble_has(&s, " is this node itself"));
    assert_int_equal(s.m->fail_code, -RD_EUNREACHABLE);
    assert_int_equal(s.m->refusals[2] + world_stats(&s.w, 1).refused_hellos, 0);
    start_member(&s);
    assert_int_equal(close(stage_up(&s, 2)), 0);
    stage_done(&s);
}

static void the_certificate_of_the_node_itself_does_not_win(void **state)
{
    struct stage s;

    (void)state;
    assert_int_equal(setenv("RAFTD_TEST_TLS", "1", 1), 0);
    open_stage(&s, wrong_first);
    assert_int_equal(unsetenv("RAFTD_TEST_TLS"), 0);
    use_port(&s, s.m->port);
    dial_name(&s, 0);
    until(&s.w, s.m->fails[2] >= 2);
    assert_int_equal(s.m->fail_code, -RD_EUNREACHABLE);
    assert_true(trouble_has(&s, " is this node itself; connection refused by 127.0.0.2:"));
    stage_done(&s);
}

/* The hello for node 2 must not replace our connection to node 3. */
static void another_member_does_not_win_and_keeps_its_link(void **state)
{
    struct stage s;

    (void)state;
    open_stage(&s, wrong_first);
    use_port(&s, world_open(&s.w, 3)->port);
    world_target(&s.w, 1, 3, 0);
    until(&s.w, world_is_up(&s.w, 1, 3));
    dial_name(&s, 3);
    until(&s.w, s.m->fails[2] >= 3);
    assert_int_equal(s.m->downs[3] + s.w.members[2].refusals[1], 0);
    assert_true(trouble_has(&s, "answers as node 3, not as node 2; connection refused by"));
    start_member(&s);
    assert_int_equal(close(stage_up(&s, 1)), 0);
    stage_done(&s);
}

static void another_cluster_counts_only_until_the_member_has_answered(void **state)
{
    struct stage s;
    uint16_t port;

    (void)state;
    open_stage(&s, wrong_first);
    const int other = raw_listen(&port);
    use_port(&s, port);
    dial_name(&s, 0);
    refuse(&s, other, -RD_EWRONG_CLUSTER);
    until(&s.w, s.m->fails[2] == 1);
    assert_int_equal(s.m->fail_code, -RD_EWRONG_CLUSTER);
    assert_int_equal(s.m->refusals[2], 1);
    start_member(&s);
    refuse(&s, other, -RD_EWRONG_CLUSTER);
    stop_member(&s, stage_up(&s, 1));
    refuse(&s, other, -RD_EWRONG_CLUSTER);
    until(&s.w, stage_link(&s)->state == LINK_WAITING && !stage_link(&s)->must_report_failure);
    assert_int_equal(s.m->fail_code, -RD_EUNREACHABLE);
    assert_int_equal(s.m->refusals[2], 1);
    assert_int_equal(close(other), 0);
    stage_done(&s);
}

/* raftctl join gets such an answer. */
static void a_refusal_that_only_a_member_gives_ends_the_attempt(void **state)
{
    struct stage s;
    uint16_t port;

    (void)state;
    open_stage(&s, right_first);
    const int silent = raw_listen(&port);
    use_port(&s, port);
    start_member(&s);
    dial_name(&s, 0);
    refuse(&s, s.listener, -RD_ENOT_READY);
    assert_int_equal(s.m->refusals[2], 1);
    assert_int_equal(close(silent), 0);
    stage_done(&s);
}

static void a_silent_listener_does_not_win(void **state)
{
    struct stage s;
    uint16_t port;

    (void)state;
    open_stage(&s, wrong_first);
    const int silent = raw_listen(&port);
    use_port(&s, port);
    start_member(&s);
    dial_name(&s, 0);
    stop_member(&s, stage_up(&s, 1));
    assert_int_equal(s.m->fails[2], 0);

    /* The member returns while the link waits for the silent one. */
    until(&s.w, stage_link(&s)->state == LINK_HELLO && stage_link(&s)->dial.first_error);
    const uint32_t fails = s.m->fails[2];
    start_member(&s);
    const int inbound = raw_connect(s.m->port);
    raw_send_hello(inbound, 2, 2);
    const int fd = stage_up(&s, 2);
    assert_int_equal(s.m->fails[2], fails);
    assert_int_equal(close(fd) | close(inbound) | close(silent), 0);
    stage_done(&s);
}

static void a_slow_member_gets_a_second_dial(void **state)
{
    struct stage s;

    (void)state;
    open_stage(&s, right_first);
    use_port(&s, s.m->port);
    start_member(&s);
    dial_name(&s, 0);
    const int first = stage_accept(&s);
    raw_until_closed(&s.w, first, 2 * NET_HELLO_MS);
    const int second = stage_accept(&s);
    still_ms(&s.w, 2 * DIAL_NEXT_MS, stage_link(&s)->state == LINK_HELLO);
    raw_send_hello(second, 2, 1);
    until(&s.w, world_is_up(&s.w, 1, 2));
    assert_int_equal(s.m->fails[2], 0);
    assert_int_equal(close(first) | close(second), 0);
    stage_done(&s);
}

static struct net_probe_outcome probe_name(struct stage *s, bool is_started)
{
    struct link *probe = net_probe_open(s->m->net, address, 0);
    const int fd = is_started ? stage_accept(s) : -1;

    if (is_started) {
        raw_send_hello(fd, 2, 1);
    }
    until(&s->w, net_probe_result(probe).id || net_probe_result(probe).code);
    const struct net_probe_outcome found = net_probe_result(probe);
    net_probe_close(probe);
    assert_true(fd < 0 || close(fd) == 0);
    return found;
}

static void a_probe_looks_behind_the_node_itself(void **state)
{
    struct stage s;

    (void)state;
    open_stage(&s, wrong_first);
    use_port(&s, s.m->port);
    assert_int_equal(probe_name(&s, false).code, -RD_EUNREACHABLE);
    start_member(&s);
    assert_int_equal(probe_name(&s, true).id, 2);
    stage_done(&s);
}

static void a_probe_looks_behind_a_member(void **state)
{
    struct stage s;

    (void)state;
    open_stage(&s, wrong_first);
    use_port(&s, world_open(&s.w, 3)->port);
    world_target(&s.w, 1, 3, 0);
    until(&s.w, world_is_up(&s.w, 1, 3));
    assert_int_equal(probe_name(&s, false).id, 3);
    start_member(&s);
    assert_int_equal(probe_name(&s, true).id, 2);
    assert_int_equal(s.m->downs[3], 0);
    stage_done(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_node_itself_does_not_win),
        cmocka_unit_test(the_certificate_of_the_node_itself_does_not_win),
        cmocka_unit_test(another_member_does_not_win_and_keeps_its_link),
        cmocka_unit_test(another_cluster_counts_only_until_the_member_has_answered),
        cmocka_unit_test(a_refusal_that_only_a_member_gives_ends_the_attempt),
        cmocka_unit_test(a_silent_listener_does_not_win),
        cmocka_unit_test(a_slow_member_gets_a_second_dial),
        cmocka_unit_test(a_probe_looks_behind_the_node_itself),
        cmocka_unit_test(a_probe_looks_behind_a_member),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
