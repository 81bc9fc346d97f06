/* watchers.h - the watches of one stream. Its memory is proportional to the open watches, and only
 * watchers_next() visits all of them. For this directory only. */
#ifndef RAFTD_CORE_ETCD_WATCHERS_H
#define RAFTD_CORE_ETCD_WATCHERS_H

#include "core/call/call.h"
#include "core/etcd/handlers.h"
#include "core/state/tree.h"

TAILQ_HEAD(watcher_queue, watcher);

struct watcher {
    RB_ENTRY(watcher) by_id, by_place;
    TAILQ_ENTRY(watcher) link, future_start_link;
    struct watcher_queue *queue; /* NULL if it is in no queue */
    struct watch *state_watch;
    int64_t id;
    uint32_t token_offset; /* the lower part of its watch's token */
    uint64_t
        awaited_revision; /* the revision before its start, if the node may not have it yet; else 0 */
    struct stream_slot limit_slot;
    bool wants_prev_kv, allows_fragments, progress_notify;
    bool is_progress_due;
};

struct watchers {
    RB_HEAD(watcher_ids, watcher) tree_by_id;
    RB_HEAD(watcher_places, watcher) tree_by_token_offset;
    struct watcher_queue starting_in_future; /* those with `awaited_revision` */
    struct stream_slots *limit_slots;
    int64_t next_id;
    uint32_t last_token_offset, count;
};

void watchers_init(struct watchers *all, struct stream_slots *slots);
void watchers_done(struct watchers *all);
/* Opens a watch on this stream. `id` has to be unused, or 0 to choose a free id. Returns NULL if
 * the node has too many watches. */
struct watcher *watchers_open(struct watchers *all, const struct call *call, int64_t id,
                              struct watch_options options, bool is_for_lock);
void watchers_close(struct watchers *all, struct watcher *w);
struct watcher *watchers_find(struct watchers *all, int64_t id); /* NULL: none */
struct watcher *watchers_find_by_offset(struct watchers *all, uint32_t place);
/* NULL gives the first */
struct watcher *watchers_next(struct watchers *all, struct watcher *previous);
/* Returns true if some watch starts in the future: later than directly after `revision`, which is
 * this node's current revision. */
bool watchers_any_future_start(struct watchers *all, uint64_t revision);
/* NULL removes it from its queue */
void watcher_enqueue(struct watcher *w, struct watcher_queue *queue);

#endif
