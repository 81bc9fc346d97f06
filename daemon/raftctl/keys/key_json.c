#include "raftctl/keys/key_json.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/text.h"
#include "client/answer.h"
#include "client/output.h"

#define EXPECTED "Give the output of etcdctl get -w json, or of raftctl list --json"

struct key_json_reader {
    struct key_list *parsed_keys;
    struct ctl_error *error;
    struct buf key, value;
    uint64_t document_line; /* on which the document begins */
    uint64_t keys_read;     /* the number of keys read */
    json_t *truncated_list; /* the last list, if it has more keys than it shows; owned */
    uint64_t truncated_list_line;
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
        return 0;
    }
    return key_list_add(r->parsed_keys, &r->key, &r->value, r->keys_read, r->error);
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
static bool is_next_page_of_list(const json_t *cut, const json_t *list)
{
    const json_t *first = json_array_get(get_field(list, "kvs"), 0);

    if (get_field(cut, "header")) {
        const double left =
            get_number(cut, "count") - (double)json_array_size(get_field(cut, "kvs"));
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
        !r->truncated_list || (next && is_next_page_of_list(r->truncated_list, next));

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

/* Returns true if the list has a permanent key but no value at all. etcd's answer to --keys-only is
 * like that, and so is a list whose values are all empty. */
static bool lacks_values(const json_t *kvs)
{
    bool has_permanent = false;

    ANSWER_FOREACH (kv, kvs) {
        if (get_field(kv, "value")) {
            return false;
        }
        has_permanent = has_permanent || !has_lease(kv);
    }
    return has_permanent;
}

static int import_key_list(struct key_json_reader *r, json_t *list)
{
    const json_t *kvs = get_field(list, "kvs");
    const bool is_etcd = get_field(list, "header") != NULL;
    int code = check_truncated_list(r, list);

    if (code == 0 && json_array_size(kvs) == 0 && get_number(list, "count") > 0) {
        code = refuse_input(r, r->document_line, "this is only the number of the keys",
                            "Get them without --count-only");
    }
    if (code == 0 && is_etcd && lacks_values(kvs)) {
        code =
            refuse_unless_forced(r, r->document_line, "no key of the list has a value",
                                 "Get the keys without --keys-only. If all values are empty, give "
                                 "--force");
    }
    for (size_t i = 0; code == 0 && i < json_array_size(kvs); i++) {
        code = import_key(r, json_array_get(kvs, i), is_etcd);
    }
    if (answer_is_true(list, "more")) {
        r->truncated_list = json_incref(list);
        r->truncated_list_line = r->document_line;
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
        return import_key_list(r, object);
    }
    if (get_field(object, "mod_revision")) {
        return import_key_outside_list(r, object);
    }
    return refuse_input(
        r, r->document_line,
        get_field(object, "error") ? "this JSON is an error message, and has no keys"
        : get_field(object, "kvs") ? "this list has neither etcd's header nor a revision"
                                   : "this JSON is not a list of keys",
        EXPECTED);
}

static int import_document(struct key_json_reader *r, json_t *document)
{
    int code = json_is_array(document) ? 0 : import_list_or_key(r, document);

    for (size_t i = 0; code == 0 && i < json_array_size(document); i++) {
        code = import_list_or_key(r, json_array_get(document, i));
    }
    return code;
}

/* The unread text. jansson gets it in single bytes, so that `position` ends just behind the
 * document. jansson's own position would overflow at 2 GiB. */
struct unread_text {
    const char *position, *end;
    uint64_t line;
};

static size_t feed_byte_to_parser(void *out, size_t size, void *arg)
{
    struct unread_text *rest = arg;

    (void)size;
    if (rest->position == rest->end) {
        return 0;
    }
    rest->line += *rest->position == '\n';
    *(char *)out = *rest->position++;
    return 1;
}

/* Skips white space and byte order marks, since each document may come from a file of its own.
 * Returns false if the text has ended. */
static bool skip_blanks(struct unread_text *rest)
{
    for (;;) {
        const size_t bom = text_bom_size(rest->position, (size_t)(rest->end - rest->position));

        if (bom) {
            rest->position += bom;
        } else if (rest->position < rest->end && isspace((unsigned char)*rest->position)) {
            rest->line += *rest->position++ == '\n';
        } else {
            return rest->position < rest->end;
        }
    }
}

/* Parses the next JSON document. Integers are read as reals, because etcd's ids need all 64 bits,
 * which jansson's integers lack. */
static json_t *parse_next_document(struct unread_text *rest, json_error_t *why)
{
    return json_load_callback(feed_byte_to_parser, rest,
                              JSON_DISABLE_EOF_CHECK | JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL |
                                  JSON_REJECT_DUPLICATES,
                              why);
}

static int read_document(struct key_json_reader *r, struct unread_text *rest)
{
    char what[JSON_ERROR_TEXT_LENGTH + 40];
    json_error_t why;

    r->document_line = rest->line;
    json_t *document = parse_next_document(rest, &why);
    if (!document && json_error_code(&why) == json_error_premature_end_of_input) {
        return refuse_input(r, r->document_line, "the JSON that begins here ends too early",
                            "Copy the whole file");
    }
    if (!document) {
        (void)snprintf(what, sizeof what, "invalid JSON in column %d: %s", why.column, why.text);
        return refuse_input(r, r->document_line + (uint64_t)why.line - 1, what, EXPECTED);
    }
    int code = import_document(r, document);
    json_decref(document);
    return code;
}

int key_json_read(const char *text, size_t size, struct key_list *out, struct ctl_error *e)
{
    struct key_json_reader r = {.parsed_keys = out, .error = e};
    struct unread_text rest = {text, text + size, 1};
    int code = 0;

    out->is_from_json = true;
    while (code == 0 && skip_blanks(&rest)) {
        code = read_document(&r, &rest);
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

bool key_json_may_be_json(const char *text, size_t size)
{
    struct unread_text rest = {text, text + size, 1};

    return !skip_blanks(&rest) || *rest.position == '{' || *rest.position == '[';
}

/* Distinguishes JSON from text by the first tab in the first line. In a text, that tab follows the
 * key. In JSON, it is inside the document, or behind a list of keys. */
bool key_json_is_json_input(const char *text, size_t size)
{
    struct unread_text rest = {text, text + size, 1};

    if (!key_json_may_be_json(text, size) || !skip_blanks(&rest)) {
        return false;
    }
    const char *tab = rest.position;
    while (tab < rest.end && *tab != '\t' && *tab != '\n') {
        tab++;
    }
    if (tab == rest.end || *tab != '\t') {
        return true;
    }
    json_t *document = parse_next_document(&rest, NULL);
    const bool is_json = document && (rest.position > tab || is_key_list(document));
    json_decref(document);
    return is_json;
}
