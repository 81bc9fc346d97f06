/* lock_view.h - the list of all locks, decoded into structs for code that makes decisions. Threads:
 * one. */
#ifndef RAFTD_CLIENT_LOCK_VIEW_H
#define RAFTD_CLIENT_LOCK_VIEW_H

#include "client/command.h"

enum { LISTED_HOSTS_MAX = 8 }; /* raftd names at most this many hosts in each list of a lock */

enum listed_fault {
    LISTED_UNFIT,
    LISTED_UNCONFIRMED,
    LISTED_UNAVAILABLE,
    LISTED_OUT,
    LISTED_DRAINED
};

/* a host that is not ready for the lock; from LISTED_OUT on, it is outside the queue */
struct listed_host {
    uint32_t member;
    enum listed_fault fault;
    const char *why; /* may be NULL */
};

struct listed_lock {
    const json_t *row; /* only for printing */
    struct blob *name;
    char *label;     /* the name, as terminal_label() writes it */
    uint64_t fence;  /* 0 if the lock is free */
    uint32_t holder; /* a member id; in all such fields, 0 means none or unknown */
    const char *why; /* why the holder is starting, stopping or stuck */
    bool is_service, has_units, is_paused, is_stopping, is_starting, is_stuck;
    bool is_failing;     /* the holder's check fails, and it stays as the last resort */
    bool follows_leader; /* the lock candidate on each new leader asks for the lock */
    bool
        has_differing_settings; /* a host in the queue has other addresses or units than the holder */
    const json_t *units;        /* the names of the systemd units; may be NULL */
    uint64_t age_ms;            /* of the holder. UINT64_MAX: not known */
    /* member ids; `last_held_on` had the last holder, if `pause --stop` keeps the lock free */
    uint32_t paused_on, last_held_on;
    uint64_t standbys;
    bool is_waiting_truncated; /* more candidates wait than `waiting` lists */
    uint32_t waiting[LISTED_HOSTS_MAX], waiting_count;
    struct listed_host unready[LISTED_HOSTS_MAX];
    uint32_t unready_count;
};

struct locks_view { /* all zeros if there is no answer; owns everything that its locks point to */
    json_t *answer;
    json_t *index_by_label;    /* maps a label to its index in `locks` */
    struct listed_lock *locks; /* the free ones come first */
    uint32_t count, capacity;
};

call_fn locks_list; /* fetches all pages of `locks`, and merges them into one answer */

/* Replaces the view's contents with the decoded `answer`, and takes over that reference. Frees the
 * previous answer. NULL clears the view. */
void locks_view_set(struct locks_view *v, json_t *answer);
/* Returns the lock with this label. If it is not listed, returns a free lock without a name. */
const struct listed_lock *locks_view_find(const struct locks_view *v, const char *label);

uint32_t listed_waiting_on(const struct listed_lock *lock, uint32_t member);
/* the waiting candidates on the member that could take over */
uint32_t listed_standbys_on(const struct listed_lock *lock, uint32_t member);
const struct listed_host *listed_unready_on(const struct listed_lock *lock,
                                            uint32_t member); /* NULL if there is none */
/* Returns how many instances (holder and standbys) the lock would have left without `member`, or
 * UINT64_MAX if it would lose none. An unavailable candidate on that member counts as a loss,
 * because it would be a standby again if the member recovered. */
uint64_t listed_instances_without(const struct listed_lock *lock, uint32_t member);
/* Returns true if the lock is free, and all its candidates, at least one, are on `member`. */
bool listed_waits_only_on(const struct listed_lock *lock, uint32_t member);

#endif
