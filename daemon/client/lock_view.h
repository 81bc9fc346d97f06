/* lock_view.h - the list of all locks, decoded into structs for code that makes decisions. Threads:
 * one. */
#ifndef RAFTD_CLIENT_LOCK_VIEW_H
#define RAFTD_CLIENT_LOCK_VIEW_H

#include "client/command.h"

enum { LISTED_HOSTS_MAX = 8 }; /* raftd names at most this many hosts in each list of a lock */

enum listed_unready_state {
    LISTED_UNFIT,
    LISTED_UNCONFIRMED,
    LISTED_UNAVAILABLE,
    LISTED_OUT,
    LISTED_DRAINED
};

/* a host that is not ready for the lock; from LISTED_OUT on, it is outside the queue */
struct listed_unready_host {
    uint32_t member;
    enum listed_unready_state unready_state;
    const char *why; /* may be NULL */
};

struct listed_lock {
    const json_t *json_row; /* only for printing */
    struct blob *name;
    char *printable_name;          /* the name, as terminal_put_escaped_name() writes it */
    uint64_t fence;                /* 0 if the lock is free */
    uint32_t holder_member;        /* a member id; in all such fields, 0 means none or unknown */
    const char *why_in_this_state; /* why the holder is starting, stopping or stuck */
    bool is_service, has_units, is_paused, is_stopping, is_starting, is_stuck_stopping;
    bool is_check_failing; /* the holder's check fails, and it stays as the last resort */
    bool follows_leader;   /* the lock candidate on each new leader asks for the lock */
    bool
        has_differing_settings; /* a host in the queue has other addresses or units than the holder */
    const json_t *systemd_units; /* the names of the systemd units; may be NULL */
    uint64_t held_for_ms;        /* of the holder. UINT64_MAX: not known */
    /* member ids; `last_holder_member` had the last holder, if `pause --stop` keeps the lock
     * free */
    uint32_t paused_on_member, last_holder_member;
    uint64_t standby_count;
    bool is_waiting_truncated; /* more candidates wait than `waiting_members` lists */
    uint32_t waiting_members[LISTED_HOSTS_MAX], waiting_count;
    struct listed_unready_host unready_hosts[LISTED_HOSTS_MAX];
    uint32_t unready_count;
};

struct locks_view { /* all zeros if there is no answer; owns everything that its locks point to */
    json_t *answer;
    json_t *index_by_label;    /* maps a label to its index in `locks` */
    struct listed_lock *locks; /* the free ones come first */
    uint32_t count, capacity;
};

call_fn locks_fetch_all; /* fetches all pages of `locks`, and merges them into one answer */

/* Replaces the view's contents with the decoded `answer`, and takes over that reference. Frees the
 * previous answer. NULL clears the view. */
void locks_view_set_answer(struct locks_view *v, json_t *answer);
/* Returns the lock with this label. If it is not listed, returns a free lock without a name. */
const struct listed_lock *locks_view_find(const struct locks_view *v, const char *label);

uint32_t listed_count_waiters_on(const struct listed_lock *lock, uint32_t member);
/* the waiting candidates on the member that could take over */
uint32_t listed_count_standbys_on(const struct listed_lock *lock, uint32_t member);
const struct listed_unready_host *
listed_find_unready_host(const struct listed_lock *lock,
                         uint32_t member); /* NULL if there is none */
/* Returns how many instances (holder and standbys) the lock would have left without `member`, or
 * UINT64_MAX if it would lose none. An unavailable candidate on that member counts as a loss,
 * because it would be a standby again if the member recovered. */
uint64_t listed_instances_without(const struct listed_lock *lock, uint32_t member);
/* Returns true if the lock is free, and all its candidates, at least one, are on `member`. */
bool listed_is_wanted_only_on(const struct listed_lock *lock, uint32_t member);

#endif
