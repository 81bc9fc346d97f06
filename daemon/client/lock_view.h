/* lock_view.h - the list of all locks, decoded for the code that decides on it. Threads: one. */
#ifndef RAFTD_CLIENT_LOCK_VIEW_H
#define RAFTD_CLIENT_LOCK_VIEW_H

#include "client/command.h"

enum { LISTED_HOSTS_MAX = 8 }; /* raftd names no more in each list of a lock */

enum listed_fault { LISTED_UNFIT, LISTED_DOUBTFUL, LISTED_UNAVAILABLE, LISTED_OUT, LISTED_DRAINED };

struct listed_host { /* it is not ready for the lock. From LISTED_OUT on, it is outside the queue */
    uint32_t member;
    enum listed_fault fault;
    const char *why; /* may be NULL */
};

struct listed_lock {
    const json_t *row; /* only for printing */
    struct blob *name;
    char *label;     /* the name, as terminal_label() writes it */
    uint64_t fence;  /* 0: it is free */
    uint32_t holder; /* 0, here and for each other member: none, or not known */
    const char *why; /* the holder is starting, stopping or stuck */
    bool is_service, has_units, is_paused, is_stopping, is_starting, is_stuck;
    bool is_failing;     /* the holder's check fails, and it stays as the last resort */
    bool follows_leader; /* the candidate on each new leader asks for it */
    bool has_differing;  /* a host in the queue has other addresses or units than the holder */
    const json_t *units; /* their names; may be NULL */
    uint64_t age_ms;     /* of the holder. UINT64_MAX: not known */
    uint32_t paused_on, last_on; /* the second: its last holder, if `pause --stop` keeps it free */
    uint64_t standbys;
    bool is_cut; /* more contestants wait than `waiting` names */
    uint32_t waiting[LISTED_HOSTS_MAX], waiting_count;
    struct listed_host unready[LISTED_HOSTS_MAX];
    uint32_t unready_count;
};

struct locks_view { /* all zeros: there is no answer. It owns all that its locks point to */
    json_t *answer;
    json_t *places;            /* in `locks`, by label */
    struct listed_lock *locks; /* the free ones come first */
    uint32_t count, capacity;
};

call_fn locks_list; /* the answer to `locks`, with all its pages */

/* Frees the last answer, and takes over this one, which may be NULL. */
void locks_view_take(struct locks_view *v, json_t *answer);
/* For a lock that is not listed, this is a free one without a name. */
const struct listed_lock *locks_view_find(const struct locks_view *v, const char *label);

uint32_t listed_waiting_on(const struct listed_lock *lock, uint32_t member);
uint32_t listed_standbys_on(const struct listed_lock *lock, uint32_t member); /* of those */
const struct listed_host *listed_unready_on(const struct listed_lock *lock,
                                            uint32_t member); /* or NULL */
/* The holder and the standbys that the lock would have left. One that is unavailable would be a
 * standby again if its member recovered. UINT64_MAX: the lock loses none. */
uint64_t listed_copies_without(const struct listed_lock *lock, uint32_t member);
/* Does the lock have a contestant on that member, and no holder or other contestant? */
bool listed_waits_only_on(const struct listed_lock *lock, uint32_t member);

#endif
