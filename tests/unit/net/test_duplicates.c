#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/err.h"
#include "fixture.h"

/* Two processes with the id of node 2. One is a raw listener at its address, the other one dials
 * node 1. Processes have letters. They run from copies of one data directory, unless a test says
 * otherwise. */
enum { A = 0xa, B = 0xb };

static void send_hello_of(int fd, uint64_t incarnation, uint64_t process)
{
    struct peer_hello hello;

    hello_make(2, incarnation, &hello);
    hello.process = process;
    raw_send_this_hello(fd, &hello);
}

/* Accepts the link of node 1, as this process at the address. */
static int link_of(struct stage *s, uint64_t incarnation, uint64_t process)
{
    int fd = stage_accept(s);

    send_hello_of(fd, incarnation, process);
    until(&s->w, world_is_up(&s->w, 1, 2));
    return fd;
}

static void hears_hello(struct stage *s, int fd)
{
    struct peer_msg msg = raw_receive(&s->w, fd);

    assert_int_equal(msg.type, PEER_HELLO);
    peer_msg_done(&msg);
}

static int dial_of(struct stage *s, uint64_t incarnation, uint64_t process)
{
    int fd = raw_connect(s->m->port);

    send_hello_of(fd, incarnation, process);
    return fd;
}

/* Dials node 1 as this process, which is accepted. */
static int inbound_of(struct stage *s, uint64_t incarnation, uint64_t process)
{
    int fd = dial_of(s, incarnation, process);

    hears_hello(s, fd);
    return fd;
}

static uint16_t own_port(int fd)
{
    struct sockaddr_in at;
    socklen_t size = sizeof at;

    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &size), 0);
    return ntohs(at.sin_port);
}

static void ends_as(struct stage *s, int fd, bool is_copy, const char *why)
{
    struct peer_msg msg = raw_receive(&s->w, fd);

    assert_int_equal(msg.type, PEER_REFUSAL);
    assert_int_equal(msg.refusal->code, -RD_EINVALID);
    assert_int_equal(msg.refusal->is_copied_store, is_copy);
    assert_string_equal(msg.refusal->why, why);
    peer_msg_done(&msg);
    raw_until_closed(&s->w, fd, 1000);
    assert_int_equal(close(fd), 0);
}

static void ends_as_copy(struct stage *s, int fd)
{
    char why[PEER_WHY_SIZE];

    (void)snprintf(why, sizeof why,
                   "node 2 runs twice from copies of one data directory: once at 127.0.0.1:%u, and "
                   "as the one that dials from 127.0.0.1:%u; stop one of them",
                   s->port, own_port(fd));
    ends_as(s, fd, true, why);
}

/* The connection is closed without a refusal. */
static void ends_quietly(struct stage *s, int fd)
{
    char byte;
    ssize_t n;

    until(&s->w, (n = recv(fd, &byte, 1, MSG_PEEK)) >= 0);
    assert_int_equal(n, 0);
    assert_int_equal(close(fd), 0);
}

/* The connection is accepted, and its messages arrive. */
static void works(struct stage *s, int fd, uint64_t seq)
{
    struct peer_msg msg = heartbeat(2, 1, seq);
    uint32_t before = s->m->seen_count;

    raw_send_msg(fd, &msg);
    until(&s->w, s->m->seen_count == before + 1);
    assert_int_equal(s->m->seen[before].seq, seq);
}

static void close_all(struct stage *s, int a, int b)
{
    assert_int_equal(close(a), 0);
    if (b >= 0) {
        assert_int_equal(close(b), 0);
    }
    stage_done(s);
}

/* ---- A copy ---- */

/* It was started as often as the original, or less often, so its incarnation proves the copy. */
static void a_copy_that_is_not_later(void **state)
{
    struct stage s;

    (void)state;
    stage_open(&s);
    int link = link_of(&s, 4, A);
    int in = inbound_of(&s, 4, A); /* the original dials, too */
    uint32_t before = s.m->hellos_count;
    log_catch();
    for (uint64_t incarnation = 3; incarnation <= 4; incarnation++) {
        ends_as_copy(&s, dial_of(&s, incarnation, B));
    }
    assert_int_equal(log_release("runs twice from copies"), 1);
    assert_true(world_is_up(&s.w, 1, 2));
    assert_int_equal(s.m->downs[2], 0);
    assert_int_equal(s.m->hellos_count, before);
    assert_int_equal(world_stats(&s.w, 1).refused_hellos, 2);
    works(&s, in, 5);
    close_all(&s, link, in);
}

