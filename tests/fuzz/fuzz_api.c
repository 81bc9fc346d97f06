/* A request of the [api] port. The input is the path of a method, a blank, and the body. Asserted:
 *   - the body is read, or refused with a reason, as JSON and as protobuf
 *   - the scanner and jansson accept the same texts, and find the same values
 *   - a message that is written as JSON and read again is the same
 *   - a transaction that compiles is valid for the state
 *   - a user with a prefix changes no other key, and its results do not depend on other keys.
 * An input that begins with "?" is the query of a path under /v1/. It is refused with a reason, or
 * its values are within their limits. */
#include <jansson.h>
#include <string.h>

#include "../lib/transcode.h"
#include "base/check.h"
#include "base/err.h"
#include "core/etcd/compile.h"
#include "core/native/request.h"
#include "core/state/answer.h"
#include "core/state/walk.h"
#include "ports/api/exchange.h"
#include "ports/api/grpc_codec.h"
#include "ports/api/json.h"
#include "ports/api/json_scan.h"
#include "ports/api/v1_query.h"
#include "target.h"

enum { LEASE = 7, OWN = 'p' };
static const struct user confined = {.name = "user", .key_prefix = {OWN}};

static struct buf packed(const ProtobufCMessage *message)
{
    struct buf b = BUF_INIT;

    buf_reserve(&b, protobuf_c_message_get_packed_size(message) + 1);
    b.size = protobuf_c_message_pack(message, b.data);
    return b;
}

static void check_round_trip(const ProtobufCMessage *message)
{
    struct buf text = BUF_INIT, why = BUF_INIT;
    struct parsed_messages again = {0};

    transcode_out(message, &text);
    rd_assert(transcode_json_size(message) == text.size);
    rd_assert(transcode_from_json(cursor_over(text.data, text.size), message->descriptor, 1, &again,
                                  &why) == 0);
    struct buf before = packed(message), after = packed(again.items[0]);
    rd_assert(key_compare(before.data, before.size, after.data, after.size) == 0);
    buf_done(&before);
    buf_done(&after);
    buf_done(&text);
    pool_done(&again.pool);
}

/* ---- The scanner ---- */

static bool is_same(const struct token *t, const json_t *value)
{
    static const json_type types[] = {[TOKEN_OBJECT] = JSON_OBJECT, [TOKEN_ARRAY] = JSON_ARRAY,
                                      [TOKEN_STRING] = JSON_STRING, [TOKEN_INTEGER] = JSON_INTEGER,
                                      [TOKEN_REAL] = JSON_REAL,     [TOKEN_TRUE] = JSON_TRUE,
                                      [TOKEN_FALSE] = JSON_FALSE,   [TOKEN_NULL] = JSON_NULL};

    return value && json_typeof(value) == types[t->type] &&
           (t->type != TOKEN_ARRAY || t->size == json_array_size(value)) &&
           (t->type != TOKEN_STRING || (t->size == json_string_length(value) &&
                                        memcmp(t->text, json_string_value(value), t->size) == 0));
}

/* Of members with the same name, jansson keeps only the last. So only the last member is
 * followed. */
static void compare_values(const struct token *t, const json_t *value)
{
    rd_assert(is_same(t, value));
    while (t->subtree_token_count > 1) {
        const struct token *last = t + 1, *end = t + t->subtree_token_count;
        size_t names = t->type == TOKEN_OBJECT;

        while (last + names + last[names].subtree_token_count < end) {
            last += names + last[names].subtree_token_count;
        }
        value = names ? json_object_getn(value, last->text, last->size)
                      : json_array_get(value, t->size - 1);
        t = last + names;
        rd_assert(is_same(t, value));
    }
}

