/* types.h - the core's types that other directories use, too: entries, membership, messages.
 *
 * Threads: plain data. Ownership: stated at each pointer. */
#ifndef RAFTD_CORE_RAFT_TYPES_H
#define RAFTD_CORE_RAFT_TYPES_H

#include <stdint.h>

#include "base/mem.h"
#include "base/mono.h"
#include "base/uuid.h"

typedef uint64_t raft_term;  /* 0: before the first election */
typedef uint64_t raft_index; /* 0: before the first entry */
typedef uint32_t raft_id;    /* 0: none */

/* The largest term and index. No cluster gets this far, and one more still fits on the wire. */
#define RAFT_NUMBER_MAX (UINT64_C(1) << 62)

/* A message whose term or index is further ahead of ours than this is ignored. No member gets
 * that far ahead: it would take a thousand terms a second for 34 years. A term can never be
 * lowered, so one corrupt term would exhaust the numbers for good. The limit is below 2^40, so a
 * single flipped bit raises a term by 2^39 at most, and members that did not see it still accept
 * the terms that follow. */
#define RAFT_AHEAD_MAX ((UINT64_C(1) << 40) - 1)

enum {
    RAFT_MEMBERS_MAX = 31,
    RAFT_VOTERS_MAX = 9,
    RAFT_TOMBSTONES_MAX = 64,
    RAFT_ADDRESS_SIZE = 270,               /* including the NUL; the same as UNITS_ADDRESS_SIZE */
    RAFT_PAYLOAD_MAX = 1536 * 1024 + 4096, /* bytes of one payload: a request and its frame */
};

enum raft_entry_type {
    RAFT_ENTRY_NOOP = 1,       /* first entry of each leader; a payload changes no state */
    RAFT_ENTRY_MEMBERSHIP = 2, /* payload: membership_encode() */
    RAFT_ENTRY_COMMAND = 3,    /* payload: opaque to the core, applied by the state */
};

struct raft_entry {
    raft_index index;
    raft_term term;
    uint64_t
        chain_hash; /* hash of this entry and all before it: equal chains, equal logs up to here */
    enum raft_entry_type type;
    struct blob *data; /* one reference owned by this struct; NULL when empty */
};

/* A committed position in the log, with the membership there. A log begins after a point, a state
 * includes everything up to a point, and a snapshot is taken at a point. */
struct raft_log_point {
    raft_index index;            /* 0: before the first entry */
    raft_term term;              /* of the entry at `index` */
    uint64_t chain_hash;         /* chain value of that entry */
    raft_index membership_index; /* of the newest membership entry up to `index`; 0: none */
    struct blob *membership;     /* its payload; one reference owned; NULL: none */
};

/* Releases the point's reference to its membership, and clears the point. */
static inline void raft_point_done(struct raft_log_point *p)
{
    blob_unref(p->membership);
    *p = (struct raft_log_point){0};
}

/* Returns the chain hash of `entry`, given the chain hash of the entry before it (0 before the
 * first). The result is stored on disk, so the formula must never change. */
uint64_t raft_next_chain_hash(uint64_t chain_before, const struct raft_entry *entry);

/* ---- Membership (thesis section 4) ---- */

enum raft_role { RAFT_LEARNER = 1, RAFT_VOTER = 2 };

struct raft_member {
    raft_id id;
    enum raft_role role;
    bool auto_promote;    /* learner: becomes a voter when it has caught up */
    struct uuid store_id; /* the data directory this id is bound to */
    /* index of the entry that added the member; it differs after the member is removed and added
     * again */
    raft_index added_at_index;
    char address[RAFT_ADDRESS_SIZE]; /* host:port that the others dial */
};

struct raft_tombstone { /* a removed member: its store never takes part again */
    raft_id id;
    struct uuid store_id;
    raft_index removal_index; /* of the entry that removed it */
};

