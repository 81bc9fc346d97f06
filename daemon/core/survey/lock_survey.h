/* lock_survey.h - how the locks and their hosts fare, from the history and the notes
 * (core/state/notes.h).
 *
 * Threads: that of the state. Ownership: results borrow from the node until its state changes. */
#ifndef RAFTD_CORE_SURVEY_LOCK_SURVEY_H
#define RAFTD_CORE_SURVEY_LOCK_SURVEY_H

#include "core/node/locks/lock_history.h"
#include "core/node/node.h"
#include "core/state/notes.h"

enum {
    LOCK_HOSTS_MAX = 32,          /* of one lock, so many notes and waiting contestants are read */
    LOCK_UNREADY_MAX = 8,         /* of one lock */
    LOCK_SURVEY_NOTES_MAX = 4000, /* are searched for locks that have no log in the history */
    LOCK_SURVEY_MAX = 2 * LOCK_HISTORY_NAMES,
};

struct lock_unready {
    const char *state; /* a word for programs */
    uint32_t member;
    uint32_t place;                /* 1: it is next; 0: it is outside the line */
    struct cursor why, public_why; /* as in struct note */
};

struct lock_differing { /* it has other addresses or units than the holder */
    uint64_t lease;
    uint32_t member, place;
};

struct lock_hosts {
    struct state_line line;
    bool is_service, has_outsider;
    bool has_leftover;   /* a host outside the line cannot stop its work */
    bool lacks_standby;  /* only a held service can, and not in a pause */
    uint32_t standbys;   /* waiting contestants that could take over */
    uint32_t preferred;  /* the member of one of them that will ask for the lock; 0: none */
    uint32_t steps;      /* what it took to read them */
    struct cursor units; /* of the holder; without one, of the first host that names any */
    struct lock_standby {
        uint64_t lease;
        uint32_t member;
    } able[LOCK_HOSTS_MAX]; /* the standbys */
    uint32_t unready_count;
    struct lock_unready unready[LOCK_UNREADY_MAX];
    struct lock_unready unfit; /* one that is out for another reason than a failed run, or zeros */
    uint32_t differing_count;
    struct lock_differing differing[LOCK_UNREADY_MAX];
};

void lock_hosts_read(const struct node *node, mono_ms now, struct cursor name,
                     struct lock_hosts *out);

struct lock_facts {
    struct cursor name;
    const struct lock_record *record; /* NULL: the lock has no log */
    uint64_t waiting, holders, failures;
    bool is_held, is_abandoned, is_flapping, is_stuck, is_paused, lacks_standby;
    bool has_leftover; /* as in struct lock_hosts */
    bool is_down;      /* as in struct lock_marks, or the outage of its service is critical */
    bool is_starting;  /* as in struct lock_marks, but not in a pause */
    bool is_moving;    /* its holder is evicted, stops or starts */
    bool is_blocked;   /* it is free, and a host waits outside the line */
};

struct lock_survey { /* the locks that are held or were lately, have notes or are paused; by name */
    uint32_t count, steps;
    uint64_t abandoned, flapping, stuck, leftover, paused, no_standby;
    struct lock_facts locks[LOCK_SURVEY_MAX];
};

/* `now_ms` is the wall clock. */
void lock_survey_take(const struct node *node, mono_ms now, uint64_t now_ms,
                      struct lock_survey *out);
/* Adds those of the listed locks that the survey has left out. It borrows their names. */
void lock_survey_add_listed(const struct node *node, mono_ms now, uint64_t now_ms,
                            const struct application_list *listed, struct lock_survey *survey);
/* The same for one lock, also if the survey would leave it out. It borrows `name`. */
struct lock_facts lock_survey_one(const struct node *node, mono_ms now, uint64_t now_ms,
                                  struct cursor name);

#endif
