/* files.h - the data directory with its two environments: opens them, reads their identity, and
 * checks that they belong together.
 *
 * A refusal is one log line that says what is wrong and what to do. It changes no data in the
 * directory.
 *
 * Threads:   loop thread, before the log thread runs. Errors: as store_open(). */
#ifndef RAFTD_STORE_FILES_H
#define RAFTD_STORE_FILES_H

#include "store/dir.h"
#include "store/env.h"
#include "store/ring.h"
#include "store/writer.h"

#define STORE_ENV_LOG "log"
#define STORE_ENV_STATE "state"
#define STORE_LOG_FILE STORE_ENV_LOG "/data.mdb"
#define STORE_STATE_FILE STORE_ENV_STATE "/data.mdb"

struct store_files {
    struct store_dir dir;
    struct store_env log;
    struct store_env state;
    MDB_dbi entries_dbi; /* of the entries, in log */
    struct store_replay
        journal_replay; /* the journal's contents. After a start, LMDB has its tail */
    /* The identity of log/ after the replay; all zeros: there is nothing to replay. */
    struct store_identity replayed_identity;
};

struct store_contents { /* what log/ and its journal contain, as found or created */
    bool is_new_store;  /* a new store, or one whose creation was completed now */
    struct store_identity identity;
    struct store_hard_state hard_state;
    uint64_t incarnation; /* counts the starts, this one included */
    char last_raftd_version
        [STORE_VERSION_SIZE];       /* the version of raftd that started before; "": unknown */
    struct raft_log_point log_base; /* the caller has to release it */
    raft_index first_index;
    raft_index last_index;
};

/* Opens the data directory and both environments, replays the journal and increments the start
 * counter. Both changes are durable on return. */
int store_files_open(const struct store_config *config, struct store_files *out,
                     struct store_contents *contents);
/* Like store_files_open(), for a directory that is already open. `out` takes ownership of `dir`. */
int store_files_open_in_dir(const struct store_config *config, struct store_dir *dir,
                            struct store_files *out, struct store_contents *contents);
/* Opens an existing store without creating or changing anything, and without counting a start.
 * Returns -RD_ECONFIG also if there is no store. Set `to_change` if the caller will write later. */
int store_files_open_existing(const char *data_dir, bool to_change, struct store_files *out,
                              struct store_contents *contents);
/* Reads the identity of a data directory from log/, or from state/ if that fails. Changes
 * nothing. */
int store_files_read_identity(const struct store_dir *dir, struct store_identity *out);
struct store_node_info {
    raft_id id; /* 0: it cannot be read */
    bool has_raft_data,
        has_run_as_member; /* as for store_node_id() and store_has_run_as_member() */
};
/* Reads the node id, and whether the store has been used, from the environment `name` without
 * locking it. Use it only in a child process that exits afterwards, because it frees nothing and
 * may crash (store_env_open_unverified()). */
struct store_node_info store_files_read_node_info(const struct store_dir *dir, const char *name);
/* Returns the commit that writes the journal's batches to LMDB, after which the journal is not
 * needed. The commit may be empty, and borrows the tail. */
struct store_commit store_files_replay_commit(const struct store_files *files);
void store_files_close(struct store_files *files);

#endif
