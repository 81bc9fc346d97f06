/* The gRPC transport, frame by frame: what it sends decides what clients repeat. */
#include <endian.h>
#include <sys/socket.h>

#include "../../../lib/transcode.h"
#include "fixture.h"
#include "frames.h"
#include "ports/api/grpc.h"

#define RANGE "/etcdserverpb.KV/Range"
#define PUT "/etcdserverpb.KV/Put"
#define WATCH "/etcdserverpb.Watch/Watch"
#define KEEP_ALIVE "/etcdserverpb.Lease/LeaseKeepAlive"
#define LOCK "/v3lockpb.Lock/Lock"
#define HEALTH "/grpc.health.v1.Health/Check"
#define WATCH_K "{'create_request':{'key':'aw=='}}"
#define ISOLATED                                                                                   \
    "raftd: this node has had no leader for 10 election timeouts, and does not know what has "     \
    "changed: ask another member; "

enum { WIDE = 1 << 30, FRAME = 16 << 10 };

static struct buf bytes, text;

static int teardown(void **state)
{
    frames_close();
    desk_until(port_stats().http.connections == 0);
    buf_done(&bytes);
    buf_done(&text);
    return port_teardown(state);
}

static void open_alone(void **state, uint32_t window)
{
    port_open(state, 1, 1);
    frames_open(window);
}

static void put_prefix(uint8_t compressed, size_t size)
{
    buf_put_u8(&bytes, compressed);
    buf_put_u32(&bytes, htobe32((uint32_t)size));
}

static void put_request(const char *path, const char *json)
{
    struct parsed_messages in = {0};
    struct buf why = BUF_INIT;

    assert_int_equal(
        read_json(json, etcd_find_grpc_method(path, strlen(path))->request_type, &in, &why), 0);
    size_t size = protobuf_c_message_get_packed_size(in.items[0]);
    put_prefix(0, size);
    buf_reserve(&bytes, size);
    bytes.size += protobuf_c_message_pack(in.items[0], bytes.data + bytes.size);
    pool_done(&in.pool);
}

static void send_bytes(uint32_t id, const char *path, const char *more_lines, bool ends)
{
    send_begin(id, path, more_lines);
    send_data(id, &bytes, ends);
    bytes.size = 0;
}

static void ask(uint32_t id, const char *path, const char *json)
{
    put_request(path, json);
    send_bytes(id, path, "", true);
}

static void open_stream(uint32_t id, const char *path, const char *json, const char *more_lines)
{
    put_request(path, json);
    send_bytes(id, path, more_lines, false);
}

static void put_large(uint32_t id)
{
    ask(id, PUT, repeated(&text, "{'key':'aw==','value':'<AAAA>'}", 100000));
    text.size = 0;
    buf_printf(&text, "%u 200; %u end 0; ", id, id);
    frames_expect(buf_str(&text));
}

/* The next message of the stream, as JSON. */
static const char *take_message(uint32_t id, const ProtobufCMessageDescriptor *type)
{
    struct cursor c = cursor_over(peer.data[id].data, peer.data[id].size);

    assert_int_equal(cursor_u8(&c), 0);
    size_t size = be32toh(cursor_u32(&c));
    assert_true(!c.has_overrun && size <= c.left);
    ProtobufCMessage *message = protobuf_c_message_unpack(type, NULL, size, c.data);
    assert_non_null(message);
    text.size = 0;
    transcode_out(message, &text);
    protobuf_c_message_free_unpacked(message, NULL);
    buf_drop_front(&peer.data[id], 5 + size);
    return buf_str(&text);
}

static mono_ms timeouts(unsigned count)
{
    return (mono_ms)count * desk.calls.config.election_timeout_ms;
}

/* ---- Calls ---- */

static void settings_come_at_once(void **state)
{
    open_alone(state, WIDE);
    assert_int_equal(peer.settings[NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS], 4096);
    assert_int_equal(peer.settings[NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE], 1 << 20);
    assert_int_equal(peer.credit[0] + NGHTTP2_INITIAL_CONNECTION_WINDOW_SIZE, 1 << 20);
}

