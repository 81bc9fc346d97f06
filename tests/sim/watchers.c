/* Clients that watch keys, and the history that serves them: invariants 22 and 23. Each watcher has
 * a position in the model's list of all changes. */
#include "sim.h"

#include <string.h>

#include "base/crc.h"
#include "base/err.h"
#include "base/minmax.h"
#include "core/call/calls.h"

typedef unsigned long long ull;

/* ---- What the model expects ---- */

/* The number of the first edit with this revision or a later one. */
static uint32_t edit_from(const struct sim *s, uint64_t revision)
{
    uint32_t low = 0, high = s->edits_count;

    while (low < high) {
        uint32_t middle = (low + high) / 2;

        if (s->edits[middle].revision < revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static uint64_t bytes_before(const struct sim *s, uint64_t revision)
{
    uint32_t at = edit_from(s, revision);

    return at ? s->edits[at - 1].bytes : 0;
}

/* The revision of the next event, whose edit is then at `w->at`. SIM_NEVER: there is none yet. */
static uint64_t next_wanted(const struct sim *s, struct sim_watcher *w)
{
    for (; w->at < s->edits_count; w->at++) {
        const struct sim_edit *e = &s->edits[w->at];

        if (e->revision >= w->start && !(e->deleted ? w->no_deletes : w->no_puts) &&
            strncmp(model_keys[e->key], w->prefix, strlen(w->prefix)) == 0) {
            return e->revision;
        }
    }
    return SIM_NEVER;
}

/* ---- The history ---- */

/* The revision of a start or a snapshot takes fewer bytes than in the model, so it never counts
 * against the node. */
static void check_history(struct sim *s, const struct sim_host *h)
{
    const struct sim_history *own = &h->history;
    uint64_t oldest = state_get_history_stats(node_state(h->node)).oldest_revision;
    uint64_t base = max_u64(own->base, s->level_revision);
    uint64_t end = bytes_before(s, own->revision + 1);

    if (oldest < base || oldest > own->revision ||
        (oldest > base && end - bytes_before(s, oldest - 1) <= own->bytes_max) ||
        (oldest + (oldest == base) < own->revision &&
         end - bytes_before(s, oldest + (oldest == base)) > own->bytes_max)) {
        sim_breaks(s, h, 23,
                   "has revisions %llu to %llu; it began at %llu, and its limit is %llu bytes",
                   (ull)oldest, (ull)own->revision, (ull)base, (ull)own->bytes_max);
    }
}

static void check_past_read(struct sim *s, const struct sim_host *h, uint64_t revision)
{
    const struct state *state = node_state(h->node);
    uint32_t key = (uint32_t)sim_dice(s, SIM_PLAIN_KEYS), after = edit_from(s, revision + 1);
    const struct state_op range = {.type = STATE_OP_RANGE,
                                   .key = (const uint8_t *)model_keys[key],
                                   .key_size = (uint16_t)strlen(model_keys[key]),
                                   .query.revision = revision};
    struct blob *txn = state_txn_encode_single(NULL, &range);
    struct state_answer *answer = mem_zalloc(sizeof *answer);
    struct state_result result;
    int code = revision < state_get_history_stats(state).oldest_revision ? -RD_ECOMPACTED
               : revision > state_revision(state)                        ? -RD_EFUTURE
                                                                         : 0;

    state_run_read_txn(state, txn->data, txn->size, &result, answer);
    const struct sim_version *want =
        after && code == 0 ? model_at(s, key, s->edits[after - 1].index) : NULL;
    struct state_kv kv = answer->keys_count ? answer_key_at(answer, 0) : (struct state_kv){0};
    if (result.code != code || answer->keys_count > 1 ||
        !model_matches(want, answer->keys_count ? &kv : NULL)) {
        sim_breaks(s, h, 23, "a read of %s at revision %llu differs from the model",
                   model_keys[key], (ull)revision);
    }
    answer_free(answer);
    blob_unref(txn);
}

/* Each clean stop saves the history. So do some other ends, where the rows are further behind.
 * After the others, the file of an earlier stop is still there. */
void watchers_host_stops(struct sim *s, struct sim_host *h)
{
    const struct state *state = node_state(h->node);
    struct sim_rows *rows = &h->store->rows;
    struct buf bytes = BUF_INIT;

    if (!h->retiring && hash64_mix(s->seed, s->now) % 2) {
        return;
    }
    node_save_history(h->node, SIZE_MAX, &bytes);
    blob_unref(rows->history);
    rows->history = bytes.size ? blob_copy(bytes.data, bytes.size) : NULL;
    rows->oldest = state_get_history_stats(state).oldest_revision;
    rows->newest = state_revision(state);
    /* A snapshot may have been installed since the last check. */
    rows->rebuilt = h->told_state == h->history.snapshot ? h->history.rebuilt : rows->newest;
    buf_done(&bytes);
}

void watchers_host_up(struct sim *s, struct sim_host *h, uint64_t history_bytes)
{
    const struct sim_rows *rows = &h->store->rows;
    const struct state *state = node_state(h->node);
    uint64_t revision = state_revision(state), dice = hash64_mix(s->seed, s->now);
    bool fits = rows->oldest <= revision && revision <= rows->newest, is_cut = dice % 4 == 0;

    h->history = (struct sim_history){history_bytes, .base = revision, .rebuilt = revision,
                                      .summarized = s->revision};
    if (rows->summary) {
        node_restore_history_summary(h->node, rows->summary->data, rows->summary->size);
        if (rows->mark.is_from_snapshot) { /* it may have the sender's history */
            h->history.base = min_u64(revision, state_get_history_stats(state).oldest_revision);
        }
    }
    if (!rows->history) {
        return;
    }
    size_t size = is_cut ? dice / 4 % rows->history->size : rows->history->size;
    const char *why = node_restore_history(h->node, rows->history->data, size);
    uint64_t oldest = state_get_history_stats(state).oldest_revision;

    if (!s->outage && (why ? fits && !is_cut : !fits || (!is_cut && oldest != rows->oldest))) {
        sim_breaks(s, h, 23, "starts at revision %llu, and has saved %llu to %llu: %s",
                   (ull)revision, (ull)rows->oldest, (ull)rows->newest, why ? why : "it is loaded");
    }
    if (!why) {
        h->history.base = oldest;
        h->history.rebuilt = rows->rebuilt;
        s->stats.histories++;
    }
}

/* ---- Reading a watch ---- */

/* A watch that is not ready must have nothing to read. */
static void take_ready(struct sim *s, const struct sim_host *h)
{
    uint64_t token;

    while (watch_take_ready(state_watches(node_state(h->node)), &token)) {
        if (calls_owns_token(token)) {
            calls_wake_for_watch(h->calls, token);
        } else {
            s->watchers[token].is_taken = true;
        }
    }
    for (struct sim_watcher *w = s->watchers; w < s->watchers + SIM_WATCHERS; w++) {
        if (w->host == h && !w->is_taken && next_wanted(s, w) <= h->history.revision) {
            sim_breaks(s, h, 22, "the watch of \"%s\" is not ready, and misses revision %llu",
                       w->prefix, (ull)next_wanted(s, w));
        }
    }
}

static void leave(struct sim_watcher *w)
{
    watch_close(w->watch);
    w->watch = NULL;
    w->host = NULL;
}

static void check_event(struct sim *s, struct sim_watcher *w, const struct watch_event *got)
{
    uint64_t revision = next_wanted(s, w);

    if (got->kv.mod_revision != revision) {
        sim_breaks(s, w->host, 22, "the watch of \"%s\" gets revision %llu instead of %lld",
                   w->prefix, (ull)got->kv.mod_revision, (long long)revision);
    }
    const struct sim_edit *e = &s->edits[w->at++];
    const struct state_kv *previous = got->previous.version ? &got->previous : NULL;
    bool is_unknown =
        !previous &&
        (revision <= w->host->history.rebuilt ||
         revision < state_get_history_stats(node_state(w->host->node)).oldest_revision);

    if (model_key_number(got->kv.key, got->kv.key_size) != e->key ||
        !model_matches(model_at(s, e->key, e->index), got->deleted ? NULL : &got->kv) ||
        !(is_unknown || model_matches(model_at(s, e->key, e->index - 1), previous))) {
        sim_breaks(s, w->host, 22, "the event for %s at revision %llu differs from the model",
                   model_keys[e->key], (ull)revision);
    }
    w->resume = revision;
    w->was_idle = w->lost_place = false;
    s->stats.watched++;
}

/* Does the host know that the one key of the watch had no change from `needed` to `oldest`? */
static bool could_pass(const struct sim *s, const struct sim_watcher *w, uint64_t needed,
                       uint64_t oldest)
{
    bool exists = false;

    for (const struct sim_edit *e = s->edits; e < s->edits + s->edits_count; e++) {
        if (strcmp(model_keys[e->key], w->prefix) != 0) {
            continue;
        }
        if (e->revision >= needed) {
            return exists && e->revision >= oldest && e->revision > w->host->history.rebuilt;
        }
        exists = !e->deleted;
    }
    return exists;
}

/* Has no key of the watch changed from `needed` to `oldest`? The model has so few keys that a
 * summary is exact. But one that has outlasted a crash or a snapshot may also have later
 * changes. The remains have the revision `needed` itself, so it counts only for a watch that has
 * lost its place in it. */
static bool was_quiet(const struct sim *s, const struct sim_watcher *w, uint64_t needed,
                      uint64_t oldest)
{
    uint32_t end = needed > w->host->history.summarized ? edit_from(s, oldest) : s->edits_count;

    for (uint32_t at = edit_from(s, needed + !w->lost_place); at < end; at++) {
        if (strncmp(model_keys[s->edits[at].key], w->prefix, strlen(w->prefix)) == 0) {
            return false;
        }
    }
    return *w->prefix && needed >= s->level_revision;
}

/* A watch that lags does not know whether the dropped changes concerned it. An idle one does. The
 * client then tries another host, or gives up the lost revisions. */
static void cancelled(struct sim *s, struct sim_watcher *w)
{
    uint64_t oldest = state_get_history_stats(node_state(w->host->node)).oldest_revision;
    uint64_t needed = w->was_idle ? next_wanted(s, w) : w->resume;

    if ((needed >= oldest && !w->lost_place) || could_pass(s, w, needed, oldest) ||
        was_quiet(s, w, watch_progress_revision(w->watch) + 1, oldest)) {
        sim_breaks(s, w->host, 22,
                   "the watch of \"%s\" is cancelled, and needs no revision before %llu", w->prefix,
                   (ull)oldest);
    }
    w->resume = sim_dice(s, 4) ? oldest : w->resume;
    s->stats.cancellations++;
    leave(w);
}

/* A client that resumes after watch_progress_revision() misses nothing, and repeats at most a part
 * of the revision that it is reading. */
static void note_progress(struct sim *s, struct sim_watcher *w)
{
    uint64_t resume = watch_progress_revision(w->watch) + 1;

    if (resume < w->resume || resume > next_wanted(s, w) ||
        (w->was_idle && !w->is_taken && resume <= w->host->history.revision)) {
        sim_breaks(s, w->host, 22,
                   "the watch of \"%s\" would resume at %llu; it was at %llu, and needs %lld",
                   w->prefix, (ull)resume, (ull)w->resume, (long long)next_wanted(s, w));
    }
    w->resume = resume;
}

static void read_some(struct sim *s, struct sim_watcher *w, uint64_t budget)
{
    struct watch_event event;

    while (w->is_taken) {
        bool has_gap = watch_progress_revision(w->watch) + 1 <
                       state_get_history_stats(node_state(w->host->node)).oldest_revision;
        enum watch_read_result found = watch_read(w->watch, &budget, &event);

        if (found == WATCH_CANCELLED) {
            cancelled(s, w);
            return;
        }
        if (found == WATCH_EVENT) {
            check_event(s, w, &event);
        }
        s->stats.gaps += has_gap && found != WATCH_LATER;
        s->stats.range_gaps += has_gap && found != WATCH_LATER && strlen(w->prefix) < 2;
        w->is_taken = found == WATCH_EVENT;
        w->was_idle = w->was_idle || found == WATCH_IDLE;
    }
    take_ready(s, w->host);
    note_progress(s, w);
}

/* ---- Watchers ---- */

static void choose(struct sim *s, struct sim_watcher *w)
{
    static const char *const prefixes[] = {"", "k", "l", "l", "k0", "k5", "l6", "l7"};
    uint64_t filter = sim_dice(s, 6);
    uint64_t ahead = s->revision + 3, back = sim_dice(s, 12);

    *w = (struct sim_watcher){.no_puts = filter == 0, .no_deletes = filter == 1};
    w->prefix = prefixes[sim_dice(s, sizeof prefixes / sizeof *prefixes)];
    w->is_slow = sim_dice(s, 2);
    w->resume = back < 8 && back < ahead ? ahead - back : 0;
}

static void open_on(struct sim *s, struct sim_watcher *w, struct sim_host *h)
{
    const uint8_t *key = (const uint8_t *)w->prefix;
    uint16_t size = (uint16_t)strlen(w->prefix);
    uint8_t end[STATE_KEY_MAX];
    const struct watch_options wish = {.span = size == 2
                                                   ? (struct key_span){.key = key, .key_size = size}
                                                   : span_of_prefix(key, size, end),
                                       .start_revision = w->resume,
                                       .no_puts = w->no_puts,
                                       .no_deletes = w->no_deletes,
                                       .owner_token = (uint64_t)(w - s->watchers)};

    w->host = h;
    w->watch = watch_open(state_watches(node_state(h->node)), &wish);
    w->start = w->resume = w->resume ? w->resume : h->history.revision + 1;
    w->at = edit_from(s, w->start);
    w->is_taken = w->lost_place = false;
    sim_trace(s, h, "watches \"%s\" from revision %llu", w->prefix, (ull)w->start);
    take_ready(s, h);
    w->was_idle = !w->is_taken;
    check_past_read(s, h, w->start);
}

void watchers_setup(struct sim *s)
{
    for (uint32_t i = 0; i < SIM_WATCHERS; i++) {
        choose(s, &s->watchers[i]);
        sim_push(s, SIM_EV_WATCHER, 0, 0)->number = i;
    }
}

void watcher_act(struct sim *s, uint64_t number)
{
    struct sim_watcher *w = &s->watchers[number];
    struct sim_host *h = w->host ? w->host : &s->hosts[sim_dice(s, s->knobs.hosts)];
    uint64_t dice = sim_dice(s, 24);

    sim_push(s, SIM_EV_WATCHER, s->now + 1 + sim_dice(s, sim_timeouts(s, 2)), 0)->number = number;
    if (!host_is_up(h) || h->paused_until > s->now || state_level(node_state(h->node)) < 2 ||
        !node_keys_are_loaded(h->node)) {
        return;
    }
    if (!w->host) {
        open_on(s, w, h);
    }
    read_some(s, w, w->is_slow ? sim_dice(s, 10) : UINT64_MAX);
    if (dice < 2) {
        leave(w);
    }
    if (dice == 0) {
        choose(s, w);
    }
}

/* Has it read only a part of a revision? */
static bool is_within(const struct sim *s, const struct sim_watcher *w)
{
    return w->at > 0 && s->edits[w->at - 1].revision == w->resume;
}

void watchers_turn(struct sim *s, struct sim_host *h)
{
    if (s->outage) {
        return;
    }
    const struct state *state = node_state(h->node);
    struct sim_history *own = &h->history;
    bool installed = h->told_state != own->snapshot;
    bool jumped =
        installed && (own->was_shed || s->commits[h->told_state - 1].revision != own->revision);
    uint64_t oldest = state_get_history_stats(state).oldest_revision, was_oldest = own->oldest;

    own->oldest = oldest;
    own->was_shed &= !installed;
    if (!installed && state_revision(state) == own->revision) {
        return;
    }
    if (jumped) { /* it may have come with the sender's history */
        own->rebuilt = s->commits[h->told_state - 1].revision;
        own->base = min_u64(own->rebuilt, oldest);
        own->summarized = s->revision;
        s->stats.histories += own->base < own->rebuilt;
    }
    own->snapshot = h->told_state;
    own->revision = state_revision(state);
    if (state_level(state) < 2) {
        return;
    }
    check_history(s, h);
    take_ready(s, h);
    for (struct sim_watcher *w = s->watchers; w < s->watchers + SIM_WATCHERS; w++) {
        if (w->host == h) {
            w->was_idle = w->was_idle && !jumped;
            /* To find its place again, it needs that revision in both histories. */
            w->lost_place |=
                jumped && is_within(s, w) && (w->resume <= oldest || w->resume < was_oldest);
            if (!w->is_slow) {
                read_some(s, w, UINT64_MAX);
            }
        }
    }
}

void watchers_host_down(struct sim *s, const struct sim_host *h)
{
    for (struct sim_watcher *w = s->watchers; w < s->watchers + SIM_WATCHERS; w++) {
        if (w->host == h) { /* the node has freed the watch */
            w->watch = NULL;
            w->host = NULL;
        }
    }
}

void watchers_finish(struct sim *s)
{
    for (struct sim_watcher *w = s->watchers; w < s->watchers + SIM_WATCHERS; w++) {
        if (w->host && node_keys_are_loaded(w->host->node)) {
            read_some(s, w, UINT64_MAX);
        }
    }
}
