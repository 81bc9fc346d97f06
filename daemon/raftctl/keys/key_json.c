#include "raftctl/keys/key_json.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/minmax.h"
#include "client/answer.h"
#include "client/output.h"
#include "core/state/state.h"

#define NO_LIST "this JSON is not a list of keys"
#define EXPECTED "Give the output of etcdctl get -w json, or of raftctl list --json"

enum {
    FIELDS_MAX = 64,          /* of a list or a key, which need fewer than ten */
    OTHER_FIELDS_SIZE = 4096, /* of a key's JSON, besides its key and value */
};

/* What is kept of a list's keys, which are imported while they are read. */
struct list_summary {
    uint64_t count;
    bool has_value, has_permanent_key;
    bool is_etcd;
    /* Keys as JSON, while neither etcd's header nor a revision has shown whether they are base64. */
    struct buf held_keys;
    uint64_t held_bytes; /* the least that the quota counts for them */
};

struct key_json_reader {
    const struct key_json_input *input;
    struct list_summary list;
    struct key_list *parsed_keys;
    struct ctl_error *error;
    struct buf key, value;
    uint64_t document_line; /* on which the document begins */
    uint64_t keys_read;     /* the number of keys read */
    json_t *truncated_list; /* the last list, if it has more keys than it shows; owned */
    uint64_t truncated_list_line, truncated_list_count;
    uint64_t
        maybe_base64_key_line; /* of the first key outside a list that may be etcd's; 0: none */
    uint64_t likely_plain_key_line; /* the same, for a key whose fields are in raftd's order */
    bool has_plain_text_key;        /* some key outside a list cannot be etcd's */
};

static int refuse_input(struct key_json_reader *r, uint64_t line, const char *what,
                        const char *advice)
{
    (void)ctl_fail(r->error, -RD_EINVALID, "line %" PRIu64 ": %s; nothing was imported. %s", line,
                   what, advice);
    r->error->input_line = line;
    return -RD_EINVALID;
}

/* Rejects input that is suspicious but may be intended. With --force, it only warns. */
static int refuse_unless_forced(struct key_json_reader *r, uint64_t line, const char *what,
                                const char *advice)
{
    if (!r->parsed_keys->skips_invalid_keys) {
        return refuse_input(r, line, what, advice);
    }
    ctl_warn("import", "line %" PRIu64 ": %s", line, what);
    return 0;
}

/* ---- Fields ---- */

/* Returns a field of the object, or NULL if it is absent or null. */
static const json_t *get_field(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);

    return json_is_null(value) ? NULL : value;
}

/* Returns a numeric field, also if it is in quotes, as etcd's gateway writes numbers. */
static double get_number(const json_t *object, const char *name)
{
    const char *text = answer_text(object, name);

    return text ? strtod(text, NULL) : json_number_value(get_field(object, name));
}

/* Returns true if the key has a lease, which raftd writes as a hexadecimal string, and etcd as a
 * number. */
static bool has_lease(const json_t *kv)
{
    const char *text = answer_text(kv, "lease");

    return text ? text[strspn(text, "0")] != 0 : get_number(kv, "lease") != 0;
}

/* Appends the base64-decoded field, and returns false if it is not padded base64. etcd always pads,
 * so most plain texts fail. A missing field is accepted, because etcd omits an empty value. */
static bool decode_base64_field(const json_t *kv, const char *name, struct buf *out)
{
    const json_t *text = get_field(kv, name);

    return !text || (json_is_string(text) && json_string_length(text) % 4 == 0 &&
                     base64_decode(json_string_value(text), json_string_length(text), out));
}

static bool read_as_etcd(struct key_json_reader *r, const json_t *kv)
{
    r->key.size = r->value.size = 0;
    return get_field(kv, "key") && decode_base64_field(kv, "key", &r->key) &&
           decode_base64_field(kv, "value", &r->value) && !get_field(kv, "value_base64");
}

static bool read_as_raftd(struct key_json_reader *r, const json_t *kv)
{
    r->key.size = r->value.size = 0;
    return answer_put_bytes(kv, "key", &r->key) && answer_put_bytes(kv, "value", &r->value);
}

/* ---- Keys ---- */

