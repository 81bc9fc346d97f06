#include "store/record.h"

#include <endian.h>
#include <string.h>

#include "base/buf.h"
#include "base/crc.h"

static uint8_t *put_u16(uint8_t *p, uint16_t v)
{
    v = htole16(v);
    memcpy(p, &v, sizeof v);
    return p + sizeof v;
}

static uint8_t *put_u32(uint8_t *p, uint32_t v)
{
    v = htole32(v);
    memcpy(p, &v, sizeof v);
    return p + sizeof v;
}

static uint8_t *put_u64(uint8_t *p, uint64_t v)
{
    v = htole64(v);
    memcpy(p, &v, sizeof v);
    return p + sizeof v;
}

static uint8_t *put_uuid(uint8_t *p, const struct uuid *u)
{
    memcpy(p, u->bytes, sizeof u->bytes);
    return p + sizeof u->bytes;
}

/* ---- Named records ---- */

/* Returns the checksum of a named record. It covers the name, so that one record cannot pass for
 * another. */
static uint32_t named_record_checksum(const char *name, const uint8_t *record, size_t size)
{
    return crc32c(crc32c(0, name, strlen(name)), record + 4, size - 4);
}

static void put_checksum(const char *name, uint8_t *record, size_t size)
{
    (void)put_u32(record, named_record_checksum(name, record, size));
}

/* Verifies the checksum of a named record, and leaves the cursor `c` after it. Returns NULL, or
 * what is wrong. */
static const char *verify_checksum(const char *name, const void *data, size_t size,
                                   struct cursor *c)
{
    if (size < 8) {
        return "record too short";
    }
    *c = cursor_over(data, size);
    if (cursor_u32(c) != named_record_checksum(name, data, size)) {
        return "checksum differs";
    }
    return NULL;
}

/* Also rejects a record whose checksum fits another name, because its name is then damaged. */
const char *store_record_check_named(struct cursor name, struct cursor record)
{
    static const char *const names[] = {STORE_NAME_FMT,    STORE_NAME_HARD, STORE_NAME_BOOT,
                                        STORE_NAME_USED,   STORE_NAME_BASE, STORE_NAME_POSITION,
                                        STORE_NAME_APPLIED};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const bool has_name =
            name.left == strlen(names[i]) && memcmp(name.data, names[i], name.left) == 0;
        const bool has_sum =
            !verify_checksum(names[i], record.data, record.left, &(struct cursor){0});

        if (has_name != has_sum) {
            return "the checksum of a named record differs";
        }
    }
    return NULL;
}

void store_record_put_identity(const struct store_identity *identity,
                               uint8_t out[STORE_IDENTITY_SIZE])
{
    uint8_t *p = put_u32(out + 4, identity->format);

    p = put_u32(p, identity->node_id);
    p = put_u64(p, identity->created_ms);
    (void)put_uuid(p, &identity->store_id);
    put_checksum(STORE_NAME_FMT, out, STORE_IDENTITY_SIZE);
}

bool store_record_is_known_format(uint32_t format)
{
    return format >= STORE_FORMAT_MIN && format <= STORE_FORMAT;
}

const char *store_record_get_identity(const void *data, size_t size, struct store_identity *out)
{
    struct store_identity found;
    struct cursor c;
    const char *why = verify_checksum(STORE_NAME_FMT, data, size, &c);

    if (why) {
        return why;
    }
    found.format = cursor_u32(&c);
    if (!store_record_is_known_format(found.format)) {
        return "the format is of another version of raftd";
    }
    if (size != STORE_IDENTITY_SIZE) {
        return "record has the wrong size";
    }
    found.node_id = cursor_u32(&c);
    found.created_ms = cursor_u64(&c);
    cursor_copy(&c, &found.store_id, sizeof found.store_id);
    *out = found;
    return NULL;
}

uint32_t store_record_get_format(const void *data, size_t size)
{
    struct cursor c;

    return verify_checksum(STORE_NAME_FMT, data, size, &c) ? 0 : cursor_u32(&c);
}

bool store_record_same_identity(const struct store_identity *a, const struct store_identity *b)
{
    return a->node_id == b->node_id && a->created_ms == b->created_ms &&
           uuid_equal(&a->store_id, &b->store_id);
}

void store_record_put_hard_state(const struct store_hard_state *hard, uint8_t out[STORE_HARD_SIZE])
{
    uint8_t *p = put_u32(out + 4, hard->vote);

    p = put_u64(p, hard->term);
    p = put_uuid(p, &hard->cluster);
    (void)put_u32(p, hard->loyal_ms);
    put_checksum(STORE_NAME_HARD, out, STORE_HARD_SIZE);
}

