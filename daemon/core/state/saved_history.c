#include "core/state/saved_history.h"

#include <string.h>

#include "base/crc.h"
#include "core/state/internal.h"

enum { FORMAT = 1, HAS_BEFORE = 1, HAS_AFTER = 2 };

static_assert((int)SAVED_REMAINS_MAX == (int)REMAINS_BYTES_MAX,
              "a change takes less than its cost");

static const struct saved_history_owner NO_OWNER;

/* written in place of a revision's number of changes */
static const uint32_t SUMMARY_MARK = UINT32_MAX;

/* ---- Writing ---- */

struct history_writer {
    struct buf *out;
    size_t checksummed_size; /* the size after the last crc */
    uint32_t crc;
};

static void put_crc(struct history_writer *w)
{
    w->crc = crc32c(w->crc, w->out->data + w->checksummed_size, w->out->size - w->checksummed_size);
    buf_put_u32(w->out, w->crc);
    w->checksummed_size = w->out->size;
}

static void put_change(struct buf *out, const struct change *change)
{
    const struct kv_item *key = change_key_item(change), *before = change->before;

    buf_put_u8(out, (uint8_t)((before ? HAS_BEFORE : 0) | (change->after ? HAS_AFTER : 0)));
    buf_put_u16(out, key->key_size);
    buf_put(out, key->key, key->key_size);
    if (change->after) {
        buf_put_u64(out, change->after->hash);
    }
    if (before) {
        buf_put_u64(out, before->create_revision);
        buf_put_u64(out, before->mod_revision);
        buf_put_u64(out, before->version);
        buf_put_u64(out, before->lease);
        buf_put_u32(out, before->value_size);
        buf_put(out, kv_value(before), before->value_size);
    }
}

/* Writes one revision, whose changes end before the change number `*end`, and moves `*end` to its
 * first change. Returns false if the revision does not fit into `size_max`. */
static bool put_revision(struct history_writer *w, const struct history *h, uint64_t revision,
                         uint64_t *end, size_t size_max)
{
    uint64_t first = *end;

    while (first > h->first_change && history_change_at(h, first - 1)->revision == revision) {
        first--;
    }
    buf_put_u32(w->out, (uint32_t)(*end - first));
    while (*end > first && w->out->size <= size_max) {
        put_change(w->out, history_change_at(h, --*end));
    }
    if (w->out->size + sizeof w->crc > size_max) {
        return false;
    }
    put_crc(w);
    return true;
}

static void put_summary(struct history_writer *w, const struct change_summary *summary)
{
    buf_put_u32(w->out, SUMMARY_MARK);
    summary_encode(summary, w->out);
    put_crc(w);
}

static void put_remains(struct history_writer *w, const struct history *h,
                        const struct change_summary *summary, uint64_t oldest)
{
    struct kept_revisions r = history_select_remains(h, summary, oldest);

    for (uint32_t end = r.count; end > 0;) {
        const uint32_t first = remains_seek_revision(&r, r.changes[end - 1].revision);

        buf_put_u64(w->out, r.changes[first].revision);
        buf_put_u32(w->out, end - first);
        while (end > first) {
            put_change(w->out, &r.changes[--end]);
        }
        put_crc(w);
    }
    remains_done(&r);
}

/* Writes the summary and the remains of the changes before the revision `oldest`. */
static void put_summary_and_remains(struct history_writer *w, const struct history *h,
                                    uint64_t oldest)
{
    struct change_summary summary = history_summarize_before(h, oldest);

    put_summary(w, &summary);
    put_remains(w, h, &summary, oldest);
    summary_done(&summary);
}

static struct history_writer write_header(const struct state *s,
                                          const struct saved_history_owner *owner,
                                          uint64_t compacted, struct buf *out)
{
    struct history_writer w = {.out = out, .checksummed_size = out->size};

    buf_put_u8(out, FORMAT);
    buf_put(out, owner, sizeof *owner);
    buf_put_u64(out, s->history->newest_revision);
    buf_put_u64(out, s->keys.digest);
    buf_put_u64(out, compacted);
    put_crc(&w);
    return w;
}

/* Writes revisions from the newest back to `oldest`, as far as they fit into `size_max`. Returns
 * the oldest revision that was written. */
static uint64_t put_revisions(struct history_writer *w, const struct history *h, uint64_t oldest,
                              size_t size_max)
{
    uint64_t revision = h->newest_revision, end = h->end_change;

    while (revision >= oldest && put_revision(w, h, revision, &end, size_max)) {
        revision--;
    }
    w->out->size = w->checksummed_size;
    return revision + 1;
}

