#include "raftctl/bench/load.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/socket.h>

#include "base/fd.h"
#include "base/mem.h"
#include "base/mono.h"
#include "base/prng.h"
#include "client/call.h"
#include "client/client.h"
#include "client/ctl.h"
#include "client/error.h"
#include "core/wire/admin.h"

enum { READ_SIZE = 256 * 1024, SECOND_US = 1000000 };

struct load_client {
    uint64_t request_or_pause_began_us; /* the start of its request or pause */
    uint32_t key_index;                 /* of its request */
    bool awaits_reply;                  /* a request is not answered yet */
    STAILQ_ENTRY(load_client) paused_link;
};

struct load_conn {
    struct buf receive_buffer, send_buffer;
};

struct load_generator {
    struct load_config config;
    struct load_conn *conns;
    struct pollfd *fds; /* of each connection; with POLLOUT while its socket is full */
    struct load_client *clients;
    /* All pauses have the same length, so the first in is the first out. */
    STAILQ_HEAD(, load_client) paused_clients;
    struct prng prng;
    struct blob *keys[LOAD_KEYS_MAX];
    struct blob *value;
    bool key_may_exist[LOAD_KEYS_MAX];
    struct admin_request request_template; /* fields that are the same in all requests */

    /* The current phase. */
    const struct load_phase *phase;
    struct load_stats *stats;
    uint32_t next_key_index;     /* for phases that use each key once */
    uint32_t requests_in_flight; /* requests that are not answered yet */
    uint64_t phase_began_us, phase_end_us, last_reply_us, next_tick_us;
    uint64_t ops_at_last_tick; /* at the last tick */
};

/* ---- Set-up ---- */

int load_open(const struct load_config *config, struct load_generator **out, struct ctl_error *e)
{
    const struct ctl *ctl = config->ctl;
    struct load_generator *l = *out = mem_zalloc(sizeof *l);
    int code = 0;

    l->config = *config;
    l->conns = mem_zalloc(config->connections * sizeof *l->conns);
    l->fds = mem_zalloc(config->connections * sizeof *l->fds);
    l->clients = mem_zalloc(config->clients_max * sizeof *l->clients);
    l->request_template.timeout_ms = (uint32_t)ctl->timeout_ms;
    prng_seed(&l->prng, config->seed);
    l->value = blob_new(config->value_size);
    for (size_t i = 0; i < config->value_size; i++) {
        l->value->data[i] = (uint8_t)('a' + prng_range(&l->prng, 0, 26));
    }
    for (uint32_t i = 0; i < config->key_count; i++) {
        char key[128];
        int size = snprintf(key, sizeof key, "%s%04" PRIu32, config->key_prefix, i);
        l->keys[i] = blob_copy(key, (size_t)size);
    }
    for (struct pollfd *p = l->fds; p < l->fds + config->connections; p++) {
        *p = (struct pollfd){.fd = -1, .events = POLLIN};
        code = code ? code
                    : client_connect_socket(ctl->socket_path, ctl_deadline_in(ctl->timeout_ms),
                                            &p->fd, e);
    }
    return code;
}

void load_close(struct load_generator *l)
{
    for (uint32_t i = 0; i < l->config.connections; i++) {
        fd_close(l->fds[i].fd);
        buf_done(&l->conns[i].receive_buffer);
        buf_done(&l->conns[i].send_buffer);
    }
    for (uint32_t i = 0; i < l->config.key_count; i++) {
        blob_unref(l->keys[i]);
    }
    blob_unref(l->value);
    mem_free(l->conns);
    mem_free(l->clients);
    mem_free(l->fds);
    mem_free(l);
}

/* ---- Requests ---- */

static bool is_phase_over(const struct load_generator *l, uint64_t now_us)
{
    if (l->phase->stop_flag && *l->phase->stop_flag) {
        return true;
    }
    return l->phase->duration_ms ? now_us >= l->phase_end_us
                                 : l->stats->errors || l->next_key_index == l->config.key_count;
}

/* Chooses the index of the key for the next request. Returns false if this phase has no key
 * left. */
static bool choose_next_key(struct load_generator *l, uint32_t *key)
{
    if (l->phase->duration_ms) {
        *key = (uint32_t)prng_range(&l->prng, 0, l->config.key_count);
        return true;
    }
    while (l->next_key_index < l->config.key_count) {
        uint32_t k = l->next_key_index++;
        if (l->phase->op != LOAD_DEL || l->key_may_exist[k]) {
            *key = k;
            return true;
        }
    }
    return false;
}