struct raft_membership {
    raft_index index; /* of the entry that holds it; 0: none yet. Not encoded */
    uint32_t members_count;
    uint32_t tombstones_count;
    struct raft_member members[RAFT_MEMBERS_MAX]; /* in ascending order of ids */
    struct raft_tombstone tombstones[RAFT_TOMBSTONES_MAX];
};

/* Whether a member can acknowledge a write now, from best to worst. ability.c has the rule. */
enum raft_write_ability {
    RAFT_HEALTHY,
    RAFT_LOW, /* can write, but only until the reserve of its disk is used up */
    RAFT_BEHIND,
    RAFT_NEEDS_SNAPSHOT,
    RAFT_STALLED, /* its disk hangs, or is full */
    RAFT_SILENT,
    RAFT_ABILITY_COUNT,
};

static inline bool raft_can_write(enum raft_write_ability ability)
{
    return ability <= RAFT_LOW;
}

struct raft_voter_counts { /* counts of voters by their ability */
    uint32_t reachable;
    uint32_t writable; /* those for which raft_can_write() holds */
    uint32_t healthy;  /* fully healthy; only these count as a reserve for a failure */
};
void raft_count_voter(struct raft_voter_counts *t, enum raft_write_ability ability);

/* The kinds of membership change. Each changes the voters by at most one server (thesis 4.1). */
enum raft_change_kind {
    RAFT_CHANGE_ADD = 1, /* always as a learner (thesis 4.2.1) */
    RAFT_CHANGE_PROMOTE, /* learner to voter */
    RAFT_CHANGE_DEMOTE,  /* voter to learner, without automatic promotion */
    RAFT_CHANGE_REMOVE,
    RAFT_CHANGE_ADDRESS,       /* new address; a member that had it gets the old one in exchange */
    RAFT_CHANGE_ACCEPT_INVITE, /* an invitation gets a store, and is a member from then on */
    RAFT_CHANGE_COUNT,
};

#define RAFT_TRIAL_WANTED UINT64_MAX

struct raft_change {
    enum raft_change_kind kind;
    raft_id id;
    /* Make the change even if too few voters could write afterwards. PROMOTE: also if the learner
     * has not caught up, but not if too few voters would answer. */
    bool force;
    /* A change of the voters waits until a majority of the new ones has stored this entry.
     * 0: it does not wait. RAFT_TRIAL_WANTED: there is no such entry yet */
    raft_index trial_entry_index;
    raft_id learner_to_promote;      /* DEMOTE: this learner gets `auto_promote`; 0: none */
    bool auto_promote;               /* ADD: becomes a voter when it has caught up */
    struct uuid store_id;            /* ADD, ACCEPT_INVITE */
    char address[RAFT_ADDRESS_SIZE]; /* ADD, ADDRESS */
};

/* A sentence with numbers. Each # or @ in the text stands for the next number, which is the id of a
 * node in the case of @. */
enum { RAFT_REASON_NUMBERS = 3 };
struct raft_reason {
    const char *text; /* NULL: none */
    uint64_t text_arguments[RAFT_REASON_NUMBERS];
};

/* Fills in `why` with the text and its three numbers, and returns `code`. */
static inline int raft_refuse(struct raft_reason *why, int code, const char *text, uint64_t a,
                              uint64_t b, uint64_t c)
{
    *why = (struct raft_reason){.text = text, .text_arguments = {a, b, c}};
    return code;
}

/* ---- Messages ---- */

enum raft_msg_type {
    RAFT_MSG_PRE_VOTE = 1,
    RAFT_MSG_PRE_VOTE_REPLY = 2,
    RAFT_MSG_VOTE = 3,
    RAFT_MSG_VOTE_REPLY = 4,
    RAFT_MSG_APPEND = 5, /* without entries it is the heartbeat */
    RAFT_MSG_APPEND_REPLY = 6,
    RAFT_MSG_READ_INDEX = 7, /* a follower asks for a read index */
    RAFT_MSG_READ_INDEX_REPLY = 8,
    RAFT_MSG_TIMEOUT_NOW = 9, /* the leader asks a voter to stand for election (thesis 3.10) */
    RAFT_MSG_TIMEOUT_NOW_REPLY = 10,
    RAFT_MSG_SNAPSHOT = 11, /* a piece of a snapshot (thesis 5.3, InstallSnapshot) */
    RAFT_MSG_SNAPSHOT_REPLY = 12,
    RAFT_MSG_CLAIMS_LEFT = 13, /* after TimeoutNow: some of the claims of its sender have ended */
    RAFT_MSG_TYPE_COUNT,
};

