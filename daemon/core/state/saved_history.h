/* saved_history.h - the history as bytes, so that it survives a clean stop and a snapshot. A small
 * part is written with each checkpoint, and survives a crash.
 *
 * The bytes say how to undo the changes, from the newest one back. The versions that are still in
 * use come from the state.
 *
 *   head      u8 format, 16 bytes cluster id, 16 bytes store id, u64 newest revision,
 *             u64 digest of the keys, u64 revision of the last compaction, u32 crc
 *   revision  u32 number of changes, the changes from the last one to the first, u32 crc
 *   change    u8 flags (1: it replaced a version, 2: it made one), u16 key size, key.
 *             With flag 2: u64 hash of the new version. With flag 1: u64 create revision,
 *             u64 mod revision, u64 version, u64 lease, u32 value size, value
 *   summary   u32 0xffffffff, all that is known of earlier revisions (summary.h), u32 crc
 *   remains   for each of their revisions (remains.h), from the newest one back: u64 its number,
 *             and the revision as above. Files stored before 0.8.0 lack them
 *
 * A checkpoint and a snapshot begin with: u64 revision, u64 digest of the keys, the summary of the
 * revisions before that one, u32 crc. The bytes above follow, without an owner and with their own
 * crcs. In a checkpoint they have at most one revision and an empty summary, and those stored
 * before 0.8.0 lack them.
 *
 * Numbers are little-endian. Each crc is the CRC32C of all bytes before it, except the other crcs.
 * So if the end is missing or damaged, the revisions before it are a shorter history.
 * The summary follows the revisions, so it is only read if it joins them.
 *
 * Threads: that of the state. */
#ifndef RAFTD_CORE_STATE_SAVED_HISTORY_H
#define RAFTD_CORE_STATE_SAVED_HISTORY_H

#include "base/uuid.h"
#include "core/state/state.h"

struct saved_history_owner {
    struct uuid cluster_id, store_id;
};

/* Limits in bytes. SAVED_NEWEST_MAX is for the one revision in a checkpoint. */
enum { SAVED_SUMMARY_MAX = 64 << 10, SAVED_REMAINS_MAX = 128 << 10, SAVED_NEWEST_MAX = 128 << 10 };

/* Encodes the history into the empty `out`, with as many of the newest revisions as fit into
 * `size_max`. The summary and the remains come on top of that size. `out` stays empty if no
 * revision fits. */
void saved_history_encode(const struct state *s, const struct saved_history_owner *owner,
                          size_t size_max, struct buf *out);

/* Restores the history from the bytes of saved_history_encode(), into a state that was just loaded
 * from rows and has no watches. Revisions after that of the state are left out, because the log has
 * them. The size limit of the history is not applied. Returns NULL, or the reason why the bytes do
 * not fit the state, in which case nothing has changed. */
const char *saved_history_load(struct state *s, const struct saved_history_owner *owner,
                               const void *data, size_t size);

/* These two functions encode the part of the history that goes with a checkpoint or a snapshot into
 * the empty `out`. At level 1, `out` stays empty. */
void saved_encode_for_checkpoint(const struct state *s, struct buf *out);
void saved_encode_for_snapshot(const struct state *s, size_t size_max,
                               struct buf *out); /* `size_max` is at least 1 MiB */
/* Restores the history from the bytes of saved_encode_for_checkpoint() or
 * saved_encode_for_snapshot(), into a state that was just loaded. Call it before
 * saved_history_load(). The bytes are ignored unless they belong to this state or, with
 * `may_be_later`, to a later state of the cluster. */
void saved_history_restore(struct state *s, const void *data, size_t size, bool may_be_later);
/* Starts saved_history_restore() as a job that runs in steps. The state must not be used meanwhile,
 * and the bytes are borrowed until the end. Returns NULL if there is nothing to do. */
struct saved_restore_job *saved_restore_begin(struct state *s, const void *data, size_t size,
                                              bool may_be_later);
/* Continues restoring the history, for about `bytes` of input. Returns true when the job has
 * finished. */
bool saved_restore_step(struct saved_restore_job *t, size_t bytes);
void saved_restore_free(
    struct saved_restore_job *t); /* may be called before the end; NULL is allowed */

#endif
