/* onsets.h - since when each condition has lasted, such as "billing is not up".
 *
 * Each member notes the conditions that it finds in each look. The leader tells its times to the
 * others, so all members show the same ones, and a new leader goes on with them.
 *
 * Pure. Threads: any. Ownership: all zeros is an empty table; onsets_done() frees it. */
#ifndef RAFTD_CORE_HEALTH_ONSETS_H
#define RAFTD_CORE_HEALTH_ONSETS_H

#include "base/mem.h"

enum { ONSETS_TOLD_MAX = 256 };

struct told_onset { /* a message has a blob of these */
    uint64_t key, age_ms;
};

struct onset {
    uint64_t key;
    int64_t since; /* on this node's clock. It may be from before that clock began */
    uint64_t look; /* the last one that has found it; 0: another member has told it */
    bool is_local; /* it is this member's own matter, so it is not told */
};

struct onsets {
    struct onset *items;
    uint32_t count, capacity;
    uint64_t look;     /* counts the looks */
    uint64_t now;      /* of this look */
    uint64_t whole_at; /* the last look with a leader's report; 0: there was none */
    uint64_t first_at; /* the first such look */
    bool
        has_new_leader; /* the caller sets it. That leader may have yet to learn the earlier times */
};

void onsets_done(struct onsets *o);

void onsets_begin_look(struct onsets *o, uint64_t now);
/* Notes that a condition holds, and returns its age. A new condition begins with `age_ms`. So does
 * one of which a new leader has told a later time. */
uint64_t onsets_note(struct onsets *o, uint64_t key, uint64_t age_ms, bool is_local);
bool onsets_find(const struct onsets *o, uint64_t key, uint64_t *age_ms); /* did it hold lately? */
/* Forgets the conditions that this look has not found. Without a leader's report, a look says
 * nothing of those that are not local. */
void onsets_end_look(struct onsets *o, bool is_whole);

struct blob *onsets_tell(const struct onsets *o, uint64_t now); /* one reference; NULL: none */
/* Takes the times of the leader, and of a new one only those that are earlier. From a follower, it takes only those from before this node's first
 * whole look, which this node cannot have seen. `told` may be NULL. */
void onsets_take(struct onsets *o, const struct blob *told, uint64_t now, bool is_of_leader);

#endif