static int import_key(struct key_json_reader *r, const json_t *kv, bool is_etcd)
{
    char what[100];

    r->keys_read++;
    if (!(is_etcd ? read_as_etcd(r, kv) : read_as_raftd(r, kv))) {
        (void)snprintf(what, sizeof what, "key number %" PRIu64 " lacks a key or a value%s",
                       r->keys_read, is_etcd ? " in base64" : "");
        return refuse_input(r, r->document_line, what,
                            get_field(kv, "size") ? "List the keys without --keys-only" : EXPECTED);
    }
    if (has_lease(kv)) {
        key_list_skip_leased(r->parsed_keys, r->key.data, r->key.size, 1);
    } else if (key_list_add(r->parsed_keys, &r->key, &r->value, r->keys_read, r->error)) {
        return r->error->code;
    }
    return r->input->after_key(r->input->stream->arg, 0, r->error);
}

/* Returns true if the key's fields are in raftd's order. raftd writes the value before the
 * revisions, and etcd after them. */
static bool has_raftd_field_order(json_t *kv)
{
    void *second = json_object_iter_next(kv, json_object_iter(kv));

    return second && strcmp(json_object_iter_key(second), "value") == 0 &&
           get_field(kv, "create_revision") && get_field(kv, "version");
}

static int refuse_key_outside_list(struct key_json_reader *r)
{
    return refuse_input(r, r->maybe_base64_key_line,
                        "this key is outside its list, so it is not clear whether it is base64",
                        "Keep the header of etcdctl's output, as in jq '.kvs |= map(...)'");
}

/* Adds a key that is not in a list, and records whether it could be etcd's base64. Without its
 * list, a key of etcd has the same fields as a key of raftd, except that only etcd omits a
 * value. */
static int import_key_outside_list(struct key_json_reader *r, json_t *kv)
{
    if (!read_as_etcd(r, kv)) {
        r->has_plain_text_key = true;
    } else if (has_raftd_field_order(kv)) {
        r->likely_plain_key_line =
            r->likely_plain_key_line ? r->likely_plain_key_line : r->document_line;
    } else {
        r->maybe_base64_key_line =
            r->maybe_base64_key_line ? r->maybe_base64_key_line : r->document_line;
        if (!get_field(kv, "value")) {
            return refuse_key_outside_list(r);
        }
    }
    return import_key(r, kv, false);
}

/* ---- Lists ---- */

/* Returns true if `list` is the next page of the truncated list `cut`. A page of etcd counts the
 * keys up to the end of the range, and may begin with the last key of the previous page. */
static bool is_next_page_of_list(const json_t *cut, uint64_t cut_count, const json_t *list)
{
    const json_t *first = json_array_get(get_field(list, "kvs"), 0);

    if (get_field(cut, "header")) {
        const double left = get_number(cut, "count") - (double)cut_count;
        return left > 0 &&
               (get_number(list, "count") == left || get_number(list, "count") == left + 1);
    }
    return json_equal(get_field(cut, "next"), get_field(first, "key")) ||
           json_equal(get_field(cut, "next_base64"), get_field(first, "key_base64"));
}

/* Fails if the previous list was truncated and `next` does not continue it. `next` is NULL at the
 * end of the input. */
static int check_truncated_list(struct key_json_reader *r, const json_t *next)
{
    const bool is_whole =
        !r->truncated_list ||
        (next && is_next_page_of_list(r->truncated_list, r->truncated_list_count, next));

    json_decref(r->truncated_list);
    r->truncated_list = NULL;
    return is_whole
               ? 0
               : refuse_unless_forced(r, r->truncated_list_line,
                                      "the list is incomplete: it has \"more\":true, and its next "
                                      "page does not follow",
                                      "Get the keys without --limit, or import this part with "
                                      "--force");
}

/* Imports a key of `list`, of which only the fields before the keys have been read. */
static int import_listed_key(struct key_json_reader *r, const json_t *list, const json_t *kv)
{
    struct list_summary *l = &r->list;

    l->count++;
    l->has_value = l->has_value || get_field(kv, "value");
    l->has_permanent_key = l->has_permanent_key || !has_lease(kv);
    l->is_etcd = get_field(list, "header") != NULL;
    if (l->is_etcd || get_field(list, "revision")) {
        return import_key(r, kv, l->is_etcd);
    }
    const size_t before = l->held_keys.size;
    const size_t size =
        json_string_length(get_field(kv, "key")) + json_string_length(get_field(kv, "value"));

    ctl_put_json(kv, &l->held_keys);
    buf_put_u8(&l->held_keys, '\n');
    l->held_bytes += max_u64(has_lease(kv) ? 0 : STATE_KEY_COST + size / 4 * 3,
                             (l->held_keys.size - before) / KEY_ESCAPE_SIZE + 1);
    return r->input->after_key(r->input->stream->arg, l->held_bytes, r->error);
}

