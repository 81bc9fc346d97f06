#include "core/state/queue_index.h"

#include "base/check.h"
#include "base/mem.h"
#include "core/state/kv.h"

struct queue_entry {
    RB_ENTRY(queue_entry) link;
    const struct kv_item *item;
};

RB_HEAD(entry_tree, queue_entry);

struct indexed_queue {
    RB_ENTRY(indexed_queue) link;
    struct entry_tree candidates; /* never empty */
    uint64_t length;
    const uint8_t *name; /* points into the key of one of its candidates */
    size_t name_size;
};

static int compare_by_creation(const struct queue_entry *left, const struct queue_entry *right)
{
    const struct kv_item *a = left->item, *b = right->item;

    return a->create_revision == b->create_revision
               ? key_compare(a->key, a->key_size, b->key, b->key_size)
               : TREE_ORDER(a->create_revision, b->create_revision);
}

static int compare_by_name(const struct indexed_queue *a, const struct indexed_queue *b)
{
    return key_compare(a->name, a->name_size, b->name, b->name_size);
}

TREE_FUNCTIONS(entry_tree, queue_entry, link, compare_by_creation)
TREE_FUNCTIONS(queue_tree, indexed_queue, link, compare_by_name)
TREE_CLEAR(entry_tree, queue_entry, link, mem_free)

static void queue_free(struct indexed_queue *queue)
{
    entry_tree_clear(&queue->candidates);
    mem_free(queue);
}

TREE_CLEAR(queue_tree, indexed_queue, link, queue_free)

void queue_index_done(struct queue_index *set)
{
    queue_tree_clear(&set->tree);
    set->count = 0;
}

uint16_t state_candidate_prefix_size(const struct state_kv *kv)
{
    uint16_t size = kv->key_size <= STATE_SHORT_KEY_MAX ? kv->key_size : 0;
    uint64_t rest = kv->lease;

    for (; rest && size && kv->key[size - 1] == (uint8_t)"0123456789abcdef"[rest % 16]; size--) {
        rest /= 16;
    }
    return kv->lease && rest == 0 && size && kv->key[size - 1] == '/' ? size : 0;
}

uint16_t candidate_prefix_size(const struct kv_item *item)
{
    if (!item || !item->lease) {
        return 0;
    }
    const struct state_kv kv = {.key = item->key, .key_size = item->key_size, .lease = item->lease};
    return state_candidate_prefix_size(&kv);
}

static struct indexed_queue queue_search_key(const struct kv_item *candidate)
{
    return (struct indexed_queue){.name = candidate->key,
                                  .name_size = candidate_prefix_size(candidate) - 1U};
}

static struct indexed_queue *find_candidate_queue(const struct queue_index *set,
                                                  const struct kv_item *candidate)
{
    struct queue_tree tree = set->tree; /* the search changes nothing, but takes no const */
    struct indexed_queue wanted = queue_search_key(candidate);

    return RB_FIND(queue_tree, &tree, &wanted);
}

/* Returns the queue's entry for a candidate, which has to be in that queue. */
static struct queue_entry *find_candidate_entry(struct indexed_queue *queue,
                                                const struct kv_item *candidate)
{
    rd_assert(queue != NULL);
    struct queue_entry wanted = {.item = candidate};
    struct queue_entry *place = RB_FIND(entry_tree, &queue->candidates, &wanted);

    rd_assert(place != NULL);
    return place;
}

void queue_index_add(struct queue_index *set, const struct kv_item *item)
{
    if (!candidate_prefix_size(item)) {
        return;
    }
    const struct queue_entry place = {.item = item};
    struct indexed_queue *queue = find_candidate_queue(set, item);

    if (!queue) {
        queue = mem_alloc(sizeof *queue);
        *queue = queue_search_key(item);
        RB_INSERT(queue_tree, &set->tree, queue);
        set->count++;
    }
    RB_INSERT(entry_tree, &queue->candidates, mem_dup(&place, sizeof place));
    queue->length++;
}

void queue_index_remove(struct queue_index *set, const struct kv_item *item)
{
    if (!candidate_prefix_size(item)) {
        return;
    }
    struct indexed_queue *queue = find_candidate_queue(set, item);

    mem_free(RB_REMOVE(entry_tree, &queue->candidates, find_candidate_entry(queue, item)));
    if (--queue->length > 0) {
        queue->name = RB_ROOT(&queue->candidates)->item->key;
    } else {
        mem_free(RB_REMOVE(queue_tree, &set->tree, queue));
        set->count--;
    }
}

struct queue_index_head queue_index_lower_bound(const struct queue_index *set, const void *name,
                                                size_t name_size)
{
    struct queue_tree tree = set->tree;
    struct indexed_queue wanted = {.name = name, .name_size = name_size};
    struct indexed_queue *queue = RB_NFIND(queue_tree, &tree, &wanted);
    const struct queue_entry *first = queue ? RB_MIN(entry_tree, &queue->candidates) : NULL;
    struct queue_index_head head = {0};

    if (first) {
        head.first_candidate = first->item;
        head.length = queue->length;
    }
    return head;
}

const struct kv_item *queue_index_neighbour(const struct queue_index *set,
                                            const struct kv_item *item, bool is_ahead)
{
    rd_assert(item != NULL);
    struct queue_entry *own = find_candidate_entry(find_candidate_queue(set, item), item);
    const struct queue_entry *next =
        is_ahead ? RB_PREV(entry_tree, , own) : RB_NEXT(entry_tree, , own);

    return next ? next->item : NULL;
}
