#include "core/state/forgotten.h"

#include "core/state/internal.h"
#include "core/state/own.h"

static const char prefix[] = OWN_PREFIX "forgot-";
enum { PREFIX_SIZE = sizeof prefix - 1 };
_Static_assert(PREFIX_SIZE + STATE_NAME_MAX <= STATE_SHORT_KEY_MAX, "each lock can have a record");

static void put_key(struct cursor name, struct buf *out)
{
    buf_put(out, prefix, PREFIX_SIZE);
    buf_put(out, name.data, name.left);
}

uint64_t forgotten_at(const struct state *s, struct cursor name)
{
    struct buf key = BUF_INIT;

    put_key(name, &key);
    const struct kv_item *item = kv_find(&s->map, key.data, key.size);
    buf_done(&key);
    return item ? item->mod_revision : 0;
}

bool forgotten_is_new(const struct state *s)
{
    for (uint32_t i = 0; s->level > 1 && i < s->run->changes_count; i++) {
        const struct kv_item *item = s->run->changes[i].after;

        if (item && item->key_size > PREFIX_SIZE && memcmp(item->key, prefix, PREFIX_SIZE) == 0) {
            return true;
        }
    }
    return false;
}

/* NULL: there is space for another record. */
static const struct kv_item *find_surplus(const struct state *s)
{
    uint8_t end[STATE_KEY_MAX];
    const struct span all = span_of_prefix((const uint8_t *)prefix, PREFIX_SIZE, end);
    const struct kv_item *oldest = NULL;
    uint32_t count = 0;

    for (struct kv_item *item = kv_first_in(&s->map, &all); item; item = kv_next_in(item, &all)) {
        oldest = oldest && oldest->mod_revision < item->mod_revision ? oldest : item;
        count++;
    }
    return count >= FORGOTTEN_MAX ? oldest : NULL;
}

void forgotten_put(const struct state *s, struct cursor name, struct buf *memory,
                   struct state_txn *txn)
{
    const struct kv_item *surplus = forgotten_at(s, name) ? NULL : find_surplus(s);

    if (surplus) {
        txn->ops[txn->ops_count++] = (struct state_op){
            .type = STATE_OP_DELETE, .key = surplus->key, .key_size = surplus->key_size};
    }
    put_key(name, memory);
    txn->ops[txn->ops_count++] = (struct state_op){
        .type = STATE_OP_PUT, .key = memory->data, .key_size = (uint16_t)memory->size};
}
