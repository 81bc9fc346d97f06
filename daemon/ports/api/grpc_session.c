/* A connection of HTTP/2: nghttp2's session, its callbacks, and the end of the connection.
 *
 * nghttp2 gets the bytes in slices, within a share of the turn, and only while few of its frames
 * wait to be sent. So a flood of frames can neither block the loop nor exhaust the memory. */
#include <string.h>

#include "base/check.h"
#include "base/minmax.h"
#include "ports/api/grpc_internal.h"

enum { SLICE = 4 << 10, QUEUED_FRAMES_MAX = 256, URGENT_BYTES_MAX = 1 << 10 };
enum { CLOSED_AT_ONCE = SESSION_MEMORY / RPC_MEMORY };

static const uint8_t last_ping[8] = {'s', 't', 'o', 'p', 'p', 'i', 'n', 'g'};

/* ---- Graceful shutdown ---- */

/* Sends the shutdown notice or, at the second call, the final GOAWAY. A ping lies between the two,
 * and its answer comes after all calls that the client began before it saw the notice. */
void session_advance_shutdown(struct grpc_session *s)
{
    if (s->shutdown_phase == SESSION_OPEN) {
        (void)nghttp2_submit_shutdown_notice(s->nghttp2);
        s->shutdown_phase = SESSION_NOTIFIED;
        s->shutdown_at = s->grpc->calls->now + GRPC_GOODBYE_MS;
    } else {
        (void)nghttp2_submit_goaway(s->nghttp2, NGHTTP2_FLAG_NONE,
                                    nghttp2_session_get_last_proc_stream_id(s->nghttp2),
                                    NGHTTP2_NO_ERROR, NULL, 0);
        s->shutdown_phase = SESSION_REFUSING;
        s->shutdown_at = UINT64_MAX;
    }
    session_schedule_write(s);
}

/* ---- nghttp2's callbacks ---- */

static int on_begin_headers(nghttp2_session *h2, const nghttp2_frame *frame, void *session)
{
    struct grpc_session *s = session;
    int32_t id = frame->hd.stream_id;

    if (frame->headers.cat != NGHTTP2_HCAT_REQUEST) {
        return 0;
    }
    s->grpc->config.stats->http.requests++;
    if (session_has_memory(s, FLOW_IN, RPC_MEMORY)) {
        return nghttp2_session_set_stream_user_data(h2, id, rpc_new(s, id));
    }
    s->grpc->config.stats->http.refused++;
    (void)nghttp2_submit_rst_stream(h2, NGHTTP2_FLAG_NONE, id, NGHTTP2_REFUSED_STREAM);
    return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
}

/* Passes a request header to its rpc. No size check is needed, because nghttp2 limits the size of
 * headers, and an rpc keeps only its token. */
static int on_header(nghttp2_session *h2, const nghttp2_frame *frame, nghttp2_rcbuf *name,
                     nghttp2_rcbuf *value, uint8_t flags, void *session)
{
    struct rpc *r = nghttp2_session_get_stream_user_data(h2, frame->hd.stream_id);

    (void)flags;
    (void)session;
    if (r && frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
        rpc_on_header(r, name, value);
    }
    return 0;
}

/* Passes received data to its rpc, and reopens the connection's window at once. Only the window of
 * a stream is ever withheld, so that one call does not block the others. */
static int on_data(nghttp2_session *h2, uint8_t flags, int32_t id, const uint8_t *data, size_t size,
                   void *session)
{
    struct rpc *r = nghttp2_session_get_stream_user_data(h2, id);

    (void)flags;
    (void)session;
    if (r) {
        rpc_on_data(r, data, size);
    }
    return nghttp2_session_consume_connection(h2, size);
}

static int on_frame(nghttp2_session *h2, const nghttp2_frame *frame, void *session)
{
    struct grpc_session *s = session;
    uint8_t type = frame->hd.type;

    if (type == NGHTTP2_HEADERS || type == NGHTTP2_DATA) {
        struct rpc *r = nghttp2_session_get_stream_user_data(h2, frame->hd.stream_id);

        if (r && !r->has_final_status) {
            r->is_half_closed = frame->hd.flags & NGHTTP2_FLAG_END_STREAM;
            rpc_set_ready(r, true);
        }
    } else if (type == NGHTTP2_PING && frame->hd.flags & NGHTTP2_FLAG_ACK &&
               s->shutdown_phase == SESSION_NOTIFIED) {
        session_advance_shutdown(s);
    }
    return 0;
}

