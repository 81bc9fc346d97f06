/* lock.h - raftd's own locks: contests (core/node/locks/contest.h) in which only contestants count.
 * So an application may keep its data under the name of its lock, and `a` and `a/b` are two locks.
 *
 * Names have passed native_check_name(). Threads: that of the state. */
#ifndef RAFTD_CORE_NATIVE_LOCK_H
#define RAFTD_CORE_NATIVE_LOCK_H

#include "base/jw.h"
#include "core/node/locks/contest.h"
#include "core/node/locks/lock_history.h"
#include "core/node/node.h"
#include "core/state/notes.h"
#include "core/wire/admin.h"

extern const char lock_is_free[]; /* the sentence for a refusal */

/* The key that holds the lock, borrowed until the state changes. All zeros: none. */
struct state_kv lock_holder(const struct state *state, const struct blob *name);
/* Not 0, and it changes with the holder and its value. */
uint64_t lock_mark(const struct state_kv *holder);
/* Does the holder of the lock have this fence? If not, `why` gets the reason.
 * A state that lags may say no wrongly. The transaction checks a yes again. */
bool lock_admits(const struct state *state, const struct blob *name, uint64_t fence, char *why,
                 size_t why_size);

/* What the marks of a contestant's lease (core/state/own.h) and its note say. */
struct lock_marks {
    uint32_t member; /* 0: not known */
    bool is_evicted, is_stuck, is_starting, is_asked;
    bool is_stopping;    /* it is asked to, or stops by itself */
    bool is_failing;     /* it is starting, has had its turn, and stays as the last resort */
    bool is_down;        /* the lock is paused on a member, and its service is known not to run */
    bool follows_leader; /* the lock moves to each new leader */
    uint64_t paused_at;  /* the revision of the lock's pause; 0: it has none */
};

/* `lease` is 0 if the lock is free. */
struct lock_marks lock_marks_of(const struct state *state, struct cursor name, uint64_t lease);

void lock_put_marks(struct jw *j, const struct node *node, const struct lock_marks *marks);
void lock_put_pause(struct jw *j, const struct node *node, struct cursor name); /* and `down` */
/* A sentence about the first contestant, whose `setup` is not the holder's. It begins with "it". */
void lock_put_difference(struct jw *j, const char *key, const struct note *own,
                         const struct note *of_holder);
/* Since when this contestant holds its lock, as far as the history knows. */
void lock_put_since(struct jw *j, const struct lock_history *history,
                    const struct state_kv *holder);
void lock_put_fields(struct jw *j, const struct node *node, const struct blob *name,
                     const struct state_kv *holder);
/* As lock_put_fields(), for a contestant. It reads `stopping` as an order, so the field is there
 * only if the holder is asked. */
void lock_put_orders(struct jw *j, const struct node *node, const struct blob *name,
                     const struct state_kv *holder);
void lock_report(struct buf *out, const struct node *node, const struct blob *name,
                 const struct state_kv *holder);

/* ---- To find a lock by a host name, which has neither capitals nor slashes ---- */

enum { LOCK_NAME_STEPS_MAX = 2048 }; /* searches in the index of locks */
enum { LOCK_NAME_SCAN_MAX = 1000 };  /* locks */

/* `folded` has no capitals, and 1 to STATE_NAME_MAX bytes. In the name of the lock, each letter may
 * be a capital, and each dot a slash. Of several such locks, the one wins that follows `folded` for
 * longest. 0; -RD_ENOT_FOUND; -RD_ETOO_LARGE if the search needs too many steps. */
int lock_name_find(const struct state *state, const char *folded, struct state_line *out);
/* Does the name of a lock end with a dot and `folded`, in any of those forms? No index has the ends
 * of names, so with more than LOCK_NAME_SCAN_MAX locks it returns true at once. */
bool lock_name_may_end_with(const struct state *state, const char *folded);

#endif
