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
    uint64_t since_us; /* the start of its request or pause */
    uint32_t key;      /* of its request */
    bool open;         /* a request is not answered yet */
    STAILQ_ENTRY(load_client) link;
};

struct load_conn {
    struct buf in, out;
};

struct load_generator {
    struct load_config config;
    struct load_conn *conns;
    struct pollfd *fds; /* of each connection; with POLLOUT while its socket is full */
    struct load_client *clients;
    /* All pauses have the same length, so the first in is the first out. */
    STAILQ_HEAD(, load_client) paused;
    struct prng prng;
    struct blob *keys[LOAD_KEYS_MAX];
    struct blob *value;
    bool touched[LOAD_KEYS_MAX];
    struct admin_request request; /* fields that are the same in all requests */

    /* The current phase. */
    const struct load_phase *phase;
    struct load_stats *stats;
    uint32_t next_key; /* for phases that use each key once */
    uint32_t open;     /* requests that are not answered yet */
    uint64_t started_us, end_us, last_reply_us, tick_us;
    uint64_t tick_ops; /* at the last tick */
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
    l->request.timeout_ms = (uint32_t)ctl->timeout_ms;
    prng_seed(&l->prng, config->seed);
    l->value = blob_new(config->value_size);
    for (size_t i = 0; i < config->value_size; i++) {
        l->value->data[i] = (uint8_t)('a' + prng_range(&l->prng, 0, 26));
    }
    for (uint32_t i = 0; i < config->keys; i++) {
        char key[128];
        int size = snprintf(key, sizeof key, "%s%04" PRIu32, config->prefix, i);
        l->keys[i] = blob_copy(key, (size_t)size);
    }
    for (struct pollfd *p = l->fds; p < l->fds + config->connections; p++) {
        *p = (struct pollfd){.fd = -1, .events = POLLIN};
        code = code ? code : client_connect(ctl->socket, ctl_deadline(ctl->timeout_ms), &p->fd, e);
    }
    return code;
}

void load_close(struct load_generator *l)
{
    for (uint32_t i = 0; i < l->config.connections; i++) {
        fd_close(l->fds[i].fd);
        buf_done(&l->conns[i].in);
        buf_done(&l->conns[i].out);
    }
    for (uint32_t i = 0; i < l->config.keys; i++) {
        blob_unref(l->keys[i]);
    }
    blob_unref(l->value);
    mem_free(l->conns);
    mem_free(l->clients);
    mem_free(l->fds);
    mem_free(l);
}

/* ---- Requests ---- */

static bool phase_over(const struct load_generator *l, uint64_t now_us)
{
    if (l->phase->stop && *l->phase->stop) {
        return true;
    }
    return l->phase->duration_ms ? now_us >= l->end_us
                                 : l->stats->errors || l->next_key == l->config.keys;
}

/* Chooses the index of the key for the next request. Returns false if this phase has no key
 * left. */
static bool next_key(struct load_generator *l, uint32_t *key)
{
    if (l->phase->duration_ms) {
        *key = (uint32_t)prng_range(&l->prng, 0, l->config.keys);
        return true;
    }
    while (l->next_key < l->config.keys) {
        uint32_t k = l->next_key++;
        if (l->phase->op != LOAD_DEL || l->touched[k]) {
            *key = k;
            return true;
        }
    }
    return false;
}

static void issue_request(struct load_generator *l, uint32_t client, uint64_t now_us)
{
    static const char *const commands[] = {"put", "get", "del"};
    struct admin_request *req = &l->request;
    struct load_conn *conn = &l->conns[client % l->config.connections];
    uint32_t key;

    if (phase_over(l, now_us) || !next_key(l, &key)) {
        return;
    }
    memcpy(req->command, commands[l->phase->op], sizeof "put");
    req->id = client + 1U;
    req->key = l->keys[key];
    req->value = l->phase->op == LOAD_PUT ? l->value : NULL;
    (void)admin_request_encode(req, &conn->out); /* key and value are within the limits */
    l->clients[client] = (struct load_client){.since_us = now_us, .key = key, .open = true};
    l->open++;
}