void saved_history_encode(const struct state *s, const struct saved_history_owner *owner,
                          size_t size_max, struct buf *out)
{
    const struct history *h = s->history;

    if (s->feature_level < 2) {
        return;
    }
    struct history_writer w = write_header(s, owner, h->compacted_revision, out);
    const uint64_t oldest = put_revisions(&w, h, h->oldest_revision, size_max);

    if (oldest <= h->newest_revision) {
        put_summary_and_remains(&w, h, oldest);
    } else {
        out->size = 0;
    }
}

/* ---- Reading ---- */

struct history_reader {
    const struct state *state;
    struct cursor in;
    const uint8_t *checksummed_end; /* the byte after the last crc */
    uint32_t crc;
    uint64_t revision;               /* the next one to undo */
    uint64_t digest;                 /* of the keys at that revision */
    struct kv_map earliest_versions; /* the earliest version of each key that was read so far */
    struct change *changes;          /* from the newest one back */
    uint32_t count, capacity;
    struct change_summary summary; /* its `since_revision` is 0 if none was read */
    bool has_reached_remains;      /* everything before the remains was read intact */
};

static bool check_crc(struct history_reader *r)
{
    r->crc = crc32c(r->crc, r->checksummed_end, (size_t)(r->in.data - r->checksummed_end));
    bool is_equal = cursor_u32(&r->in) == r->crc;

    r->checksummed_end = r->in.data;
    return is_equal && !r->in.has_overrun;
}

static struct kv_item *read_key_version(struct cursor *in, struct state_kv *kv)
{
    kv->create_revision = cursor_u64(in);
    kv->mod_revision = cursor_u64(in);
    kv->version = cursor_u64(in);
    kv->lease = cursor_u64(in);
    kv->value_size = cursor_u32(in);
    kv->value = cursor_bytes(in, kv->value_size);
    in->has_overrun |= kv->value_size > STATE_VALUE_MAX || kv->lease > STATE_LEASE_ID_MAX;
    return in->has_overrun ? NULL : kv_item_new(kv);
}

/* Adds a decoded change to the reader's list, and takes over `before`. The version that the change
 * wrote is the one that the key's next change replaced, or else the one in the state. In the
 * remains that next change may be missing, and the version is then unknown. */
static void store_decoded_change(struct history_reader *r, const struct state_kv *key,
                                 struct kv_item *before, const uint64_t *after_hash)
{
    struct kv_item *later = kv_find(&r->earliest_versions, key->key, key->key_size), *after = NULL;

    if (after_hash) {
        after = later ? later : kv_find(&r->state->keys, key->key, key->key_size);
        const bool fits = after && after->hash == *after_hash && after->mod_revision == r->revision;

        r->in.has_overrun |= !fits && !r->has_reached_remains;
        after = fits ? kv_ref(after) : change_new_key_only_item(key->key, key->key_size);
    }
    r->changes = mem_grow(r->changes, r->count, &r->capacity, sizeof *r->changes);
    r->changes[r->count++] = (struct change){r->revision, before, after};
    if (later || before) {
        kv_replace(&r->earliest_versions, later, kv_ref(before));
        kv_unref(later);
    }
}

static void read_change(struct history_reader *r)
{
    uint8_t flags = cursor_u8(&r->in);
    struct state_kv kv = {.key_size = cursor_u16(&r->in)};

    kv.key = cursor_bytes(&r->in, kv.key_size);
    r->in.has_overrun |= flags == 0 || flags > (HAS_BEFORE | HAS_AFTER) || kv.key_size == 0 ||
                         kv.key_size > STATE_KEY_MAX;
    uint64_t after_hash = flags & HAS_AFTER ? cursor_u64(&r->in) : 0;
    struct kv_item *before = flags & HAS_BEFORE ? read_key_version(&r->in, &kv) : NULL;

    if (r->in.has_overrun) {
        return;
    }
    if (r->revision > r->state->revision) {
        r->digest += (before ? before->hash : 0) - after_hash;
        kv_unref(before);
    } else {
        store_decoded_change(r, &kv, before, flags & HAS_AFTER ? &after_hash : NULL);
    }
}

static void read_summary(struct history_reader *r)
{
    r->summary = summary_decode(&r->in);
    r->has_reached_remains = check_crc(r);
    if (!r->has_reached_remains || r->summary.since_revision == 0) {
        summary_done(&r->summary);
    }
}

/* Reads one revision. Returns false, and keeps none of its changes, if it is damaged. Also returns
 * false if the summary comes instead, which is then read. */