const char *store_record_get_hard_state(const void *data, size_t size, struct store_hard_state *out)
{
    struct store_hard_state found;
    struct cursor c;
    const char *why = verify_checksum(STORE_NAME_HARD, data, size, &c);

    if (why) {
        return why;
    }
    if (size != STORE_HARD_SIZE) {
        return "record has the wrong size";
    }
    found.vote = cursor_u32(&c);
    found.term = cursor_u64(&c);
    cursor_copy(&c, &found.cluster, sizeof found.cluster);
    found.loyal_ms = cursor_u32(&c);
    *out = found;
    return NULL;
}

void store_record_put_position(const struct store_journal_position *position,
                               uint8_t out[STORE_POSITION_SIZE])
{
    uint8_t *p = put_u32(out + 4, position->journal_pages);

    p = put_u64(p, position->next_batch);
    p = put_u32(put_u32(p, position->next_page), 0);
    (void)put_u64(p, position->last_batch_in_lmdb);
    put_checksum(STORE_NAME_POSITION, out, STORE_POSITION_SIZE);
}

const char *store_record_get_position(const void *data, size_t size,
                                      struct store_journal_position *out)
{
    struct store_journal_position found;
    struct cursor c;
    const char *why = verify_checksum(STORE_NAME_POSITION, data, size, &c);

    if (why || size != STORE_POSITION_SIZE) {
        return why ? why : "record has the wrong size";
    }
    found.journal_pages = cursor_u32(&c);
    found.next_batch = cursor_u64(&c);
    found.next_page = cursor_u32(&c);
    (void)cursor_u32(&c);
    found.last_batch_in_lmdb = cursor_u64(&c);
    if (found.next_page >= found.journal_pages || found.last_batch_in_lmdb >= found.next_batch) {
        return "its numbers are impossible";
    }
    *out = found;
    return NULL;
}

void store_record_put_start_count(uint64_t incarnation, uint8_t out[STORE_BOOT_SIZE])
{
    (void)put_u64(put_u32(out + 4, 0), incarnation);
    put_checksum(STORE_NAME_BOOT, out, STORE_BOOT_SIZE);
}

const char *store_record_get_start_count(const void *data, size_t size, uint64_t *incarnation)
{
    struct cursor c;
    const char *why = verify_checksum(STORE_NAME_BOOT, data, size, &c);

    if (why) {
        return why;
    }
    if (size != STORE_BOOT_SIZE) {
        return "record has the wrong size";
    }
    (void)cursor_u32(&c);
    *incarnation = cursor_u64(&c);
    return NULL;
}

void store_record_put_version(const char *version, struct buf *out)
{
    out->size = 0;
    buf_put_u64(out, 0); /* the checksum, and 4 unused bytes */
    buf_put_str(out, version);
    put_checksum(STORE_NAME_USED, out->data, out->size);
}

const char *store_record_get_version(const void *data, size_t size, char out[STORE_VERSION_SIZE])
{
    struct cursor c;
    const char *why = verify_checksum(STORE_NAME_USED, data, size, &c);

    if (why) {
        return why;
    }
    (void)cursor_u32(&c);
    size_t length = c.left;
    const uint8_t *version = cursor_bytes(&c, length);
    if (!version || length >= STORE_VERSION_SIZE || memchr(version, 0, length)) {
        return "record has the wrong size";
    }
    memcpy(out, version, length);
    out[length] = 0;
    return NULL;
}

/* ---- Points ---- */

static void put_raft_point(struct buf *out, const struct raft_log_point *p)
{
    buf_put_u64(out, p->index);
    buf_put_u64(out, p->term);
    buf_put_u64(out, p->chain_hash);
    buf_put_u64(out, p->membership_index);
    if (p->membership) {
        buf_put(out, p->membership->data, p->membership->size);
    }
}

/* Decodes a point from the rest of the record. Returns false if it is invalid. */
static bool get_raft_point(struct cursor *c, struct raft_log_point *out)
{
    struct raft_log_point p = {.index = cursor_u64(c)};

    p.term = cursor_u64(c);
    p.chain_hash = cursor_u64(c);
    p.membership_index = cursor_u64(c);
    size_t size = c->left;
    const uint8_t *membership = cursor_bytes(c, size);
    if (c->has_overrun || p.index == 0 || p.membership_index > p.index) {
        return false;
    }
    p.membership = size ? blob_copy(membership, (uint32_t)size) : NULL;
    *out = p;
    return true;
}