static void a_request_may_come_byte_by_byte(void **state)
{
    open_alone(state, WIDE);
    put_request(PUT, "{'key':'aw==','value':'dg=='}");
    send_begin(1, PUT, "grpc-timeout 1H\n");
    for (size_t i = 0; i < bytes.size; i++) {
        send_frame(NGHTTP2_DATA, 0, 1, bytes.data + i, 1);
        frames_expect_silence(2);
    }
    bytes.size = 0;
    send_data(1, &bytes, true);
    frames_expect("1 200; 1 end 0; ");
    ask(3, RANGE, "{'key':'aw=='}");
    frames_expect("3 200; 3 end 0; ");
    assert_has(take_message(3, TYPE(range_response)), "\"value\":\"dg==\"");
}

static void a_call_ends_after_its_timeout(void **state)
{
    open_alone(state, WIDE);
    open_stream(1, WATCH, WATCH_K, "grpc-timeout 2S\n");
    frames_expect("1 200; ");
    open_stream(3, WATCH, WATCH_K, "grpc-timeout 3000000u\n");
    frames_expect("3 200; ");
    open_stream(5, WATCH, WATCH_K, "grpc-timeout 1x\n");
    frames_expect("5 200; ");
    frames_expect_silence(2000);
    frames_expect("1 end 4 context deadline exceeded; 1 reset 0; ");
    frames_expect_silence(700);
    frames_expect("3 end 4 context deadline exceeded; 3 reset 0; ");
    frames_expect_silence(3000);
}

static void refusals_end_only_their_stream(void **state)
{
    static const struct {
        const char *path, *body;
        size_t size;
        const char *end;
    } cases[] = {
        {"/etcdserverpb.KV/RangeStream", "", 0,
         "12 raftd does not have this call; raftd-api(7) lists its calls"},
        {"/etcdserverpb.Auth/UserAdd", "", 0,
         "12 raftd does not have this call; use raftctl new-user and [api] users"},
        {RANGE, "\1\0\0\0\0", 5, "12 raftd: the request is compressed; switch compression off"},
        {RANGE, "\0\0\x20\0\1", 5, "3 etcdserver: request is too large"},
        {HEALTH, "\0\0\0\x40\1", 5, "3 etcdserver: request is too large"},
        {RANGE, "", 0, "3 raftd: the stream ends before its request is complete"},
        {WATCH, "\0\0\0\0\2\1", 6, "3 raftd: the stream ends before its request is complete"},
        {RANGE, "\0\0\0\0\0\0\0\0\0\0", 10, "3 raftd: this call takes only one request"},
        {RANGE, "\0\0\0\0\2\x28\3", 7, "3 raftd: the request has an unknown value of an enum"},
        {WATCH, "\0\0\0\0\1\xff", 6, "3 raftd: the request is not a protobuf message of this call"},
        {RANGE, "\0\0\0\0\0", 5, "3 etcdserver: key is not provided"},
    };

    open_alone(state, WIDE);
    for (uint32_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        buf_put(&bytes, cases[i].body, cases[i].size);
        send_bytes(2 * i + 1, cases[i].path, "", true);
        text.size = 0;
        buf_printf(&text, "%u 200 end %s; ", 2 * i + 1, cases[i].end);
        frames_expect(buf_str(&text));
    }
    frames_expect_silence(10);
}

static void other_protocols_get_a_status_of_http(void **state)
{
    open_alone(state, WIDE);
    send_headers(1, ":method POST\n:scheme http\n:path " PUT "\n:authority x\n"
                    "content-type application/grpc+json\n");
    frames_expect(
        "1 415 end 3 raftd: HTTP/2 is only for gRPC; send JSON over HTTP/1.1; 1 reset 0; ");
    send_headers(3, ":method GET\n:scheme http\n:path " PUT "\n:authority x\n"
                    "content-type application/grpc+proto\n");
    frames_expect("3 405 end 3 raftd: a call of gRPC needs the method POST; 3 reset 0; ");
    put_prefix(0, 0);
    send_bytes(5, HEALTH, repeated(&text, "x <y>\n", 16000), true);
    frames_expect("5 200; 5 end 0; ");
}

