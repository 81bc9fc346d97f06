/* start_times.h - the start time of each ongoing condition, such as "billing is not up".
 *
 * Each member records the conditions that it finds in each problem scan. The leader sends its start
 * times to the others, so that all members show the same times and a new leader continues with
 * them.
 *
 * Pure. Threads: any. Ownership: all zeros is an empty table; start_times_done() frees it. */
#ifndef RAFTD_CORE_HEALTH_START_TIMES_H
#define RAFTD_CORE_HEALTH_START_TIMES_H

#include "base/mem.h"

enum { START_TIMES_SENT_MAX = 256 };

struct sent_start_time { /* a message carries a blob of these */
    uint64_t key, age_ms;
};

struct start_time {
    uint64_t key;
    int64_t began_at; /* on this node's clock; may precede the start of that clock */
    uint64_t
        last_scan_number; /* the last scan that found it; 0 if only another member reported it */
    bool is_local;        /* it concerns only this member, so it is not sent */
};

struct start_times {
    struct start_time *items;
    uint32_t count, capacity;
    uint64_t scan_number;            /* counts the scans */
    uint64_t now;                    /* time of the current scan */
    uint64_t complete_scan_at;       /* time of the last scan with a leader's report; 0 if none */
    uint64_t first_complete_scan_at; /* time of the first such scan */
    bool has_new_leader; /* set by the caller; a new leader may not know the earlier times yet */
};

void start_times_done(struct start_times *o);

void start_times_begin_scan(struct start_times *o, uint64_t now);
/* Records that the condition `key` holds in this scan, and returns how long it has held. A new
 * condition starts with the age `age_ms`. While the leader is new, `age_ms` also replaces a younger
 * known age. */
uint64_t start_times_record(struct start_times *o, uint64_t key, uint64_t age_ms, bool is_local);
/* Returns true if the condition `key` held in a recent scan, and gets its age. The age is 0
 * otherwise. */
bool start_times_find(const struct start_times *o, uint64_t key, uint64_t *age_ms);
/* Ends a scan, and forgets the conditions that it has not found. If the scan had no leader's report
 * (`is_whole` is false), only local conditions are forgotten. */
void start_times_end_scan(struct start_times *o, bool is_whole);

/* Returns a new blob with the ages of the conditions to send to other members, or NULL if there are
 * none. */
struct blob *start_times_export_blob(const struct start_times *o, uint64_t now);
/* Merges the start times that another member has sent; `sent` may be NULL. The leader's times
 * replace this node's, but those of a new leader only if they are earlier. A follower's times are
 * taken only if they precede this node's first scan with a leader's report, because this node
 * cannot have seen those. */
void start_times_merge(struct start_times *o, const struct blob *sent, uint64_t now,
                       bool is_of_leader);

#endif
