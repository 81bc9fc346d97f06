/* light_crowd TTL KEY CLIENTS ADDRESS:PORT... - sends what the clients of grpc_crowd send, with
 * little processor time. Each client has a connection to each endpoint, a session and a watch.
 *
 * When all clients have them, and for each line of its input, it prints the lost sessions, the
 * clients that have seen a change of the key, and the longest wait for a renewal in milliseconds.
 *
 * The rules and times are those of etcd's clientv3 and of grpc-go. But this program decodes no
 * headers, so it repeats a grant or a watch after any status, and Go only after some. */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/check.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/mono.h"
#include "base/prng.h"
#include "base/units.h"

enum { ENDPOINTS_MAX = 7, JOINING_MAX = 32, TICK_MS = 10, EVENTS_MAX = 256 };
enum { FRAME_HEAD = 9, GRPC_PREFIX = 5, PING_SIZE = 8 };
enum {
    RENEWALS_MS = 500,      /* a renewal that is due is sent this often, until it has an answer */
    FIRST_ANSWER_MS = 5000, /* of a new session */
    DEADLINES_MS = 1000,    /* between two checks whether the session has expired */
    REDIAL_MS = 1000,       /* then 1.6 times as long after each failure, give or take 20 % */
    REDIAL_MAX_MS = 120000,
    DIAL_MS = 20000,
};
enum field {
    HEADER = 1,
    HEADER_REVISION = 3,
    GRANT_TTL = 1,
    RENEW_ID = 1,
    LEASE_ID = 2,
    LEASE_TTL = 3,
    CREATE = 1,
    CREATE_KEY = 1,
    CREATE_START = 3,
    WATCH_EVENTS = 11,
};
enum kind { GRANT, KEEPALIVE, WATCH, KINDS };
enum phase { DOWN, DIALS, GREETS, READY };

struct conn {
    struct client *client;
    enum phase phase;
    int fd;
    uint32_t next_stream;
    bool awaits_pong;
    mono_ms due, pause_ms; /* of the next dial, or the end of this one */
    struct buf in, out;
};

struct stream {
    struct conn *conn; /* NULL: it is closed */
    uint32_t id;
    mono_ms opens_at;
    struct buf in;
};

struct client {
    mono_ms due;
    uint32_t next_pick;
    uint64_t lease, revision;
    mono_ms renew_at, sends_at, expires_at, checks_at, asked_at;
    bool is_lost, has_seen;
    struct stream streams[KINDS];
    struct conn conns[ENDPOINTS_MAX];
};

static struct {
    const char *key;
    uint64_t ttl_s;
    struct sockaddr_in endpoints[ENDPOINTS_MAX];
    uint32_t endpoints_count;
    struct client *clients;
    uint32_t count, begun, joined, lost, saw;
    mono_ms now, slowest_ms;
    struct prng prng;
    int epoll;
} crowd;

/* ---- Protobuf ---- */

static void put_varint(struct buf *out, uint64_t n)
{
    for (; n >= 0x80; n >>= 7U) {
        buf_put_u8(out, (uint8_t)(n | 0x80U));
    }
    buf_put_u8(out, (uint8_t)n);
}

static void put_number(struct buf *out, enum field field, uint64_t n)
{
    put_varint(out, (uint64_t)field << 3U);
    put_varint(out, n);
}

static void put_bytes(struct buf *out, enum field field, const void *data, size_t size)
{
    put_varint(out, (uint64_t)field << 3U | 2U);
    put_varint(out, size);
    buf_put(out, data, size);
}

static uint64_t take_varint(struct cursor *in)
{
    uint64_t n = 0, byte = 0x80;

    for (unsigned shift = 0; byte & 0x80U && shift < 64; shift += 7) {
        byte = cursor_u8(in);
        n |= (byte & 0x7fU) << shift;
    }
    return n;
}

/* `left` is the number, or the size of the bytes. It is 0 if the field is missing. */
static struct cursor find(struct cursor message, enum field field)
{
    while (message.left > 0 && !message.has_overrun) {
        uint64_t tag = take_varint(&message), n = take_varint(&message);
        const uint8_t *bytes = tag & 2U ? cursor_bytes(&message, n) : NULL;

        if (tag >> 3U == field) {
            return (struct cursor){.data = bytes, .left = n};
        }
    }
    return (struct cursor){0};
}

