/* Reads requests. The callback only reads; admin_take_requests() takes a limited number of requests
 * per turn, an equal share from each connection. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>

#include "base/err.h"
#include "base/minmax.h"
#include "ports/admin/internal.h"

/* ---- Pauses ---- */

/* Returns true if a limit forbids taking more requests from the connection. A client with little
 * input may have one call beyond ADMIN_OPEN_MAX, because without a quorum each sidecar has an open
 * call, and an operator still needs `status`. */
static bool must_pause_reading(const struct admin_conn *c)
{
    const bool has_its_share = c->calls_open > 0 || c->in.size > ADMIN_SMALL_INPUT;

    return c->blocking_call || c->calls_open >= ADMIN_CALLS_MAX ||
           (has_its_share && c->admin->calls_open >= ADMIN_OPEN_MAX) ||
           c->out.size - c->out_sent > ADMIN_OUTPUT_PAUSE;
}

/* Stops or resumes reading from the connection. A connection whose input has ended is never
 * paused. */
static void conn_set_paused(struct admin_conn *c, bool paused)
{
    if (c->is_read_paused == paused) {
        return;
    }
    c->is_read_paused = paused;
    if (paused) {
        LIST_INSERT_HEAD(&c->admin->not_reading_conns, c, not_reading_link);
        (void)event_del(c->read_event);
    } else {
        LIST_REMOVE(c, not_reading_link);
        (void)event_add(c->read_event, NULL);
    }
}

/* ---- Requests ---- */

static void conn_refuse_bad_frame(struct admin_conn *c, int code)
{
    char why[160];

    if (code != -RD_ETOO_LARGE) {
        admin_conn_log_and_dismiss(c, -RD_EINVALID,
                                   "this is not a frame of raftd's admin protocol, version 1");
        return;
    }
    (void)snprintf(why, sizeof why, "a request frame has at most %d bytes%s",
                   c->is_privileged ? FRAME_ADMIN_MAX : ADMIN_ASK_FRAME_MAX,
                   c->is_privileged ? "" : " from a user who may only ask for the leader");
    admin_conn_log_and_dismiss(c, c->is_privileged ? code : -RD_EPERMISSION, why);
}

static void conn_run_request(struct admin_conn *c, const struct frame *frame)
{
    struct admin_request request;

    request.id = 0;
    int code = admin_request_decode(frame, &request);
    if (code == -RD_ETOO_LARGE) {
        admin_conn_reply(c, request.id, code, request.text_argument, "");
    } else if (code) {
        admin_conn_log_and_dismiss(c, -RD_EINVALID, "the request cannot be decoded");
    } else {
        admin_command_run(c, &request);
        admin_request_done(&request);
    }
}

/* Frees the space of a large frame when it is no longer needed. */
static void conn_trim_input(struct admin_conn *c)
{
    if (c->in.size == 0 && c->in.capacity > ADMIN_READ_SIZE) {
        buf_done(&c->in);
    } else if (c->in.size <= ADMIN_READ_SIZE && c->in.capacity / 4 > ADMIN_READ_SIZE) {
        struct buf small = BUF_INIT;
        buf_put(&small, c->in.data, c->in.size);
        buf_done(&c->in);
        c->in = small;
    }
}

/* Takes at most `most` complete frames, as far as the limits allow. Returns their number. */
static uint32_t conn_run_buffered_frames(struct admin_conn *c, uint32_t most)
{
    size_t max = c->is_privileged ? FRAME_ADMIN_MAX : ADMIN_ASK_FRAME_MAX;
    uint32_t taken = 0;
    size_t at = 0;

    while (!c->awaits_free && !c->is_closing && !must_pause_reading(c) && taken < most &&
           at < c->in.size) {
        struct frame frame;
        int found = frame_parse(c->in.data + at, c->in.size - at, max, &frame, NULL);
        if (found < 0) {
            conn_refuse_bad_frame(c, found);
        }
        if (found <= 0) {
            break;
        }
        conn_run_request(c, &frame);
        at += frame.total_size;
        taken++;
    }
    buf_drop_front(&c->in, at);
    conn_trim_input(c);
    return taken;
}

