#include "core/state/watch.h"

#include <string.h>
#include <sys/queue.h>

#include "base/minmax.h"
#include "core/state/internal.h"
#include "core/state/internal_keys.h"
#include "core/state/span_index.h"

TAILQ_HEAD(watch_queue, watch);

struct watch_group {                /* the watches with equal spans */
    struct span span;               /* first, so that the index finds the group */
    uint64_t unchanged_from;        /* no change from this number on is in the span */
    uint64_t last_put, last_delete; /* revisions */
    struct watch_queue idle;
    uint32_t count;
    bool is_lock_queue;
    uint8_t bytes[]; /* key and end */
};

struct watch {
    TAILQ_ENTRY(watch) link, all_link;
    struct watch_queue *queue; /* the group's idle ones, or the set's ready ones; NULL: taken */
    struct watch_set *set;
    struct watch_group *group;
    uint64_t token;
    bool no_puts, no_deletes, needs_deleted;
    bool is_lost;        /* it lost its position in a move to another history */
    uint64_t next;       /* the first revision that the watch still needs */
    uint64_t at;         /* unless it is idle: the number of the next change to examine */
    uint64_t last;       /* the revision of its last event */
    uint32_t last_count; /* how many events of that revision it has read */
};

struct watch_set {
    const struct state *state;
    const struct history *history;
    struct span_index groups[2]; /* by is_lock_queue */
    struct watch_queue ready, all;
    uint32_t count;
};

static void enqueue(struct watch *w, struct watch_queue *queue)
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
    return w->queue == &w->group->idle;
}

static bool is_put(const struct watch_group *g, const struct change *change)
{
    return g->is_lock_queue ? candidate_prefix_size(change->after) > 0 : change->after != NULL;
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
    return change->revision >= w->next && !(is_put(w->group, change) ? w->no_puts : w->no_deletes);
}

/* ---- Opening and closing ---- */

static struct watch_group *group_new(struct watch_set *set, const struct span *span,
                                     bool is_lock_queue)
{
    struct watch_group *g = mem_zalloc(sizeof *g + span->key_size + span->end_size);

    memcpy(g->bytes, span->key, span->key_size);
    if (span->end_size) {
        memcpy(g->bytes + span->key_size, span->end, span->end_size);
    }
    g->span = (struct span){g->bytes, g->bytes + span->key_size, span->key_size, span->end_size};
    g->unchanged_from = set->history->end;
    TAILQ_INIT(&g->idle);
    g->is_lock_queue = is_lock_queue;
    span_index_add(&set->groups[is_lock_queue], &g->span);
    return g;
}

static void start_at(struct watch *w, const struct history *h, uint64_t revision)
{
    w->next = revision;
    w->last = 0;
    w->at = history_seek(h, revision);
    enqueue(w, revision < h->oldest || w->at < w->group->unchanged_from ? &w->set->ready
                                                                        : &w->group->idle);
}

/* Returns true if a watch on this span counts for watch_count(). A watch on an internal key does
 * not, because raftd opens one only beside a client's watch. */
static bool is_counted(const struct span *span)
{
    return !is_internal_key(span->key, span->key_size);
}

struct watch *watch_open(struct watch_set *set, const struct watch_options *options)
{
    rd_assert(set->history->newest > 0);
    struct watch_group *g =
        (void *)span_index_find(&set->groups[options->is_lock_queue], options->span);
    struct watch *w = mem_alloc(sizeof *w);

    *w = (struct watch){.set = set,
                        .group = g ? g : group_new(set, &options->span, options->is_lock_queue),
                        .token = options->token,
                        .no_puts = options->no_puts,
                        .no_deletes = options->no_deletes,
                        .needs_deleted = options->needs_deleted};
    w->group->count++;
    set->count += is_counted(&options->span);
    TAILQ_INSERT_TAIL(&set->all, w, all_link);
    start_at(w, set->history, options->start ? options->start : set->history->newest + 1);
    return w;
}