/* ---- Sending ---- */

static void put_head(struct conn *c, size_t size, uint8_t type, uint8_t flags, uint32_t stream)
{
    buf_put_u32(&c->out, htonl((uint32_t)size << 8U | type));
    buf_put_u8(&c->out, flags);
    buf_put_u32(&c->out, htonl(stream));
}

static void put_frame(struct conn *c, uint8_t type, uint8_t flags, uint32_t stream,
                      const void *data, size_t size)
{
    put_head(c, size, type, flags, stream);
    buf_put(&c->out, data, size);
}

/* Frees the message. */
static void put_message(const struct stream *s, struct buf *message, uint8_t flags)
{
    put_head(s->conn, GRPC_PREFIX + message->size, NGHTTP2_DATA, flags, s->id);
    buf_put_u8(&s->conn->out, 0);
    buf_put_u32(&s->conn->out, htonl((uint32_t)message->size));
    buf_put(&s->conn->out, message->data, message->size);
    buf_done(message);
}

/* As a literal that the server adds to its table, which costs it memory. */
static void put_header(struct buf *out, const char *name, const char *value)
{
    buf_printf(out, "\x40%c%s%c%s", (int)strlen(name), name, (int)strlen(value), value);
}

static void put_headers(const struct stream *s, const char *path)
{
    struct buf block = BUF_INIT;

    buf_put_str(&block, "\x83\x86"); /* POST, http */
    put_header(&block, ":path", path);
    put_header(&block, ":authority", "crowd");
    put_header(&block, "content-type", "application/grpc");
    put_header(&block, "te", "trailers");
    put_frame(s->conn, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, s->id, block.data, block.size);
    buf_done(&block);
}

/* ---- Calls ---- */

static void ask_grant(struct client *c)
{
    struct buf request = BUF_INIT;

    put_number(&request, GRANT_TTL, crowd.ttl_s);
    put_message(&c->streams[GRANT], &request, NGHTTP2_FLAG_END_STREAM);
}

static void granted(struct client *c, struct cursor answer)
{
    c->lease = find(answer, LEASE_ID).left;
    c->renew_at = c->checks_at = crowd.now;
    c->expires_at = crowd.now + FIRST_ANSWER_MS;
    c->streams[GRANT] = (struct stream){.opens_at = UINT64_MAX, .in = c->streams[GRANT].in};
    c->streams[KEEPALIVE].opens_at = c->streams[WATCH].opens_at = c->due = crowd.now;
}

static void ask_renewal(struct client *c)
{
    struct buf request = BUF_INIT;

    c->sends_at = crowd.now + RENEWALS_MS;
    if (!c->is_lost && c->renew_at <= crowd.now) {
        c->asked_at = c->asked_at ? c->asked_at : crowd.now;
        put_number(&request, RENEW_ID, c->lease);
        put_message(&c->streams[KEEPALIVE], &request, 0);
    }
}

static void end_wait(struct client *c)
{
    crowd.slowest_ms = max_u64(crowd.slowest_ms, c->asked_at ? crowd.now - c->asked_at : 0);
    c->asked_at = 0;
}

static void lose(struct client *c)
{
    end_wait(c);
    crowd.lost += !c->is_lost;
    c->is_lost = true;
}

static void renewed(struct client *c, struct cursor answer)
{
    mono_ms ttl_ms = find(answer, LEASE_TTL).left * 1000;

    end_wait(c);
    c->renew_at = crowd.now + ttl_ms / 3;
    c->expires_at = crowd.now + ttl_ms;
    if (ttl_ms == 0) {
        lose(c);
    }
}

static void ask_watch(struct client *c)
{
    struct buf create = BUF_INIT, request = BUF_INIT;

    put_bytes(&create, CREATE_KEY, crowd.key, strlen(crowd.key));
    put_number(&create, CREATE_START, c->revision);
    put_bytes(&request, CREATE, create.data, create.size);
    put_message(&c->streams[WATCH], &request, 0);
    buf_done(&create);
}

static void watched(struct client *c, struct cursor answer)
{
    uint64_t revision = find(find(answer, HEADER), HEADER_REVISION).left;

    if (find(answer, WATCH_EVENTS).left > 0) {
        crowd.saw += !c->has_seen;
        c->has_seen = true;
        c->revision = revision + 1;
    } else if (!c->revision) {
        crowd.joined++;
        c->revision = max_u64(revision, 1);
    }
}

