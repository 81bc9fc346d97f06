/* Links with TLS, against a raw TLS end. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>
#include <unistd.h>

#include "far.h"

/* ---- What works ---- */

static void accepts_byte_by_byte(void **state)
{
    struct world w;
    struct far f;

    (void)state;
    open_secure(&w, 1);
    far_dial(&f, &w, 1, 2);
    f.chunk = 1;
    assert_int_equal(far_shake(&f), 1);
    far_write_hello(&f, 2);
    far_expect(&f, PEER_HELLO, 1, "");
    for (uint64_t seq = 1; seq <= 5; seq++) {
        struct peer_msg msg = heartbeat(2, 1, seq);
        far_write_msg(&f, &msg);
    }
    until(&w, w.members[0].seen_count == 5);
    assert_int_equal(w.members[0].seen[4].seq, 5);
    far_done(&f);
    world_done(&w);
}

/* The test acts as node 2, with the link up. */
static void far_accept(struct stage *s, struct far *f, size_t chunk)
{
    far_init(f, &s->w, raw_accept(&s->w, s->listener), 2);
    f->chunk = chunk;
    far_start(f, TLS_ACCEPTS);
    assert_int_equal(far_shake(f), 1);
    far_expect(f, PEER_HELLO, 1, "");
    far_write_hello(f, 2);
    until(&s->w, world_is_up(&s->w, 1, 2));
}

static void dials_byte_by_byte(void **state)
{
    struct stage s;
    struct far f;

    (void)state;
    stage_open_secure(&s);
    far_accept(&s, &f, 1);
    send_append(&s.w, 1, 2, 7, 3, 100);
    struct peer_msg msg = far_read_msg(&f);
    assert_int_equal(msg.type, PEER_RAFT);
    assert_int_equal(msg.raft.seq, 7);
    peer_msg_done(&msg);
    far_done(&f);
    stage_done(&s);
}

/* When the other node has dialled us, its host is up. A handshake over a slow link is not
 * restarted. */
static void a_slow_handshake_goes_on(void **state)
{
    struct stage s;
    struct far inbound;
    struct far outbound;

    (void)state;
    stage_open_secure(&s);
    far_init(&outbound, &s.w, raw_accept(&s.w, s.listener), 2);
    far_start(&outbound, TLS_ACCEPTS);
    mono_ms start = mono_now_ms();
    until(&s.w, mono_now_ms() > start + NET_STALE_CONNECT_MS + 20);
    mono_ms since = stage_link(&s)->state_since;
    far_dial(&inbound, &s.w, 1, 2);
    assert_int_equal(far_shake(&inbound), 1);
    far_write_hello(&inbound, 2);
    far_expect(&inbound, PEER_HELLO, 1, "");
    assert_int_equal(stage_link(&s)->state, LINK_CONNECTING);
    assert_int_equal(stage_link(&s)->state_since, since);
    assert_int_equal(far_shake(&outbound), 1);
    far_expect(&outbound, PEER_HELLO, 1, "");
    far_write_hello(&outbound, 2);
    until(&s.w, world_is_up(&s.w, 1, 2));
    far_done(&inbound);
    far_done(&outbound);
    stage_done(&s);
}

/* If the length of a record was changed on the way, an idle link never completes the record. */
static void a_tls_record_has_to_be_complete_in_time(void **state)
{
    static const uint8_t begun[] = {0x17, 0x03, 0x03, 0x40, 0x00, 1, 2, 3};
    struct world w;
    struct far f;

    (void)state;
    open_secure(&w, 1);
    w.members[0].net->conns.tls_frame_timeout_ms = 300;
    far_dial(&f, &w, 1, 2);
    assert_int_equal(far_shake(&f), 1);
    far_write_hello(&f, 2);
    far_expect(&f, PEER_HELLO, 1, "");
    still_ms(&w, 600,
             /* No record was begun, so there is no deadline. */
             f.fd >= 0 && world_stats(&w, 1).inbound == 1);
    raw_send(f.fd, begun, sizeof begun);
    until(&w, world_stats(&w, 1).inbound == 0);
    far_done(&f);
    world_done(&w);
}