/* jansson also refuses numbers that it cannot store, and overlooks a NUL after a number or word. */
static void check_scanner(const char *text, size_t size)
{
    struct pool pool = {0};
    struct json_scan s = {
        .input = cursor_over(text, size), .pool = &pool, .value_budget = UINT32_MAX};
    bool is_valid = scan_value(&s) == 0 && !scan_has_more(&s);
    json_error_t error;
    json_t *value = json_loadb(text, size, JSON_DECODE_ANY, &error);

    if (!value) {
        rd_assert(!is_valid || json_error_code(&error) == json_error_numeric_overflow ||
                  json_error_code(&error) == json_error_stack_overflow);
    } else if (!memchr(text, 0, size)) {
        rd_assert(is_valid);
        compare_values(s.tokens, value);
    }
    json_decref(value);
    pool_done(&pool);
}

/* ---- The state ---- */

static struct state_result apply(struct state *s, const struct blob *txn,
                                 struct state_answer *found)
{
    uint64_t index = state_applied_index(s) + 1;
    const struct state_command command = {.request_id = {.origin_node = 1,
                                                         .incarnation = 1,
                                                         .seq = index,
                                                         .lowest_pending_seq = index},
                                          .quota_bytes = UINT64_MAX,
                                          .txn = txn->data,
                                          .txn_size = txn->size};
    struct buf entry = BUF_INIT;
    struct state_result result;

    state_command_encode(&command, &entry);
    state_apply(s, index, 1, entry.data, entry.size, &result, NULL, found);
    buf_done(&entry);
    return result;
}

static void prepare(struct state *s, struct state_op op)
{
    struct blob *txn = state_txn_encode_single(NULL, &op);

    rd_assert(apply(s, txn, NULL).code == 0);
    blob_unref(txn);
}

/* `keys` ends with an empty one. */
static struct state *state_with(const char *keys)
{
    struct state *s = state_new();

    state_set_history_limit(s, 1 << 20);
    prepare(s, (struct state_op){.type = STATE_OP_GRANT, .lease = LEASE, .ttl_s = 10});
    for (; *keys; keys += strlen(keys) + 1) {
        prepare(s, (struct state_op){.type = STATE_OP_PUT,
                                     .key = (const uint8_t *)keys,
                                     .key_size = (uint16_t)strlen(keys),
                                     .lease = LEASE});
    }
    return s;
}

static bool sum_others(void *arg, const struct state_kv *kv)
{
    *(uint64_t *)arg += kv->key[0] == OWN ? 0 : kv->mod_revision;
    return true;
}

/* Appends what the client would learn. */
static void run(const char *keys, const struct blob *txn, bool writes, const struct user *user,
                struct buf *seen)
{
    struct state *s = state_with(keys);
    struct state_answer *found = mem_zalloc(sizeof *found);
    struct state_result result;
    uint64_t before = 0, after = 0;

    state_each_key(s, NULL, 0, NULL, 0, sum_others, &before);
    if (writes) {
        result = apply(s, txn, found);
    } else {
        state_run_read_txn(s, txn->data, txn->size, &result, found);
    }
    state_each_key(s, NULL, 0, NULL, 0, sum_others, &after);
    rd_assert(result.code != -RD_EINVALID && (!user || before == after));
    for (uint32_t i = 0; user && i < found->keys_count; i++) {
        rd_assert(answer_key_at(found, i).key[0] == OWN);
    }
    buf_printf(seen, "%d %d", result.code, result.succeeded);
    for (uint32_t i = 0; i < found->steps_count; i++) {
        buf_put_u64(seen, found->steps[i].matched_count);
        buf_put_u8(seen, found->steps[i].succeeded);
    }
    answer_free(found);
    state_free(s);
}

/* ---- Requests ---- */

static void check_txn(const Etcd__TxnRequest *request, const struct user *user, bool in_parts)
{
    struct buf seen = BUF_INIT, twin = BUF_INIT, bytes = BUF_INIT;
    struct pool pool = {0};
    struct state_txn_effects survey;
    struct compiled_txn_info c;
    struct state *empty = state_new();
    enum etcd_failure failure =
        compile_txn(request, &(struct compile_input){user, empty, 1, in_parts, &pool, &bytes}, &c);
    struct blob *txn = failure ? NULL : blob_copy(bytes.data, bytes.size);

    state_free(empty);
    pool_done(&pool);
    buf_done(&bytes);
    if (failure) {
        rd_assert(etcd_failure_to_error(failure).why && (user || failure != ETCD_DENIED));
        return;
    }
    rd_assert(state_txn_inspect(txn->data, txn->size, &survey) == 0);
    rd_assert(survey.writes == c.writes && !survey.revokes_lease);
    run("p\0pa\0p\xff\0o\xff\0q\0", txn, c.writes, user, &seen);
    if (user) {
        run("p\0pa\0p\xff\0\x01\0\xff\0", txn, c.writes, user, &twin);
        rd_assert(key_compare(seen.data, seen.size, twin.data, twin.size) == 0);
    }
    buf_done(&seen);
    buf_done(&twin);
    blob_unref(txn);
}