static void a_stream_takes_several_requests_in_one_frame(void **state)
{
    open_alone(state, WIDE);
    put_request(KEEP_ALIVE, "{'ID':7}");
    put_request(KEEP_ALIVE, "{'ID':8}");
    send_bytes(1, KEEP_ALIVE, "", true);
    frames_expect("1 200; 1 end 0; ");
    assert_has(take_message(1, TYPE(lease_response)), "\"ID\":\"7\"");
    assert_has(take_message(1, TYPE(lease_response)), "\"ID\":\"8\"");
}

static void a_reset_is_a_disconnection(void **state)
{
    open_alone(state, WIDE);
    ask(1, LOCK, "{'name':'bQ=='}");
    frames_expect("1 200; 1 end 0; ");
    ask(3, LOCK, "{'name':'bQ=='}");
    frames_expect_silence(100);
    assert_int_equal(port_stats().http.watchers, 1);
    send_number(NGHTTP2_RST_STREAM, 3, NGHTTP2_CANCEL);
    frames_expect_silence(100);
    assert_int_equal(port_stats().http.watchers, 0);
    ask(5, RANGE, "{'key':'bS8=','range_end':'bTA=','count_only':true}");
    frames_expect("5 200; 5 end 0; ");
    assert_has(take_message(5, TYPE(range_response)), "\"count\":\"1\"");
}

/* ---- Clients that are slow ---- */

static void a_request_has_10_s(void **state)
{
    open_alone(state, WIDE);
    put_prefix(0, 10);
    send_bytes(1, PUT, "", false);
    send_begin(3, KEEP_ALIVE, "");
    frames_expect_silence(HTTP_REQUEST_MS - 200);
    frames_expect("1 200 end 14 raftd: the request was not complete within 10 s: send it again; "
                  "1 reset 0; ");
    frames_expect_silence(500);
}

static void an_answer_has_10_s_and_a_watch_has_for_ever(void **state)
{
    open_alone(state, 100);
    open_stream(1, WATCH, WATCH_K, "");
    frames_expect("1 200; ");
    put_large(3);
    ask(5, RANGE, "{'key':'aw=='}");
    frames_expect("5 200; ");
    frames_expect_silence(HTTP_STALL_MS - 200);
    frames_expect("5 reset 2; ");
    send_number(NGHTTP2_WINDOW_UPDATE, 1, WIDE);
    frames_expect_silence(500);
    assert_has(take_message(1, TYPE(watch_response)), "\"created\":true");
    assert_true(strlen(take_message(1, TYPE(watch_response))) > 400000);
}

static void a_large_answer_outlives_its_keys(void **state)
{
    open_alone(state, 100);
    put_large(1);
    ask(3, RANGE, "{'key':'aw=='}");
    frames_expect("3 200; ");
    ask(5, "/etcdserverpb.KV/DeleteRange", "{'key':'aw=='}");
    frames_expect("5 200; 5 end 0; ");
    ask(7, "/etcdserverpb.KV/Compact", "{'revision':3}");
    frames_run(10);
    peer.log.size = 0;
    send_number(NGHTTP2_WINDOW_UPDATE, 3, WIDE);
    frames_expect("3 end 0; ");
    const char *value = strstr(take_message(3, TYPE(range_response)), "\"value\":\"");
    assert_int_equal(strspn(value + strlen("\"value\":\""), "A"), 400000);
}

static void open_connection_window(uint32_t more)
{
    send_number(NGHTTP2_WINDOW_UPDATE, 0, more);
    frames_run(2);
}

/* Streams 3, 5 and so on each owe a large answer, and the connection's window is used up. */
static void open_with_large_answers(void **state, uint32_t count)
{
    port_open(state, 1, 1);
    frames_open_narrow(WIDE);
    put_large(1);
    for (uint32_t id = 3; id < 3 + 2 * count; id += 2) {
        ask(id, RANGE, "{'key':'aw=='}");
        text.size = 0;
        buf_printf(&text, "%u 200; ", id);
        frames_expect(buf_str(&text));
    }
}

static void a_small_answer_overtakes_a_large_one(void **state)
{
    open_with_large_answers(state, 1);
    ask(5, RANGE, "{'key':'YQ=='}");
    frames_expect("5 200; ");
    open_connection_window(2 * FRAME);
    frames_expect("5 end 0; ");
}

