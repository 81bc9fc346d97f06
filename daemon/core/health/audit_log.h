/* audit_log.h - audit records: the last operator commands that changed the cluster, and who gave
 * them.
 *
 * They are only for people: no decision depends on them. Members send each other all records that
 * they have. The result does not depend on the order of these messages, or on their repetition.
 *
 * Pure. Threads: one set, one thread. Ownership: plain data; all zeros is an empty set. */
#ifndef RAFTD_CORE_HEALTH_AUDIT_LOG_H
#define RAFTD_CORE_HEALTH_AUDIT_LOG_H

#include "base/buf.h"

enum {
    AUDIT_LOG_MAX = 64,
    AUDIT_LOG_BYTES_MAX = 32 << 10, /* maximum size of the encoded set */
};

#define AUDIT_NO_UID UINT32_MAX /* the client is not local */

struct audit_record {
    uint64_t id; /* random */
    uint64_t
        sequence_number; /* above all numbers that its member knew; the lowest is dropped first */
    uint64_t at_ms;      /* on the wall clock of this node */
    uint32_t member, uid, pid;
    bool contains_lock_name; /* the arguments contain the name of a lock */
    char member_name[65];
    char user[65]; /* the user name that the client gave, or "" */
    char command[32];
    char arguments[160];
    bool has_ended; /* the fields below are known */
    uint64_t took_ms;
    uint8_t exit_status; /* the exit status of the command */
    char error[32];      /* the word for its error, or "" */
};

struct audit_log {
    struct audit_record items[AUDIT_LOG_MAX]; /* sorted by number, then id */
    uint32_t count;
    uint64_t edit_count; /* grows whenever the items change */
};

/* Called for each audit record that is new, or whose command has just ended. */
typedef void audit_log_change_fn(void *arg, const struct audit_record *audit);

/* Returns the audit record with this id, or NULL if there is none. */
const struct audit_record *audit_log_find(const struct audit_log *o, uint64_t id);
/* Returns true if the process `pid` on `member` has begun an admin command that has not ended. */
bool audit_log_has_open_command(const struct audit_log *o, uint32_t member, uint32_t pid);
/* Records an admin command that was given on this member, or the end of a known one, and assigns
 * its number. Returns the record in the set, or NULL if the set did not change. */
const struct audit_record *audit_log_record(struct audit_log *o, struct audit_record audit);

/* Appends all audit records, for the cache file or for another member. `wall_ms` is the caller's
 * clock, by which the receiver corrects the times. For the cache file, it is 0 on both sides. */
void audit_log_encode(const struct audit_log *o, uint64_t wall_ms, struct buf *out);
/* Decodes audit records up to the first damaged one, and adds what the set lacks. Calls `news`,
 * which may be NULL, for each change. */
void audit_log_merge(struct audit_log *o, struct cursor *in, uint64_t wall_ms,
                     audit_log_change_fn *news, void *arg);

#endif