static bool read_revision(struct history_reader *r)
{
    uint32_t kept = r->count, left = cursor_u32(&r->in);

    if (left == SUMMARY_MARK && !r->has_reached_remains) {
        read_summary(r);
        return false;
    }
    for (; left > 0 && !r->in.has_overrun; left--) {
        read_change(r);
    }
    if (check_crc(r)) {
        return true;
    }
    while (r->count > kept) {
        change_done(&r->changes[--r->count]);
    }
    return false;
}

static const char *read_header(struct history_reader *r, const struct saved_history_owner *owner,
                               uint64_t *compacted)
{
    uint8_t format = cursor_u8(&r->in);
    const uint8_t *written_by = cursor_bytes(&r->in, sizeof *owner);

    r->revision = cursor_u64(&r->in);
    r->digest = cursor_u64(&r->in);
    *compacted = cursor_u64(&r->in);
    if (!check_crc(r) || format != FORMAT) {
        return "it is damaged, or has an unknown format";
    }
    if (memcmp(written_by, owner, sizeof *owner) != 0) {
        return "it belongs to another cluster or data directory";
    }
    return r->revision < r->state->revision ? "it is older than the state" : NULL;
}

/* Reads revisions from about `bytes` of input. Returns true if all are read, or false if there may
 * be more. */
static bool read_revisions(struct history_reader *r, size_t bytes)
{
    for (const size_t left = r->in.left; left - r->in.left < bytes; r->revision--) {
        if (r->revision == 0 || !read_revision(r)) {
            return true;
        }
    }
    return false;
}

static const char *check_history_fits_state(const struct history_reader *r)
{
    uint64_t newest = r->state->revision;

    if (r->revision >= newest || r->state->feature_level < 2) {
        return "it does not have the revision of the state";
    }
    return r->digest == r->state->keys.digest ? NULL
                                              : "it belongs to other keys than the state has";
}

/* Returns a summary of the changes before `oldest`, for saved bytes whose own summary is missing or
 * damaged. After a snapshot, the history `h` can reach further back than the saved bytes. */
static struct change_summary fallback_summary(const struct history *h, uint64_t oldest)
{
    return h->dropped_key_ranges.since_revision < oldest
               ? history_summarize_before(h, oldest)
               : (struct change_summary){.since_revision = oldest};
}

/* Resets the state's history to begin with the oldest revision that was read. The checkpoint's
 * remains are kept, in case the saved bytes have lost theirs. */
static void reset_history_for_restore(struct state *s, const struct history_reader *r,
                                      uint64_t compacted)
{
    struct history *h = s->history;
    const struct change_summary summary = r->summary.since_revision
                                              ? summary_copy(&r->summary)
                                              : fallback_summary(h, r->revision + 1);
    const struct kept_revisions remains = history_select_remains(h, &summary, r->revision + 1);

    history_reset(h, r->revision + 1);
    history_set_summary(h, summary);
    h->kept_old_revisions = remains;
    h->compacted_revision = compacted;
}

/* Moves decoded changes into the state's history, oldest first, up to the equivalent of `bytes`.
 * Returns true if none is left. */
static bool move_changes_to_history(struct state *s, struct history_reader *r, size_t bytes)
{
    enum { CHANGE_BYTES = 16 }; /* about the encoded size of the smallest change */

    for (size_t used = 0; r->count > 0 && used < bytes; used += CHANGE_BYTES) {
        history_add(s->history, &r->changes[--r->count]);
    }
    if (r->count == 0) {
        s->history->newest_revision = s->revision;
    }
    return r->count == 0;
}

static void read_remains(struct history *h, struct history_reader *r)
{
    for (uint64_t later = r->revision + 1; r->has_reached_remains; later = r->revision) {
        r->revision = cursor_u64(&r->in);
        if (r->revision >= later || !read_revision(r)) {
            break;
        }
    }
    if (r->count > 0) {
        remains_drop_from_revision(&h->kept_old_revisions, r->changes[r->count - 1].revision);
    }
    while (r->count > 0 && r->changes[r->count - 1].revision < h->oldest_revision) {
        remains_add_change(&h->kept_old_revisions, &r->changes[--r->count]);
    }
}

struct saved_restore_job {
    struct state *state;
    struct history_reader reader;
    uint64_t compacted_revision;
    /* The bytes are known to be from this state or a later one. Then their remains are true even if
     * they lack the revision of the state. */
    bool is_same_or_later_state;
    bool has_read_all_revisions; /* all revisions have been read */
    const char *why_unusable;    /* why the bytes cannot be used; NULL if they can */
};

