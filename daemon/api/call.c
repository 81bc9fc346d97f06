#include "api/call.h"

#include <endian.h>
#include <stdio.h>
#include <string.h>

#include "base/err.h"

/* ---- All calls ---- */

enum lane method_lane(const struct method *method)
{
    return method && method->flags & METHOD_URGENT ? LANE_URGENT : LANE_NORMAL;
}

bool calls_lack_leader(const struct calls *calls, unsigned election_timeouts)
{
    return calls->leaderless_since &&
           calls->now - calls->leaderless_since >=
               (mono_ms)election_timeouts * calls->config.election_timeout_ms;
}

struct uuid calls_cluster(const struct calls *calls)
{
    struct raft_view view;

    raft_view_get(node_raft(calls->node), &view);
    return view.cluster;
}

void calls_count_error(struct calls *calls, enum api_failure failure)
{
    enum api_code code = error_of(failure).code;

    calls->stats.unavailable += code == CODE_UNAVAILABLE;
    calls->stats.http.refused += failure == API_TOO_LARGE || failure == API_TOO_MANY;
    calls->stats.denied += code == CODE_DENIED || failure == API_NO_USER ||
                           failure == API_WRONG_SECRET || failure == API_BAD_TOKEN;
}

/* ---- Life ---- */

struct call *call_new(struct calls *calls, const struct method *method, struct messages *requests,
                      const struct sink *sink, void *client)
{
    struct call *call = mem_alloc(sizeof *call);
    uint32_t number = calls->first_free;

    while (number < calls->slots_count && calls->slots[number].call) {
        number++;
    }
    if (number == calls->slots_count) {
        calls->slots = mem_grow(calls->slots, calls->slots_count++, &calls->slots_capacity,
                                sizeof *calls->slots);
    }
    calls->slots[number].call = call;
    calls->first_free = number + 1;
    *call = (struct call){.calls = calls,
                          .token = (uint64_t)number << 32U | API_TOKEN,
                          .method = method,
                          .sink = sink,
                          .client = client,
                          .requests = *requests,
                          .began = calls->now};
    return call;
}

void call_enqueue(struct call *call, struct call_queue *queue)
{
    if (call->queue) {
        TAILQ_REMOVE(call->queue, call, link);
    }
    call->queue = queue;
    if (queue) {
        TAILQ_INSERT_TAIL(queue, call, link);
    }
}

static void call_free(struct call *call)
{
    struct calls *calls = call->calls;
    uint32_t number = (uint32_t)(call->token >> 32U);

    call_enqueue(call, NULL);
    calls->slots[number].call = NULL;
    calls->first_free = number < calls->first_free ? number : calls->first_free;
    calls->stats.http.watchers -= call->is_counted;
    for (uint32_t i = 0; i < call->watches_count; i++) {
        watch_close(call->watches[i].open);
    }
    mem_free(call->watches);
    blob_unref(call->txn);
    answer_free(call->found);
    if (call->v1) {
        admin_request_done(&call->v1->request);
        buf_done(&call->v1->pending);
    }
    pool_done(&call->requests.pool);
    pool_done(&calls->scratch);
    mem_free(call);
}

static void finish(struct call *call)
{
    if (!call->undo || call->calls->is_draining) {
        call_free(call);
        return;
    }
    call_yield(call, call->undo);
    call->undo = call->stop = NULL;
    call->client = NULL;
    call->user = NULL;
    call->is_abandoned = call->is_doomed = false;
}

void call_abandon(struct call *call)
{
    call->is_abandoned = true;
    call->calls->review_at = 0;
}

void call_cut(struct call *call)
{
    if (call->client) {
        call->sink->cut(call->client);
    }
    finish(call);
}

void call_end(struct call *call, enum api_failure failure)
{
    struct api_error error = error_of(failure);

    error.code = call->method->flags & METHOD_CONTEST ? CODE_UNKNOWN : error.code;
    if (call->client) {
        calls_count_error(call->calls, failure);
        call->sink->end(call->client, failure ? &error : NULL);
    }
    finish(call);
}

bool call_failed(struct call *call)
{
    enum api_failure failure = error_from(call->code);

    if (failure) {
        call_end(call, failure);
    }
    return failure != API_OK;
}

/* ---- What steps work with ---- */

void *call_request(const struct call *call)
{
    return call->requests.items[call->at];
}

const struct state *call_state(const struct call *call)
{
    return node_state(call->calls->node);
}

mono_ms call_patience(const struct call *call)
{
    mono_ms election = (mono_ms)API_LEADERLESS_T * call->calls->config.election_timeout_ms;

    return election > API_PATIENCE_MS ? election : API_PATIENCE_MS;
}

uint64_t call_draw_lease(struct call *call)
{
    return prng_range(&call->calls->lease_ids, 1, STATE_LEASE_ID_DRAWN);
}

