#include "core/state/watch.h"

#include <string.h>
#include <sys/queue.h>

#include "base/minmax.h"
#include "core/state/internal.h"
#include "core/state/internal_keys.h"
#include "core/state/span_index.h"

TAILQ_HEAD(watch_queue, watch);

struct watch_group {            /* the watches with equal spans */
    struct key_span span;       /* first, so that the index finds the group */
    uint64_t after_last_change; /* no change from this number on is in the span */
    uint64_t last_put_revision, last_delete_revision; /* revisions */
    struct watch_queue idle_watches;
    uint32_t count;
    bool watches_lock_queue;
    uint8_t span_bytes[]; /* key and end */
};

struct watch {
    TAILQ_ENTRY(watch) link, all_link;
    struct watch_queue *queue; /* the group's idle ones, or the set's ready ones; NULL: taken */
    struct watch_set *set;
    struct watch_group *group;
    uint64_t owner_token;
    bool no_puts, no_deletes, needs_deleted_value;
    bool has_lost_position;        /* it lost its position in a move to another history */
    uint64_t next_revision;        /* the first revision that the watch still needs */
    uint64_t next_change;          /* unless it is idle: the number of the next change to examine */
    uint64_t last_revision;        /* the revision of its last event */
    uint32_t last_revision_events; /* how many events of that revision it has read */
};

struct watch_set {
    const struct state *state;
    const struct history *history;
    struct span_index groups[2]; /* by is_lock_queue */
    struct watch_queue ready_watches, all_watches;
    uint32_t count;
};

static void move_to_queue(struct watch *w, struct watch_queue *queue)
{
    if (w->queue) {
        TAILQ_REMOVE(w->queue, w, link);
    }
    w->queue = queue;
    if (queue) {
        TAILQ_INSERT_TAIL(queue, w, link);
    }
}

static bool is_idle(const struct watch *w)
{
    return w->queue == &w->group->idle_watches;
}

static bool counts_as_put(const struct watch_group *g, const struct change *change)
{
    return g->watches_lock_queue ? candidate_prefix_size(change->after) > 0 : change->after != NULL;
}

/* Returns the length of the prefix NAME/ if the key is a lock candidate's before or after the
 * change, and otherwise 0. */
static uint16_t queue_prefix_size(const struct change *change)
{
    uint16_t size = candidate_prefix_size(change->before);

    return size ? size : candidate_prefix_size(change->after);
}

static bool passes_filters(const struct watch *w, const struct change *change)
{
    return change->revision >= w->next_revision &&
           !(counts_as_put(w->group, change) ? w->no_puts : w->no_deletes);
}

/* ---- Opening and closing ---- */

static struct watch_group *group_new(struct watch_set *set, const struct key_span *span,
                                     bool is_lock_queue)
{
    struct watch_group *g = mem_zalloc(sizeof *g + span->key_size + span->end_size);

    memcpy(g->span_bytes, span->key, span->key_size);
    if (span->end_size) {
        memcpy(g->span_bytes + span->key_size, span->end, span->end_size);
    }
    g->span = (struct key_span){g->span_bytes, g->span_bytes + span->key_size, span->key_size,
                                span->end_size};
    g->after_last_change = set->history->end_change;
    TAILQ_INIT(&g->idle_watches);
    g->watches_lock_queue = is_lock_queue;
    span_index_add(&set->groups[is_lock_queue], &g->span);
    return g;
}

static void start_at_revision(struct watch *w, const struct history *h, uint64_t revision)
{
    w->next_revision = revision;
    w->last_revision = 0;
    w->next_change = history_seek_revision(h, revision);
    move_to_queue(w, revision < h->oldest_revision || w->next_change < w->group->after_last_change
                         ? &w->set->ready_watches
                         : &w->group->idle_watches);
}

/* Returns true if a watch on this span counts for watch_count(). A watch on an internal key does
 * not, because raftd opens one only beside a client's watch. */
static bool is_client_span(const struct key_span *span)
{
    return !is_internal_key(span->key, span->key_size);
}