static const struct {
    const char *path;
    void (*ask)(struct client *c);
    void (*take)(struct client *c, struct cursor answer);
    mono_ms retry_ms;
} kinds[KINDS] = {
    [GRANT] = {"/etcdserverpb.Lease/LeaseGrant", ask_grant, granted, 25},
    [KEEPALIVE] = {"/etcdserverpb.Lease/LeaseKeepAlive", ask_renewal, renewed, RENEWALS_MS},
    [WATCH] = {"/etcdserverpb.Watch/Watch", ask_watch, watched, 0},
};

/* Round robin. Without a ready connection the call waits. */
static void stream_open(struct client *c, enum kind kind)
{
    struct stream *s = &c->streams[kind];

    for (uint32_t i = 0; i < crowd.endpoints_count && !s->conn; i++) {
        struct conn *conn = &c->conns[c->next_pick++ % crowd.endpoints_count];

        if (conn->phase == READY) {
            buf_done(&s->in);
            *s = (struct stream){.conn = conn, .id = conn->next_stream, .opens_at = UINT64_MAX};
            conn->next_stream += 2;
            put_headers(s, kinds[kind].path);
            kinds[kind].ask(c);
        }
    }
}

static void stream_close(struct client *c, enum kind kind)
{
    c->streams[kind].conn = NULL;
    c->streams[kind].opens_at = crowd.now + kinds[kind].retry_ms;
    c->due = crowd.now;
}

static uint32_t take_u32(struct cursor *in)
{
    return ntohl(cursor_u32(in));
}

static void stream_take(struct client *c, enum kind kind, struct cursor data)
{
    struct buf *in = &c->streams[kind].in;

    for (buf_put(in, data.data, data.left); in->size >= GRPC_PREFIX;) {
        struct cursor rest = cursor_over(in->data + 1, in->size - 1);
        uint32_t size = take_u32(&rest);

        if (size > rest.left) {
            return;
        }
        kinds[kind].take(c, cursor_over(rest.data, size));
        buf_drop_front(in, GRPC_PREFIX + size);
    }
}

/* ---- Connections ---- */

/* Each change of the ready connections makes a new picker, which starts anywhere. */
static void set_phase(struct conn *c, enum phase phase, mono_ms due)
{
    if (c->phase == READY || phase == READY) {
        c->client->next_pick = (uint32_t)prng_range(&crowd.prng, 0, crowd.endpoints_count);
    }
    c->phase = phase;
    c->due = due;
    c->client->due = crowd.now;
}

/* A connection that was ready is dialled again at once. */
static void conn_close(struct conn *c)
{
    mono_ms pause_ms = c->pause_ms * prng_range(&crowd.prng, 800, 1201) / 1000;

    (void)close(c->fd);
    buf_done(&c->in);
    buf_done(&c->out);
    for (enum kind kind = 0; kind < KINDS; kind++) {
        if (c->client->streams[kind].conn == c) {
            stream_close(c->client, kind);
        }
    }
    set_phase(c, DOWN, crowd.now + (c->phase == READY ? 0 : pause_ms));
    c->pause_ms = pause_ms ? min_u64(c->pause_ms * 8 / 5, REDIAL_MAX_MS) : REDIAL_MS;
}

static void conn_dial(struct conn *c)
{
    const struct sockaddr_in *to = &crowd.endpoints[c - c->client->conns];
    struct epoll_event wish = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, .data.ptr = c};

    c->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    rd_assert(c->fd >= 0);
    c->next_stream = 1;
    c->awaits_pong = false;
    set_phase(c, DIALS, crowd.now + DIAL_MS);
    if (connect(c->fd, (const struct sockaddr *)to, sizeof *to) && errno != EINPROGRESS) {
        conn_close(c);
    } else {
        rd_assert(epoll_ctl(crowd.epoll, EPOLL_CTL_ADD, c->fd, &wish) == 0);
    }
}

static void conn_greet(struct conn *c)
{
    (void)setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    buf_put_str(&c->out, NGHTTP2_CLIENT_MAGIC);
    put_head(c, 0, NGHTTP2_SETTINGS, 0, 0);
    c->phase = GREETS;
}

