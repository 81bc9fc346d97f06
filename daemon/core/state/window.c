#include "core/state/window.h"

#include <string.h>

#include "base/check.h"
#include "base/crc.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/minmax.h"

#define SLOTS_MIN 16U

static_assert((STATE_WINDOW_MAX & (STATE_WINDOW_MAX - 1)) == 0 && STATE_WINDOW_MAX % SLOTS_MIN == 0,
              "slots are addressed by the low bits of seq");

static const uint64_t WINDOW_SEED = 0x77696e646f772d31U; /* never change it: the digest is stored */
static const uint64_t SLOT_SEED = 0x736c6f742d2d2d31U;

struct window_slot {
    uint64_t seq;  /* 0: empty */
    uint64_t hash; /* its part of the digest */
    struct state_result result;
};

struct request_window {
    uint32_t node;
    uint32_t slots_count; /* power of two; every remembered seq is below floor + slots_count */
    uint64_t incarnation;
    uint64_t
        lowest_kept_seq; /* never decreases within an incarnation; no result below it is remembered */
    uint64_t hash;       /* of the three fields above: their part of the digest */
    struct window_slot *slots;
};

void window_set_init(struct request_window_set *set)
{
    *set = (struct request_window_set){0};
}

void window_set_done(struct request_window_set *set)
{
    for (uint32_t i = 0; i < set->count; i++) {
        mem_free(set->windows[i]->slots);
        mem_free(set->windows[i]);
    }
    mem_free(set->windows);
    window_set_init(set);
}

/* ---- Finding ---- */

static struct window_slot *slot_for_seq(const struct request_window *w, uint64_t seq)
{
    return &w->slots[seq & (w->slots_count - 1)];
}