void store_record_put_base(const struct raft_log_point *base, struct buf *out)
{
    out->size = 0;
    buf_put_u64(out, 0); /* the checksum, and 4 unused bytes */
    put_raft_point(out, base);
    put_checksum(STORE_NAME_BASE, out->data, out->size);
}

const char *store_record_get_base(const void *data, size_t size, struct raft_log_point *out)
{
    struct cursor c;
    const char *why = verify_checksum(STORE_NAME_BASE, data, size, &c);

    if (why) {
        return why;
    }
    (void)cursor_u32(&c);
    return get_raft_point(&c, out) ? NULL : "record has the wrong size";
}

enum { APPLIED_INSTALLED = 1 };

void store_record_put_applied(const struct store_applied *applied, struct buf *out)
{
    out->size = 0;
    buf_put_u32(out, 0); /* the checksum */
    buf_put_u32(out, applied->is_from_snapshot ? APPLIED_INSTALLED : 0);
    buf_put_u64(out, applied->revision);
    buf_put_u64(out, applied->digest);
    put_raft_point(out, &applied->last_entry);
    put_checksum(STORE_NAME_APPLIED, out->data, out->size);
}

const char *store_record_get_applied(const void *data, size_t size, struct store_applied *out)
{
    struct store_applied found = {0};
    struct cursor c;
    const char *why = verify_checksum(STORE_NAME_APPLIED, data, size, &c);

    if (why) {
        return why;
    }
    uint32_t flags = cursor_u32(&c);
    found.revision = cursor_u64(&c);
    found.digest = cursor_u64(&c);
    found.is_from_snapshot = flags & APPLIED_INSTALLED;
    if (flags & ~(uint32_t)APPLIED_INSTALLED) {
        return "flags are not known to this raftd";
    }
    if (!get_raft_point(&c, &found.last_entry)) {
        return "record has the wrong size";
    }
    *out = found;
    return NULL;
}

/* ---- Log records ---- */

/* Returns the checksum of a log record. It covers the index, so that a record under the wrong key
 * is detected. */
static uint32_t entry_checksum(raft_index index, const uint8_t *record, size_t size)
{
    uint64_t key = htole64(index);

    return crc32c(crc32c(0, &key, sizeof key), record + 4, size - 4);
}

static size_t payload_size_of(const struct raft_entry *entry)
{
    return entry->data ? entry->data->size : 0;
}

size_t store_record_entry_size(const struct raft_entry *entry)
{
    return STORE_ENTRY_HEADER_SIZE + payload_size_of(entry);
}

void store_record_put_entry(const struct raft_entry *entry, uint8_t *out)
{
    size_t payload_size = payload_size_of(entry);
    uint8_t *p = out + 4;

    *p++ = STORE_ENTRY_VERSION;
    *p++ = (uint8_t)entry->type;
    p = put_u16(p, 0);
    p = put_u64(p, entry->term);
    p = put_u64(p, entry->chain_hash);
    if (payload_size) {
        memcpy(p, entry->data->data, payload_size);
    }
    (void)put_u32(out, entry_checksum(entry->index, out, STORE_ENTRY_HEADER_SIZE + payload_size));
}

static bool is_entry_type(uint8_t type)
{
    return type == RAFT_ENTRY_NOOP || type == RAFT_ENTRY_MEMBERSHIP || type == RAFT_ENTRY_COMMAND;
}

const char *store_record_get_entry(raft_index index, const void *data, size_t size,
                                   struct store_entry_view *out)
{
    struct cursor c = cursor_over(data, size);

    if (size < STORE_ENTRY_HEADER_SIZE) {
        return "record too short";
    }
    if (cursor_u32(&c) != entry_checksum(index, data, size)) {
        return "checksum differs";
    }
    uint8_t version = cursor_u8(&c);
    uint8_t type = cursor_u8(&c);
    uint16_t flags = cursor_u16(&c);
    if (version != STORE_ENTRY_VERSION || !is_entry_type(type) || flags != 0) {
        return "version, type or flags are not known to this raftd";
    }
    out->type = (enum raft_entry_type)type;
    out->term = cursor_u64(&c);
    out->chain_hash = cursor_u64(&c);
    out->payload_size = c.left;
    out->payload = cursor_bytes(&c, c.left);
    return NULL;
}

struct raft_entry store_record_view_to_entry(raft_index index, const struct store_entry_view *view)
{
    return (struct raft_entry){
        .index = index,
        .term = view->term,
        .chain_hash = view->chain_hash,
        .type = view->type,
        .data = view->payload_size ? blob_copy(view->payload, view->payload_size) : NULL};
}