/* Keys are renewed during the transfer. The answer to that is written. */
static void key_updates(void **state)
{
    struct world w;
    struct far f;

    (void)state;
    open_secure(&w, 1);
    far_dial(&f, &w, 1, 2);
    assert_int_equal(far_shake(&f), 1);
    far_write_hello(&f, 2);
    far_expect(&f, PEER_HELLO, 1, "");
    for (uint64_t seq = 1; seq <= 20; seq++) {
        struct peer_msg msg = heartbeat(2, 1, seq);
        assert_int_equal(SSL_key_update(f.ssl, SSL_KEY_UPDATE_REQUESTED), 1);
        far_write_msg(&f, &msg);
        until(&w, w.members[0].seen_count == seq);
    }
    for (int i = 0; i < 2000; i++) { /* key updates alone do not stop the other connections */
        assert_int_equal(SSL_key_update(f.ssl, SSL_KEY_UPDATE_NOT_REQUESTED), 1);
        assert_int_equal(SSL_do_handshake(f.ssl), 1);
    }
    far_send_out(&f);
    struct peer_msg last = heartbeat(2, 1, 21);
    far_write_msg(&f, &last);
    until(&w, w.members[0].seen_count == 21);
    w.members[0].hello.incarnation++;
    net_set_hello(w.members[0].net, &w.members[0].hello); /* what the node writes is read */
    far_expect(&f, PEER_HELLO, 1, "");
    far_done(&f);
    world_done(&w);
}

static void large_frames_both_ways_at_once(void **state)
{
    enum { SIZE = 1024 * 1024, COUNT = 3, ROUNDS = 4 };
    struct world w;

    (void)state;
    open_secure(&w, 1);
    (void)world_open(&w, 2);
    world_link(&w, 1, 2);
    for (uint64_t seq = 1; seq <= ROUNDS; seq++) {
        send_append(&w, 1, 2, seq, COUNT, SIZE);
        send_append(&w, 2, 1, seq, COUNT, SIZE);
        send_heartbeat(&w, 1, 2, 100 + seq);
    }
    until_ms(&w, 30000, w.members[1].seen_count == 2 * ROUNDS && w.members[0].seen_count == ROUNDS);
    for (uint64_t seq = 1; seq <= ROUNDS; seq++) {
        assert_int_equal(w.members[0].seen[seq - 1].seq, seq);
        assert_true(w.members[0].seen[seq - 1].hash == append_hash(seq, COUNT, SIZE));
    }
    assert_true(w.members[1].seen[ROUNDS].seq > 100 || w.members[1].seen[0].seq > 100);
    world_done(&w);
}

/* A record that could not be written stays unchanged, although urgent frames overtake the rest
 * of the queue. */
static void urgent_frames_overtake_complete_frames_only(void **state)
{
    enum { BULKS = 40, SIZE = 200 * 1024 };
    struct stage s;
    struct far f;
    uint64_t bulks = 0;
    uint64_t urgents = 0;

    (void)state;
    stage_open_secure(&s);
    far_accept(&s, &f, FAR_CHUNK);
    for (uint64_t seq = 1; seq <= BULKS; seq++) {
        send_append(&s.w, 1, 2, seq, 1, SIZE);
        world_turn(&s.w);
    }
    assert_true(queue_bytes(&stage_link(&s)->conn->send_queue) > SIZE);
    for (uint64_t seq = 1; seq <= 3; seq++) {
        send_heartbeat(&s.w, 1, 2, 100 + seq);
        world_turn(&s.w);
    }
    while (bulks < BULKS || urgents < 3) {
        struct peer_msg msg = far_read_msg(&f);
        assert_int_equal(msg.type, PEER_RAFT);
        if (msg.raft.seq > 100) {
            assert_int_equal(msg.raft.seq, 100 + ++urgents);
            assert_true(bulks < BULKS);
        } else {
            assert_int_equal(msg.raft.seq, ++bulks);
            assert_int_equal(msg.raft.entries[0].data->size, SIZE);
        }
        peer_msg_done(&msg);
    }
    far_done(&f);
    stage_done(&s);
}

static void other_certificates_replace_all_connections(void **state)
{
    struct world w;

    (void)state;
    open_secure(&w, 1);
    (void)world_open(&w, 2);
    world_link(&w, 1, 2);
    const struct conn *dialled = link_find(w.members[0].net, 2)->conn;
    const struct conn *accepted = inbound_find(w.members[0].net, 2)->conn;
    struct tls_context *same = certs_context(1);
    certs_make("--ids 1,2");
    struct tls_context *fresh = certs_context(1);
    assert_false(tls_context_equals(same, fresh));
    net_set_tls(w.members[0].net, fresh, false);
    assert_true(conn_has_old_tls_settings(dialled) && conn_has_old_tls_settings(accepted));
    assert_true(world_is_up(&w, 1, 2)); /* old connections are not closed at once */
    until(&w, w.members[0].downs[2] == 1 && w.members[1].downs[1] == 1);
    until(&w, world_is_up(&w, 1, 2) && world_is_up(&w, 2, 1));
    assert_false(conn_has_old_tls_settings(link_find(w.members[0].net, 2)->conn));
    until(&w, inbound_find(w.members[0].net, 2) != NULL);
    assert_false(conn_has_old_tls_settings(inbound_find(w.members[0].net, 2)->conn));
    tls_context_unref(same);
    tls_context_unref(fresh);
    world_done(&w);
}

