/* watch.h - watches: each gets every change in a span of keys once and in order, or is cancelled.
 *
 * A watch has no queue, only a position in the history. It is in one of three states:
 *
 *   idle    it has read everything. Changes of other keys cost nothing, and never cancel it
 *   ready   it may have something to read. watch_take_ready() returns it once
 *   taken   its owner calls watch_read() at its own pace, until the watch is idle again
 *
 * A watch passes revisions that the history lacks, if its keys are known not to have changed in
 * them: from the summary (summary.h), or from the version of its one key. If that key has changed
 * only once since its creation, this version is the missing event. If the keys changed only in the
 * first of these revisions, the events come from the remains (remains.h).
 *
 * Watches belong to one node, and are not replicated. They need level 2.
 * Threads: that of the state. Ownership: the set owns its watches. */
#ifndef RAFTD_CORE_STATE_WATCH_H
#define RAFTD_CORE_STATE_WATCH_H

#include "core/state/state.h"

struct watch;

struct watch_options {
    struct key_span span;    /* is copied */
    uint64_t start_revision; /* the first revision, which may be in the future; 0: the next one */
    bool no_puts, no_deletes;
    bool needs_deleted_value; /* it is cancelled at a delete whose previous version is not known */
    /* The span is the single key NAME/, and stands for the candidates of the lock NAME
     * (state_lock_queue). For the filters, a put that takes a key out of the queue is a delete.
     * Such a watch is only for waking up: after a snapshot it is ready, but its events may lack a
     * key that has left the queue. */
    bool watches_lock_queue;
    uint64_t owner_token; /* chosen by the owner, and returned by watch_take_ready() */
};

/* Opens a watch and returns it. This cannot fail: if `start_revision` is too old, watch_read()
 * returns WATCH_CANCELLED. */
struct watch *watch_open(struct watch_set *set, const struct watch_options *options);
void watch_close(struct watch *w); /* NULL is allowed */
uint32_t watch_count(const struct watch_set *set);

/* Takes the watch that has been ready for the longest time off the ready queue, and stores its
 * token in `*token`. Returns false if no watch is ready. */
bool watch_take_ready(struct watch_set *set, uint64_t *token);
bool watch_any_ready(const struct watch_set *set);

struct watch_event { /* borrows until the state changes */
    bool deleted;
    struct state_kv kv;       /* of a deleted key: only the key and mod_revision */
    struct state_kv previous; /* version 0: there was none, or it is not known */
};

enum watch_read_result {
    WATCH_EVENT,
    WATCH_IDLE,
    WATCH_LATER,     /* the budget is used up. The watch is ready again, after the others */
    WATCH_CANCELLED, /* close it. A new one can start at watch_restart_revision() or later */
};

/* Reads the watch's next event into `*event`, or returns why there is none. Each change that is
 * examined takes 1 from `*budget`. */
enum watch_read_result watch_read(struct watch *w, uint64_t *budget, struct watch_event *event);
/* Returns the revision up to which the watch has read all events. Some events of the next revision
 * may have been read, too. */
uint64_t watch_progress_revision(const struct watch *w);
/* where a new watch can start after WATCH_CANCELLED */
uint64_t watch_restart_revision(const struct watch *w);

/* ---- For state.c ---- */

struct watch_set *watch_set_new(const struct state *state);
void watch_set_free(struct watch_set *set);
void watch_set_notify(struct watch_set *set); /* after each history_add() */
/* Moves all watches to another state, which has the same history or one with a later newest
 * revision. The old history must still exist. */
void watch_set_move_to_state(struct watch_set *set, const struct state *state);

#endif
