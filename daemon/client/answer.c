#include "client/answer.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/base64.h"

json_t *answer_parse(const struct buf *text)
{
    return json_loadb((const char *)text->data, text->size, JSON_ALLOW_NUL, NULL);
}

bool answer_put_bytes(const json_t *object, const char *key, struct buf *out)
{
    char key_base64[32];
    const json_t *text = json_object_get(object, key);

    if (json_is_string(text)) {
        buf_put(out, json_string_value(text), json_string_length(text));
        return true;
    }
    (void)snprintf(key_base64, sizeof key_base64, "%s_base64", key);
    text = json_object_get(object, key_base64);
    return json_is_string(text) &&
           base64_decode(json_string_value(text), json_string_length(text), out);
}

bool answer_put_escaped(const json_t *object, const char *key, struct buf *out)
{
    struct buf bytes = BUF_INIT;
    const bool has = answer_put_bytes(object, key, &bytes);

    terminal_put_escaped(out, bytes.data, bytes.size);
    buf_done(&bytes);
    return has;
}

const char *answer_text(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

uint64_t answer_number(const json_t *object, const char *key, uint64_t absent)
{
    const json_t *v = json_object_get(object, key);

    return json_is_integer(v) ? (uint64_t)json_integer_value(v) : absent;
}

bool answer_is_true(const json_t *object, const char *key)
{
    return json_is_true(json_object_get(object, key));
}

bool answer_text_equals(const json_t *object, const char *key, const char *text)
{
    const char *own = answer_text(object, key);
    return own && strcmp(own, text) == 0;
}

const char *answer_text_or_dash(const json_t *object, const char *key)
{
    const char *text = answer_text(object, key);

    return text && text[0] ? text : "-";
}

struct human_text answer_number_text(const json_t *object, const char *key)
{
    const uint64_t v = answer_number(object, key, UINT64_MAX);
    struct human_text digits = {"-"};

    if (v != UINT64_MAX) {
        (void)snprintf(digits.text, sizeof digits.text, "%" PRIu64, v);
    }
    return digits;
}

void answer_number_cell(struct table *t, const json_t *object, const char *key)
{
    table_add_cell(t, "%s", answer_number_text(object, key).text);
}

void answer_duration_cell(struct table *t, const json_t *object, const char *key)
{
    uint64_t ms = answer_number(object, key, UINT64_MAX);
    struct human_text duration = human_duration_text(ms);

    table_add_cell(t, "%s", ms == UINT64_MAX ? "-" : duration.text);
}

static bool has_namesake(const json_t *members, uint64_t id, const char *name)
{
    ANSWER_FOREACH (other, members) {
        if (name && answer_number(other, "id", 0) != id &&
            answer_text_equals(other, "name", name)) {
            return true;
        }
    }
    return false;
}

struct human_label answer_member_label(const json_t *members, uint64_t id, const char *name)
{
    return human_member_name(id, name, has_namesake(members, id, name));
}

struct answer_member_name answer_find_member_name(const json_t *answer, uint64_t id,
                                                  const char *name)
{
    const json_t *status = json_object_get(answer, "status");
    const json_t *members = json_object_get(status ? status : answer, "members");
    json_t *names = json_object_get(answer, "member_names");
    char key[24];

    (void)snprintf(key, sizeof key, "%" PRIu64, id);
    ANSWER_FOREACH (m, members) {
        name = !name && answer_number(m, "id", 0) == id ? answer_text(m, "name") : name;
    }
    name = name ? name : answer_text(names, key);
    name = name ? name : answer_text(json_object_get(answer, "former_names"), key);

    struct answer_member_name found = {name && name[0] ? name : NULL,
                                       has_namesake(members, id, name)};
    for (void *at = json_object_iter(names); name && at; at = json_object_iter_next(names, at)) {
        const char *other = json_object_iter_key(at);

        found.has_namesake |= strcmp(other, key) != 0 && answer_text_equals(names, other, name);
    }
    return found;
}

struct human_label answer_find_member_label(const json_t *answer, uint64_t id, const char *name)
{
    const struct answer_member_name found = answer_find_member_name(answer, id, name);

    return human_member_name(id, found.text, found.has_namesake);
}

struct human_label answer_label_of_member(const json_t *members, const json_t *member)
{
    return answer_member_label(members, answer_number(member, "id", 0),
                               answer_text(member, "name"));
}

struct human_label answer_label_from_status(const json_t *status, uint64_t id)
{
    const json_t *leader = json_object_get(status, "leader");
    const json_t *members = json_object_get(status, "members");

    ANSWER_FOREACH (member, members) {
        if (answer_number(member, "id", 0) == id) {
            return answer_label_of_member(members, member);
        }
    }
    /* A joining node knows its leader before it knows the members. */
    return answer_number(leader, "id", 0) == id ? answer_label_of_member(members, leader)
                                                : human_name_with_id(id, NULL);
}