/* ---- Failures ---- */

/* Node 1 dials. A row has the properties of the other end, and the reason that node 1 reports. */
static void answerer(raft_id shows, int version, const char *trouble)
{
    struct stage s;
    struct far f;

    stage_open_secure(&s);
    far_init(&f, &s.w, raw_accept(&s.w, s.listener), shows);
    (void)SSL_CTX_set_max_proto_version(f.ctx, version);
    far_start(&f, TLS_ACCEPTS);
    (void)far_shake(&f);
    until(&s.w, trouble_has(&s, trouble));
    assert_false(world_is_up(&s.w, 1, 2));
    assert_int_equal(s.m->hellos_count, 0);
    if (shows && version == TLS1_3_VERSION) { /* it gets the reason, and nothing before it */
        far_expect(&f, PEER_REFUSAL, 0, "node 2 shows the certificate of raftd://test/3");
    }
    far_done(&f);
    stage_done(&s);
}

static void dials_another_node(void **state)
{
    (void)state;
    answerer(3, TLS1_3_VERSION, "node 2 shows the certificate of raftd://test/3, not of");
    answerer(2, TLS1_2_VERSION, "speaks no TLS 1.3");
}

static void dials_a_node_that_does_not_know_our_authority(void **state)
{
    struct stage s;
    struct far f;

    (void)state;
    stage_open_secure(&s);
    far_init(&f, &s.w, raw_accept(&s.w, s.listener), 2);
    SSL_CTX_set_cert_store(f.ctx, X509_STORE_new());
    far_start(&f, TLS_ACCEPTS);
    assert_true(far_shake(&f) != 1);
    until(&s.w, trouble_has(&s, "refuses our certificate: the CA that signed it"));
    /* A TCP connection alone does not reset the wait. */
    assert_true(stage_link(&s)->backoff_ms > NET_BACKOFF_MIN_MS);
    far_done(&f);
    stage_done(&s);
}

static void dials_a_node_without_tls(void **state)
{
    struct stage s;

    (void)state;
    stage_open_secure(&s);
    int fd = raw_accept(&s.w, s.listener);
    raw_send_hello(fd, 2, 1);
    until(&s.w, trouble_has(&s, "speaks no TLS; set [tls] there"));
    assert_int_equal(close(fd), 0);
    fd = raw_accept(&s.w, s.listener);
    assert_int_equal(close(fd), 0);
    until(&s.w, trouble_has(&s, "closed the connection during the TLS handshake"));
    assert_int_equal(s.m->hellos_count, 0);
    stage_done(&s);
}

static void another_id_than_the_certificate(void **state)
{
    struct world w;
    struct far f;

    (void)state;
    open_secure(&w, 1);
    far_dial(&f, &w, 1, 2);
    assert_int_equal(far_shake(&f), 1);
    far_write_hello(&f, 3);
    struct peer_msg msg = heartbeat(3, 1, 1);
    far_write_msg(&f, &msg);
    far_expect(&f, PEER_REFUSAL, 0, "node 3 shows the certificate of raftd://test/2");
    assert_int_equal(w.members[0].seen_count, 0);
    assert_int_equal(w.members[0].hellos_count, 0);
    far_done(&f);
    world_done(&w);
}

static void plain_frames_are_answered_in_plain(void **state)
{
    struct world w;

    (void)state;
    open_secure(&w, 1);
    log_catch();
    for (int i = 0; i < 3; i++) {
        int fd = raw_connect(w.members[0].port);
        raw_send_hello(fd, 2, 1);
        struct peer_msg msg = raw_receive(&w, fd);
        assert_int_equal(msg.type, PEER_REFUSAL);
        assert_non_null(strstr(msg.refusal->why, "this node takes TLS only"));
        peer_msg_done(&msg);
        raw_until_closed(&w, fd, 2000);
        assert_int_equal(close(fd), 0);
    }
    assert_int_equal(log_release("speaks no TLS"), 1);
    assert_int_equal(w.members[0].hellos_count, 0);
    world_done(&w);
}

