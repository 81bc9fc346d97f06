/* disk.h - a node's data directory: its log, and the rows of its state. */
#ifndef RAFTD_TESTS_NODE_DISK_H
#define RAFTD_TESTS_NODE_DISK_H

#include "core/node/node.h"

struct disk_row {
    struct blob *key, *value;
};

struct rig_disk {
    struct uuid cluster;
    raft_term term;
    raft_id vote;
    uint32_t loyal_ms;
    struct raft_log_point base; /* the log begins after this point */
    struct raft_entry *entries; /* entries[i] has index base + i + 1 */
    uint64_t entries_count, entries_capacity;
    struct disk_row *rows;
    uint32_t rows_count, rows_capacity;
    struct state_rows staged;   /* the parts of a snapshot. A restart does not delete them */
    struct state_position mark; /* what the rows are as of */
    uint32_t readers;           /* open snapshots of the rows */
    uint32_t opened;            /* snapshots ever opened */
    uint32_t reads;             /* pieces ever read */
    bool reads_fail;            /* reading a snapshot fails, as if it had been open for too long */
    bool unreadable;            /* opening a snapshot fails */
};

void disk_clear(struct rig_disk *d);
void disk_write(struct rig_disk *d, const struct raft_save *save);
void disk_checkpoint(struct rig_disk *d, const struct node_checkpoint *checkpoint);
/* Restores a node from the disk before its start. 0, or the result of restoring the state. */
int disk_restore(const struct rig_disk *d, struct node *n);
void disk_source(struct rig_disk *d, struct node *n);

#endif