/* Sends the ping after the shutdown notice has left, because it would overtake the notice if both
 * were submitted together. After the end of an answer, it resets the stream of a client that is
 * still sending, so that the client stops. */
static int on_frame_sent(nghttp2_session *h2, const nghttp2_frame *frame, void *session)
{
    const struct grpc_session *s = session;
    int32_t id = frame->hd.stream_id;

    if (frame->hd.type == NGHTTP2_GOAWAY && s->shutdown_phase == SESSION_NOTIFIED) {
        (void)nghttp2_submit_ping(h2, NGHTTP2_FLAG_NONE, last_ping);
    } else if (frame->hd.type == NGHTTP2_HEADERS && frame->hd.flags & NGHTTP2_FLAG_END_STREAM &&
               nghttp2_session_get_stream_remote_close(h2, id) == 0) {
        (void)nghttp2_submit_rst_stream(h2, NGHTTP2_FLAG_NONE, id, NGHTTP2_NO_ERROR);
    }
    return 0;
}

static int on_stream_closed(nghttp2_session *h2, int32_t id, uint32_t code, void *session)
{
    struct rpc *r = nghttp2_session_get_stream_user_data(h2, id);

    (void)code;
    (void)session;
    if (r) {
        rpc_on_stream_closed(r);
    }
    return 0;
}

/* A weak reference, which is NULL if the nghttp2 at run time is too old to have this limit. */
static void set_glitch_rate_limit(nghttp2_option *option, uint64_t burst, uint64_t rate)
    __attribute__((weakref("nghttp2_option_set_glitch_rate_limit")));

void sessions_init_nghttp2(struct grpc *g)
{
    rd_assert(nghttp2_session_callbacks_new(&g->callbacks) == 0);
    nghttp2_session_callbacks_set_on_begin_headers_callback(g->callbacks, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback2(g->callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(g->callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(g->callbacks, on_frame);
    nghttp2_session_callbacks_set_on_frame_send_callback(g->callbacks, on_frame_sent);
    nghttp2_session_callbacks_set_on_stream_close_callback(g->callbacks, on_stream_closed);
    rd_assert(nghttp2_option_new(&g->nghttp2_options) == 0);
    nghttp2_option_set_no_auto_window_update(g->nghttp2_options, 1);
    /* nghttp2's HTTP checks refuse the :authority of Go, which can be a socket's path or a list of
     * URLs. */
    nghttp2_option_set_no_http_messaging(g->nghttp2_options, 1);
    nghttp2_option_set_no_closed_streams(g->nghttp2_options, 1);
    nghttp2_option_set_stream_reset_rate_limit(g->nghttp2_options, GRPC_RESETS, GRPC_RESETS);
    if (set_glitch_rate_limit) {
        set_glitch_rate_limit(g->nghttp2_options, GRPC_GLITCHES, GRPC_GLITCHES);
    }
}

/* ---- nghttp2's memory ---- */

static void *h2_malloc(size_t size, void *heap)
{
    return heap_alloc(heap, size);
}

static void h2_free(void *block, void *heap)
{
    heap_free(heap, block);
}

static void *h2_calloc(size_t count, size_t size, void *heap)
{
    return memset(heap_alloc(heap, count * size), 0, count * size);
}

static void *h2_realloc(void *block, size_t size, void *heap)
{
    return heap_realloc(heap, block, size);
}

/* ---- Input and output ---- */

static void enqueue_session(struct grpc_session *s, struct sessions *queue)
{
    s->current_queue = queue;
    TAILQ_INSERT_TAIL(queue, s, queue_link);
}

/* Queues a session that has input for reading, unless too many of its frames are unsent. Little
 * input goes to the urgent lane, so that a quiet client's keepalive does not wait behind the floods
 * of others. */
static void enqueue_for_reading(struct grpc_session *s)
{
    bool is_ready =
        s->in.size > 0 && nghttp2_session_get_outbound_queue_size(s->nghttp2) < QUEUED_FRAMES_MAX;
    enum call_priority_lane lane = s->in.size <= URGENT_BYTES_MAX ? LANE_URGENT : LANE_NORMAL;

    if (is_ready && !s->current_queue) {
        enqueue_session(s, &s->grpc->input_queues[lane]);
    }
}

static void dequeue_session(struct grpc_session *s)
{
    if (s->current_queue) {
        TAILQ_REMOVE(s->current_queue, s, queue_link);
        s->current_queue = NULL;
    }
}

static void on_read(void *session, const uint8_t *data, size_t size)
{
    struct grpc_session *s = session;

    fifo_put(&s->grpc->heap, &s->in, data, size);
    enqueue_for_reading(s);
}

void session_read(struct grpc_session *s)
{
    size_t size = min_u64(s->in.size, SLICE);

    dequeue_session(s);
    s->is_broken = s->is_broken || nghttp2_session_mem_recv(s->nghttp2, s->in.data, size) < 0;
    fifo_drop(&s->grpc->heap, &s->in, size);
    enqueue_for_reading(s);
    session_schedule_write(s);
}

/* Gets the next bytes to send from nghttp2, and returns their size. Returns 0 if there are none,
 * and a negative value if the session has failed. */
static ssize_t next_frame(struct grpc_session *s, const uint8_t **frame)
{
    ssize_t size = nghttp2_session_mem_send(s->nghttp2, frame);

    return size == 0 && session_next_send_round(s) ? nghttp2_session_mem_send(s->nghttp2, frame)
                                                   : size;
}

static bool on_write(void *session, struct buf *out, size_t room)
{
    struct grpc_session *s = session;
    const uint8_t *frame;
    ssize_t size = s->is_broken ? -1 : 1;

    while (size > 0 && out->size < room && (size = next_frame(s, &frame)) > 0) {
        buf_put(out, frame, (size_t)size);
    }
    enqueue_for_reading(s);
    http2_set_read_paused(s->conn, s->in.size > 0);
    return size > 0 || (size == 0 && (nghttp2_session_want_read(s->nghttp2) ||
                                      nghttp2_session_want_write(s->nghttp2)));
}

/* ---- Opening and closing ---- */

static void *on_open(void *grpc, struct http_conn *conn)
{
    struct grpc *g = grpc;
    struct grpc_session *s = mem_alloc(sizeof *s);
    nghttp2_mem memory = {&g->heap, h2_malloc, h2_free, h2_calloc, h2_realloc};
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, GRPC_STREAMS_MIN},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, GRPC_WINDOW},
        {NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1}};

    *s = (struct grpc_session){.grpc = g,
                               .conn = conn,
                               .is_broken = g->is_node_removed,
                               .shutdown_at = UINT64_MAX,
                               .streams_max = GRPC_STREAMS_MIN};
    TAILQ_INIT(&s->streams);
    TAILQ_INIT(&s->next_round_rpcs);
    LIST_INSERT_HEAD(&g->sessions, s, link);
    rd_assert(nghttp2_session_server_new3(&s->nghttp2, g->callbacks, s, g->nghttp2_options,
                                          &memory) == 0);
    rd_assert(nghttp2_submit_settings(s->nghttp2, NGHTTP2_FLAG_NONE, settings,
                                      sizeof settings / sizeof *settings) == 0);
    rd_assert(
        nghttp2_session_set_local_window_size(s->nghttp2, NGHTTP2_FLAG_NONE, 0, GRPC_WINDOW) == 0);
    session_set_timeout_check(s, true);
    return s;
}

