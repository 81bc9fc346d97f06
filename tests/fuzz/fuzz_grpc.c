/* A client's bytes, from the first one of a connection to the [api] port, through HTTP/2 and the
 * handlers into a node. The first byte of the input says how they are sent. With FRAMED, the rest
 * is a list of short commands, of which the target makes valid frames: mutations of raw bytes
 * seldom get past the lengths of three layers. Asserted: everything is freed, and the port still
 * answers. */
#include <endian.h>
#include <sys/socket.h>
#include <unistd.h>

#include "../unit/ports/api/frames.h"
#include "base/check.h"
#include "base/minmax.h"
#include "core/etcd/etcd.h"
#include "target.h"

enum { FRAMED = 1, IN_PIECES = 2, NARROW = 4, STOPS = 8, PIECE_MAX = 4096, PATHS = 24 };

static void send_raw(struct cursor c, bool in_pieces)
{
    int fd = port_connect();
    char answer[4096];

    while (c.left > 0) {
        size_t piece = in_pieces ? 1U + c.data[0] % 32U : PIECE_MAX;

        piece = min_u64(piece, c.left);
        (void)send(fd, cursor_bytes(&c, piece), piece, 0);
        desk_run(in_pieces ? 1 : 5);
        while (recv(fd, answer, sizeof answer, 0) > 0) {
        }
    }
    (void)close(fd);
}

/* ---- Commands: a letter, a stream, a size, and that many bytes ---- */

static void begin(uint32_t id, struct cursor c)
{
    const char *path = etcd_methods[cursor_u8(&c) % PATHS].grpc_path;

    send_begin(id, path, cursor_u8(&c) % 2 ? "hasleader true\ntoken t\n" : "");
}

static void message(uint32_t id, struct cursor c)
{
    struct buf bytes = BUF_INIT;

    buf_put_u8(&bytes, 0);
    buf_put_u32(&bytes, htobe32((uint32_t)c.left));
    buf_put(&bytes, c.data, c.left);
    send_data(id, &bytes, false);
    buf_done(&bytes);
}

static void half_close(uint32_t id, struct cursor c)
{
    send_frame(NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, id, c.data, c.left);
}

static void reset(uint32_t id, struct cursor c)
{
    send_number(NGHTTP2_RST_STREAM, id, cursor_u8(&c));
}

static void widen(uint32_t id, struct cursor c)
{
    send_number(NGHTTP2_WINDOW_UPDATE, id, cursor_u16(&c) + 1U);
}

static void any_frame(uint32_t id, struct cursor c)
{
    uint8_t type = cursor_u8(&c), flags = cursor_u8(&c);

    send_frame(type % 16, flags, type / 16 ? 0 : id, c.data, c.left);
}

/* A value that makes answers about the key "k" large. */
static void put_large(uint32_t id, struct cursor c)
{
    static const uint8_t request[6 + 20000] = "\x0a\x01k\x12\x9f\x9c\x01";

    (void)c;
    send_begin(id, "/etcdserverpb.KV/Put", "");
    message(id, cursor_over(request, sizeof request));
    half_close(id, cursor_over("", 0));
}

static void pass_time(uint32_t id, struct cursor c)
{
    (void)id;
    desk.rig->now += (mono_ms)64 * cursor_u8(&c);
    frames_run(4);
}

static void send_commands(struct cursor c, uint8_t how)
{
    static void (*const commands[])(uint32_t id, struct cursor c) = {
        begin, message, half_close, reset, widen, any_frame, put_large, pass_time};

    frames_open(how & NARROW ? 20 : 1 << 20);
    while (c.left > 2) {
        uint8_t command = cursor_u8(&c), stream = cursor_u8(&c), size = cursor_u8(&c);

        size = (uint8_t)min_u64(size, c.left);
        commands[command % 8](stream % 32U * 2 + 1, cursor_over(cursor_bytes(&c, size), size));
        frames_run(how & IN_PIECES ? 1 : 0);
    }
    frames_run(5);
    if (how & STOPS) {
        api_drain(port);
        frames_run(2);
    }
    frames_close();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cursor c = cursor_over(data, size);
    uint8_t how = cursor_u8(&c);
    void *state;

    (void)leasing_setup(&state);
    port_open(&state, 1, 1);
    if (how & FRAMED) {
        send_commands(c, how);
    } else {
        send_raw(c, how & IN_PIECES);
    }
    if (!desk.calls.frontends->is_draining) {
        frames_open(100);
        send_begin(1, "/grpc.health.v1.Health/Check", "");
        message(1, cursor_over("", 0));
        half_close(1, cursor_over("", 0));
        frames_expect("1 200; 1 end 0; ");
        frames_close();
    }
    desk_until(port_stats().http.connections == 0 && port_stats().http.watchers == 0);
    return port_teardown(&state);
}
