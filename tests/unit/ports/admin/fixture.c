#include <errno.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/log.h"
#include "fixture.h"

enum { PATIENCE_MS = 30000 };

/* ---- The server ---- */

/* Every command does this. */
static void run(void *server, struct admin_call *call, struct admin_request *r)
{
    struct fixture *f = server;

    assert_true(f->asked_count < ASKED_MAX);
    struct asked *a = &f->asked[f->asked_count];
    *a = (struct asked){.call = call, .value = blob_take(&r->value), .timeout_ms = r->timeout_ms};
    memcpy(a->command, r->command, sizeof a->command);
    admin_call_set_token(call, ++f->asked_count);
    assert_int_equal(admin_call_token(call), f->asked_count);
    if (f->answer_at_once && strcmp(r->command, "watch") != 0) {
        a->call = NULL;
        admin_answer(call, 0, 0, NULL, "{}", 2);
    }
}

static const char *check_put(const struct admin_request *r)
{
    return r->value ? NULL : "put needs a value";
}

static const struct admin_command asks[] = {
    {"status", ADMIN_ASK, ADMIN_ONCE, NULL, run, NULL},
    {"leader", ADMIN_ASK, ADMIN_ONCE, NULL, run, NULL},
    {"hold", ADMIN_ASK, ADMIN_HOLDER, NULL, run, NULL},
    {"release", ADMIN_ASK, ADMIN_HOLDER, NULL, run, NULL},
    {"watch", ADMIN_ASK, ADMIN_WATCH, NULL, run, NULL},
    {0},
};
static const struct admin_command changes[] = {
    {"put", ADMIN_CHANGE, ADMIN_ONCE, check_put, run, NULL},
    {"reload", ADMIN_CHANGE, ADMIN_ONCE, NULL, run, NULL},
    {.name = "forgotten", .kind = ADMIN_ONCE, .run = run}, /* without a permission */
    {0},
};
static const struct admin_command *const tables[] = {asks, changes, NULL};

static bool holds(void *server, uint64_t client)
{
    return ((struct fixture *)server)->holder == client;
}

static void cancel(void *server, struct admin_call *call)
{
    struct fixture *f = server;
    uint64_t token = admin_call_token(call);

    assert_in_range(token, 1, f->asked_count);
    assert_ptr_equal(f->asked[token - 1].call, call);
    f->asked[token - 1].call = NULL;
    f->cancelled++;
}

/* ---- Life ---- */

int fixture_setup(void **state)
{
    struct fixture *f = mem_zalloc(sizeof *f);

    log_init(LOG_ERROR, LOG_FORMAT_TEXT);
    f->base = event_base_new();
    assert_non_null(f->base);
    (void)snprintf(f->directory, sizeof f->directory, "/tmp/raftd-admin-XXXXXX");
    assert_non_null(mkdtemp(f->directory));
    (void)snprintf(f->path, sizeof f->path, "%s/raftd.sock", f->directory);
    f->ops = (struct admin_ops){
        .server = f, .command_tables = tables, .client_has_claim = holds, .cancel_call = cancel};
    const struct admin_config config = {.socket_path = f->path,
                                        .socket_mode = 0600,
                                        .sidecars_max = SIDECARS_MAX,
                                        .open_files_limit = 65536};
    assert_int_equal(admin_open(f->base, &config, &f->ops, &f->admin), 0);
    *state = f;
    return 0;
}

int fixture_teardown(void **state)
{
    struct fixture *f = *state;

    admin_close(f->admin);
    for (uint32_t i = 0; i < f->asked_count; i++) {
        assert_null(f->asked[i].call); /* answered or cancelled, nothing in between */
        blob_unref(f->asked[i].value);
    }
    event_base_free(f->base);
    assert_int_equal(rmdir(f->directory), 0);
    mem_free(f);
    return 0;
}

uint32_t fixture_stalled(const struct fixture *f)
{
    const struct admin_conn *c;
    uint32_t count = 0;

    LIST_FOREACH (c, &f->admin->not_reading_conns, not_reading_link) {
        count++;
    }
    return count;
}

void fixture_turn(struct fixture *f)
{
    assert_true(event_base_loop(f->base, EVLOOP_ONCE | EVLOOP_NONBLOCK) >= 0);
    admin_take_requests(f->admin);
    admin_flush(f->admin);
    admin_free_closed_conns(f->admin);
}

void fixture_wait_number(struct fixture *f, const uint32_t *number, uint32_t wanted)
{
    mono_ms end = mono_now_ms() + PATIENCE_MS;

    while (*number != wanted && mono_now_ms() < end) {
        fixture_turn(f);
    }
    assert_int_equal(*number, wanted);
}