static void issue_request(struct load_generator *l, uint32_t client, uint64_t now_us)
{
    static const char *const commands[] = {"put", "get", "del"};
    struct admin_request *req = &l->request_template;
    struct load_conn *conn = &l->conns[client % l->config.connections];
    uint32_t key;

    if (is_phase_over(l, now_us) || !choose_next_key(l, &key)) {
        return;
    }
    memcpy(req->command, commands[l->phase->op], sizeof "put");
    req->id = client + 1U;
    req->key = l->keys[key];
    req->value = l->phase->op == LOAD_PUT ? l->value : NULL;
    (void)admin_request_encode(req, &conn->send_buffer); /* key and value are within the limits */
    l->clients[client] = (struct load_client){
        .request_or_pause_began_us = now_us, .key_index = key, .awaits_reply = true};
    l->requests_in_flight++;
}

/* Returns the time at which the first paused client may continue, or UINT64_MAX if no client is
 * paused. */
static uint64_t next_client_resume_us(const struct load_generator *l)
{
    const struct load_client *first = STAILQ_FIRST(&l->paused_clients);

    return first ? first->request_or_pause_began_us + (uint64_t)LOAD_PAUSE_MS * 1000 : UINT64_MAX;
}

static void resume_clients(struct load_generator *l, uint64_t now_us)
{
    while (!STAILQ_EMPTY(&l->paused_clients) &&
           (is_phase_over(l, now_us) || next_client_resume_us(l) <= now_us)) {
        const struct load_client *first = STAILQ_FIRST(&l->paused_clients);

        STAILQ_REMOVE_HEAD(&l->paused_clients, paused_link);
        issue_request(l, (uint32_t)(first - l->clients), now_us);
    }
}

static void count_error(struct load_stats *s, const struct command *command,
                        const struct admin_reply *reply)
{
    uint32_t i = 0;

    s->errors++;
    while (i < s->error_code_count && s->errors_by_code[i].code != reply->code) {
        i++;
    }
    if (i < LOAD_CODES_MAX) {
        s->errors_by_code[i].code = reply->code;
        s->errors_by_code[i].count++;
        s->error_code_count = i < s->error_code_count ? s->error_code_count : i + 1;
    }
    if (s->first_error.code == 0) {
        (void)command_fail_refused(command, reply, &s->first_error);
    }
}

/* Returns true if a put with this result may have written its key, which then has to be deleted
 * afterwards. */
static bool put_may_be_applied(int code)
{
    return code == 0 || code == -RD_EUNKNOWN_OUTCOME || code == -RD_ETIMEOUT;
}

static void handle_reply(struct load_generator *l, const struct admin_reply *reply, uint64_t now_us)
{
    uint32_t client = (uint32_t)(reply->id - 1);

    if (reply->id - 1 >= l->config.clients_max || !l->clients[client].awaits_reply) {
        return;
    }
    l->clients[client].awaits_reply = false;
    l->requests_in_flight--;
    l->last_reply_us = now_us;
    if (l->phase->op == LOAD_PUT && put_may_be_applied(reply->code)) {
        l->key_may_exist[l->clients[client].key_index] = true;
    }
    if (reply->code) {
        count_error(l->stats, l->config.command, reply);
        l->clients[client].request_or_pause_began_us = now_us;
        STAILQ_INSERT_TAIL(&l->paused_clients, &l->clients[client], paused_link);
        return;
    }
    l->stats->successful_ops++;
    histogram_add(&l->stats->latency_us, now_us - l->clients[client].request_or_pause_began_us);
    issue_request(l, client, now_us);
}

/* ---- Sockets ---- */

static int fail_connection_lost(struct load_generator *l, struct ctl_error *e, const char *what)
{
    return ctl_fail(e, -RD_EDAEMON,
                    "lost raftd at %s after %" PRIu64 " operations: %s; see its log (journalctl -u "
                    "raftd)",
                    l->config.ctl->socket_path, l->stats->successful_ops, what);
}

static int handle_buffered_replies(struct load_generator *l, struct buf *in, uint64_t now_us,
                                   struct ctl_error *e)
{
    struct frame frame;
    struct admin_reply reply;
    int code = 0;

    for (size_t done = 0; code == 0; done += frame.total_size) {
        int found =
            frame_parse(in->data + done, in->size - done, FRAME_ADMIN_REPLY_MAX, &frame, NULL);
        if (found == 0) {
            buf_drop_front(in, done);
            break;
        }
        if (found < 0 || admin_reply_decode(&frame, &reply)) {
            return fail_connection_lost(l, e, "it does not speak this raftctl's protocol");
        }
        if (client_is_connection_refusal(&reply)) {
            code = command_fail_refused(l->config.command, &reply, e);
        } else {
            handle_reply(l, &reply, now_us);
        }
        admin_reply_done(&reply);
    }
    return code;
}