struct watch *watch_open(struct watch_set *set, const struct watch_options *options)
{
    rd_assert(set->history->newest_revision > 0);
    struct watch_group *g =
        (void *)span_index_find(&set->groups[options->watches_lock_queue], options->span);
    struct watch *w = mem_alloc(sizeof *w);

    *w =
        (struct watch){.set = set,
                       .group = g ? g : group_new(set, &options->span, options->watches_lock_queue),
                       .owner_token = options->owner_token,
                       .no_puts = options->no_puts,
                       .no_deletes = options->no_deletes,
                       .needs_deleted_value = options->needs_deleted_value};
    w->group->count++;
    set->count += is_client_span(&options->span);
    TAILQ_INSERT_TAIL(&set->all_watches, w, all_link);
    start_at_revision(w, set->history,
                      options->start_revision ? options->start_revision
                                              : set->history->newest_revision + 1);
    return w;
}

void watch_close(struct watch *w)
{
    if (!w) {
        return;
    }
    move_to_queue(w, NULL);
    TAILQ_REMOVE(&w->set->all_watches, w, all_link);
    w->set->count -= is_client_span(&w->group->span);
    if (--w->group->count == 0) {
        span_index_remove(&w->set->groups[w->group->watches_lock_queue], &w->group->span);
        mem_free(w->group);
    }
    mem_free(w);
}

uint32_t watch_count(const struct watch_set *set)
{
    return set->count;
}

/* ---- Reading ---- */

bool watch_any_ready(const struct watch_set *set)
{
    return !TAILQ_EMPTY(&set->ready_watches);
}

bool watch_take_ready(struct watch_set *set, uint64_t *token)
{
    struct watch *w = TAILQ_FIRST(&set->ready_watches);

    if (w) {
        move_to_queue(w, NULL);
        *token = w->owner_token;
    }
    return w != NULL;
}

static struct watch_event event_from_change(const struct change *change)
{
    const struct kv_item *item = change_key_item(change);
    const struct state_kv gone = {
        .key = item->key, .key_size = item->key_size, .mod_revision = change->revision};

    return (struct watch_event){.deleted = !change->after,
                                .kv = change->after ? kv_item_view(item) : gone,
                                .previous = change->before ? kv_item_view(change->before)
                                                           : (struct state_kv){0}};
}

static void advance_to_next_change(struct watch *w)
{
    if (++w->next_change < w->group->after_last_change) {
        w->next_revision = history_change_at(w->set->history, w->next_change)->revision;
    } else {
        move_to_queue(w, &w->group->idle_watches);
    }
}

static bool watch_wants_change(const struct watch *w, const struct change *change)
{
    const struct kv_item *item = change_key_item(change);
    uint16_t size = w->group->watches_lock_queue ? queue_prefix_size(change) : item->key_size;

    return passes_filters(w, change) && !kv_is_internal(item) &&
           span_has_key(&w->group->span, item->key, size);
}

/* Returns true if enough is known of a change to report it to this watch. A delete whose previous
 * version is unknown is not enough for a watch with `needs_deleted_value`, because many clients
 * read that version without a check. A put needs no previous version, because a new key has none
 * either. */
static bool can_report_change(const struct watch *w, const struct change *change)
{
    return change_key_item(change)->version > 0 || (!change->after && !w->needs_deleted_value);
}

/* Returns how many events of its next revision the watch has already read. */
static uint32_t events_read_in_revision(const struct watch *w)
{
    return !is_idle(w) && w->last_revision == w->next_revision ? w->last_revision_events : 0;
}

static void deliver_event(struct watch *w, const struct change *change, struct watch_event *event)
{
    *event = event_from_change(change);
    w->last_revision_events =
        w->last_revision == change->revision ? w->last_revision_events + 1 : 1;
    w->last_revision = change->revision;
}

/* Skips the unwanted changes that follow an event in `revision`, so that watch_progress_revision()
 * shows at once whether that event was the last of its revision. */