struct call_watch *call_add_watch(struct call *call)
{
    call->watches = mem_grow(call->watches, call->watches_count, &call->watches_capacity,
                             sizeof *call->watches);
    call->watches[call->watches_count] = (struct call_watch){0};
    return &call->watches[call->watches_count++];
}

/* ---- Waiting ---- */

void call_wait(struct call *call, call_step *next)
{
    call->next = next;
}

void call_sleep(struct call *call, mono_ms ms, call_step *next)
{
    call->next = next;
    call->sleeps_until = call->calls->now + ms;
    call->calls->review_at = mono_earlier(call->calls->review_at, call->sleeps_until);
}

void call_yield(struct call *call, call_step *next)
{
    call->next = next;
    call->sleeps_until = 0;
    call_enqueue(call, &call->calls->ready[method_lane(call->method)]);
}

bool call_blocks(struct call *call, call_step *next)
{
    if (call->sink->has_room(call->client)) {
        return false;
    }
    call->next = next;
    call_enqueue(call, &call->calls->blocked);
    return true;
}

/* ---- Asking the node ---- */

void call_ask(struct call *call, enum call_ask ask, mono_ms deadline, call_step *next)
{
    call->ask = ask;
    call->deadline = deadline;
    call->next = next;
    call_enqueue(call, &call->calls->asking);
}

static void ask_if_led(struct call *call, enum call_ask ask, call_step *next)
{
    if (calls_lack_leader(call->calls, API_LEADERLESS_T)) {
        blob_unref(blob_take(&call->txn));
        call->code = -RD_ENO_LEADER;
        if (call->v1) {
            (void)snprintf(call->v1->why, sizeof call->v1->why,
                           "no leader is known: try again, or ask another member");
        }
        call_yield(call, next);
    } else {
        call_ask(call, ask, call->calls->now + call_patience(call), next);
    }
}

void call_write(struct call *call, struct blob *txn, call_step *next)
{
    call->txn = txn;
    ask_if_led(call, ASK_WRITE, next);
}

void call_read(struct call *call, call_step *next)
{
    ask_if_led(call, ASK_READ, next);
}

/* ---- Answers ---- */

void *call_message(struct call *call, const ProtobufCMessageDescriptor *type)
{
    return pool_message(&call->calls->scratch, type);
}

/* Not the current term, which may be that of a failed election: Patroni discards answers with a
 * lower term than it has seen. */
Etcd__ResponseHeader *call_header(struct call *call, uint64_t revision)
{
    Etcd__ResponseHeader *header = call_message(call, &etcd__response_header__descriptor);
    const struct uuid cluster = calls_cluster(call->calls);

    memcpy(&header->cluster_id, cluster.bytes, sizeof header->cluster_id);
    header->cluster_id = be64toh(header->cluster_id);
    header->member_id = call->calls->config.id;
    header->revision = (int64_t)revision;
    header->raft_term = state_term(call_state(call));
    return header;
}

Etcd__ResponseHeader *call_header_now(struct call *call)
{
    return call_header(call, state_revision(call_state(call)));
}

/* protobuf-c has no const in its messages, but answers are only read. */
ProtobufCBinaryData call_bytes(const uint8_t *data, size_t size)
{
    ProtobufCBinaryData bytes = {.len = size};

    memcpy(&bytes.data, &data, sizeof data);
    return bytes;
}

Etcd__KeyValue *call_kv(struct call *call, struct state_kv kv)
{
    Etcd__KeyValue *out = call_message(call, &etcd__key_value__descriptor);

    out->key = call_bytes(kv.key, kv.key_size);
    out->value = call_bytes(kv.value, kv.value_size);
    out->create_revision = (int64_t)kv.create_revision;
    out->mod_revision = (int64_t)kv.mod_revision;
    out->version = (int64_t)kv.version;
    out->lease = (int64_t)kv.lease;
    return out;
}

void call_send(struct call *call, const ProtobufCMessage *message)
{
    call->sink->message(call->client, message);
    pool_done(&call->calls->scratch);
}

void call_reply(struct call *call, const ProtobufCMessage *message)
{
    size_t size = protobuf_c_message_get_packed_size(message);

    if (size > API_ANSWER_MAX || (size > HTTP_SMALL_MAX && !call->sink->has_room(call->client))) {
        enum api_failure failure = size > API_ANSWER_MAX ? API_ANSWER_TOO_LARGE : API_TOO_MANY;

        call_end(call, call->has_written ? API_APPLIED_TOO_LARGE : failure);
        return;
    }
    call_send(call, message);
    call_end(call, API_OK);
}

void call_reply_header(struct call *call)
{
    Etcd__HeaderResponse answer = ETCD__HEADER_RESPONSE__INIT;

    if (!call_failed(call)) {
        answer.header = call_header(call, call->result.revision);
        call_reply(call, &answer.base);
    }
}
