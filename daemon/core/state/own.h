/* own.h - the internal keys, which raftd keeps for itself. They begin with a zero byte and
 * "raftd/".
 *
 * They are written, stored and replicated like all keys, so they need no new level. Lists, ranges,
 * watches, counts and the keys of a lease leave them out. Only state_get() finds them.
 *
 *   key            is                    written by                       lasts until
 *   lease-ID-0     OWN_MEMBER            a contestant's entry or renewal  its lease ends
 *   lease-ID-1     OWN_EVICTED           `evict`, `recover`, `restore`    its lease ends
 *   lease-ID-2     OWN_ASKED             a planned move                   its lease ends
 *   lease-ID-3     OWN_CHOSEN            a planned move, or a contestant  its work runs
 *   note-HASH-ID-  a note (notes.h)      a contestant's entry or renewal  its lease ends
 *   leaving-N      a member that leaves  the removal of that member       the command's lease ends
 *   pause-NAME     a pause (pauses.h)    `pause`                          `resume`
 *   forgot-NAME    see forgotten.h       `forget`                         newer ones displace it
 *   run-NAME       a job's run (runs.h)  `once`                           `once --forget`
 *   lost-after     OWN_LOSS_KEY          `recover`, `restore`             the next loss replaces it
 *
 * The key "end" and the bare prefix are never written. A compare with one of them carries a fact in
 * an entry (core/node/locks/lock_end.h, walk.h).
 *
 * Threads: that of the state. */
#ifndef RAFTD_CORE_STATE_OWN_H
#define RAFTD_CORE_STATE_OWN_H

#include <string.h>

#include "base/uuid.h"
#include "core/state/state.h"

#define OWN_PREFIX "\0raftd/"
#define OWN_LOSS_KEY OWN_PREFIX "lost-after" /* own_note_loss(): u64 index, u64 revision */

struct own_key {
    uint16_t size;
    uint8_t bytes[38];
};

static inline bool own_is_key(const void *key, size_t size)
{
    return size >= sizeof OWN_PREFIX - 1 && memcmp(key, OWN_PREFIX, sizeof OWN_PREFIX - 1) == 0;
}

/* An entry that deletes or compares a span includes these keys. So a client's span is cut into its
 * parts below and above them. Returns their number: 0 if it reaches none of these keys, else 1 or
 * 2. The span does not begin with one of them. */
uint32_t own_cut(const struct span *span, struct span parts[2]);

/* ---- Marks: keys that say something about a contestant, and end with its lease ---- */

enum own_mark {
    OWN_MEMBER,  /* through which the lease has entered its line */
    OWN_EVICTED, /* the leader does not renew the lease */
    OWN_ASKED,   /* to step down */
    OWN_CHOSEN,  /* as the next holder, or it has a check or units; and its work does not run */
    OWN_MARKS,
};

/* A lease has one member, even if it is in several lines. */
struct own_contestant {
    uint32_t member; /* 0: not known */
    struct cursor
        key;       /* of the contestant that has named it, and has said the next four. Borrowed */
    bool yields;   /* it steps down if it is asked, and enters again if its key is deleted */
    bool is_unfit; /* it could not start its program */
    bool is_aware, is_pausable; /* as in notes.h, also if it has no note */
    bool is_evicted, is_asked, is_starting;
    uint64_t named_at, chosen_at; /* the revisions of these marks; 0: none */
};

struct own_member { /* memory for own_member_put() */
    struct own_key key;
    uint8_t value[5 + STATE_SHORT_KEY_MAX];
};

struct own_contestant own_contestant(const struct state *s, uint64_t lease);
uint32_t own_count(const struct state *s, uint64_t lease); /* its marks and notes (notes.h) */
bool own_is_evicted(const struct state *s, uint64_t lease);
bool own_is_named_by(const struct own_contestant *c, const void *key, size_t key_size);
/* Has another contestant with this lease named its member, and is it still in its line? */
bool own_has_other(const struct state *s, uint64_t lease, const void *key, size_t key_size);

/* The results of these three borrow from `memory`. */
struct state_op own_mark_op(enum state_op_type type, enum own_mark mark, uint64_t lease,
                            struct own_key *memory);
struct state_op own_member_put(uint64_t lease, const struct own_contestant *c,
                               struct own_member *memory);
struct span own_marks_span(uint64_t lease, struct own_key memory[2]);

/* ---- A member that is about to be removed counts as drained, until the lease of this key ends ---- */

/* The mark names the member's store, if that is known, because its id may be added again at once. */
struct state_op own_leaving_put(uint32_t member, const struct uuid *store, uint64_t lease,
                                struct own_key *memory);
bool own_is_leaving(const struct state *s, uint32_t member, const struct uuid *store);
uint64_t own_leaving_lease(const struct state *s, uint32_t member); /* 0: it is not leaving */
uint64_t own_leaving_since(const struct state *s, uint32_t member); /* a revision, or that 0 */

/* ---- A loss of entries ---- */

/* Notes that the entries after the last applied one are lost, and that the state continues at
 * `revision`. `rows` may be NULL. */
void own_note_loss(struct state *s, uint64_t revision, struct state_rows *rows);
/* Was it granted before such a loss? Then its client may rely on keys that no longer exist. */
bool own_is_outdated(const struct state *s, uint64_t lease);

#endif
