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
    struct key_list *list;
    struct ctl_error *error;
    struct buf key, value;
    uint64_t line; /* on which the document begins */
    uint64_t keys; /* the number of keys read */
    json_t *cut;   /* the last list, if it has more keys than it shows; owned */
    uint64_t cut_line;
    uint64_t ambiguous_line; /* of the first key outside a list that may be etcd's; 0: none */
    uint64_t guess_line;     /* the same, for a key whose fields are in raftd's order */
    bool has_plain;          /* some key outside a list cannot be etcd's */
};

static int refuse(struct key_json_reader *r, uint64_t line, const char *what, const char *advice)
{
    (void)ctl_fail(r->error, -RD_EINVALID, "line %" PRIu64 ": %s; nothing was imported. %s", line,
                   what, advice);
    r->error->line = line;
    return -RD_EINVALID;
}

/* Rejects input that is suspicious but may be intended. With --force, it only warns. */
static int refuse_unforced(struct key_json_reader *r, uint64_t line, const char *what,
                           const char *advice)
{
    if (!r->list->force) {
        return refuse(r, line, what, advice);
    }
    ctl_warn("import", "line %" PRIu64 ": %s", line, what);
    return 0;
}

/* ---- Fields ---- */

/* Returns a field of the object, or NULL if it is absent or null. */
static const json_t *field(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);

    return json_is_null(value) ? NULL : value;
}

/* Returns a numeric field, also if it is in quotes, as etcd's gateway writes numbers. */
static double number(const json_t *object, const char *name)
{
    const char *text = answer_text(object, name);

    return text ? strtod(text, NULL) : json_number_value(field(object, name));
}

/* Returns true if the key has a lease, which raftd writes as a hexadecimal string, and etcd as a
 * number. */
static bool has_lease(const json_t *kv)
{
    const char *text = answer_text(kv, "lease");

    return text ? text[strspn(text, "0")] != 0 : number(kv, "lease") != 0;
}

/* Appends the base64-decoded field, and returns false if it is not padded base64. etcd always pads,
 * so most plain texts fail. A missing field is accepted, because etcd omits an empty value. */
static bool decode(const json_t *kv, const char *name, struct buf *out)
{
    const json_t *text = field(kv, name);

    return !text || (json_is_string(text) && json_string_length(text) % 4 == 0 &&
                     base64_decode(json_string_value(text), json_string_length(text), out));
}

static bool read_as_etcd(struct key_json_reader *r, const json_t *kv)
{
    r->key.size = r->value.size = 0;
    return field(kv, "key") && decode(kv, "key", &r->key) && decode(kv, "value", &r->value) &&
           !field(kv, "value_base64");
}

static bool read_as_raftd(struct key_json_reader *r, const json_t *kv)
{
    r->key.size = r->value.size = 0;
    return answer_bytes(kv, "key", &r->key) && answer_bytes(kv, "value", &r->value);
}

/* ---- Keys ---- */

static int take_key(struct key_json_reader *r, const json_t *kv, bool is_etcd)
{
    char what[100];

    r->keys++;
    if (!(is_etcd ? read_as_etcd(r, kv) : read_as_raftd(r, kv))) {
        (void)snprintf(what, sizeof what, "key number %" PRIu64 " lacks a key or a value%s",
                       r->keys, is_etcd ? " in base64" : "");
        return refuse(r, r->line, what,
                      field(kv, "size") ? "List the keys without --keys-only" : EXPECTED);
    }
    if (has_lease(kv)) {
        key_list_skip_leased(r->list, r->key.data, r->key.size, 1);
        return 0;
    }
    return key_list_add(r->list, &r->key, &r->value, r->keys, r->error);
}

/* Returns true if the key's fields are in raftd's order. raftd writes the value before the
 * revisions, and etcd after them. */
static bool has_order_of_raftd(json_t *kv)
{
    void *second = json_object_iter_next(kv, json_object_iter(kv));

    return second && strcmp(json_object_iter_key(second), "value") == 0 &&
           field(kv, "create_revision") && field(kv, "version");
}