static int conn_read(struct load_generator *l, uint32_t i, struct ctl_error *e)
{
    struct load_conn *c = &l->conns[i];

    buf_reserve(&c->receive_buffer, READ_SIZE);
    ssize_t n = recv(l->fds[i].fd, c->receive_buffer.data + c->receive_buffer.size, READ_SIZE, 0);
    if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
        return 0;
    }
    if (n <= 0) {
        return fail_connection_lost(l, e, n == 0 ? "it closed a connection" : err_text(-errno));
    }
    c->receive_buffer.size += (size_t)n;
    return handle_buffered_replies(l, &c->receive_buffer, mono_now_us(), e);
}

static int conn_flush(struct load_generator *l, uint32_t i, struct ctl_error *e)
{
    struct load_conn *c = &l->conns[i];

    while (c->send_buffer.size) {
        ssize_t n = send(l->fds[i].fd, c->send_buffer.data, c->send_buffer.size, MSG_NOSIGNAL);
        if (n >= 0) {
            buf_drop_front(&c->send_buffer, (size_t)n);
        } else if (errno == EAGAIN) {
            break;
        } else if (errno != EINTR) {
            int error = errno;
            int code = conn_read(l, i, e); /* raftd may have sent the reason */
            return code ? code : fail_connection_lost(l, e, err_text(-error));
        }
    }
    l->fds[i].events = c->send_buffer.size ? POLLIN | POLLOUT : POLLIN;
    return 0;
}

/* ---- The loop ---- */

static int poll_timeout_ms(const struct load_generator *l, uint64_t now_us)
{
    uint64_t until = mono_earlier(l->next_tick_us, next_client_resume_us(l));

    if (l->phase->duration_ms && now_us < l->phase_end_us) {
        until = mono_earlier(until, l->phase_end_us);
    }
    return until > now_us ? (int)((until - now_us + 999) / 1000) : 0;
}

static void print_progress_tick(struct load_generator *l, uint64_t now_us)
{
    const struct load_stats *s = l->stats;

    if (l->phase->shows_progress) {
        (void)fprintf(
            stderr, "%4" PRIu64 "s  %8" PRIu64 " op/s  p99 %" PRIu64 " us  errors %" PRIu64 "\n",
            (now_us - l->phase_began_us) / SECOND_US, s->successful_ops - l->ops_at_last_tick,
            histogram_percentile(&s->latency_us, 990), s->errors);
    }
    l->next_tick_us += SECOND_US;
    l->ops_at_last_tick = s->successful_ops;
}

static int poll_connections(struct load_generator *l, struct ctl_error *e)
{
    const uint32_t count = l->config.connections;
    int code = 0;

    for (uint32_t i = 0; code == 0 && i < count; i++) {
        code = l->fds[i].events & POLLOUT ? 0 : conn_flush(l, i, e);
    }
    const bool has_news = code == 0 && poll(l->fds, count, poll_timeout_ms(l, mono_now_us())) > 0;
    for (uint32_t i = 0; has_news && code == 0 && i < count; i++) {
        code = l->fds[i].revents & ~POLLOUT ? conn_read(l, i, e) : 0;
        code = code || !l->fds[i].revents ? code : conn_flush(l, i, e);
    }
    return code;
}

int load_run_phase(struct load_generator *l, const struct load_phase *phase,
                   struct load_stats *stats, struct ctl_error *e)
{
    /* raftd answers each request before its timeout. If that has long passed, no answer will
     * come. */
    const uint64_t quiet_us = (l->config.ctl->timeout_ms + CTL_GRACE_MS) * 1000;
    uint64_t now_us = mono_now_us();
    int code = 0;

    *stats = (struct load_stats){0};
    l->phase = phase;
    l->stats = stats;
    l->next_key_index = 0;
    STAILQ_INIT(&l->paused_clients);
    l->phase_began_us = l->last_reply_us = now_us;
    l->phase_end_us = now_us + phase->duration_ms * 1000;
    l->next_tick_us = now_us + SECOND_US;
    l->ops_at_last_tick = 0;
    for (uint32_t i = 0; i < phase->client_count; i++) {
        issue_request(l, i, now_us);
    }
    while ((l->requests_in_flight || !STAILQ_EMPTY(&l->paused_clients)) &&
           (code = poll_connections(l, e)) == 0) {
        now_us = mono_now_us();
        resume_clients(l, now_us);
        if (now_us >= l->next_tick_us) {
            print_progress_tick(l, now_us);
        }
        if (l->requests_in_flight && now_us > l->last_reply_us + quiet_us) {
            return ctl_fail(e, -RD_ETIMEOUT, "raftd at %s left %" PRIu32 " requests unanswered",
                            l->config.ctl->socket_path, l->requests_in_flight);
        }
    }
    stats->elapsed_us = l->last_reply_us - l->phase_began_us;
    return code;
}
