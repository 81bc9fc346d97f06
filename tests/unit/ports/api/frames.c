#include "frames.h"

#include <endian.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/minmax.h"

enum { HEAD = 9, FRAME_MAX = 16384 };

struct peer peer;

/* ---- Sending ---- */

void send_frame(uint8_t type, uint8_t flags, uint32_t id, const void *data, size_t size)
{
    buf_put_u32(&peer.out, htobe32((uint32_t)size << 8U | type));
    buf_put_u8(&peer.out, flags);
    buf_put_u32(&peer.out, htobe32(id));
    buf_put(&peer.out, data, size);
}

void send_number(uint8_t type, uint32_t id, uint32_t number)
{
    send_frame(type, 0, id, &(uint32_t){htobe32(number)}, sizeof number);
}

static const char *put_string(struct buf *block, const char *text, const char *end)
{
    size_t size = strcspn(text, end), rest = size - 127;

    buf_put_u8(block, (uint8_t)min_u64(size, 127));
    for (bool more = size >= 127; more; rest /= 128) {
        more = rest >= 128;
        buf_put_u8(block, (uint8_t)(rest % 128 + (more ? 128 : 0)));
    }
    buf_put(block, text, size);
    return text + size + 1;
}

void send_headers(uint32_t id, const char *lines)
{
    struct buf block = BUF_INIT;

    while (*lines) {
        buf_put_u8(&block, 0);
        lines = put_string(&block, put_string(&block, lines, " "), "\n");
    }
    send_frame(NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, id, block.data, block.size);
    buf_done(&block);
}

void send_begin(uint32_t id, const char *path, const char *more_lines)
{
    struct buf lines = BUF_INIT;

    buf_printf(&lines,
               ":method POST\n:scheme http\n:path %s\n:authority #initially=[http://a:1]\n"
               "content-type application/grpc\n%s",
               path, more_lines);
    send_headers(id, buf_str(&lines));
    buf_done(&lines);
}

void send_data(uint32_t id, const struct buf *bytes, bool ends)
{
    size_t at = 0;

    for (; bytes->size - at > FRAME_MAX; at += FRAME_MAX) {
        send_frame(NGHTTP2_DATA, 0, id, bytes->data + at, FRAME_MAX);
    }
    send_frame(NGHTTP2_DATA, ends, id, at ? bytes->data + at : bytes->data, bytes->size - at);
}

/* ---- Receiving ---- */

static void note_headers(uint32_t id, struct cursor c)
{
    int flags = 0;

    buf_printf(&peer.log, "%u", id);
    while (!(flags & NGHTTP2_HD_INFLATE_FINAL)) {
        nghttp2_nv nv;
        ssize_t size = nghttp2_hd_inflate_hd2(peer.inflater, &nv, &flags, c.data, c.left, 1);

        assert_true(size >= 0);
        (void)cursor_bytes(&c, (size_t)size);
        if (flags & NGHTTP2_HD_INFLATE_EMIT && strcmp((char *)nv.name, "content-type") != 0) {
            bool is_status = strcmp((char *)nv.name, "grpc-status") == 0;

            buf_printf(&peer.log, " %s%s", is_status ? "end " : "", (char *)nv.value);
        }
    }
    (void)nghttp2_hd_inflate_end_headers(peer.inflater);
    buf_put_str(&peer.log, "; ");
}

static void note_frame(uint8_t type, uint8_t flags, uint32_t id, struct cursor c)
{
    if (type == NGHTTP2_HEADERS) {
        note_headers(id, c);
    } else if (type == NGHTTP2_DATA) {
        buf_put(&peer.data[id % FRAMES_STREAMS], c.data, c.left);
    } else if (type == NGHTTP2_WINDOW_UPDATE) {
        peer.credit[id % FRAMES_STREAMS] += be32toh(cursor_u32(&c));
    } else if (type == NGHTTP2_RST_STREAM) {
        buf_printf(&peer.log, "%u reset %u; ", id, be32toh(cursor_u32(&c)));
    } else if (type == NGHTTP2_GOAWAY) {
        buf_printf(&peer.log, "goaway %u; ", be32toh(cursor_u32(&c)));
    } else if (type == NGHTTP2_PING) {
        buf_put_str(&peer.log, flags ? "pong; " : "ping; ");
    }
    while (type == NGHTTP2_SETTINGS && c.left > 0) {
        uint16_t key = be16toh(cursor_u16(&c));

        peer.settings[key] = be32toh(cursor_u32(&c));
    }
}

static void receive(void)
{
    uint8_t bytes[1 << 16];
    ssize_t size;

    while ((size = recv(peer.fd, bytes, sizeof bytes, 0)) > 0) {
        buf_put(&peer.in, bytes, (size_t)size);
    }
    struct cursor all = cursor_over(peer.in.data, peer.in.size), c = all;
    while (c.left >= HEAD) {
        uint32_t head = be32toh(cursor_u32(&c));
        uint8_t flags = cursor_u8(&c);
        uint32_t id = be32toh(cursor_u32(&c));
        const uint8_t *body = cursor_bytes(&c, head >> 8U);

        if (c.has_overrun) {
            break;
        }
        note_frame((uint8_t)head, flags, id, cursor_over(body, head >> 8U));
        all = c;
    }
    buf_drop_front(&peer.in, peer.in.size - all.left);
    if (size == 0 && !peer.is_closed) {
        peer.is_closed = true;
        buf_put_str(&peer.log, "closed; ");
    }
}

void frames_run(mono_ms duration)
{
    for (; duration > 0; duration--) {
        ssize_t sent = peer.out.size ? send(peer.fd, peer.out.data, peer.out.size, 0) : 0;

        buf_drop_front(&peer.out, sent > 0 ? (size_t)sent : 0);
        desk_run(1);
        receive();
    }
}

void frames_expect(const char *text)
{
    for (int ms = 0; peer.log.size < strlen(text) && ms < 2 * PATIENCE_MS; ms++) {
        frames_run(1);
    }
    assert_string_equal(strncmp(buf_str(&peer.log), text, strlen(text)) ? buf_str(&peer.log) : text,
                        text);
    buf_drop_front(&peer.log, strlen(text));
}

void frames_expect_silence(mono_ms duration)
{
    frames_run(duration);
    assert_string_equal(buf_str(&peer.log), "");
}

/* ---- Life ---- */

void frames_open_narrow(uint32_t window)
{
    struct buf setting = BUF_INIT;

    peer = (struct peer){.fd = port_connect()};
    assert_int_equal(nghttp2_hd_inflate_new(&peer.inflater), 0);
    buf_put_str(&peer.out, NGHTTP2_CLIENT_MAGIC);
    buf_put_u16(&setting, htobe16(NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE));
    buf_put_u32(&setting, htobe32(window));
    send_frame(NGHTTP2_SETTINGS, 0, 0, setting.data, setting.size);
    buf_done(&setting);
    frames_run(5);
    send_frame(NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0, NULL, 0);
}

void frames_open(uint32_t window)
{
    frames_open_narrow(window);
    send_number(NGHTTP2_WINDOW_UPDATE, 0, 1 << 30);
}

void frames_close(void)
{
    (void)close(peer.fd);
    nghttp2_hd_inflate_del(peer.inflater);
    buf_done(&peer.in);
    buf_done(&peer.out);
    buf_done(&peer.log);
    for (size_t i = 0; i < FRAMES_STREAMS; i++) {
        buf_done(&peer.data[i]);
    }
}