/* Returns the time at which the first paused client may continue, or UINT64_MAX if no client is
 * paused. */
static uint64_t pause_end_us(const struct load_generator *l)
{
    const struct load_client *first = STAILQ_FIRST(&l->paused);

    return first ? first->since_us + (uint64_t)LOAD_PAUSE_MS * 1000 : UINT64_MAX;
}

static void resume_clients(struct load_generator *l, uint64_t now_us)
{
    while (!STAILQ_EMPTY(&l->paused) && (phase_over(l, now_us) || pause_end_us(l) <= now_us)) {
        const struct load_client *first = STAILQ_FIRST(&l->paused);

        STAILQ_REMOVE_HEAD(&l->paused, link);
        issue_request(l, (uint32_t)(first - l->clients), now_us);
    }
}

static void count_error(struct load_stats *s, const struct command *command,
                        const struct admin_reply *reply)
{
    uint32_t i = 0;

    s->errors++;
    while (i < s->codes_count && s->codes[i].code != reply->code) {
        i++;
    }
    if (i < LOAD_CODES_MAX) {
        s->codes[i].code = reply->code;
        s->codes[i].count++;
        s->codes_count = i < s->codes_count ? s->codes_count : i + 1;
    }
    if (s->first_error.code == 0) {
        (void)command_fail_refused(command, reply, &s->first_error);
    }
}

/* Returns true if a put with this result may have written its key, which then has to be deleted
 * afterwards. */
static bool may_be_done(int code)
{
    return code == 0 || code == -RD_EUNKNOWN_OUTCOME || code == -RD_ETIMEOUT;
}

static void take_reply(struct load_generator *l, const struct admin_reply *reply, uint64_t now_us)
{
    uint32_t client = (uint32_t)(reply->id - 1);

    if (reply->id - 1 >= l->config.clients_max || !l->clients[client].open) {
        return;
    }
    l->clients[client].open = false;
    l->open--;
    l->last_reply_us = now_us;
    if (l->phase->op == LOAD_PUT && may_be_done(reply->code)) {
        l->touched[l->clients[client].key] = true;
    }
    if (reply->code) {
        count_error(l->stats, l->config.command, reply);
        l->clients[client].since_us = now_us;
        STAILQ_INSERT_TAIL(&l->paused, &l->clients[client], link);
        return;
    }
    l->stats->ops++;
    histogram_add(&l->stats->latency_us, now_us - l->clients[client].since_us);
    issue_request(l, client, now_us);
}

/* ---- Sockets ---- */

static int conn_lost(struct load_generator *l, struct ctl_error *e, const char *what)
{
    return ctl_fail(e, -RD_EDAEMON,
                    "lost raftd at %s after %" PRIu64 " operations: %s; see its log (journalctl -u "
                    "raftd)",
                    l->config.ctl->socket, l->stats->ops, what);
}

static int take_replies(struct load_generator *l, struct buf *in, uint64_t now_us,
                        struct ctl_error *e)
{
    struct frame frame;
    struct admin_reply reply;
    int code = 0;

    for (size_t done = 0; code == 0; done += frame.total) {
        int found =
            frame_parse(in->data + done, in->size - done, FRAME_ADMIN_REPLY_MAX, &frame, NULL);
        if (found == 0) {
            buf_drop(in, done);
            break;
        }
        if (found < 0 || admin_reply_decode(&frame, &reply)) {
            return conn_lost(l, e, "it does not speak this raftctl's protocol");
        }
        if (client_is_refusal(&reply)) {
            code = command_fail_refused(l->config.command, &reply, e);
        } else {
            take_reply(l, &reply, now_us);
        }
        admin_reply_done(&reply);
    }
    return code;
}

static int conn_read(struct load_generator *l, uint32_t i, struct ctl_error *e)
{
    struct load_conn *c = &l->conns[i];

    buf_reserve(&c->in, READ_SIZE);
    ssize_t n = recv(l->fds[i].fd, c->in.data + c->in.size, READ_SIZE, 0);
    if (n < 0 && (errno == EAGAIN || errno == EINTR)) {
        return 0;
    }
    if (n <= 0) {
        return conn_lost(l, e, n == 0 ? "it closed a connection" : err_text(-errno));
    }
    c->in.size += (size_t)n;
    return take_replies(l, &c->in, mono_now_us(), e);
}