static int refuse_single(struct key_json_reader *r)
{
    return refuse(r, r->ambiguous_line,
                  "this key is outside its list, so it is not clear whether it is base64",
                  "Keep the header of etcdctl's output, as in jq '.kvs |= map(...)'");
}

/* Adds a key that is not in a list, and records whether it could be etcd's base64. Without its
 * list, a key of etcd has the same fields as a key of raftd, except that only etcd omits a
 * value. */
static int take_single(struct key_json_reader *r, json_t *kv)
{
    if (!read_as_etcd(r, kv)) {
        r->has_plain = true;
    } else if (has_order_of_raftd(kv)) {
        r->guess_line = r->guess_line ? r->guess_line : r->line;
    } else {
        r->ambiguous_line = r->ambiguous_line ? r->ambiguous_line : r->line;
        if (!field(kv, "value")) {
            return refuse_single(r);
        }
    }
    return take_key(r, kv, false);
}

/* ---- Lists ---- */

/* Returns true if `list` is the next page of the truncated list `cut`. A page of etcd counts the
 * keys up to the end of the range, and may begin with the last key of the previous page. */
static bool continues(const json_t *cut, const json_t *list)
{
    const json_t *first = json_array_get(field(list, "kvs"), 0);

    if (field(cut, "header")) {
        const double left = number(cut, "count") - (double)json_array_size(field(cut, "kvs"));
        return left > 0 && (number(list, "count") == left || number(list, "count") == left + 1);
    }
    return json_equal(field(cut, "next"), field(first, "key")) ||
           json_equal(field(cut, "next_base64"), field(first, "key_base64"));
}

/* Fails if the previous list was truncated and `next` does not continue it. `next` is NULL at the
 * end of the input. */
static int check_cut(struct key_json_reader *r, const json_t *next)
{
    const bool is_whole = !r->cut || (next && continues(r->cut, next));

    json_decref(r->cut);
    r->cut = NULL;
    return is_whole ? 0
                    : refuse_unforced(r, r->cut_line,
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
        if (field(kv, "value")) {
            return false;
        }
        has_permanent = has_permanent || !has_lease(kv);
    }
    return has_permanent;
}

static int take_list(struct key_json_reader *r, json_t *list)
{
    const json_t *kvs = field(list, "kvs");
    const bool is_etcd = field(list, "header") != NULL;
    int code = check_cut(r, list);

    if (code == 0 && json_array_size(kvs) == 0 && number(list, "count") > 0) {
        code = refuse(r, r->line, "this is only the number of the keys",
                      "Get them without --count-only");
    }
    if (code == 0 && is_etcd && lacks_values(kvs)) {
        code = refuse_unforced(r, r->line, "no key of the list has a value",
                               "Get the keys without --keys-only. If all values are empty, give "
                               "--force");
    }
    for (size_t i = 0; code == 0 && i < json_array_size(kvs); i++) {
        code = take_key(r, json_array_get(kvs, i), is_etcd);
    }
    if (answer_is_true(list, "more")) {
        r->cut = json_incref(list);
        r->cut_line = r->line;
    }
    return code;
}

/* Returns true if the object is a list of keys from raftd or etcd. etcd omits an empty "kvs", but
 * its answers to other requests have other fields. */
static bool is_list(const json_t *object)
{
    static const char *const names[] = {"header", "kvs", "count", "more"};
    size_t known = 0;

    if (field(object, "kvs")) {
        return json_is_array(json_object_get(object, "kvs")) &&
               (field(object, "header") || field(object, "revision"));
    }
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        known += json_object_get(object, names[i]) != NULL;
    }
    return field(object, "header") && known == json_object_size(object);
}

/* ---- Documents ---- */

static int take_object(struct key_json_reader *r, json_t *object)
{
    if (is_list(object)) {
        return take_list(r, object);
    }
    if (field(object, "mod_revision")) {
        return take_single(r, object);
    }
    return refuse(r, r->line,
                  field(object, "error") ? "this JSON is an error message, and has no keys"
                  : field(object, "kvs") ? "this list has neither etcd's header nor a revision"
                                         : "this JSON is not a list of keys",
                  EXPECTED);
}