void fixture_wait_asked(struct fixture *f, uint32_t count)
{
    fixture_wait_number(f, &f->asked_count, count);
}

void fixture_answer(struct fixture *f, uint32_t position, int code, const char *message,
                    const void *json, size_t json_size)
{
    struct admin_call *call = f->asked[position].call;

    assert_non_null(call);
    f->asked[position].call = NULL;
    admin_answer(call, code, 0, message, json, json_size);
}

/* ---- Clients ---- */

struct client client_open(struct fixture *f)
{
    struct client c = {.fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)};
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    assert_true(c.fd >= 0);
    (void)snprintf(address.sun_path, sizeof address.sun_path, "%s", f->path);
    while (connect(c.fd, (const struct sockaddr *)(const void *)&address, sizeof address)) {
        assert_int_equal(errno, EAGAIN); /* the backlog is full until a turn accepts */
        fixture_turn(f);
    }
    return c;
}

/* The kernel notes the effective user of the client (unix(7), SO_PEERCRED). */
struct client client_open_stranger(struct fixture *f, uid_t uid)
{
    bool is_root = geteuid() == 0;

    f->admin->privilege_policy = (struct credentials_policy){.daemon_uid = geteuid() + 1};
    if (is_root) {
        assert_int_equal(chmod(f->directory, 0755), 0);
        assert_int_equal(chmod(f->path, 0666), 0);
        assert_int_equal(seteuid(uid), 0);
    }
    struct client c = client_open(f);
    if (is_root) {
        assert_int_equal(seteuid(0), 0);
    }
    return c;
}

void client_close(struct client *c)
{
    (void)close(c->fd);
    buf_done(&c->in);
    buf_done(&c->out);
}

void client_put(struct client *c, const struct admin_request *request)
{
    assert_int_equal(admin_request_encode(request, &c->out), 0);
}

void client_send(struct fixture *f, struct client *c)
{
    mono_ms end = mono_now_ms() + PATIENCE_MS;

    while (c->out.size) {
        ssize_t n = send(c->fd, c->out.data, c->out.size, MSG_NOSIGNAL);
        if (n > 0) {
            buf_drop_front(&c->out, (size_t)n);
        } else if (errno != EAGAIN) {
            c->out.size = 0; /* the daemon hung up: what it said is still to be read */
        }
        assert_true(mono_now_ms() < end);
        fixture_turn(f);
    }
}

void client_send_bytes(struct fixture *f, struct client *c, const void *data, size_t size)
{
    buf_put(&c->out, data, size);
    client_send(f, c);
}

void client_ask(struct fixture *f, struct client *c, uint64_t id, const char *command)
{
    struct admin_request r = {.id = id};

    (void)snprintf(r.command, sizeof r.command, "%s", command);
    client_put(c, &r);
    client_send(f, c);
}

/* 1: something came, 0: nothing yet, -1: the end. */
static int client_read(struct client *c)
{
    buf_reserve(&c->in, 1 << 16);
    ssize_t n = recv(c->fd, c->in.data + c->in.size, 1 << 16, 0);

    if (n > 0) {
        c->in.size += (size_t)n;
        return 1;
    }
    return n < 0 && errno == EAGAIN ? 0 : -1;
}

struct admin_reply client_reply(struct fixture *f, struct client *c)
{
    mono_ms end = mono_now_ms() + PATIENCE_MS;
    struct admin_reply reply;

    for (;;) {
        struct frame frame;
        int found = c->in.size
                        ? frame_parse(c->in.data, c->in.size, FRAME_ADMIN_REPLY_MAX, &frame, NULL)
                        : 0;
        assert_true(found >= 0);
        if (found) {
            assert_int_equal(admin_reply_decode(&frame, &reply), 0);
            buf_drop_front(&c->in, frame.total_size);
            return reply;
        }
        assert_true(mono_now_ms() < end);
        fixture_turn(f);
        assert_true(client_read(c) >= 0);
    }
}

void client_expect(struct fixture *f, struct client *c, uint64_t id, int code, char *message,
                   size_t message_size)
{
    struct admin_reply reply = client_reply(f, c);

    assert_int_equal(reply.id, id);
    assert_int_equal(reply.code, code);
    if (message) {
        (void)snprintf(message, message_size, "%.*s", reply.message ? (int)reply.message->size : 0,
                       reply.message ? (const char *)reply.message->data : "");
    }
    admin_reply_done(&reply);
}

void client_expect_end(struct fixture *f, struct client *c)
{
    mono_ms end = mono_now_ms() + PATIENCE_MS;

    while (client_read(c) >= 0) {
        assert_true(mono_now_ms() < end);
        fixture_turn(f);
    }
}

struct blob *blob_of(const char *text)
{
    return blob_copy(text, strlen(text));
}