static void conn_flush(struct conn *c)
{
    ssize_t n = c->out.size ? send(c->fd, c->out.data, c->out.size, MSG_NOSIGNAL) : 0;

    if (n > 0) {
        buf_drop_front(&c->out, (size_t)n);
    } else if (n < 0 && errno != EAGAIN) {
        conn_close(c);
    }
}

/* gRPC estimates the bandwidth with a ping after data. The windows of the streams are not opened
 * again: they last for an hour of renewals. */
static void acknowledge(struct conn *c, size_t size)
{
    if (!c->awaits_pong && size > 0) {
        c->awaits_pong = true;
        put_frame(c, NGHTTP2_WINDOW_UPDATE, 0, 0, &(uint32_t){htonl((uint32_t)size)}, 4);
        put_frame(c, NGHTTP2_PING, 0, 0, "estimate", PING_SIZE);
    }
}

static void take_stream_frame(struct conn *c, const nghttp2_frame_hd *head, struct cursor payload)
{
    for (enum kind kind = 0; kind < KINDS; kind++) {
        const struct stream *s = &c->client->streams[kind];

        if (s->conn != c || s->id != (uint32_t)head->stream_id) {
            continue;
        }
        if (head->type == NGHTTP2_DATA) {
            acknowledge(c, payload.left);
            stream_take(c->client, kind, payload);
        } else if (head->type == NGHTTP2_RST_STREAM || head->flags & NGHTTP2_FLAG_END_STREAM) {
            stream_close(c->client, kind);
        }
    }
}

static void take_frame(struct conn *c, const nghttp2_frame_hd *head, struct cursor payload)
{
    bool is_answer = head->flags & NGHTTP2_FLAG_ACK;

    if (head->stream_id) {
        take_stream_frame(c, head, payload);
    } else if (head->type == NGHTTP2_SETTINGS && !is_answer) {
        put_head(c, 0, NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0);
        set_phase(c, READY, UINT64_MAX);
        c->pause_ms = 0;
    } else if (head->type == NGHTTP2_PING && is_answer) {
        c->awaits_pong = false;
    } else if (head->type == NGHTTP2_PING) {
        put_frame(c, NGHTTP2_PING, NGHTTP2_FLAG_ACK, 0, payload.data, payload.left);
    }
}

static void take_frames(struct conn *c)
{
    while (c->in.size >= FRAME_HEAD) {
        struct cursor in = cursor_over(c->in.data, c->in.size);
        uint32_t first = take_u32(&in);
        nghttp2_frame_hd head = {.length = first >> 8U, .type = (uint8_t)first};

        head.flags = cursor_u8(&in);
        head.stream_id = (int32_t)take_u32(&in);
        if (head.length > in.left) {
            return;
        }
        take_frame(c, &head, cursor_over(in.data, head.length));
        buf_drop_front(&c->in, FRAME_HEAD + head.length);
    }
}

static void conn_serve(struct conn *c, uint32_t events)
{
    uint8_t piece[4096];

    if (c->phase == DIALS && !(events & EPOLLERR)) {
        conn_greet(c);
    }
    for (ssize_t n = sizeof piece; events & EPOLLIN && n == sizeof piece;) {
        n = recv(c->fd, piece, sizeof piece, 0);
        buf_put(&c->in, piece, n > 0 ? (size_t)n : 0);
    }
    take_frames(c);
    if (events & (EPOLLERR | EPOLLRDHUP)) {
        conn_close(c);
    } else {
        conn_flush(c);
    }
}

/* ---- Time ---- */

static void keep_session(struct client *c)
{
    if (c->streams[KEEPALIVE].conn && c->sends_at <= crowd.now) {
        ask_renewal(c);
    }
    if (c->checks_at <= crowd.now) {
        c->checks_at = crowd.now + DEADLINES_MS;
        if (c->expires_at < crowd.now) {
            lose(c);
        }
    }
    c->due = mono_earlier(c->due, c->checks_at);
    c->due = mono_earlier(c->due, c->streams[KEEPALIVE].conn ? c->sends_at : UINT64_MAX);
}