static struct saved_restore_job *begin_restore(struct state *s,
                                               const struct saved_history_owner *owner,
                                               struct cursor in, bool is_related)
{
    struct saved_restore_job *t = mem_alloc(sizeof *t);

    *t = (struct saved_restore_job){.state = s,
                                    .reader = {.state = s, .in = in, .checksummed_end = in.data},
                                    .is_same_or_later_state = is_related};
    t->why_unusable = read_header(&t->reader, owner, &t->compacted_revision);
    return t;
}

bool saved_restore_step(struct saved_restore_job *t, size_t bytes)
{
    struct history_reader *r = &t->reader;

    if (!t->why_unusable && !t->has_read_all_revisions) {
        t->has_read_all_revisions = read_revisions(r, bytes);
        if (!t->has_read_all_revisions) {
            return false;
        }
        t->why_unusable = check_history_fits_state(r);
        if (!t->why_unusable) {
            reset_history_for_restore(t->state, r, t->compacted_revision);
        }
    }
    if (!t->why_unusable && !move_changes_to_history(t->state, r, bytes)) {
        return false;
    }
    if (!t->why_unusable || (t->is_same_or_later_state && r->count == 0)) {
        read_remains(t->state->history, r);
    }
    return true;
}

void saved_restore_free(struct saved_restore_job *t)
{
    if (!t) {
        return;
    }
    struct history_reader *r = &t->reader;

    kv_map_done(&r->earliest_versions);
    summary_done(&r->summary);
    while (r->count > 0) {
        change_done(&r->changes[--r->count]);
    }
    mem_free(r->changes);
    mem_free(t);
}

static const char *restore_at_once(struct saved_restore_job *t)
{
    (void)saved_restore_step(t, SIZE_MAX);
    const char *why = t->why_unusable;

    saved_restore_free(t);
    return why;
}

const char *saved_history_load(struct state *s, const struct saved_history_owner *owner,
                               const void *data, size_t size)
{
    return restore_at_once(begin_restore(s, owner, cursor_over(data, size), false));
}

/* ---- In checkpoints and snapshots ---- */

/* Writes the beginning of the history in a checkpoint or a snapshot: the summary of earlier
 * revisions, and the head. The head records no compaction, because that concerns only this process
 * and its clean stop. */
static struct history_writer put_summary_and_head(const struct state *s, struct buf *out)
{
    struct history_writer w = {.out = out, .checksummed_size = out->size};

    buf_put_u64(out, s->revision);
    buf_put_u64(out, s->keys.digest);
    summary_encode(&s->history->earlier_key_ranges, out);
    put_crc(&w);
    return write_header(s, &NO_OWNER, 0, out);
}

void saved_encode_for_checkpoint(const struct state *s, struct buf *out)
{
    const struct history *h = s->history;

    if (s->feature_level > 1) {
        struct history_writer w = put_summary_and_head(s, out);

        (void)put_revisions(&w, h, h->newest_revision, out->size + SAVED_NEWEST_MAX);
        put_summary(&w, &(struct change_summary){0});
        put_remains(&w, h, &h->earlier_key_ranges, h->newest_revision);
    }
}

void saved_encode_for_snapshot(const struct state *s, size_t size_max, struct buf *out)
{
    const struct history *h = s->history;

    if (s->feature_level > 1) {
        struct history_writer w = put_summary_and_head(s, out);

        put_summary_and_remains(&w, h,
                                put_revisions(&w, h, h->oldest_revision,
                                              size_max - SAVED_SUMMARY_MAX - SAVED_REMAINS_MAX));
    }
}

struct saved_restore_job *saved_restore_begin(struct state *s, const void *data, size_t size,
                                              bool may_be_later)
{
    struct history_reader r = {.in = cursor_over(data, size), .checksummed_end = data};
    const uint64_t revision = cursor_u64(&r.in), digest = cursor_u64(&r.in);
    bool fits =
        revision == s->revision ? digest == s->keys.digest : may_be_later && revision > s->revision;

    if (r.in.has_overrun) {
        return NULL;
    }
    read_summary(&r);
    if (fits && s->feature_level > 1 && r.summary.since_revision > 0) {
        history_set_summary(s->history, r.summary);
        return begin_restore(s, &NO_OWNER, r.in, true);
    }
    summary_done(&r.summary);
    return NULL;
}

void saved_history_restore(struct state *s, const void *data, size_t size, bool may_be_later)
{
    struct saved_restore_job *t = saved_restore_begin(s, data, size, may_be_later);

    if (t) {
        (void)restore_at_once(t);
    }
}