/* The opposite case: a node without TLS is dialled by one with TLS. */
static void tls_to_a_node_without_it(void **state)
{
    struct world w;

    (void)state;
    world_init(&w);
    w.with_tls = false;
    (void)world_open(&w, 2);
    w.with_tls = true;
    (void)world_open(&w, 1);
    log_catch();
    world_target(&w, 1, 2, 0);
    until(&w, strstr(net_link_error(w.members[0].net, 2), "speaks no TLS; set [tls] there"));
    assert_int_equal(log_release("speaks TLS; set [tls] here"), 1);
    world_target(&w, 2, 1, 0);
    until(&w, strstr(net_link_error(w.members[1].net, 1), "this node takes TLS only"));
    world_done(&w);
}

/* Nodes with TLS, without it, and with `optional`, as while TLS is introduced. */
static void optional_tls_links_to_both(void **state)
{
    struct world w;

    (void)state;
    world_init(&w);
    w.with_tls = false;
    (void)world_open(&w, 2);
    w.with_tls = true;
    (void)world_open(&w, 3);
    w.plain_too = true;
    (void)world_open(&w, 1);
    log_catch();
    world_target(&w, 1, 2, 3);
    for (raft_id id = 2; id <= 3; id++) {
        world_target(&w, id, 1, 0);
        until(&w, world_is_up(&w, 1, id) && world_is_up(&w, id, 1));
    }
    assert_int_equal(log_release("link without TLS"), 1);
    send_heartbeat(&w, 1, 2, 1);
    send_heartbeat(&w, 2, 1, 2);
    until(&w, w.members[0].seen_count == 1 && w.members[1].seen_count == 1);
    world_done(&w);
}

/* A frame begins with its length, which may look like the first byte of a handshake or an alert. */
static void a_plain_hello_is_never_taken_for_tls(void **state)
{
    struct world w;
    struct peer_hello hello;
    uint32_t alike = 0;

    (void)state;
    world_init(&w);
    w.with_tls = w.plain_too = true;
    (void)world_open(&w, 1);
    hello_make(2, 1, &hello);
    for (size_t size = 1; size <= 256; size++) {
        struct peer_msg msg = {.type = PEER_HELLO, .hello = &hello};
        struct buf bytes = BUF_INIT;
        memset(hello.uri, 'u', size);
        hello.uri[size] = 0;
        peer_encode(&msg, &bytes);
        if (bytes.data[0] == 0x15 || bytes.data[0] == 0x16) {
            int fd = raw_connect(w.members[0].port);
            raw_send(fd, bytes.data, bytes.size);
            msg = raw_receive(&w, fd);
            assert_int_equal(msg.type, PEER_HELLO);
            peer_msg_done(&msg);
            assert_int_equal(close(fd), 0);
            alike++;
        }
        buf_done(&bytes);
    }
    assert_true(alike >= 2);
    world_done(&w);
}

static void handshakes_that_stop_are_ended(void **state)
{
    static const char begun[] = "\x16\x03\x01\x02";
    struct world w;
    int fds[4];

    (void)state;
    open_secure(&w, 1);
    mono_ms start = mono_now_ms();
    for (size_t i = 0; i < 4; i++) {
        fds[i] = raw_connect(w.members[0].port);
        raw_send(fds[i], begun, i);
    }
    assert_int_equal(close(fds[3]), 0); /* during the handshake */
    for (size_t i = 0; i < 3; i++) {
        raw_until_closed(&w, fds[i], NET_HELLO_MS + 1000);
        assert_int_equal(close(fds[i]), 0);
    }
    assert_true(mono_now_ms() - start >= NET_HELLO_MS - 100);
    int fd = raw_connect(w.members[0].port);
    raw_send(fd, begun, 3);
    world_turn(&w);
    world_close(&w, 1); /* while a handshake is under way */
    assert_int_equal(close(fd), 0);
    world_done(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(accepts_byte_by_byte),
        cmocka_unit_test(dials_byte_by_byte),
        cmocka_unit_test(a_slow_handshake_goes_on),
        cmocka_unit_test(a_tls_record_has_to_be_complete_in_time),
        cmocka_unit_test(key_updates),
        cmocka_unit_test(large_frames_both_ways_at_once),
        cmocka_unit_test(urgent_frames_overtake_complete_frames_only),
        cmocka_unit_test(other_certificates_replace_all_connections),
        cmocka_unit_test(dials_another_node),
        cmocka_unit_test(dials_a_node_that_does_not_know_our_authority),
        cmocka_unit_test(dials_a_node_without_tls),
        cmocka_unit_test(another_id_than_the_certificate),
        cmocka_unit_test(plain_frames_are_answered_in_plain),
        cmocka_unit_test(tls_to_a_node_without_it),
        cmocka_unit_test(optional_tls_links_to_both),
        cmocka_unit_test(a_plain_hello_is_never_taken_for_tls),
        cmocka_unit_test(handshakes_that_stop_are_ended),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