static void large_answers_share_a_narrow_window(void **state)
{
    open_with_large_answers(state, 3);
    for (int i = 0; i < 8; i++) {
        open_connection_window(FRAME);
    }
    assert_in_range(peer.data[5].size, 2 * FRAME, 3 * FRAME);
    assert_in_range(peer.data[7].size, 2 * FRAME, 3 * FRAME);
}

static void a_keepalive_overtakes_all_large_answers(void **state)
{
    open_with_large_answers(state, 4);
    open_stream(11, KEEP_ALIVE, "{'ID':'1'}", "");
    frames_expect("11 200; ");
    frames_run(timeouts(1));
    open_connection_window(100);
    assert_true(peer.data[11].size > 0);
}

/* There is always a new answer that has not had its first frame. */
static void new_calls_do_not_starve_an_answer(void **state)
{
    open_with_large_answers(state, 1);
    const size_t before = peer.data[3].size;

    for (uint32_t id = 5; id < 15; id += 2) {
        ask(id, RANGE, "{'key':'aw=='}");
        frames_run(20);
        open_connection_window(id == 5 ? 1 : FRAME);
    }
    assert_true(peer.data[3].size >= before + FRAME);
}

static void the_wait_for_a_round_does_not_count_as_a_stall(void **state)
{
    open_with_large_answers(state, 3);
    for (int i = 0; i < 3; i++) {
        frames_run(HTTP_STALL_MS / 2);
        open_connection_window(1000);
    }
    open_connection_window(WIDE);
    frames_expect("3 end 0; 5 end 0; 7 end 0; ");
}

/* Its answers are not read, so its handler takes no more requests. */
static void only_the_window_of_a_full_stream_is_withheld(void **state)
{
    enum { REQUESTS = 140000, SIZE = 7 };

    open_alone(state, 100);
    for (int i = 0; i < REQUESTS; i++) {
        buf_put(&bytes, "\0\0\0\0\2\x08\x07", SIZE);
    }
    send_bytes(1, KEEP_ALIVE, "", false);
    frames_expect("1 200; ");
    ask(3, HEALTH, "{}");
    frames_expect("3 200; 3 end 0; ");
    assert_int_equal(peer.credit[1], 0);
    assert_true(peer.credit[0] > GRPC_WINDOW);
    send_number(NGHTTP2_WINDOW_UPDATE, 1, WIDE);
    for (int ms = 0; peer.credit[1] == 0; ms++) {
        assert_true(ms < PATIENCE_MS);
        frames_run(1);
    }
}

static void each_ping_is_answered(void **state)
{
    open_alone(state, WIDE);
    for (int i = 0; i < 20000; i++) {
        send_frame(NGHTTP2_PING, 0, 0, "12345678", 8);
    }
    frames_expect(repeated(&text, "<pong; >", 20000));
}

static void thousands_of_resets_are_allowed(void **state)
{
    open_alone(state, WIDE);
    for (uint32_t id = 1; id < 18000; id += 2) {
        send_begin(id, WATCH, "");
        send_number(NGHTTP2_RST_STREAM, id, NGHTTP2_CANCEL);
    }
    ask(18001, HEALTH, "{}");
    frames_expect("18001 200; 18001 end 0; ");
}

/* ---- Many streams end at once. In one turn, they would stop the heartbeats ---- */

enum { MANY_STREAMS = 4000 };

static uint32_t open_calls(mono_ms begun_since)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < desk.calls.slots_count; i++) {
        count += desk.calls.slots[i].call && desk.calls.slots[i].call->started_at >= begun_since;
    }
    return count;
}

static void open_keepalives(void **state, uint32_t count, const char *more_lines)
{
    open_alone(state, WIDE);
    for (uint32_t id = 1; id < 2 * count; id += 2) {
        send_begin(id, KEEP_ALIVE, more_lines);
    }
    frames_run(100);
    assert_int_equal(open_calls(0), count);
}

static void disconnect(void)
{
    assert_int_equal(shutdown(peer.fd, SHUT_RDWR), 0);
    desk_until(port_stats().http.connections == 0);
}