/* It was started more often, so it could be a restart. The address is dialled again, once. */
static void a_later_copy(void **state)
{
    struct stage s;

    (void)state;
    stage_open(&s);
    int old = link_of(&s, 4, A);
    int copy = inbound_of(&s, 5, B);
    raw_until_closed(&s.w, old, 1000);
    int link = link_of(&s, 4, A); /* the original is still there */
    ends_as_copy(&s, copy);
    until(&s.w, s.m->downs[2] == 1);
    for (int i = 0; i < 5; i++) { /* the copy is known now, so the link stays */
        ends_as_copy(&s, dial_of(&s, 5, B));
    }
    int in = inbound_of(&s, 4, A);
    assert_true(world_is_up(&s.w, 1, 2));
    assert_int_equal(s.m->downs[2], 1);
    works(&s, in, 5);
    assert_int_equal(close(old), 0);
    assert_int_equal(close(in), 0);
    close_all(&s, link, -1);
}

static void ends_as_known_copy(struct stage *s, int fd)
{
    char why[PEER_WHY_SIZE];

    (void)snprintf(
        why, sizeof why,
        "node 2 ran at 127.0.0.1:%u from another copy of this data directory; stop this process. "
        "To move the node, stop it and copy its data again",
        s->port);
    ends_as(s, fd, true, why);
}

/* While the original restarts, its copy does not take its place. */
static void a_known_copy_while_the_link_is_down(void **state)
{
    struct stage s;

    (void)state;
    for (uint64_t incarnation = 4; incarnation <= 5; incarnation++) {
        stage_open(&s);
        int link = link_of(&s, 4, A);
        int copy = dial_of(&s, incarnation, B);
        if (incarnation == 5) { /* it may be a restart, so the address is dialled */
            hears_hello(&s, copy);
            raw_until_closed(&s.w, link, 1000);
            assert_int_equal(close(link), 0);
            link = link_of(&s, 4, A);
        }
        ends_as_copy(&s, copy);
        assert_int_equal(close(link), 0);
        until(&s.w, !world_is_up(&s.w, 1, 2));
        uint32_t before = s.m->hellos_count;
        ends_as_known_copy(&s, dial_of(&s, incarnation, B));
        assert_int_equal(s.m->hellos_count, before);
        link = link_of(&s, 6, 0xc);
        int in = inbound_of(&s, 6, 0xc);
        works(&s, in, 5);
        close_all(&s, link, in);
    }
}

/* The original is stopped, as the message advises. Later the other process gets its address. */
static void the_copy_takes_over(void **state)
{
    struct stage s;

    (void)state;
    stage_open(&s);
    int old = link_of(&s, 4, A);
    int copy = inbound_of(&s, 5, B);
    int link = link_of(&s, 4, A);
    ends_as_copy(&s, copy);
    assert_int_equal(close(link), 0);
    link = link_of(&s, 5, B);
    int again = inbound_of(&s, 5, B);
    works(&s, again, 6);
    assert_int_equal(stage_link(&s)->duplicate_process, 0);
    ends_as_copy(&s, dial_of(&s, 4, A)); /* now the first one is the copy */
    assert_int_equal(close(old), 0);
    close_all(&s, link, again);
}

/* The other way: the copy keeps its own address, and is restarted. Then the node decides. */
static void the_copy_takes_over_elsewhere(void **state)
{
    struct stage s;

    (void)state;
    stage_open(&s);
    int link = link_of(&s, 4, A);
    ends_as_copy(&s, dial_of(&s, 4, B));
    assert_int_equal(close(link), 0);
    until(&s.w, !world_is_up(&s.w, 1, 2));
    ends_as_known_copy(&s, dial_of(&s, 4, B));
    int copy = inbound_of(&s, 5, 0xc);
    works(&s, copy, 5);
    close_all(&s, copy, -1);
}

/* The copy came first, when nothing showed that it is one. */
static void a_copy_that_came_first(void **state)
{
    struct stage s;

    (void)state;
    stage_open(&s);
    int link = stage_accept(&s);
    int copy = inbound_of(&s, 4, B);
    works(&s, copy, 5);
    send_hello_of(link, 4, A);
    until(&s.w, world_is_up(&s.w, 1, 2));
    ends_as_copy(&s, copy);
    assert_true(world_is_up(&s.w, 1, 2));
    assert_int_equal(s.m->downs[2], 0);
    close_all(&s, link, -1);
}

static void a_later_copy_that_came_first(void **state)
{
    struct stage s;

    (void)state;
    stage_open(&s);
    int link = stage_accept(&s);
    int copy = inbound_of(&s, 5, B);
    send_hello_of(link, 4, A); /* it may have ended since, so it is dialled again */
    raw_until_closed(&s.w, link, 1000);
    assert_int_equal(close(link), 0);
    works(&s, copy, 5);
    link = link_of(&s, 4, A);
    ends_as_copy(&s, copy);
    until(&s.w, s.m->downs[2] == 1);
    assert_true(world_is_up(&s.w, 1, 2));
    close_all(&s, link, -1);
}