static void skip_unwanted_changes(struct watch *w, uint64_t revision)
{
    while (!is_idle(w) && w->next_revision == revision &&
           !watch_wants_change(w, history_change_at(w->set->history, w->next_change))) {
        advance_to_next_change(w);
    }
}

/* Returns true if this version of the key already existed before the watch's next revision, so that
 * the watch has missed nothing while the version lasted. A watch without puts only needs to know
 * that the key was not deleted. */
static bool predates_watch(const struct watch *w, const struct kv_item *item)
{
    return item && item->version > 0 &&
           (w->no_puts ? item->create_revision : item->mod_revision) < w->next_revision;
}

/* Returns true if this version is the only change of the key that the watch has missed. A lock
 * holder's first proclamation is such a change. */
static bool is_only_missed_change(const struct watch *w, const struct kv_item *item)
{
    return item->version == 2 && item->create_revision < w->next_revision &&
           item->mod_revision >= w->next_revision && !w->no_puts;
}

/* Returns true if the revision is from before a loss of log entries, so that the client may know
 * versions that are lost. A loss at level 1 leaves no record, but shows as more revisions than
 * entries. */
static bool is_before_data_loss(const struct state *s, uint64_t revision)
{
    const struct kv_item *record =
        kv_find(&s->keys, INTERNAL_LOSS_KEY, sizeof INTERNAL_LOSS_KEY - 1);
    struct cursor value =
        cursor_over(record ? kv_value(record) : NULL, record ? record->value_size : 0);

    (void)cursor_u64(&value);
    return revision < cursor_u64(&value) || revision + s->index < s->revision;
}

static bool may_cross_history_gap(const struct watch *w)
{
    return !w->group->watches_lock_queue &&
           w->next_revision >= w->set->history->compacted_revision &&
           !is_before_data_loss(w->set->state, w->next_revision);
}

/* Tries to move a single-key watch across revisions that the history lacks, using the version that
 * the key had where the history begins: the state's version, or the one that the key's first change
 * replaced. Each call examines one change. Returns false if the watch may have missed an event;
 * `*first` may then be set to that version. */
static bool cross_gap_by_version(struct watch *w, const struct kv_item **first)
{
    const struct history *h = w->set->history;
    const struct key_span *span = &w->group->span;

    if (w->next_change <= h->first_change) {
        const struct kv_item *now = kv_find(&w->set->state->keys, span->key, span->key_size);

        if (predates_watch(w, now)) {
            move_to_queue(w, &w->group->idle_watches);
            return true;
        }
        if (now && now->mod_revision < h->oldest_revision) {
            *first = now;
            return false;
        }
        w->next_change = h->first_change;
    }
    if (w->next_change >= w->group->after_last_change) {
        return false;
    }
    const struct change *change = history_change_at(h, w->next_change);

    if (!span_has_key(span, change_key_item(change)->key, change_key_item(change)->key_size)) {
        w->next_change++;
    } else if (predates_watch(w, change->before)) {
        w->next_revision = change->revision;
    } else {
        *first = change->before;
        return false;
    }
    return true;
}

static bool
is_searching_key_version(const struct watch *w) /* true while cross_gap_by_version() is under way */
{
    return w->next_change > w->set->history->first_change;
}

static void resume_after_history_gap(struct watch *w)
{
    w->next_revision = w->set->history->oldest_revision;
    w->next_change = w->set->history->first_change;
    if (w->next_change >= w->group->after_last_change) {
        move_to_queue(w, &w->group->idle_watches);
    }
}

/* Tries to serve the revisions that the history lacks from the remains. Returns false if these do
 * not have all events of the gap. Otherwise sets `*due` to the next event, if there is one. */