static void client_step(struct client *c)
{
    c->due = UINT64_MAX;
    for (enum kind kind = 0; kind < KINDS; kind++) {
        if (c->streams[kind].opens_at <= crowd.now) {
            stream_open(c, kind);
        }
        c->due = mono_earlier(c->due, c->streams[kind].opens_at);
    }
    if (c->lease) {
        keep_session(c);
    }
    for (struct conn *conn = c->conns; conn < c->conns + crowd.endpoints_count; conn++) {
        if (conn->due <= crowd.now) {
            (conn->phase == DOWN ? conn_dial : conn_close)(conn);
        }
        conn_flush(conn);
        c->due = mono_earlier(c->due, conn->due);
    }
}

static void client_begin(struct client *c)
{
    c->streams[KEEPALIVE].opens_at = c->streams[WATCH].opens_at = UINT64_MAX;
    for (uint32_t i = 0; i < crowd.endpoints_count; i++) {
        c->conns[i] = (struct conn){.client = c, .pause_ms = REDIAL_MS};
    }
}

static void tick(void)
{
    while (crowd.begun < min_u32(crowd.count, crowd.joined + JOINING_MAX)) {
        client_begin(&crowd.clients[crowd.begun++]);
    }
    for (struct client *c = crowd.clients; c < crowd.clients + crowd.begun; c++) {
        if (c->due <= crowd.now) {
            crowd.now = mono_now_ms();
            client_step(c);
        }
    }
}

/* ---- The program ---- */

static void report(void)
{
    (void)printf("%u %u %u\n", crowd.lost, crowd.saw, (unsigned)crowd.slowest_ms);
    (void)fflush(stdout);
}

/* All that has arrived is read before a deadline is checked. False: the input has ended. */
static bool serve_events(void)
{
    struct epoll_event events[EVENTS_MAX];
    char line;

    for (int count = EVENTS_MAX, wait_ms = TICK_MS; count == EVENTS_MAX; wait_ms = 0) {
        count = epoll_wait(crowd.epoll, events, EVENTS_MAX, wait_ms);
        crowd.now = mono_now_ms();
        for (int i = 0; i < count; i++) {
            if (events[i].data.ptr) {
                conn_serve(events[i].data.ptr, events[i].events);
            } else if (read(STDIN_FILENO, &line, 1) == 1) {
                report();
            } else {
                return false;
            }
        }
    }
    return true;
}

static bool parse(int argc, char **argv)
{
    if (argc < 5 || argc > 4 + ENDPOINTS_MAX) {
        return false;
    }
    crowd.ttl_s = strtoul(argv[1], NULL, 10);
    crowd.key = argv[2];
    crowd.count = (uint32_t)strtoul(argv[3], NULL, 10);
    for (int i = 4; i < argc; i++) {
        struct sockaddr_in *to = &crowd.endpoints[crowd.endpoints_count++];
        struct host_port where;

        if (units_parse_host_port(argv[i], &where) ||
            inet_pton(AF_INET, where.host, &to->sin_addr) != 1) {
            return false;
        }
        to->sin_family = AF_INET;
        to->sin_port = htons(where.port);
    }
    return crowd.ttl_s > 0 && crowd.count > 0;
}

int main(int argc, char **argv)
{
    struct rlimit files;
    bool has_reported = false;

    if (!parse(argc, argv)) {
        (void)fputs("usage: light_crowd TTL KEY CLIENTS ADDRESS:PORT...\n", stderr);
        return 2;
    }
    rd_assert(getrlimit(RLIMIT_NOFILE, &files) == 0);
    rd_assert(setrlimit(RLIMIT_NOFILE, &(struct rlimit){files.rlim_max, files.rlim_max}) == 0);
    prng_seed(&crowd.prng, (uint64_t)getpid());
    crowd.clients = mem_zalloc(crowd.count * sizeof *crowd.clients);
    crowd.epoll = epoll_create1(0);
    rd_assert(epoll_ctl(crowd.epoll, EPOLL_CTL_ADD, STDIN_FILENO,
                        &(struct epoll_event){.events = EPOLLIN}) == 0);
    for (mono_ms ticks_at = 0; serve_events();) {
        if (crowd.now >= ticks_at) {
            ticks_at = crowd.now + TICK_MS;
            tick();
        }
        if (!has_reported && crowd.joined == crowd.count) {
            has_reported = true;
            report();
        }
    }
    return 0;
}