static int take_document(struct key_json_reader *r, json_t *document)
{
    int code = json_is_array(document) ? 0 : take_object(r, document);

    for (size_t i = 0; code == 0 && i < json_array_size(document); i++) {
        code = take_object(r, json_array_get(document, i));
    }
    return code;
}

/* The unread text. jansson gets it in single bytes, so that `at` ends just behind the document.
 * jansson's own position would overflow at 2 GiB. */
struct unread_text {
    const char *at, *end;
    uint64_t line;
};

static size_t next_byte(void *out, size_t size, void *arg)
{
    struct unread_text *rest = arg;

    (void)size;
    if (rest->at == rest->end) {
        return 0;
    }
    rest->line += *rest->at == '\n';
    *(char *)out = *rest->at++;
    return 1;
}

/* Skips white space and byte order marks, since each document may come from a file of its own.
 * Returns false if the text has ended. */
static bool skip_blanks(struct unread_text *rest)
{
    for (;;) {
        const size_t bom = text_bom_size(rest->at, (size_t)(rest->end - rest->at));

        if (bom) {
            rest->at += bom;
        } else if (rest->at < rest->end && isspace((unsigned char)*rest->at)) {
            rest->line += *rest->at++ == '\n';
        } else {
            return rest->at < rest->end;
        }
    }
}

/* Parses the next JSON document. Integers are read as reals, because etcd's ids need all 64 bits,
 * which jansson's integers lack. */
static json_t *parse(struct unread_text *rest, json_error_t *why)
{
    return json_load_callback(next_byte, rest,
                              JSON_DISABLE_EOF_CHECK | JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL |
                                  JSON_REJECT_DUPLICATES,
                              why);
}

static int read_document(struct key_json_reader *r, struct unread_text *rest)
{
    char what[JSON_ERROR_TEXT_LENGTH + 40];
    json_error_t why;

    r->line = rest->line;
    json_t *document = parse(rest, &why);
    if (!document && json_error_code(&why) == json_error_premature_end_of_input) {
        return refuse(r, r->line, "the JSON that begins here ends too early",
                      "Copy the whole file");
    }
    if (!document) {
        (void)snprintf(what, sizeof what, "invalid JSON in column %d: %s", why.column, why.text);
        return refuse(r, r->line + (uint64_t)why.line - 1, what, EXPECTED);
    }
    int code = take_document(r, document);
    json_decref(document);
    return code;
}

int key_json_read(const char *text, size_t size, struct key_list *out, struct ctl_error *e)
{
    struct key_json_reader r = {.list = out, .error = e};
    struct unread_text rest = {text, text + size, 1};
    int code = 0;

    out->is_json = true;
    while (code == 0 && skip_blanks(&rest)) {
        code = read_document(&r, &rest);
    }
    code = code ? code : check_cut(&r, NULL);
    if (code == 0 && r.ambiguous_line && !r.has_plain) {
        code = refuse_single(&r);
    }
    if (code == 0 && r.guess_line && !r.has_plain && !out->force) {
        code = refuse(&r, r.guess_line, "all keys and values could be base64",
                      "If they are from etcdctl, keep its header, as in jq '.kvs |= map(...)'. If "
                      "they are text, give --force");
    }
    json_decref(r.cut);
    buf_done(&r.key);
    buf_done(&r.value);
    return code;
}

bool key_json_may_be(const char *text, size_t size)
{
    struct unread_text rest = {text, text + size, 1};

    return !skip_blanks(&rest) || *rest.at == '{' || *rest.at == '[';
}

/* Distinguishes JSON from text by the first tab in the first line. In a text, that tab follows the
 * key. In JSON, it is inside the document, or behind a list of keys. */
bool key_json_is(const char *text, size_t size)
{
    struct unread_text rest = {text, text + size, 1};

    if (!key_json_may_be(text, size) || !skip_blanks(&rest)) {
        return false;
    }
    const char *tab = rest.at;
    while (tab < rest.end && *tab != '\t' && *tab != '\n') {
        tab++;
    }
    if (tab == rest.end || *tab != '\t') {
        return true;
    }
    json_t *document = parse(&rest, NULL);
    const bool is_json = document && (rest.at > tab || is_list(document));
    json_decref(document);
    return is_json;
}