static void expect_ends_in_several_turns(void)
{
    desk_until(open_calls(0) < MANY_STREAMS);
    for (uint32_t before = MANY_STREAMS; before > 0; desk_run(1)) {
        assert_in_range(before - open_calls(0), 1, MANY_STREAMS / 3);
        before = open_calls(0);
        assert_true(before < MANY_STREAMS / 2 || api_due(port) <= desk.calls.now);
    }
}

static void the_streams_of_a_closed_connection_take_several_turns(void **state)
{
    open_keepalives(state, MANY_STREAMS, "");
    disconnect();
    expect_ends_in_several_turns();
}

static void streams_that_expire_together_take_several_turns(void **state)
{
    open_keepalives(state, MANY_STREAMS, "grpc-timeout 1S\n");
    desk.rig->now += 1000;
    expect_ends_in_several_turns();
}

static void a_single_stream_ends_with_its_connection(void **state)
{
    open_keepalives(state, 1, "");
    disconnect();
    assert_true(desk.calls.slots[0].call->is_abandoned);
}

/* The teardown cuts the calls, and closes the port. */
static void a_stop_finds_streams_without_a_connection(void **state)
{
    open_keepalives(state, MANY_STREAMS, "");
    disconnect();
    assert_int_equal(open_calls(0), MANY_STREAMS);
}

/* The close and one share end exactly these streams. Their timeout makes each sweep visit them. */
static void a_sweep_frees_no_session_that_is_still_closing(void **state)
{
    open_keepalives(state, 16 + 4 * SHARE_STEPS, "grpc-timeout 1H\n");
    disconnect();
    desk.rig->now += 1000;
    desk_run(1);
    assert_int_equal(open_calls(0), 0);
    assert_true(api_due(port) <= desk.calls.now);
    desk_until(api_due(port) > desk.calls.now);
}

/* The port reads streams faster than it starts their calls. */
static void a_closed_connection_begins_no_call(void **state)
{
    open_alone(state, WIDE);
    for (uint32_t id = 1; id < 2 * MANY_STREAMS; id += 2) {
        open_stream(id, KEEP_ALIVE, "{'ID':7}", "");
    }
    for (int ms = 0; port_stats().http.requests < MANY_STREAMS; ms++) {
        assert_true(ms < PATIENCE_MS);
        frames_run(1);
    }
    disconnect();
    assert_in_range(open_calls(0), 1, MANY_STREAMS * 2 / 3);
    const mono_ms closed_at = desk.rig->now;
    desk_run(1);
    assert_int_equal(open_calls(closed_at), 0);
    desk_until(open_calls(0) == 0);
}

/* ---- Memory ---- */

static void run_until_logged(const char *part)
{
    for (int ms = 0; !strstr(buf_str(&peer.log), part); ms++) {
        assert_true(ms < PATIENCE_MS);
        frames_run(1);
    }
}

static void expect_service_for_others(void)
{
    const struct peer greedy = peer;

    frames_open(WIDE);
    ask(1, KEEP_ALIVE, "{'ID':7}");
    frames_expect("1 200; 1 end 0; ");
    ask(3, PUT, repeated(&text, "{'key':'bA==','value':'<AAAA>'}", 5000));
    frames_expect("3 200; 3 end 0; ");
    frames_close();
    peer = greedy;
}

static void open_requests_have_a_limit(void **state)
{
    uint32_t id = 1;

    open_alone(state, WIDE);
    for (; port_stats().http.refused == 0; id += 2) {
        assert_true(id < 2 * 90);
        put_prefix(0, 2 << 20);
        buf_put_str(&bytes, repeated(&text, "<xxxxxxxxxx>", 100000));
        send_bytes(id, PUT, "", false);
        while (peer.out.size > 0) {
            frames_run(1);
        }
    }
    assert_true(id > 2 * 64);
    run_until_logged("end 8 etcdserver: too many requests");
    expect_service_for_others();
}

