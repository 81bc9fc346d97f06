/* dir_summary.h - summarizes the contents of a data directory as plain data, and creates the store
 * of a new cluster. Threads: one. */
#ifndef RAFTD_RAFTCTL_DATA_DIR_SUMMARY_H
#define RAFTD_RAFTCTL_DATA_DIR_SUMMARY_H

#include "base/buf.h"
#include "core/raft/membership.h"
#include "core/state/state.h"
#include "store/offline.h"

enum { DIR_SUMMARY_WHY_SIZE = 512 };

struct dir_summary {
    struct store_offline_info store_info; /* its pointers are NULL */
    bool has_membership;
    struct raft_membership membership;            /* the newest in the log, committed or not */
    bool state_is_bad;                            /* the rows of the state cannot be used */
    char state_damage_text[DIR_SUMMARY_WHY_SIZE]; /* the reason; "" if it is in the store's log */
};

/* Summarizes an open store in `out`. Runs in a child (see child.h). Returns 0, or a negative code.
 * A damaged state is not an error here. */
int dir_summary_from_store(struct store_offline *o, struct dir_summary *out);
/* Opens the store in `data_dir` and summarizes it like dir_summary_from_store(). This is a
 * child_job. */
int dir_summary_read(const void *data_dir, void *summary);

/* Loads the rows into a new state, and compares its digest with the one that was stored. */
int dir_load_state(struct store_offline *o, struct state *state);
/* Converts the state's rows to the array that the store takes. Its items point into `rows`, and the
 * caller frees the array. */
struct store_row *dir_state_to_store_rows(const struct state_rows *rows);

struct new_store { /* the store of a new cluster */
    const char *data_dir;
    struct uuid cluster;
    struct raft_member self; /* its only member */
    struct state *state;
    struct raft_log_point log_base; /* the log begins after this point */
};
/* Creates the store of a new cluster from a struct new_store. This is a child_job without an
 * answer. */
int new_store_create(const void *founding, void *answer);

/* Returns this node's entry in the stored membership, or NULL if it is not a member with this
 * store. */
const struct raft_member *dir_summary_own_member(const struct dir_summary *l);
/* Returns the index of the entry that removed this node, or 0 if it was not removed. */
raft_index dir_summary_removal_index(const struct dir_summary *l);
/* Returns true if the log still has all entries, so that the state can be rebuilt from it. */
bool dir_summary_has_whole_log(const struct dir_summary *l);

#endif