static void an_earlier_copy_that_came_first(void **state)
{
    struct stage s;

    (void)state;
    stage_open(&s);
    int link = stage_accept(&s);
    int copy = inbound_of(&s, 3, B);
    send_hello_of(link, 4, A);
    until(&s.w, world_is_up(&s.w, 1, 2));
    ends_quietly(&s, copy); /* an old connection of a process that restarted looks the same */
    ends_as_copy(&s, dial_of(&s, 3, B));
    assert_int_equal(s.m->downs[2], 0);
    close_all(&s, link, -1);
}

/* ---- What the node knows ---- */

static bool accepts_if_reached;

static int refuses_b(void *arg, const struct peer_hello *hello, const char *reached,
                     struct peer_refusal *refusal)
{
    (void)arg;
    if (hello->process != B || (accepts_if_reached && reached[0])) {
        return 0;
    }
    *refusal =
        (struct peer_refusal){.code = -RD_EINVALID, .is_copied_store = true, .why = "a copy"};
    return refusal->code;
}

static void a_copy_that_the_node_knows(void **state)
{
    struct stage s;

    (void)state;
    stage_open(&s);
    stage_link(&s)->net->ops.check_copied_data = refuses_b;
    int link = stage_accept(&s);
    send_hello_of(link, 5, B);
    ends_as(&s, link, true, "a copy");
    accepts_if_reached = true;
    ends_as(&s, dial_of(&s, 5, B), true, "a copy");
    assert_int_equal(s.m->hellos_count, 0);
    link = link_of(&s, 4, A);
    ends_as(&s, dial_of(&s, 5, B), true, "a copy");
    assert_int_equal(s.m->downs[2], 0);
    assert_int_equal(close(link), 0);
    link = link_of(&s, 5, B);
    int in = inbound_of(&s, 5, B);
    works(&s, in, 5);
    close_all(&s, link, in);
}

/* ---- A restart ---- */

/* Its host lost power, so node 1 does not know that the old connections are dead. */
static void a_restart_that_dials_first(void **state)
{
    struct stage s;

    (void)state;
    stage_open(&s);
    int old_link = link_of(&s, 4, A);
    int old_in = inbound_of(&s, 4, A);
    int in = inbound_of(&s, 5, B);
    until(&s.w, s.m->downs[2] == 1);
    int link = link_of(&s, 5, B);
    works(&s, in, 5);
    ends_quietly(&s, old_in);
    assert_true(world_is_up(&s.w, 1, 2));
    assert_int_equal(s.m->downs[2], 1);
    assert_int_equal(world_stats(&s.w, 1).refused_hellos, 0);
    assert_int_equal(close(old_link), 0);
    close_all(&s, link, in);
}

static void a_restart_that_is_dialled_first(void **state)
{
    struct stage s;

    (void)state;
    stage_open(&s);
    int old_link = link_of(&s, 4, A);
    int old_in = inbound_of(&s, 4, A);
    assert_int_equal(close(old_link), 0);
    int link = link_of(&s, 5, B);
    ends_quietly(&s, old_in);
    int in = inbound_of(&s, 5, B);
    works(&s, in, 5);
    assert_true(world_is_up(&s.w, 1, 2));
    assert_int_equal(s.m->downs[2], 1);
    assert_int_equal(world_stats(&s.w, 1).refused_hellos, 0);
    close_all(&s, link, in);
}

/* The old process had answered our dial. The new one sends its hello before that answer is read. */
static void a_restart_overtakes_the_last_messages(void **state)
{
    struct stage s;

    (void)state;
    stage_open(&s);
    int old_link = stage_accept(&s);
    int in = inbound_of(&s, 5, B);
    send_hello_of(old_link, 4, A);
    raw_until_closed(&s.w, old_link, 1000);
    int link = link_of(&s, 5, B);
    works(&s, in, 5);
    assert_true(world_is_up(&s.w, 1, 2));
    assert_int_equal(world_stats(&s.w, 1).refused_hellos, 0);
    assert_int_equal(close(old_link), 0);
    close_all(&s, link, in);
}

/* Two restarts in quick succession. Each process is newer than the last, in any order of
 * arrival. */
