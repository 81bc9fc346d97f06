/* offline.h - a data directory that no raftd uses: read it, change it, create it. For raftctl.
 *
 * A damaged page may end the process, and a failed write does, as in store.h. So call all of
 * this in a child process.
 *
 * Threads:   one.
 * Ownership: what is found belongs to the directory until it is closed; arguments are borrowed.
 * Errors:    after one log line -RD_ECONFIG (no store here, in use, no permission),
 *            -RD_ECORRUPT, -RD_EFORMAT (not for this version), -RD_EDISK, -RD_EDISK_FULL,
 *            -RD_EMAP_FULL. */
#ifndef RAFTD_STORE_OFFLINE_H
#define RAFTD_STORE_OFFLINE_H

#include "store/store.h"

struct store_offline;

struct store_offline_info {
    uint32_t format; /* of the directory */
    raft_id id;
    struct uuid store_id;
    struct uuid cluster_id; /* not set: the node is in no cluster */
    uint64_t incarnation;
    char last_raftd_version
        [STORE_VERSION_SIZE]; /* the version of raftd that started last; "": unknown */
    raft_term term;
    raft_id vote;
    uint32_t loyal_ms;
    struct raft_log_point log_base; /* the log begins after it */
    raft_index first_index;         /* 0: the log is empty */
    raft_index last_index;          /* the index of base if the log is empty */
    raft_term last_term;
    uint64_t last_chain_hash;
    uint64_t entries_bytes;      /* of payload */
    uint32_t journal_entries;    /* the last ones, which only the journal has */
    raft_index membership_index; /* the newest in the log, committed or not; 0: none */
    const struct blob *membership;
    /* 0, or -RD_ECORRUPT (logged) if the rows cannot be used, because their `applied` record is
     * unreadable or names an entry that this log does not have. */
    int state_error;
    struct store_applied applied;
};

/* Declares that this process is a raftctl command, so that the advice in log lines is for a
 * command, and missing permission is -RD_EPERMISSION. Call this first. */
void store_offline_set_cli_mode(void);

/* Opens and verifies the directory: identities, term and vote, where the log begins, every entry
 * (number, checksum, chain), and that the state's applied position matches the log. If a snapshot
 * is durable in state/ and the log was not cut yet, `found` shows what the next start makes of it.
 * Nothing is changed; with `to_change` the caller may change the data later. */
int store_offline_open(const char *data_dir, bool to_change, struct store_offline **out);
const struct store_offline_info *store_offline_get_info(const struct store_offline *o);
/* Calls cb for every row of the state, in key order. A negative code of cb ends it and is
 * returned. */
int store_offline_each_row(struct store_offline *o, store_row_cb *cb, void *arg);
/* Calls cb for every entry of the log, in order. A negative code from cb stops the iteration and is
 * returned. */
int store_offline_each_entry(struct store_offline *o, store_entry_cb *cb, void *arg);
/* Ends the log with a membership in a new term, and replaces the log by a snapshot as of that
 * entry. Of the point of `state`, only the term and the membership are read. The term is saved with
 * a vote for this node. If the call is interrupted, either all has happened, or only the term was
 * saved. Call it at most once, and only after opening with `to_change`. */
int store_offline_replace_log(struct store_offline *o, const struct store_checkpoint *state);
void store_offline_close(struct store_offline *o);

struct store_initial_data { /* a new store that begins with data */
    raft_id id;
    struct uuid cluster;
    struct store_applied applied; /* the log begins after this position, in its term */
    /* Makes the membership, which contains the id of the new store. The caller gets one
     * reference. */
    struct blob *(*make_membership)(const void *arg, const struct uuid *store);
    /* Sets the rows of `part` to the next ones, which stay valid until the next call. False: they
     * are the last. Each part is one transaction, so its size bounds the memory that LMDB needs. */
    bool (*next_rows)(void *arg, struct store_checkpoint *part);
    void *arg;
    uint32_t format; /* as in struct store_checkpoint */
};

/* Creates a data directory with a new store. `data_dir` has to be missing, empty, or left by an
 * interrupted call of this; otherwise -RD_ENOT_EMPTY. After an error everything is as it was
 * before. */
int store_offline_make(const char *data_dir, const struct store_initial_data *beginning);

/* Deletes all data and leaves a new store of the same node. If a call was interrupted, the next
 * one completes it. `id` gets the node id. */
int store_offline_reset(const char *data_dir, raft_id *id);
/* Returns true if a reset of this directory was interrupted. */
bool store_offline_is_half_reset(const char *data_dir);

enum store_dir_content {
    STORE_HOLDS_NOTHING,    /* the directory is empty or missing */
    STORE_HOLDS_HALF_MADE,  /* store_offline_make() was interrupted */
    STORE_HOLDS_HALF_RESET, /* store_offline_reset() or store_offline_discard() was interrupted */
    STORE_HOLDS_STORE,
    STORE_HOLDS_USED_STORE, /* another process has locked the directory */
};

/* Says what is in the directory, and changes nothing. A directory that cannot hold a store is an
 * error: it has other files, or is on a network file system. */
int store_offline_classify_dir(const char *data_dir, enum store_dir_content *out);

/* Deletes the store and leaves an empty directory. If a call was interrupted, the next one
 * completes it. */
int store_offline_discard(const char *data_dir);

#endif