static bool cross_gap_by_remains(struct watch *w, const struct change **due)
{
    const struct history *h = w->set->history;
    const uint32_t first = remains_seek_revision(&h->kept_old_revisions, w->next_revision),
                   read = events_read_in_revision(w);
    const uint32_t end = remains_seek_revision(&h->kept_old_revisions, w->next_revision + 1);
    uint32_t events = 0;

    if (first == end || end - first > REMAINS_CHANGES_MAX || !may_cross_history_gap(w) ||
        !summary_is_unchanged_since(&h->dropped_key_ranges, &w->group->span,
                                    w->next_revision + 1)) {
        return false;
    }
    for (uint32_t i = first; i < end; i++) {
        const struct change *change = &h->kept_old_revisions.changes[i];

        if (!watch_wants_change(w, change)) {
            continue;
        }
        if (!can_report_change(w, change)) {
            return false;
        }
        *due = events++ == read ? change : *due;
    }
    if (events <= read + 1) {
        resume_after_history_gap(w);
    }
    return true;
}

/* Moves a watch across revisions that it needs but the history lacks. Returns false if it may have
 * missed an event there. */
static bool cross_history_gap(struct watch *w, const struct kv_item **first)
{
    const struct history *h = w->set->history;

    if (is_searching_key_version(w)) {
        return cross_gap_by_version(w, first);
    }
    if (!may_cross_history_gap(w)) {
        return false;
    }
    if (!summary_is_unchanged_since(&h->dropped_key_ranges, &w->group->span, w->next_revision)) {
        return w->group->span.end_size == 0 && cross_gap_by_version(w, first);
    }
    resume_after_history_gap(w);
    return true;
}

static bool deliver_missed_put(struct watch *w, const struct kv_item *first,
                               struct watch_event *event)
{
    if (!first || !is_only_missed_change(w, first) || kv_is_internal(first)) {
        return false;
    }
    *event = (struct watch_event){.kv = kv_item_view(first)};
    w->next_revision = first->mod_revision + 1;
    w->next_change = max_u64(w->next_change, w->set->history->first_change);
    if (w->next_change >= w->group->after_last_change) {
        move_to_queue(w, &w->group->idle_watches);
    }
    return true;
}

/* Does one step of watch_read() in revisions that the history lacks. Like
 * read_next_history_change(), it returns WATCH_LATER if the step has found no event. */
static enum watch_read_result read_in_history_gap(struct watch *w, struct watch_event *event)
{
    const struct change *due = NULL;
    const struct kv_item *first = NULL;

    if (!is_searching_key_version(w) && cross_gap_by_remains(w, &due)) {
        if (due) {
            deliver_event(w, due, event);
        }
        return due ? WATCH_EVENT : WATCH_LATER;
    }
    if (cross_history_gap(w, &first)) {
        return WATCH_LATER;
    }
    return deliver_missed_put(w, first, event) ? WATCH_EVENT : WATCH_CANCELLED;
}

static enum watch_read_result read_next_history_change(struct watch *w, struct watch_event *event)
{
    const struct change *change = history_change_at(w->set->history, w->next_change);

    if (!watch_wants_change(w, change)) {
        advance_to_next_change(w);
        return WATCH_LATER;
    }
    if (!can_report_change(w, change)) {
        return WATCH_CANCELLED;
    }
    deliver_event(w, change, event);
    advance_to_next_change(w);
    skip_unwanted_changes(w, change->revision);
    return WATCH_EVENT;
}

enum watch_read_result watch_read(struct watch *w, uint64_t *budget, struct watch_event *event)
{
    const struct history *h = w->set->history;

    if (w->has_lost_position) {
        return WATCH_CANCELLED;
    }
    while (!is_idle(w)) {
        if (*budget == 0) {
            move_to_queue(w, &w->set->ready_watches);
            return WATCH_LATER;
        }
        --*budget;
        const enum watch_read_result found = w->next_revision < h->oldest_revision
                                                 ? read_in_history_gap(w, event)
                                                 : read_next_history_change(w, event);

        if (found != WATCH_LATER) {
            return found;
        }
    }
    return WATCH_IDLE;
}

static uint64_t progress_revision_in(const struct watch *w, const struct history *h)
{
    return is_idle(w) && w->next_revision <= h->newest_revision ? h->newest_revision
                                                                : w->next_revision - 1;
}

uint64_t watch_progress_revision(const struct watch *w)
{
    return progress_revision_in(w, w->set->history);
}