static bool is_idle(const void *session)
{
    const struct grpc_session *s = session;

    return s->rpc_count == 0;
}

void session_free_if_idle(struct grpc_session *s)
{
    session_set_timeout_check(s, !is_idle(s));
    if (is_idle(s)) {
        LIST_REMOVE(s, link);
        mem_free(s);
    }
}

void session_close_next_stream(struct grpc_session *s)
{
    if (!TAILQ_EMPTY(&s->streams)) {
        rpc_on_stream_closed(TAILQ_FIRST(&s->streams));
        return;
    }
    dequeue_session(s);
    nghttp2_session_del(s->nghttp2);
    s->nghttp2 = NULL;
    session_free_if_idle(s);
}

/* Handles the end of the session's connection. It closes at once as many streams as a connection
 * may have while memory is short, and leaves the others to later turns. So the memory limit also
 * bounds `closing_sessions`. */
static void on_closed(void *session)
{
    struct grpc_session *s = session;

    s->conn = NULL;
    fifo_drop(&s->grpc->heap, &s->in, s->in.size);
    dequeue_session(s);
    enqueue_session(s, &s->grpc->closing_sessions);
    for (int i = 0; i < CLOSED_AT_ONCE && !TAILQ_EMPTY(&s->streams); i++) {
        rpc_on_stream_closed(TAILQ_FIRST(&s->streams));
    }
    if (TAILQ_EMPTY(&s->streams)) {
        session_close_next_stream(s);
    }
}

const struct http2_handler grpc_handler = {on_open, on_read, on_write, is_idle, on_closed};