static void unread_answers_have_a_limit(void **state)
{
    open_alone(state, 100);
    put_large(1);
    for (uint32_t id = 3; id < 2 * 4090; id += 2) {
        ask(id, RANGE, "{'key':'aw=='}");
    }
    run_until_logged("end 8 etcdserver: too many requests");
    expect_service_for_others();
    frames_run(HTTP_CROWDED_MS + 200);
    assert_has(buf_str(&peer.log), " 3 reset 2; ");
}

static void a_stream_too_many_is_sent_elsewhere(void **state)
{
    open_alone(state, WIDE);
    for (uint32_t id = 1; id <= 2 * DESK_HELD_MAX + 1; id += 2) {
        open_stream(id, WATCH, WATCH_K, "");
    }
    frames_run(10);
    frames_expect("1 200; 3 200; 5 200; 7 200; ");
    frames_expect_silence(CALL_RETRY_MS - 20);
    frames_expect("9 200 end 14 raftd: too many streams are open: try again, or raise [api] "
                  "max_streams; ");
}

static void a_watch_too_many_is_sent_elsewhere_if_it_resumes(void **state)
{
    open_alone(state, WIDE);
    for (int i = 0; i < DESK_WATCHES_MAX; i++) {
        put_request(WATCH, WATCH_K);
    }
    send_bytes(1, WATCH, "", false);
    frames_expect("1 200; ");
    frames_expect_silence(500);
    open_stream(3, WATCH, WATCH_K, "");
    frames_expect("3 200; ");
    assert_has(take_message(3, TYPE(watch_response)), "too many requests");
    open_stream(5, WATCH, "{'create_request':{'key':'aw==','start_revision':1}}", "");
    frames_expect_silence(CALL_RETRY_MS - 10);
    frames_expect("5 200 end 14 raftd: too many watches are open");
}

/* ---- Without a leader ---- */

static void open_cut_off(void **state)
{
    port_open(state, 3, 2);
    frames_open(WIDE);
}

static void a_write_of_unknown_outcome_gets_headers(void **state)
{
    open_cut_off(state);
    rig_cut(desk.rig, 2, true);
    ask(1, PUT, "{'key':'aw=='}");
    frames_expect("1 200; 1 end 14 etcdserver: request timed out; ");
    ask(3, RANGE, "{'key':'aw=='}");
    frames_expect("3 200 end 14 etcdserver: request timed out; ");
    ask(5, "/v3lockpb.Lock/Unlock", "{'key':'aw=='}");
    frames_expect("5 200; 5 end 14 etcdserver: request timed out; ");
    ask(7, HEALTH, "{}");
    frames_expect("7 200; 7 end 0; ");
    assert_has(take_message(7, TYPE(health_check_response)), "NOT_SERVING");
}

static void only_those_get_no_leader_that_ask_for_one(void **state)
{
    open_cut_off(state);
    open_stream(1, WATCH, WATCH_K, "hasleader true\n");
    frames_expect("1 200; ");
    open_stream(3, WATCH, WATCH_K, "");
    frames_expect("3 200; ");
    rig_cut(desk.rig, 2, true);
    desk_until(desk.calls.leaderless_since);
    frames_run(timeouts(1));
    send_begin(5, KEEP_ALIVE, "hasleader true\n");
    frames_expect_silence(timeouts(5) - 10);
    frames_expect("1 end 14 etcdserver: no leader; 1 reset 0; ");
    frames_expect("5 200 end 14 etcdserver: no leader; 5 reset 0; ");
    frames_expect_silence(timeouts(3) - 20);
    frames_expect("3 end 14 " ISOLATED "3 reset 0; ");
}

static void a_removed_node_takes_no_calls(void **state)
{
    open_cut_off(state);
    ask(1, HEALTH, "{}");
    frames_expect("1 200; 1 end 0; ");
    assert_int_equal(remove_server(desk.rig, 1, 2, false)->code, 0);
    frames_expect("goaway 1; closed; ");
    frames_close();
    frames_open(WIDE);
    frames_expect("closed; ");
    assert_int_equal(peer.settings[NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS], 0);
}

/* ---- A planned stop ---- */