/* ---- Turns ---- */

/* Adds the connection to the queue of admin_take_requests(). A new overflow connection goes first,
 * because otherwise many sidecars that wait to be refused would occupy all overflow connections. */
static void conn_enqueue(struct admin_conn *c)
{
    struct admin *a = c->admin;

    c->has_queued_input = true;
    if (c->is_overflow && !c->has_received_data) {
        TAILQ_INSERT_HEAD(&a->input_queue, c, input_queue_link);
    } else {
        TAILQ_INSERT_TAIL(&a->input_queue, c, input_queue_link);
    }
    c->has_received_data = true;
    a->conns_queued++;
}

void requests_dequeue_conn(struct admin_conn *c)
{
    struct admin *a = c->admin;

    if (c->has_queued_input) {
        c->has_queued_input = false;
        TAILQ_REMOVE(&a->input_queue, c, input_queue_link);
        a->conns_queued--;
    }
}

/* Runs up to `most` requests of one connection, and then requeues, pauses or resumes the
 * connection. Returns the number of requests. */
static uint32_t conn_run_and_requeue(struct admin_conn *c, uint32_t most)
{
    requests_dequeue_conn(c);
    uint32_t taken = conn_run_buffered_frames(c, most);
    if (c->awaits_free || c->is_closing) {
        return taken;
    }
    if (taken == most && c->in.size) {
        conn_enqueue(c); /* there may be more */
    } else {
        conn_set_paused(c, must_pause_reading(c));
    }
    return taken;
}

void admin_take_requests(struct admin *a)
{
    uint32_t left = ADMIN_REQUESTS_MAX;
    struct admin_conn *c = TAILQ_FIRST(&a->input_queue);

    if (!c) {
        return;
    }
    uint32_t share = max_u32(left / a->conns_queued, 1);
    for (; c && left > 0; c = TAILQ_FIRST(&a->input_queue)) {
        left -= conn_run_and_requeue(c, min_u32(share, left));
    }
    TAILQ_FOREACH (c, &a->input_queue, input_queue_link) {
        conn_set_paused(c, true);
    }
}

bool admin_has_work(const struct admin *a)
{
    return !TAILQ_EMPTY(&a->input_queue);
}

/* Resumes a paused connection if no limit is reached. Input that was buffered before the pause is
 * handled before more is read. */
void requests_resume_reading(struct admin_conn *c)
{
    if (!c->is_read_paused || c->has_queued_input || must_pause_reading(c)) {
        return;
    }
    if (c->in.size) {
        conn_enqueue(c);
    } else {
        conn_set_paused(c, false);
    }
}

/* ---- Reading ---- */

/* Handles the end of a client's input. If the client closed only its sending side, it gets its
 * answers, and admin_flush() closes the connection after the last one. */
static void conn_input_ended(struct admin_conn *c)
{
    struct pollfd p = {.fd = c->fd};

    if (poll(&p, 1, 0) < 0 || p.revents & (POLLHUP | POLLERR)) {
        admin_conn_close_later(c);
        return;
    }
    c->input_ended = true;
    LIST_INSERT_HEAD(&c->admin->not_reading_conns, c, not_reading_link);
    (void)event_del(c->read_event);
    buf_done(&c->in); /* at most an incomplete frame */
}

/* Reads from the socket, but only when all earlier data was taken. So the buffer never has more
 * than one incomplete frame and the result of one recv(). */
void requests_read_cb(evutil_socket_t fd, short what, void *arg)
{
    struct admin_conn *c = arg;
    struct admin *a = c->admin;

    (void)what;
    if (c->awaits_free || c->is_closing || c->has_queued_input) {
        return;
    }
    ssize_t n =
        recv(fd, a->read_buffer, c->is_privileged ? ADMIN_READ_SIZE : ADMIN_ASK_BUFFER_SIZE, 0);
    if (n > 0) {
        buf_put(&c->in, a->read_buffer, (size_t)n);
        conn_enqueue(c);
    } else if (n == 0) {
        conn_input_ended(c);
    } else if (errno != EAGAIN && errno != EINTR) {
        admin_conn_close_later(c);
    }
}