/* Why a node declines a TimeoutNow. Sent as `hint`. */
enum raft_transfer_decline {
    RAFT_DECLINE_NONE = 0,
    RAFT_DECLINE_NO_VOTER = 1,
    RAFT_DECLINE_SHORT_LOG = 2,
    RAFT_DECLINE_DISK = 3,
    RAFT_DECLINE_RETIRING = 4, /* it is about to stop */
    RAFT_DECLINE_COUNT,
};

/* One message. The fields that each type uses:
 *
 *               term          index          log_term       other
 *   PRE_VOTE    the next term last log index last log term
 *   VOTE        the new term  last log index last log term  transfer
 *   *_REPLY     voter's term                                reject, transfer as in the request;
 *                                                           VOTE_REPLY: hold_ms
 *   APPEND      leader's term prev index     prev term      chain at prev, commit, entries,
 *                                                           hint (durable at the leader)
 *   APPEND_REPLY sender's     match; when rejected: the     reject, hint (where to try next),
 *                             refused prev index            log_term (term at hint)
 *   READ_INDEX  follower's                                  seq identifies the request
 *   ..._REPLY   leader's      the read index                reject: not the leader, ask again
 *   TIMEOUT_NOW leader's      last log index last log term  hold_ms
 *   ..._REPLY   target's      its last index its last term  reject, hint
 *                                                           (enum raft_transfer_decline)
 *   CLAIMS_LEFT of the leadership that was given up         seq of its TIMEOUT_NOW, hold_ms
 *   SNAPSHOT    leader's      of the snapshot, its term     offset, data, done: the last piece
 *   ..._REPLY   receiver's    of the snapshot               offset: bytes it has
 *                                                           hint: end of the last piece that came
 *                                                           too early; done: it is durable
 *                                                           reject: it cannot be used
 *
 * A granted PRE_VOTE_REPLY carries the term of the request. A refused one carries the voter's own
 * term, and the candidate takes it over. Otherwise a node with a higher term and a shorter log
 * could block all elections. */
struct raft_msg {
    enum raft_msg_type type;
    struct uuid cluster;
    raft_id from;
    raft_id to;
    raft_term term;
    uint64_t seq;       /* counts up in each process; a reply echoes it */
    mono_ms stamp;      /* sender's clock when it sent; a reply echoes it: leases count from here */
    raft_index session; /* the receiver's session; a reply echoes it */
    raft_index index;
    raft_term log_term;
    uint64_t chain;
    raft_index commit;
    raft_index hint;
    uint64_t offset; /* bytes of the snapshot before this piece, or received */
    bool done;
    bool reject;
    bool keep_order; /* local only: this message must not overtake earlier ones */
    /* The leader asked for this election: voters ignore the lease (thesis 4.2.3). In TIMEOUT_NOW:
     * the leader has chosen the receiver, and no request has named it. */
    bool transfer;
    /* reason for the handover that caused a TIMEOUT_NOW or VOTE; the core ignores it */
    uint32_t handover_reason;
    uint32_t
        reason_app_hash; /* what that reason refers to: a hash of an application's name, or 0 */
    uint32_t moves;      /* TIMEOUT_NOW: consecutive moves, for the back-off; the core ignores it */
    uint32_t hold_ms;    /* earlier claims may be valid for this long on the receiver's clock */
    struct raft_entry *entries; /* owned, with one reference per payload; NULL when none */
    uint32_t entries_count;
    struct blob *data; /* SNAPSHOT: the piece; one reference owned */
};

/* Frees the entries and data that the message owns. */
void raft_msg_done(struct raft_msg *m);

#endif