static void two_restarts(void **state)
{
    struct stage s;

    (void)state;
    stage_open(&s);
    int first = link_of(&s, 4, A);
    int second_in = inbound_of(&s, 5, B);
    int second = stage_accept(&s);
    int third_in = inbound_of(&s, 6, 0xc);
    send_hello_of(second, 5, B);
    raw_until_closed(&s.w, second, 1000);
    int third = link_of(&s, 6, 0xc);
    works(&s, third_in, 5);
    ends_quietly(&s, second_in);
    assert_int_equal(world_stats(&s.w, 1).refused_hellos, 0);
    assert_int_equal(close(first), 0);
    assert_int_equal(close(second), 0);
    close_all(&s, third, third_in);
}

/* Two real nodes. One restarts often, and the other closes no connection by itself. */
static void a_node_that_restarts_is_never_refused(void **state)
{
    struct world w;

    (void)state;
    world_init(&w);
    struct member *one = world_open(&w, 1);
    (void)world_open(&w, 2);
    world_link(&w, 1, 2);
    for (int i = 0; i < 10; i++) {
        world_close(&w, 2);
        (void)world_open(&w, 2);
        world_target(&w, 2, 1, 0);
        until(&w, world_is_up(&w, 2, 1) && world_is_up(&w, 1, 2));
        until(&w, world_stats(&w, 1).inbound == 1);
    }
    assert_int_equal(world_stats(&w, 1).refused_hellos, 0);
    assert_int_equal(world_stats(&w, 2).refused_hellos, 0);
    assert_int_equal(one->refusals[2], 0);
    world_done(&w);
}

/* ---- Hellos that prove nothing ---- */

static void a_hello_without_a_process(void **state)
{
    struct stage s;

    (void)state;
    stage_open(&s);
    int link = link_of(&s, 4, 0);
    int in = inbound_of(&s, 4, B);
    works(&s, in, 5);
    assert_int_equal(close(in), 0);
    in = inbound_of(&s, 3, B);
    works(&s, in, 6);
    assert_int_equal(close(link), 0);
    link = link_of(&s, 4, A); /* in the other order, with the roles exchanged */
    ends_quietly(&s, in);
    in = inbound_of(&s, 3, 0);
    works(&s, in, 7);
    assert_true(world_is_up(&s.w, 1, 2));
    assert_int_equal(world_stats(&s.w, 1).refused_hellos, 0);
    close_all(&s, link, in);
}

/* A node that does not show the cluster id does not affect the link, but gets the message about
 * a copy. */
static void a_stranger(void **state)
{
    struct stage s;

    (void)state;
    stage_open(&s);
    int link = link_of(&s, 4, A);
    s.m->strange = 2;
    int later = inbound_of(&s, 5, B);
    ends_as_copy(&s, dial_of(&s, 4, B));
    still_ms(&s.w, 50, world_is_up(&s.w, 1, 2));
    assert_int_equal(s.m->downs[2], 0);
    assert_int_equal(world_stats(&s.w, 1).inbound, 0);
    close_all(&s, link, later);
}

/* ---- Another data directory ---- */

static void another_store_that_came_first(void **state)
{
    struct stage s;
    struct peer_hello hello;

    (void)state;
    stage_open(&s);
    int link = stage_accept(&s);
    hello_make(2, 9, &hello);
    hello.store.bytes[0] ^= 1;
    int other = raw_connect(s.m->port);
    raw_send_this_hello(other, &hello);
    hears_hello(&s, other);
    send_hello_of(link, 4, A);
    until(&s.w, world_is_up(&s.w, 1, 2));
    ends_as(&s, other, false,
            "node 2 is connected with another data directory: two nodes have this id; give one of "
            "them another");
    assert_true(world_is_up(&s.w, 1, 2));
    assert_int_equal(s.m->downs[2], 0);
    close_all(&s, link, -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_copy_that_is_not_later),
        cmocka_unit_test(a_later_copy),
        cmocka_unit_test(a_known_copy_while_the_link_is_down),
        cmocka_unit_test(the_copy_takes_over),
        cmocka_unit_test(the_copy_takes_over_elsewhere),
        cmocka_unit_test(a_copy_that_came_first),
        cmocka_unit_test(a_later_copy_that_came_first),
        cmocka_unit_test(an_earlier_copy_that_came_first),
        cmocka_unit_test(a_copy_that_the_node_knows),
        cmocka_unit_test(a_restart_that_dials_first),
        cmocka_unit_test(a_restart_that_is_dialled_first),
        cmocka_unit_test(a_restart_overtakes_the_last_messages),
        cmocka_unit_test(two_restarts),
        cmocka_unit_test(a_node_that_restarts_is_never_refused),
        cmocka_unit_test(a_hello_without_a_process),
        cmocka_unit_test(a_stranger),
        cmocka_unit_test(another_store_that_came_first),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
