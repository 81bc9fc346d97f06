#include "raftctl/keys/pipeline.h"

#include <string.h>

#include "base/mem.h"
#include "client/answer.h"
#include "client/call.h"
#include "client/client.h"
#include "client/ctl.h"
#include "client/error.h"
#include "client/output.h"

enum {
    SENT_MAX = 256,
    BYTES_MAX = 4 * 1024 * 1024, /* of values in flight, which use up the timeout of later writes */
};

struct pending_request {
    uint64_t id, input_line, deadline;
    const struct command *command;
    struct blob *key;
    size_t value_size; /* of the value */
    bool is_answered;
    int error_code;    /* of the error; 0: none */
    struct buf answer; /* JSON */
};

struct pipeline {
    struct ctl *ctl;
    struct pending_request pending_ring[SENT_MAX]; /* a ring */
    uint32_t oldest_index, count;
    size_t value_bytes_in_flight; /* of all values in `pending_ring` */
    pipeline_answer *on_answer;
    void *on_answer_arg;
    bool is_connection_lost;
};

struct pipeline *pipeline_new(struct ctl *ctl, pipeline_answer *answer, void *arg)
{
    struct pipeline *p = mem_zalloc(sizeof *p);

    p->ctl = ctl;
    p->on_answer = answer;
    p->on_answer_arg = arg;
    return p;
}

static struct pending_request *nth_pending_request(struct pipeline *p, uint32_t number)
{
    return &p->pending_ring[(p->oldest_index + number) % SENT_MAX];
}

static void pending_request_done(struct pending_request *s)
{
    blob_unref(s->key);
    buf_done(&s->answer);
    *s = (struct pending_request){0};
}

void pipeline_free(struct pipeline *p)
{
    for (uint32_t i = 0; p && i < p->count; i++) {
        pending_request_done(nth_pending_request(p, i));
    }
    mem_free(p);
}

bool pipeline_lost_connection(const struct pipeline *p)
{
    return p->is_connection_lost;
}

bool pipeline_accepts_command(const struct invocation *inv)
{
    bool writes = strcmp(inv->command->name, "put") == 0 || strcmp(inv->command->name, "del") == 0;

    return writes && !inv->given[OPT_IF_REVISION] && !inv->given[OPT_FENCE] &&
           !inv->given[OPT_TIMEOUT] && !inv->given[OPT_PREFIX];
}

/* ---- Answers ---- */

static void fail_request(struct pending_request *s, struct ctl_error *why)
{
    why->input_line = s->input_line;
    s->answer.size = 0;
    ctl_put_error_json(why, &s->answer);
    s->is_answered = true;
    s->error_code = why->code;
}

int pipeline_parse_error(int code, const struct buf *answer, struct ctl_error *e)
{
    json_t *json = answer_parse(answer);
    const json_t *error = json_object_get(json, "error");
    const char *message = answer_text(error, "message");

    (void)ctl_fail(e, code, "%s", message ? message : err_text(code));
    e->input_line = answer_number(error, "line", 0);
    json_decref(json);
    return code;
}

/* Fails all unanswered requests after the connection is lost. `code` says why it ended, and is 0 if
 * raftd refused the connection and read none of the requests. */
static void fail_unanswered_requests(struct pipeline *p, int code, const struct ctl_error *cause)
{
    for (uint32_t i = 0; i < p->count; i++) {
        struct pending_request *s = nth_pending_request(p, i);
        struct ctl_error why = *cause;
        if (s->is_answered) {
            continue;
        }
        if (code) {
            (void)command_fail_unanswered(p->ctl, s->command, code, &why);
        }
        fail_request(s, &why);
    }
    p->is_connection_lost = true;
}

static void handle_reply(struct pipeline *p, const struct admin_reply *reply)
{
    struct ctl_error why = {0};

    if (client_is_connection_refusal(reply)) {
        (void)command_handle_reply(p->ctl, nth_pending_request(p, 0)->command, reply, NULL, &why);
        fail_unanswered_requests(p, 0, &why);
        return;
    }
    if (reply->has_more_replies && reply->code == 0) {
        return; /* progress: the last reply is the answer */
    }
    for (uint32_t i = 0; i < p->count; i++) {
        struct pending_request *s = nth_pending_request(p, i);
        if (s->id != reply->id || s->is_answered) {
            continue; /* this also skips a late answer to a request that has failed */
        }
        s->is_answered = true;
        if (command_handle_reply(p->ctl, s->command, reply, &s->answer, &why)) {
            fail_request(s, &why);
        }
        return;
    }
}

