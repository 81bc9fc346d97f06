/* internal_keys.h - the internal keys, which raftd keeps for itself. They begin with a zero byte
 * and "raftd/".
 *
 * They are written, stored and replicated like all keys, so they need no new level. Lists, ranges,
 * watches, counts and the keys of a lease leave them out. Only state_get() finds them.
 *
 * These keys describe a lock candidate, and are deleted when its lease ends:
 * - lease-ID-0, CANDIDATE_FLAG_MEMBER: written when the candidate enters or renews.
 * - lease-ID-1, CANDIDATE_FLAG_EVICTED: written by `evict`, `recover` and `restore`.
 * - lease-ID-2, CANDIDATE_FLAG_ASKED: written by a planned move.
 * - lease-ID-3, CANDIDATE_FLAG_CHOSEN: written by a planned move or the candidate, until its
 *   work runs.
 * - note-HASH-ID-, a status record (status_record.h): written when the candidate enters or renews.
 *
 * The other keys are:
 * - leaving-N: written when member N is being removed; ends with the command's lease.
 * - pause-NAME (pauses.h): written by `pause`, and deleted by `resume`.
 * - forgot-NAME (forgotten.h): written by `forget`; lasts until newer records displace it.
 * - run-NAME (runs.h): written by `once`, and deleted by `once --forget`.
 * - lost-after, INTERNAL_LOSS_KEY: written by `recover` and `restore`; the next loss replaces it.
 *
 * The key "end" and the bare prefix are never written. A compare with one of them carries a fact in
 * an entry (core/node/locks/lock_end.h, walk.h).
 *
 * Threads: that of the state. */
#ifndef RAFTD_CORE_STATE_INTERNAL_KEYS_H
#define RAFTD_CORE_STATE_INTERNAL_KEYS_H

#include <string.h>

#include "base/uuid.h"
#include "core/state/state.h"

#define INTERNAL_PREFIX "\0raftd/"
#define INTERNAL_LOSS_KEY                                                                          \
    INTERNAL_PREFIX "lost-after" /* internal_record_data_loss(): u64 index, u64 revision */

struct internal_key {
    uint16_t size;
    uint8_t bytes[38];
};

static inline bool is_internal_key(const void *key, size_t size)
{
    return size >= sizeof INTERNAL_PREFIX - 1 &&
           memcmp(key, INTERNAL_PREFIX, sizeof INTERNAL_PREFIX - 1) == 0;
}

/* Splits a client's span into its parts below and above the internal keys, because an entry that
 * deletes or compares a span would include those keys. Returns the number of parts, 1 or 2, or 0 if
 * the span has no internal keys and needs no split. The span must not begin with an internal
 * key. */
uint32_t internal_keys_split_span(const struct key_span *span, struct key_span parts[2]);

/* ---- Flags: internal keys that describe a lock candidate, and end with its lease ---- */

enum candidate_flag {
    CANDIDATE_FLAG_MEMBER,  /* the member through which the candidate has entered its queue */
    CANDIDATE_FLAG_EVICTED, /* the leader does not renew the lease */
    CANDIDATE_FLAG_ASKED,   /* the holder was asked to step down */
    CANDIDATE_FLAG_CHOSEN, /* chosen as the next holder, or has a check or units; until its work runs */
    CANDIDATE_FLAG_COUNT,
};

/* The flags of a lock candidate's lease, decoded. A lease has one member, even if it is in several
 * queues. */
struct candidate_flags {
    uint32_t member; /* 0: not known */
    struct cursor
        candidate_key; /* borrowed; the candidate that has set CANDIDATE_FLAG_MEMBER and the next four fields */
    bool
        yields_when_asked; /* it steps down when asked, and rejoins the queue if its key is deleted */
    bool is_unfit;         /* it could not start its program */
    bool is_drainable, is_pausable; /* as in status_record.h, even if it has no status record */
    bool is_evicted, is_asked_to_yield, is_starting;
    uint64_t member_flag_revision,
        chosen_revision; /* the revisions of CANDIDATE_FLAG_MEMBER and CANDIDATE_FLAG_CHOSEN; 0 if not set */
};

struct member_flag_buffer { /* memory for candidate_member_flag_op() */
    struct internal_key key;
    uint8_t value[5 + STATE_SHORT_KEY_MAX];
};

struct candidate_flags candidate_flags_find(const struct state *s, uint64_t lease);
uint32_t lease_count_internal_keys(const struct state *s,
                                   uint64_t lease); /* counts the lease's internal keys */
bool lease_is_evicted(const struct state *s, uint64_t lease);
bool candidate_flags_match_key(const struct candidate_flags *c, const void *key, size_t key_size);
/* Returns true if the lease's CANDIDATE_FLAG_MEMBER flag was set by a candidate other than `key`,
 * and that candidate is still in its queue. */
bool lease_has_other_candidate(const struct state *s, uint64_t lease, const void *key,
                               size_t key_size);

/* These three functions return an operation on one of a lease's flags, the put of its
 * CANDIDATE_FLAG_MEMBER flag, and the span of all its flags. The results borrow from `memory`. */
struct state_op candidate_flag_op(enum state_op_type type, enum candidate_flag flag, uint64_t lease,
                                  struct internal_key *memory);
struct state_op candidate_member_flag_op(uint64_t lease, const struct candidate_flags *c,
                                         struct member_flag_buffer *memory);
struct key_span candidate_flags_span(uint64_t lease, struct internal_key memory[2]);

/* ---- A member that is about to be removed counts as drained, while this key exists ---- */

/* Returns the put that flags a member as about to be removed, until `lease` ends. The flag names
 * the member's store, if that is known, because the member's id may be added again at once. The put
 * borrows from `memory` and `store`. */
struct state_op leaving_flag_put_op(uint32_t member, const struct uuid *store, uint64_t lease,
                                    struct internal_key *memory);
bool leaving_flag_is_set(const struct state *s, uint32_t member, const struct uuid *store);
/* 0 if the member is not leaving */
uint64_t leaving_flag_lease(const struct state *s, uint32_t member);
/* a revision; 0 if not leaving */
uint64_t leaving_flag_revision(const struct state *s, uint32_t member);

/* ---- A loss of entries ---- */

/* Records in an internal key that the log entries after the last applied one are lost, and that the
 * state continues at `revision`. `rows` may be NULL. */
void internal_record_data_loss(struct state *s, uint64_t revision, struct state_rows *rows);
/* Returns true if the lease was granted before a loss of entries that internal_record_data_loss()
 * has recorded. Its client may then rely on keys that no longer exist. */
bool lease_predates_data_loss(const struct state *s, uint64_t lease);

#endif
