/* trim.h - decides how many applied entries stay in the log for followers that lag. */
#ifndef RAFTD_CORE_NODE_LOG_TRIM_H
#define RAFTD_CORE_NODE_LOG_TRIM_H

#include "core/raft/types.h"

struct node;

struct log_segment { /* consecutive applied entries */
    raft_index last_index;
    uint64_t entries, bytes;
};

struct trim {
    struct log_segment *segments; /* a ring, oldest first */
    uint32_t head, count, capacity;
    uint64_t entries, bytes;  /* the totals of all segments */
    raft_index damaged_index; /* see node_report_damaged_entry(); 0: none */
};

/* Counts an applied entry toward the size of the log. */
void trim_count_applied_entry(struct node *n, const struct raft_entry *e);
/* Stops counting the entries after `index`, because they were not applied. */
void trim_uncount_after(struct node *n, raft_index index);
/* Resets the count of applied entries, because a snapshot has replaced the log. */
void trim_reset_counts(struct node *n);
void trim_turn(struct node *n);
void trim_free(struct node *n);

#endif