static void receive_one_reply(struct pipeline *p)
{
    struct pending_request *first = nth_pending_request(p, 0);
    struct ctl_error why = {0};
    struct admin_reply reply;
    int code = client_receive(p->ctl->client, first->deadline, &reply, &why);

    if (code == 0) {
        handle_reply(p, &reply);
        admin_reply_done(&reply);
    } else if (code == -RD_ETIMEOUT) {
        (void)command_fail_unanswered(p->ctl, first->command, code, &why);
        fail_request(first, &why);
    } else {
        fail_unanswered_requests(p, code, &why);
    }
}

static int drain_down_to(struct pipeline *p, uint32_t keep, struct ctl_error *e)
{
    int code = 0;

    while (code == 0 && p->count > keep) {
        struct pending_request *first = nth_pending_request(p, 0);
        if (!first->is_answered) {
            receive_one_reply(p);
            continue;
        }
        code = p->on_answer(p->on_answer_arg, first->error_code, &first->answer, e);
        p->value_bytes_in_flight -= first->value_size;
        pending_request_done(first);
        p->oldest_index = (p->oldest_index + 1) % SENT_MAX;
        p->count--;
    }
    return code;
}

int pipeline_drain(struct pipeline *p, struct ctl_error *e)
{
    return drain_down_to(p, 0, e);
}

/* ---- Sending ---- */

static bool is_key_in_flight(struct pipeline *p, const struct blob *key)
{
    for (uint32_t i = 0; i < p->count; i++) {
        const struct blob *other = nth_pending_request(p, i)->key;
        if (other && other->size == key->size && memcmp(other->data, key->data, key->size) == 0) {
            return true;
        }
    }
    return false;
}

static void send_request(struct pipeline *p, struct admin_request *req, struct pending_request *s)
{
    struct ctl *ctl = p->ctl;
    struct ctl_error why = {0};
    int code = ctl->client ? 0
                           : client_open(ctl->socket_path, ctl_deadline_in(ctl->timeout_ms),
                                         &ctl->client, &why);

    if (code) {
        p->is_connection_lost = p->is_connection_lost || code == -RD_EDAEMON;
        fail_request(s, &why);
        return;
    }
    req->timeout_ms = (uint32_t)ctl->timeout_ms;
    s->deadline = ctl_deadline_in(ctl->timeout_ms + CTL_GRACE_MS);
    code = client_send(ctl->client, req, s->deadline, &why);
    s->id = req->id;
    if (code) {
        /* Part of a frame may have been sent, or raftd refused the connection, so it cannot be used
         * any more. Earlier requests may have been executed. */
        fail_request(s, &why);
        client_close(&ctl->client);
        fail_unanswered_requests(p, code, &why);
    }
}

/* Queues a request and sends it, after waiting for space in the pipeline. If `refused` is not NULL,
 * the request is not sent, and is answered with that error in its turn. */
static int enqueue_request(struct pipeline *p, const struct command *command,
                           struct admin_request *req, uint64_t line, struct ctl_error *refused,
                           struct ctl_error *e)
{
    const size_t size = req->value ? req->value->size : 0;
    int code = drain_down_to(p, req->key && is_key_in_flight(p, req->key) ? 0 : SENT_MAX - 1, e);

    while (code == 0 && p->count && p->value_bytes_in_flight + size > BYTES_MAX) {
        code = drain_down_to(p, p->count - 1, e);
    }
    if (code) {
        return code;
    }
    struct pending_request *s = nth_pending_request(p, p->count++);
    *s = (struct pending_request){
        .input_line = line, .command = command, .key = blob_ref(req->key), .value_size = size};
    p->value_bytes_in_flight += size;
    command_set_request_name(command, req);
    if (refused) {
        fail_request(s, refused);
    } else {
        send_request(p, req, s);
    }
    return 0;
}

int pipeline_send(struct pipeline *p, const struct invocation *inv, uint64_t line,
                  struct ctl_error *e)
{
    struct admin_request req = {0};
    struct ctl_error why = {0};
    int refused = inv->command->fill_request(inv, &req, &why);
    int code = enqueue_request(p, inv->command, &req, line, refused ? &why : NULL, e);

    admin_request_done(&req);
    return code;
}

int pipeline_send_request(struct pipeline *p, const char *command, struct admin_request *req,
                          struct ctl_error *e)
{
    int code = enqueue_request(p, command_find(p->ctl->command_table, command), req, 0, NULL, e);

    admin_request_done(req);
    return code;
}