static int import_held_keys(struct key_json_reader *r, bool is_etcd)
{
    const char *text = buf_str(&r->list.held_keys);
    struct json_stream held = {.position = text, .end = text + r->list.held_keys.size};
    int code = 0;

    if (r->list.count && !r->list.held_keys.size && is_etcd != r->list.is_etcd) {
        return refuse_input(r, r->document_line,
                            "this list has raftd's revision before its keys, and etcd's header "
                            "behind them",
                            EXPECTED);
    }
    while (code == 0 && json_stream_peek(&held) != EOF) {
        json_t *kv = json_stream_read_value(&held);

        code = import_key(r, kv, is_etcd);
        json_decref(kv);
    }
    return code;
}

static int finish_key_list(struct key_json_reader *r, json_t *list)
{
    const bool is_etcd = get_field(list, "header") != NULL;
    int code = check_truncated_list(r, list);

    if (code == 0 && r->list.count == 0 && get_number(list, "count") > 0) {
        code = refuse_input(r, r->document_line, "this is only the number of the keys",
                            "Get them without --count-only");
    }
    /* etcd's answer to --keys-only is like that, and so is a list whose values are all empty. */
    if (code == 0 && is_etcd && r->list.has_permanent_key && !r->list.has_value) {
        code =
            refuse_unless_forced(r, r->document_line, "no key of the list has a value",
                                 "Get the keys without --keys-only. If all values are empty, give "
                                 "--force");
    }
    code = code ? code : import_held_keys(r, is_etcd);
    if (answer_is_true(list, "more")) {
        r->truncated_list = json_incref(list);
        r->truncated_list_line = r->document_line;
        r->truncated_list_count = r->list.count;
    }
    return code;
}

/* Returns true if the object is a list of keys from raftd or etcd. etcd omits an empty "kvs", but
 * its answers to other requests have other fields. */
static bool is_key_list(const json_t *object)
{
    static const char *const names[] = {"header", "kvs", "count", "more"};
    size_t known = 0;

    if (get_field(object, "kvs")) {
        return json_is_array(json_object_get(object, "kvs")) &&
               (get_field(object, "header") || get_field(object, "revision"));
    }
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        known += json_object_get(object, names[i]) != NULL;
    }
    return get_field(object, "header") && known == json_object_size(object);
}

/* ---- Documents ---- */

static int import_list_or_key(struct key_json_reader *r, json_t *object)
{
    if (is_key_list(object)) {
        return finish_key_list(r, object);
    }
    if (get_field(object, "mod_revision")) {
        return import_key_outside_list(r, object);
    }
    return refuse_input(
        r, r->document_line,
        get_field(object, "error") ? "this JSON is an error message, and has no keys"
        : get_field(object, "kvs") ? "this list has neither etcd's header nor a revision"
                                   : NO_LIST,
        EXPECTED);
}

/* Reads the elements of the field "kvs". Only the first stays in `list`, to recognize a page. */
static int read_listed_keys(struct key_json_reader *r, json_t *list)
{
    struct json_stream *s = r->input->stream;
    json_t *kvs = json_array(), *kv;
    int code = 0;

    (void)json_object_set_new(list, "kvs", kvs);
    while (code == 0 && json_stream_has_element(s, ']', r->list.count == 0) &&
           (kv = json_stream_read_value(s))) {
        if (r->list.count == 0) {
            (void)json_array_append(kvs, kv);
        }
        code = import_listed_key(r, list, kv);
        json_decref(kv);
    }
    return code;
}

