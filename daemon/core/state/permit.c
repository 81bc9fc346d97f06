#include "core/state/permit.h"

#include <inttypes.h>
#include <string.h>

void permit_encode(const struct permit *p, struct buf *out)
{
    buf_printf(out, "member=%" PRIu32 " store=%s since_ms=%" PRIu64 "%s", p->member, p->store_id,
               p->granted_at_ms, p->has_failed ? " failed" : "");
}

static bool consume_literal(struct cursor *c, const char *text)
{
    const size_t size = strlen(text);

    if (c->left < size || memcmp(c->data, text, size) != 0) {
        return false;
    }
    *c = cursor_over(c->data + size, c->left - size);
    return true;
}

static bool parse_decimal(struct cursor *c, uint64_t most, uint64_t *out)
{
    const size_t before = c->left;

    for (*out = 0; c->left && *out <= most && *c->data >= '0' && *c->data <= '9';) {
        *out = *out * 10 + cursor_u8(c) - '0';
    }
    return c->left < before && *out <= most;
}

static bool parse_store_id(struct cursor *c, char store[UUID_TEXT_SIZE])
{
    size_t size = 0;

    while (size < UUID_TEXT_SIZE - 1 && c->left && *c->data != ' ') {
        store[size++] = (char)cursor_u8(c);
    }
    store[size] = 0;
    return size == UUID_TEXT_SIZE - 1;
}

bool permit_decode(const void *value, size_t size, struct permit *out)
{
    struct cursor c = cursor_over(value, size);
    uint64_t member = 0;
    const bool is_whole = consume_literal(&c, "member=") &&
                          parse_decimal(&c, UINT32_MAX, &member) &&
                          consume_literal(&c, " store=") && parse_store_id(&c, out->store_id) &&
                          consume_literal(&c, " since_ms=") &&
                          parse_decimal(&c, UINT64_C(1) << 52U, &out->granted_at_ms);

    out->member = (uint32_t)member;
    out->has_failed = consume_literal(&c, " failed");
    return is_whole && (out->has_failed || c.left == 0 || consume_literal(&c, " "));
}

bool permit_find(const struct state *s, struct permit *out)
{
    struct state_kv kv;

    return state_get(s, PERMIT_KEY, sizeof PERMIT_KEY - 1, &kv) &&
           permit_decode(kv.value, kv.value_size, out);
}

bool permit_is_for_member(const struct permit *p, uint64_t member, const char *store)
{
    return p->member == member && (!store || strcmp(p->store_id, store) == 0);
}

uint64_t permit_age_ms(const struct permit *p, uint64_t now_ms)
{
    return now_ms > p->granted_at_ms ? now_ms - p->granted_at_ms : 0;
}

uint32_t permit_exclude_from_span(const struct key_span *span, struct key_span parts[2])
{
    static const uint8_t key[] = PERMIT_KEY; /* with its NUL, it is the next key */
    const uint16_t size = sizeof key - 1;

    if (!span_has_key(span, key, size) || key_compare(span->key, span->key_size, key, size) == 0) {
        return 0;
    }
    parts[0] = (struct key_span){span->key, key, span->key_size, size};
    parts[1] = (struct key_span){key, span->end, sizeof key, span->end_size};
    return span_has_key(span, key, sizeof key) ? 2 : 1;
}

void permit_drop(struct state *s, struct state_rows *rows)
{
    const struct state_op drop = {.type = STATE_OP_DELETE,
                                  .key = (const uint8_t *)PERMIT_KEY,
                                  .key_size = sizeof PERMIT_KEY - 1};

    if (permit_find(s, &(struct permit){0})) {
        state_write_without_entry(s, &drop, rows);
    }
}