/* Only for the messages that can be operations. */
static void check_keys(void *message, const ProtobufCMessageDescriptor *type)
{
    Etcd__RequestOp op = ETCD__REQUEST_OP__INIT, *ops = &op;
    Etcd__TxnRequest single = ETCD__TXN_REQUEST__INIT;
    bool is_txn = type == single.base.descriptor;

    single.n_success = 1;
    single.success = &ops;
    op.request_txn = message; /* all members of the oneof share this place */
    for (unsigned i = 0; i < op.base.descriptor->n_fields; i++) {
        if (op.base.descriptor->fields[i].descriptor == type) {
            op.request_case = (Etcd__RequestOp__RequestCase)op.base.descriptor->fields[i].id;
            check_txn(is_txn ? message : &single, NULL, !is_txn);
            check_txn(is_txn ? message : &single, &confined, !is_txn);
        }
    }
}

static void check_body(const struct etcd_method *method, const char *body, size_t size)
{
    uint32_t count_max = method->handler.flags & METHOD_MANY ? GATEWAY_MESSAGES_MAX : 1;
    struct buf why = BUF_INIT;
    struct parsed_messages in = {0};
    int code =
        transcode_from_json(cursor_over(body, size), method->request_type, count_max, &in, &why);

    check_scanner(body, size);
    rd_assert(why.size ? code == -RD_EINVALID : code == 0 || code == -RD_ETOO_LARGE);
    rd_assert(code || (in.count > 0 && in.count <= count_max));
    for (uint32_t i = 0; code == 0 && i < in.count; i++) {
        check_round_trip(in.items[i]);
        check_keys(in.items[i], method->request_type);
    }
    pool_done(&in.pool);
    buf_done(&why);
}

static void check_protobuf(const struct etcd_method *method, const uint8_t *data, size_t size)
{
    struct pool pool = {0};
    struct call_error error = {0};
    void *request = grpc_decode(data, size, method->request_type, &pool, &error);

    rd_assert(!request == (error.why != NULL) && pool.allocated_bytes <= 1024 + 256 * size);
    if (request) {
        check_keys(request, method->request_type);
    }
    pool_done(&pool);
}

static void check_query(const uint8_t *data, size_t size)
{
    struct buf query = BUF_INIT;
    struct v1_query v1 = {0};
    const struct admin_request *r = &v1.request;

    buf_put(&query, data, size);
    int code = v1_query_read(buf_str(&query), ~0U, &v1);
    rd_assert(v1.error_text[0] ? code == -RD_EINVALID || code == -RD_ETOO_LARGE : code == 0);
    if (code == 0) {
        rd_assert(!native_check_prefix(r) && !native_check_start_revision(r));
        rd_assert(!r->ttl_ms || !native_check_ttl(r));
        rd_assert(!r->lease || !native_check_lease(r));
    }
    admin_request_done(&v1.request);
    buf_done(&query);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *blank = size ? memchr(data, ' ', size) : NULL;
    struct buf path = BUF_INIT;

    if (size > 0 && data[0] == '?') {
        check_query(data + 1, size - 1);
    }
    if (!blank) {
        return 0;
    }
    buf_put(&path, data, (size_t)(blank - data));
    const struct etcd_method *method = etcd_find_http_method(buf_str(&path));
    if (method && method->handler.run) {
        check_body(method, (const char *)blank + 1, size - path.size - 1);
        check_protobuf(method, blank + 1, size - path.size - 1);
    }
    buf_done(&path);
    return 0;
}