static int read_fields(struct key_json_reader *r, json_t *object)
{
    struct json_stream *s = r->input->stream;
    json_t *name;
    int code = 0;

    while (code == 0 && json_stream_has_element(s, '}', json_object_size(object) == 0) &&
           (name = json_stream_read_name(s, object))) {
        if (json_object_size(object) == FIELDS_MAX) {
            code = refuse_input(r, r->document_line, NO_LIST, EXPECTED);
        } else if (strcmp(json_string_value(name), "kvs") == 0 && json_stream_accept(s, '[')) {
            code = read_listed_keys(r, object);
        } else {
            (void)json_object_set_new(object, json_string_value(name), json_stream_read_value(s));
        }
        json_decref(name);
    }
    return code;
}

static int read_list_or_key(struct key_json_reader *r)
{
    struct json_stream *s = r->input->stream;
    const bool is_object = json_stream_accept(s, '{');
    json_t *value = is_object ? json_object() : json_stream_read_value(s);
    int code = is_object ? read_fields(r, value) : 0;

    code = code || s->error ? code : import_list_or_key(r, value);
    json_decref(value);
    buf_done(&r->list.held_keys);
    r->list = (struct list_summary){};
    return code;
}

static int refuse_unreadable_json(struct key_json_reader *r)
{
    const struct json_stream *s = r->input->stream;
    char what[JSON_ERROR_TEXT_LENGTH + 60];

    if (s->error == JSON_STREAM_CUT) {
        return refuse_input(r, r->document_line, "the JSON that begins here ends too early",
                            "Copy the whole file");
    }
    if (s->error == JSON_STREAM_TOO_LONG) {
        (void)snprintf(what, sizeof what, KEY_TOO_LONG, KEY_LINE_MAX);
    } else {
        (void)snprintf(what, sizeof what, "invalid JSON in column %" PRIu64 ": %s", s->column,
                       s->why);
    }
    return refuse_input(r, s->line, what, EXPECTED);
}

static int read_document(struct key_json_reader *r)
{
    struct json_stream *s = r->input->stream;
    int code = 0;

    r->document_line = s->line;
    if (json_stream_accept(s, '[')) {
        for (bool is_first = true; code == 0 && json_stream_has_element(s, ']', is_first);
             is_first = false) {
            code = read_list_or_key(r);
        }
    } else {
        code = read_list_or_key(r);
    }
    return code || !s->error ? code : refuse_unreadable_json(r);
}

int key_json_read(const struct key_json_input *input, struct key_list *out, struct ctl_error *e)
{
    struct key_json_reader r = {.input = input, .parsed_keys = out, .error = e};
    int code = 0;

    out->is_from_json = true;
    input->stream->value_max = KEY_LINE_MAX + OTHER_FIELDS_SIZE;
    input->stream->takes_long_strings = out->skips_invalid_keys;
    while (code == 0 && json_stream_peek(input->stream) != EOF) {
        code = read_document(&r);
    }
    code = code ? code : check_truncated_list(&r, NULL);
    if (code == 0 && r.maybe_base64_key_line && !r.has_plain_text_key) {
        code = refuse_key_outside_list(&r);
    }
    if (code == 0 && r.likely_plain_key_line && !r.has_plain_text_key && !out->skips_invalid_keys) {
        code = refuse_input(
            &r, r.likely_plain_key_line, "all keys and values could be base64",
            "If they are from etcdctl, keep its header, as in jq '.kvs |= map(...)'. If "
            "they are text, give --force");
    }
    json_decref(r.truncated_list);
    buf_done(&r.key);
    buf_done(&r.value);
    return code;
}

/* Distinguishes JSON from text by the first tab in the first line. In a text, that tab follows the
 * key. In JSON, it is inside the document, or behind a list of keys. */
bool key_json_is_json_input(const char *text, size_t size)
{
    struct json_stream rest = {.position = text, .end = text + size};
    const int first = json_stream_peek(&rest);

    if (first != '{' && first != '[') {
        return false;
    }
    const char *tab = rest.position;
    while (tab < rest.end && *tab != '\t' && *tab != '\n') {
        tab++;
    }
    if (tab == rest.end || *tab != '\t') {
        return true;
    }
    json_t *document = json_stream_read_value(&rest);
    const bool is_json = document ? rest.position > tab || is_key_list(document)
                                  : rest.error == JSON_STREAM_CUT && size > KEY_LINE_MAX;
    json_decref(document);
    return is_json;
}