/* Returns the index of the first window with this node id or a higher one. */
static uint32_t window_index_for_node(const struct request_window_set *set, uint32_t node)
{
    uint32_t low = 0, high = set->count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (set->windows[middle]->node < node) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct request_window *find_node_window(const struct request_window_set *set, uint32_t node)
{
    uint32_t at = window_index_for_node(set, node);

    return at < set->count && set->windows[at]->node == node ? set->windows[at] : NULL;
}

/* Returns true if a node can have made this request id. A floor above the seq is valid, and means
 * that the request is late. */
static bool request_id_is_valid(const struct request_id *id)
{
    return id->seq > 0 && (id->lowest_pending_seq > id->seq ||
                           id->seq - id->lowest_pending_seq < STATE_WINDOW_MAX);
}

enum request_dedup_result window_classify_request(const struct request_window_set *set,
                                                  const struct request_id *id,
                                                  struct state_result *first)
{
    const struct request_window *w = find_node_window(set, id->origin_node);

    if (!request_id_is_valid(id)) {
        return WINDOW_INVALID;
    }
    if (w && id->incarnation < w->incarnation) {
        return WINDOW_DROPPED;
    }
    if (id->seq < id->lowest_pending_seq) {
        return WINDOW_DROPPED;
    }
    if (!w || id->incarnation > w->incarnation) {
        return WINDOW_NEW;
    }
    if (id->seq < w->lowest_kept_seq) {
        return WINDOW_DROPPED;
    }
    const struct window_slot *slot = slot_for_seq(w, id->seq);
    if (slot->seq != id->seq) {
        return WINDOW_NEW;
    }
    *first = slot->result;
    first->is_duplicate = true;
    return WINDOW_REPEATED;
}

/* ---- Changing ---- */

static uint64_t window_hash(const struct request_window *w)
{
    return hash64_mix(hash64_mix(hash64_mix(WINDOW_SEED, w->node), w->incarnation),
                      w->lowest_kept_seq);
}

static uint64_t slot_hash(const struct request_window *w, uint64_t seq,
                          const struct state_result *r)
{
    uint64_t hash = hash64_mix(SLOT_SEED + r->succeeded, w->node);

    hash = hash64_mix(hash, w->incarnation);
    hash = hash64_mix(hash, seq);
    hash = hash64_mix(hash, (uint64_t)(uint32_t)r->code << 32 | r->deleted);
    hash = hash64_mix(hash, r->revision);
    hash = hash64_mix(hash, r->index);
    hash = hash64_mix(hash, r->term);
    return hash64_mix(hash, r->actual);
}

static struct request_window *insert_node_window(struct request_window_set *set,
                                                 const struct request_id *id)
{
    uint32_t at = window_index_for_node(set, id->origin_node);
    struct request_window *w = mem_zalloc(sizeof *w);

    if (set->count == set->capacity) {
        set->capacity = set->capacity ? set->capacity * 2 : 4;
        /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
        set->windows = mem_realloc(set->windows, set->capacity * sizeof *set->windows);
    }
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
    memmove(&set->windows[at + 1], &set->windows[at], (set->count - at) * sizeof *set->windows);
    set->windows[at] = w;
    set->count++;
    w->node = id->origin_node;
    w->incarnation = id->incarnation;
    w->slots_count = SLOTS_MIN;
    w->slots = mem_zalloc(SLOTS_MIN * sizeof *w->slots);
    w->hash = window_hash(w);
    set->digest += w->hash;
    return w;
}

static void window_reset(struct request_window_set *set, struct request_window *w,
                         uint64_t incarnation)
{
    for (uint32_t i = 0; i < w->slots_count; i++) {
        if (w->slots[i].seq) {
            set->digest -= w->slots[i].hash;
        }
    }
    memset(w->slots, 0, w->slots_count * sizeof *w->slots);
    w->incarnation = incarnation;
    w->lowest_kept_seq = 0;
}

static void window_drop_old_results(struct request_window_set *set, struct request_window *w,
                                    uint64_t floor)
{
    if (floor <= w->lowest_kept_seq) {
        return;
    }
    /* All remembered results are within slots_count above the old floor. */
    uint64_t steps = min_u64(floor - w->lowest_kept_seq, w->slots_count);
    for (uint64_t i = 0; i < steps; i++) {
        struct window_slot *slot = slot_for_seq(w, w->lowest_kept_seq + i);

        if (slot->seq) {
            set->digest -= slot->hash;
            slot->seq = 0;
        }
    }
    w->lowest_kept_seq = floor;
}

static void window_grow(struct request_window *w, uint64_t seq)
{
    uint32_t count = w->slots_count;

    while (seq - w->lowest_kept_seq >= count) {
        count *= 2;
    }
    rd_assert(count <= STATE_WINDOW_MAX);
    if (count == w->slots_count) {
        return;
    }
    struct request_window old = *w;
    w->slots_count = count;
    w->slots = mem_zalloc(count * sizeof *w->slots);
    for (uint32_t i = 0; i < old.slots_count; i++) {
        if (old.slots[i].seq) {
            *slot_for_seq(w, old.slots[i].seq) = old.slots[i];
        }
    }
    mem_free(old.slots);
}

/* Moves the window to the request's incarnation and floor. */
static struct request_window *window_advance_to_request(struct request_window_set *set,
                                                        const struct request_id *id)
{
    struct request_window *w = find_node_window(set, id->origin_node);

    if (!w) {
        w = insert_node_window(set, id);
    }
    if (id->incarnation > w->incarnation) {
        window_reset(set, w, id->incarnation);
    }
    window_drop_old_results(set, w, id->lowest_pending_seq);
    set->digest -= w->hash;
    w->hash = window_hash(w);
    set->digest += w->hash;
    return w;
}

static void window_store_result(struct request_window_set *set, struct request_window *w,
                                uint64_t seq, const struct state_result *result)
{
    window_grow(w, seq);
    struct window_slot *slot = slot_for_seq(w, seq);

    rd_assert(slot->seq == 0);
    slot->seq = seq;
    slot->result = *result;
    slot->hash = slot_hash(w, seq, result);
    set->digest += slot->hash;
}

uint64_t window_add_result(struct request_window_set *set, const struct request_id *id,
                           const struct state_result *result)
{
    rd_assert(request_id_is_valid(id) && id->seq >= id->lowest_pending_seq &&
              !result->is_duplicate);
    struct request_window *w = window_advance_to_request(set, id);

    rd_assert(w->incarnation == id->incarnation && id->seq >= w->lowest_kept_seq);
    window_store_result(set, w, id->seq, result);
    return w->lowest_kept_seq;
}

bool window_forget_node(struct request_window_set *set, uint32_t node)
{
    uint32_t at = window_index_for_node(set, node);

    if (at == set->count || set->windows[at]->node != node) {
        return false;
    }
    struct request_window *w = set->windows[at];
    window_reset(set, w, 0);
    set->digest -= w->hash;
    set->count--;
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
    memmove(&set->windows[at], &set->windows[at + 1], (set->count - at) * sizeof *set->windows);
    mem_free(w->slots);
    mem_free(w);
    return true;
}

int window_restore_result(struct request_window_set *set, const struct request_id *id,
                          const struct state_result *result)
{
    if (!request_id_is_valid(id) || id->seq < id->lowest_pending_seq) {
        return -RD_ECORRUPT;
    }
    const struct request_window *known = find_node_window(set, id->origin_node);
    if (known && id->incarnation < known->incarnation) {
        return 0;
    }
    struct request_window *w = window_advance_to_request(set, id);
    if (id->seq < w->lowest_kept_seq) {
        return 0;
    }
    if (slot_for_seq(w, id->seq)->seq == id->seq) {
        return -RD_ECORRUPT;
    }
    window_store_result(set, w, id->seq, result);
    return 0;
}