static int conn_flush(struct load_generator *l, uint32_t i, struct ctl_error *e)
{
    struct load_conn *c = &l->conns[i];

    while (c->out.size) {
        ssize_t n = send(l->fds[i].fd, c->out.data, c->out.size, MSG_NOSIGNAL);
        if (n >= 0) {
            buf_drop(&c->out, (size_t)n);
        } else if (errno == EAGAIN) {
            break;
        } else if (errno != EINTR) {
            int error = errno;
            int code = conn_read(l, i, e); /* raftd may have sent the reason */
            return code ? code : conn_lost(l, e, err_text(-error));
        }
    }
    l->fds[i].events = c->out.size ? POLLIN | POLLOUT : POLLIN;
    return 0;
}

/* ---- The loop ---- */

static int wait_ms(const struct load_generator *l, uint64_t now_us)
{
    uint64_t until = mono_earlier(l->tick_us, pause_end_us(l));

    if (l->phase->duration_ms && now_us < l->end_us) {
        until = mono_earlier(until, l->end_us);
    }
    return until > now_us ? (int)((until - now_us + 999) / 1000) : 0;
}

static void tick(struct load_generator *l, uint64_t now_us)
{
    const struct load_stats *s = l->stats;

    if (l->phase->shows_progress) {
        (void)fprintf(stderr,
                      "%4" PRIu64 "s  %8" PRIu64 " op/s  p99 %" PRIu64 " us  errors %" PRIu64 "\n",
                      (now_us - l->started_us) / SECOND_US, s->ops - l->tick_ops,
                      histogram_percentile(&s->latency_us, 990), s->errors);
    }
    l->tick_us += SECOND_US;
    l->tick_ops = s->ops;
}

static int poll_connections(struct load_generator *l, struct ctl_error *e)
{
    const uint32_t count = l->config.connections;
    int code = 0;

    for (uint32_t i = 0; code == 0 && i < count; i++) {
        code = l->fds[i].events & POLLOUT ? 0 : conn_flush(l, i, e);
    }
    const bool has_news = code == 0 && poll(l->fds, count, wait_ms(l, mono_now_us())) > 0;
    for (uint32_t i = 0; has_news && code == 0 && i < count; i++) {
        code = l->fds[i].revents & ~POLLOUT ? conn_read(l, i, e) : 0;
        code = code || !l->fds[i].revents ? code : conn_flush(l, i, e);
    }
    return code;
}

int load_run(struct load_generator *l, const struct load_phase *phase, struct load_stats *stats,
             struct ctl_error *e)
{
    /* raftd answers each request before its timeout. If that has long passed, no answer will
     * come. */
    const uint64_t quiet_us = (l->config.ctl->timeout_ms + CTL_GRACE_MS) * 1000;
    uint64_t now_us = mono_now_us();
    int code = 0;

    *stats = (struct load_stats){0};
    l->phase = phase;
    l->stats = stats;
    l->next_key = 0;
    STAILQ_INIT(&l->paused);
    l->started_us = l->last_reply_us = now_us;
    l->end_us = now_us + phase->duration_ms * 1000;
    l->tick_us = now_us + SECOND_US;
    l->tick_ops = 0;
    for (uint32_t i = 0; i < phase->clients; i++) {
        issue_request(l, i, now_us);
    }
    while ((l->open || !STAILQ_EMPTY(&l->paused)) && (code = poll_connections(l, e)) == 0) {
        now_us = mono_now_us();
        resume_clients(l, now_us);
        if (now_us >= l->tick_us) {
            tick(l, now_us);
        }
        if (l->open && now_us > l->last_reply_us + quiet_us) {
            return ctl_fail(e, -RD_ETIMEOUT, "raftd at %s left %" PRIu32 " requests unanswered",
                            l->config.ctl->socket, l->open);
        }
    }
    stats->elapsed_us = l->last_reply_us - l->started_us;
    return code;
}