void watch_close(struct watch *w)
{
    if (!w) {
        return;
    }
    enqueue(w, NULL);
    TAILQ_REMOVE(&w->set->all, w, all_link);
    w->set->count -= is_counted(&w->group->span);
    if (--w->group->count == 0) {
        span_index_remove(&w->set->groups[w->group->is_lock_queue], &w->group->span);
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
    return !TAILQ_EMPTY(&set->ready);
}

bool watch_take_ready(struct watch_set *set, uint64_t *token)
{
    struct watch *w = TAILQ_FIRST(&set->ready);

    if (w) {
        enqueue(w, NULL);
        *token = w->token;
    }
    return w != NULL;
}

static struct watch_event event_of(const struct change *change)
{
    const struct kv_item *item = change_key(change);
    const struct state_kv gone = {
        .key = item->key, .key_size = item->key_size, .mod_revision = change->revision};

    return (struct watch_event){.deleted = !change->after,
                                .kv = change->after ? kv_view(item) : gone,
                                .previous = change->before ? kv_view(change->before)
                                                           : (struct state_kv){0}};
}

static void advance(struct watch *w)
{
    if (++w->at < w->group->unchanged_from) {
        w->next = history_at(w->set->history, w->at)->revision;
    } else {
        enqueue(w, &w->group->idle);
    }
}

static bool is_wanted(const struct watch *w, const struct change *change)
{
    const struct kv_item *item = change_key(change);
    uint16_t size = w->group->is_lock_queue ? queue_prefix_size(change) : item->key_size;

    return passes_filters(w, change) && !kv_is_internal(item) &&
           span_has(&w->group->span, item->key, size);
}

/* Returns true if enough is known of a change to report it to this watch. A delete whose previous
 * version is unknown is not enough for a watch with `needs_deleted`, because many clients read that
 * version without a check. A put needs no previous version, because a new key has none either. */
static bool is_known(const struct watch *w, const struct change *change)
{
    return change_key(change)->version > 0 || (!change->after && !w->needs_deleted);
}

/* Returns how many events of its next revision the watch has already read. */
static uint32_t events_read(const struct watch *w)
{
    return !is_idle(w) && w->last == w->next ? w->last_count : 0;
}

static void take_event(struct watch *w, const struct change *change, struct watch_event *event)
{
    *event = event_of(change);
    w->last_count = w->last == change->revision ? w->last_count + 1 : 1;
    w->last = change->revision;
}

/* Skips the unwanted changes that follow an event in `revision`, so that watch_revision() shows at
 * once whether that event was the last of its revision. */
static void skip_rest(struct watch *w, uint64_t revision)
{
    while (!is_idle(w) && w->next == revision &&
           !is_wanted(w, history_at(w->set->history, w->at))) {
        advance(w);
    }
}

/* Returns true if this version of the key already existed before the watch's next revision, so that
 * the watch has missed nothing while the version lasted. A watch without puts only needs to know
 * that the key was not deleted. */
static bool predates_watch(const struct watch *w, const struct kv_item *item)
{
    return item && item->version > 0 &&
           (w->no_puts ? item->create_revision : item->mod_revision) < w->next;
}

/* Returns true if this version is the only change of the key that the watch has missed. A lock
 * holder's first proclamation is such a change. */
static bool is_only_missed_change(const struct watch *w, const struct kv_item *item)
{
    return item->version == 2 && item->create_revision < w->next && item->mod_revision >= w->next &&
           !w->no_puts;
}

/* Returns true if the revision is from before a loss of log entries, so that the client may know
 * versions that are lost. A loss at level 1 leaves no record, but shows as more revisions than
 * entries. */
static bool is_before_loss(const struct state *s, uint64_t revision)
{
    const struct kv_item *record =
        kv_find(&s->map, INTERNAL_LOSS_KEY, sizeof INTERNAL_LOSS_KEY - 1);
    struct cursor value =
        cursor_over(record ? kv_value(record) : NULL, record ? record->value_size : 0);

    (void)cursor_u64(&value);
    return revision < cursor_u64(&value) || revision + s->index < s->revision;
}

static bool may_pass_gap(const struct watch *w)
{
    return !w->group->is_lock_queue && w->next >= w->set->history->compacted &&
           !is_before_loss(w->set->state, w->next);
}

/* Tries to move a single-key watch across revisions that the history lacks, using the version that
 * the key had where the history begins: the state's version, or the one that the key's first change
 * replaced. Each call examines one change. Returns false if the watch may have missed an event;
 * `*first` may then be set to that version. */
static bool pass_by_version(struct watch *w, const struct kv_item **first)
{
    const struct history *h = w->set->history;
    const struct span *span = &w->group->span;

    if (w->at <= h->first) {
        const struct kv_item *now = kv_find(&w->set->state->map, span->key, span->key_size);

        if (predates_watch(w, now)) {
            enqueue(w, &w->group->idle);
            return true;
        }
        if (now && now->mod_revision < h->oldest) {
            *first = now;
            return false;
        }
        w->at = h->first;
    }
    if (w->at >= w->group->unchanged_from) {
        return false;
    }
    const struct change *change = history_at(h, w->at);

    if (!span_has(span, change_key(change)->key, change_key(change)->key_size)) {
        w->at++;
    } else if (predates_watch(w, change->before)) {
        w->next = change->revision;
    } else {
        *first = change->before;
        return false;
    }
    return true;
}

static bool is_searching(const struct watch *w) /* true while pass_by_version() is under way */
{
    return w->at > w->set->history->first;
}

static void end_gap(struct watch *w)
{
    w->next = w->set->history->oldest;
    w->at = w->set->history->first;
    if (w->at >= w->group->unchanged_from) {
        enqueue(w, &w->group->idle);
    }
}

/* Tries to serve the revisions that the history lacks from the remains. Returns false if these do
 * not have all events of the gap. Otherwise sets `*due` to the next event, if there is one. */
static bool pass_by_remains(struct watch *w, const struct change **due)
{
    const struct history *h = w->set->history;
    const uint32_t first = remains_seek(&h->remains, w->next), read = events_read(w);
    const uint32_t end = remains_seek(&h->remains, w->next + 1);
    uint32_t events = 0;

    if (first == end || end - first > REMAINS_CHANGES_MAX || !may_pass_gap(w) ||
        !summary_is_unchanged_since(&h->dropped, &w->group->span, w->next + 1)) {
        return false;
    }
    for (uint32_t i = first; i < end; i++) {
        const struct change *change = &h->remains.changes[i];

        if (!is_wanted(w, change)) {
            continue;
        }
        if (!is_known(w, change)) {
            return false;
        }
        *due = events++ == read ? change : *due;
    }
    if (events <= read + 1) {
        end_gap(w);
    }
    return true;
}

/* Moves a watch across revisions that it needs but the history lacks. Returns false if it may have
 * missed an event there. */
static bool pass_gap(struct watch *w, const struct kv_item **first)
{
    const struct history *h = w->set->history;

    if (is_searching(w)) {
        return pass_by_version(w, first);
    }
    if (!may_pass_gap(w)) {
        return false;
    }
    if (!summary_is_unchanged_since(&h->dropped, &w->group->span, w->next)) {
        return w->group->span.end_size == 0 && pass_by_version(w, first);
    }
    end_gap(w);
    return true;
}

static bool take_missed(struct watch *w, const struct kv_item *first, struct watch_event *event)
{
    if (!first || !is_only_missed_change(w, first) || kv_is_internal(first)) {
        return false;
    }
    *event = (struct watch_event){.kv = kv_view(first)};
    w->next = first->mod_revision + 1;
    w->at = max_u64(w->at, w->set->history->first);
    if (w->at >= w->group->unchanged_from) {
        enqueue(w, &w->group->idle);
    }
    return true;
}

/* Does one step of watch_read() in revisions that the history lacks. Like read_history(), it
 * returns WATCH_LATER if the step has found no event. */
static enum watch_found read_gap(struct watch *w, struct watch_event *event)
{
    const struct change *due = NULL;
    const struct kv_item *first = NULL;

    if (!is_searching(w) && pass_by_remains(w, &due)) {
        if (due) {
            take_event(w, due, event);
        }
        return due ? WATCH_EVENT : WATCH_LATER;
    }
    if (pass_gap(w, &first)) {
        return WATCH_LATER;
    }
    return take_missed(w, first, event) ? WATCH_EVENT : WATCH_CANCELLED;
}

static enum watch_found read_history(struct watch *w, struct watch_event *event)
{
    const struct change *change = history_at(w->set->history, w->at);

    if (!is_wanted(w, change)) {
        advance(w);
        return WATCH_LATER;
    }
    if (!is_known(w, change)) {
        return WATCH_CANCELLED;
    }
    take_event(w, change, event);
    advance(w);
    skip_rest(w, change->revision);
    return WATCH_EVENT;
}

enum watch_found watch_read(struct watch *w, uint64_t *budget, struct watch_event *event)
{
    const struct history *h = w->set->history;

    if (w->is_lost) {
        return WATCH_CANCELLED;
    }
    while (!is_idle(w)) {
        if (*budget == 0) {
            enqueue(w, &w->set->ready);
            return WATCH_LATER;
        }
        --*budget;
        const enum watch_found found =
            w->next < h->oldest ? read_gap(w, event) : read_history(w, event);

        if (found != WATCH_LATER) {
            return found;
        }
    }
    return WATCH_IDLE;
}

static uint64_t revision_in(const struct watch *w, const struct history *h)
{
    return is_idle(w) && w->next <= h->newest ? h->newest : w->next - 1;
}

uint64_t watch_revision(const struct watch *w)
{
    return revision_in(w, w->set->history);
}

uint64_t watch_restart_revision(const struct watch *w)
{
    return max_u64(w->set->history->oldest, w->next + 1);
}

/* ---- The set ---- */

struct watch_set *watch_set_new(const struct state *state)
{
    struct watch_set *set = mem_zalloc(sizeof *set);

    set->state = state;
    set->history = state->history;
    TAILQ_INIT(&set->ready);
    TAILQ_INIT(&set->all);
    return set;
}

void watch_set_free(struct watch_set *set)
{
    for (struct watch *w = TAILQ_FIRST(&set->all), *next; w; w = next) {
        next = TAILQ_NEXT(w, all_link);
        watch_close(w);
    }
    span_index_done(&set->groups[false]);
    span_index_done(&set->groups[true]);
    mem_free(set);
}

static void wake(void *arg, struct span *span)
{
    struct watch_set *set = arg;
    struct watch_group *g = (void *)span;
    const struct change *change = history_at(set->history, set->history->end - 1);
    uint64_t *last = is_put(g, change) ? &g->last_put : &g->last_delete;

    g->unchanged_from = set->history->end;
    if (*last == change->revision) {
        return; /* the watches that are still idle do not want this change either */
    }
    *last = change->revision;
    for (struct watch *w = TAILQ_FIRST(&g->idle), *next; w; w = next) {
        next = TAILQ_NEXT(w, link);
        if (passes_filters(w, change)) {
            w->next = change->revision;
            w->at = g->unchanged_from - 1;
            enqueue(w, &set->ready);
        }
    }
}

void watch_set_notify(struct watch_set *set)
{
    const struct change *change = history_at(set->history, set->history->end - 1);
    const struct kv_item *item = change_key(change);
    uint16_t prefix_size = queue_prefix_size(change);

    span_index_each(&set->groups[false], item->key, item->key_size, wake, set);
    if (prefix_size) {
        span_index_each(&set->groups[true], item->key, prefix_size, wake, set);
    }
}

/* Skips, in the new history, the events that the watch had already read of a revision in the `old`
 * one (changes `from` to `to`). Returns false if their order differs, as in a rebuilt revision, so
 * that the watch cannot continue. */
static bool reread(struct watch *w, const struct history *old, uint64_t from, uint64_t to)
{
    for (uint64_t at = from; at < to; at++) {
        const struct watch_event read = event_of(history_at(old, at));
        struct watch_event again = {0};

        if (is_wanted(w, history_at(old, at)) &&
            (watch_read(w, &(uint64_t){UINT64_MAX}, &again) != WATCH_EVENT ||
             again.deleted != read.deleted || again.kv.mod_revision != read.kv.mod_revision ||
             key_compare(again.kv.key, again.kv.key_size, read.kv.key, read.kv.key_size) != 0)) {
            return false;
        }
    }
    return true;
}

void watch_set_move(struct watch_set *set, const struct state *state)
{
    const struct history *old = set->history;
    struct watch *w;

    set->state = state;
    set->history = state->history;
    if (old == set->history) {
        return;
    }
    TAILQ_FOREACH (w, &set->all, all_link) {
        const uint64_t reached = is_idle(w) || w->next < old->oldest ? 0 : w->at;
        const uint64_t next = revision_in(w, old) + 1;

        w->is_lost |=
            w->next < old->oldest && events_read(w) > 0; /* reread() cannot compare these */
        w->group->unchanged_from = set->history->end;
        start_at(w, set->history, next);
        if (w->is_lost || !reread(w, old, history_seek(old, next), reached)) {
            w->is_lost = true;
            start_at(w, set->history, next);
            enqueue(w, &set->ready);
        }
    }
}