uint64_t watch_restart_revision(const struct watch *w)
{
    return max_u64(w->set->history->oldest_revision, w->next_revision + 1);
}

/* ---- The set ---- */

struct watch_set *watch_set_new(const struct state *state)
{
    struct watch_set *set = mem_zalloc(sizeof *set);

    set->state = state;
    set->history = state->history;
    TAILQ_INIT(&set->ready_watches);
    TAILQ_INIT(&set->all_watches);
    return set;
}

void watch_set_free(struct watch_set *set)
{
    for (struct watch *w = TAILQ_FIRST(&set->all_watches), *next; w; w = next) {
        next = TAILQ_NEXT(w, all_link);
        watch_close(w);
    }
    span_index_done(&set->groups[false]);
    span_index_done(&set->groups[true]);
    mem_free(set);
}

static void wake_idle_watches(void *arg, struct key_span *span)
{
    struct watch_set *set = arg;
    struct watch_group *g = (void *)span;
    const struct change *change = history_change_at(set->history, set->history->end_change - 1);
    uint64_t *last = counts_as_put(g, change) ? &g->last_put_revision : &g->last_delete_revision;

    g->after_last_change = set->history->end_change;
    if (*last == change->revision) {
        return; /* the watches that are still idle do not want this change either */
    }
    *last = change->revision;
    for (struct watch *w = TAILQ_FIRST(&g->idle_watches), *next; w; w = next) {
        next = TAILQ_NEXT(w, link);
        if (passes_filters(w, change)) {
            w->next_revision = change->revision;
            w->next_change = g->after_last_change - 1;
            move_to_queue(w, &set->ready_watches);
        }
    }
}

void watch_set_notify(struct watch_set *set)
{
    const struct change *change = history_change_at(set->history, set->history->end_change - 1);
    const struct kv_item *item = change_key_item(change);
    uint16_t prefix_size = queue_prefix_size(change);

    span_index_each_containing(&set->groups[false], item->key, item->key_size, wake_idle_watches,
                               set);
    if (prefix_size) {
        span_index_each_containing(&set->groups[true], item->key, prefix_size, wake_idle_watches,
                                   set);
    }
}

/* Skips, in the new history, the events that the watch had already read of a revision in the `old`
 * one (changes `from` to `to`). Returns false if their order differs, as in a rebuilt revision, so
 * that the watch cannot continue. */
static bool skip_already_read_events(struct watch *w, const struct history *old, uint64_t from,
                                     uint64_t to)
{
    for (uint64_t at = from; at < to; at++) {
        const struct watch_event read = event_from_change(history_change_at(old, at));
        struct watch_event again = {0};

        if (watch_wants_change(w, history_change_at(old, at)) &&
            (watch_read(w, &(uint64_t){UINT64_MAX}, &again) != WATCH_EVENT ||
             again.deleted != read.deleted || again.kv.mod_revision != read.kv.mod_revision ||
             key_compare(again.kv.key, again.kv.key_size, read.kv.key, read.kv.key_size) != 0)) {
            return false;
        }
    }
    return true;
}

void watch_set_move_to_state(struct watch_set *set, const struct state *state)
{
    const struct history *old = set->history;
    struct watch *w;

    set->state = state;
    set->history = state->history;
    if (old == set->history) {
        return;
    }
    TAILQ_FOREACH (w, &set->all_watches, all_link) {
        const uint64_t reached =
            is_idle(w) || w->next_revision < old->oldest_revision ? 0 : w->next_change;
        const uint64_t next = progress_revision_in(w, old) + 1;

        w->has_lost_position |=
            w->next_revision < old->oldest_revision &&
            events_read_in_revision(w) > 0; /* skip_already_read_events() cannot compare these */
        w->group->after_last_change = set->history->end_change;
        start_at_revision(w, set->history, next);
        if (w->has_lost_position ||
            !skip_already_read_events(w, old, history_seek_revision(old, next), reached)) {
            w->has_lost_position = true;
            start_at_revision(w, set->history, next);
            move_to_queue(w, &set->ready_watches);
        }
    }
}