static void a_stop_answers_the_calls_that_cross_its_notice(void **state)
{
    open_alone(state, WIDE);
    open_stream(1, WATCH, WATCH_K, "hasleader true\n");
    frames_expect("1 200; ");
    api_drain(port);
    frames_expect("goaway 2147483647; ping; ");
    frames_expect("1 end 14 raftd: this raftd is stopping: ask another member; 1 reset 0; ");
    ask(3, PUT, "{'key':'aw=='}");
    frames_expect("3 200; 3 end 0; ");
    send_frame(NGHTTP2_PING, NGHTTP2_FLAG_ACK, 0, "stopping", 8);
    frames_run(5);
    assert_string_equal(buf_str(&peer.log), "goaway 3; closed; ");
    assert_false(api_is_drained(port)); /* it still reads, or late frames would reset it */
    frames_run(2 * (mono_ms)GRPC_GOODBYE_MS);
    assert_true(api_is_drained(port));
}

static void a_stop_does_not_wait_for_a_silent_client(void **state)
{
    open_alone(state, 100);
    put_large(1);
    ask(3, RANGE, "{'key':'aw=='}");
    frames_expect("3 200; ");
    send_begin(5, PUT, "");
    frames_run(5);
    api_drain(port);
    frames_run(GRPC_GOODBYE_MS + 5);
    assert_string_equal(buf_str(&peer.log), "goaway 2147483647; ping; goaway 5; ");
    frames_run(HTTP_CROWDED_MS + 3 * GRPC_GOODBYE_MS);
    assert_true(api_is_drained(port));
}

/* The connection carries so little that each of three answers waits for more than a second. */
static void a_stop_waits_for_a_client_that_reads_another_answer(void **state)
{
    open_with_large_answers(state, 3);
    api_drain(port);
    for (int i = 0; i < 4; i++) {
        frames_run(HTTP_CROWDED_MS / 2);
        open_connection_window(1000);
    }
    open_connection_window(WIDE);
    frames_expect("goaway 2147483647; ping; goaway 7; 3 end 0; 7 end 0; 5 end 0; ");
}

#define grpc_test(f) cmocka_unit_test_setup_teardown(f, leasing_setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        grpc_test(settings_come_at_once),
        grpc_test(a_request_may_come_byte_by_byte),
        grpc_test(a_call_ends_after_its_timeout),
        grpc_test(refusals_end_only_their_stream),
        grpc_test(other_protocols_get_a_status_of_http),
        grpc_test(a_stream_takes_several_requests_in_one_frame),
        grpc_test(a_reset_is_a_disconnection),
        grpc_test(a_request_has_10_s),
        grpc_test(an_answer_has_10_s_and_a_watch_has_for_ever),
        grpc_test(a_large_answer_outlives_its_keys),
        grpc_test(a_small_answer_overtakes_a_large_one),
        grpc_test(large_answers_share_a_narrow_window),
        grpc_test(a_keepalive_overtakes_all_large_answers),
        grpc_test(new_calls_do_not_starve_an_answer),
        grpc_test(the_wait_for_a_round_does_not_count_as_a_stall),
        grpc_test(only_the_window_of_a_full_stream_is_withheld),
        grpc_test(each_ping_is_answered),
        grpc_test(thousands_of_resets_are_allowed),
        grpc_test(the_streams_of_a_closed_connection_take_several_turns),
        grpc_test(streams_that_expire_together_take_several_turns),
        grpc_test(a_single_stream_ends_with_its_connection),
        grpc_test(a_stop_finds_streams_without_a_connection),
        grpc_test(a_sweep_frees_no_session_that_is_still_closing),
        grpc_test(a_closed_connection_begins_no_call),
        grpc_test(open_requests_have_a_limit),
        grpc_test(unread_answers_have_a_limit),
        grpc_test(a_stream_too_many_is_sent_elsewhere),
        grpc_test(a_watch_too_many_is_sent_elsewhere_if_it_resumes),
        grpc_test(a_write_of_unknown_outcome_gets_headers),
        grpc_test(only_those_get_no_leader_that_ask_for_one),
        grpc_test(a_removed_node_takes_no_calls),
        grpc_test(a_stop_answers_the_calls_that_cross_its_notice),
        grpc_test(a_stop_does_not_wait_for_a_silent_client),
        grpc_test(a_stop_waits_for_a_client_that_reads_another_answer),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
