/* holders.h - clients that may act as leader and report when they have stopped.
 *
 * After a planned handover, the new leader waits until no client acts on a claim of the old one. A
 * holder, such as `raftctl exec`, makes this wait shorter: its claim ends when it reports that it
 * has stopped. If it only closes its connection, the claim lasts until it expires, because the
 * application may still run.
 *
 * One exec of a given name and user runs at a time. It has the name until it has ended and its
 * claim is over. The others are *duplicates*, and wait.
 *
 * Threads: loop thread only. Ownership: plain data; holders_done() frees it. */
#ifndef RAFTD_RAFTD_SERVER_HOLDERS_H
#define RAFTD_RAFTD_SERVER_HOLDERS_H

#include "base/application_name.h"
#include "base/mono.h"

enum { HOLDERS_MAX = 8192 }; /* holders with a valid claim */

struct holders {
    struct holder {
        uint64_t client_id; /* admin_call_client_id(): the number of its connection */
        mono_ms claim_expires_at;
        uint32_t grace_ms; /* as of its last claim; 0 if a handover does not wait for it */
    } *claims;             /* sorted by client */
    uint32_t count, capacity;
    struct named_exec {
        uint64_t client_id;
        uint32_t uid, pid;
        uint32_t command_hash; /* as in struct application */
        bool has_wait_timeout; /* it has --wait-timeout */
        bool owns_name;        /* false: it is a duplicate */
        bool has_ended;
        char name[APPLICATION_NAME_SIZE];
    } *execs; /* in the order of their arrival */
    uint32_t execs_count, execs_capacity;
    bool were_new_claims_barred;  /* as the streams of the execs last showed it */
    uint32_t stop_delaying_count; /* programs that delay the stop of raftd, as of the last turn */
    mono_ms
        job_wait_report_expiry; /* the last `note-wait` is valid until then; 0 if there is none */
};

/* Records that the client has a claim that is valid until `until`. Returns false if there are too
 * many holders, so that this claim cannot be released early. */
bool holders_record_claim(struct holders *h, uint64_t client, mono_ms now, mono_ms until,
                          uint32_t grace_ms);

/* Removes the claim of a client that has stopped. Returns true if no other holder has a valid
 * claim. */
bool holders_release(struct holders *h, uint64_t client, mono_ms now);

/* Returns true if the client has a valid claim that it has not released. */
bool holders_has_valid_claim(const struct holders *h, uint64_t client, mono_ms now);
/* Returns the number of holders with a valid claim. */
uint32_t holders_count_valid(const struct holders *h, mono_ms now);
/* Returns the longest grace time, in ms, of the holders with a valid claim. */
uint32_t holders_max_grace_ms(const struct holders *h, mono_ms now);
/* Returns when the next claim expires, or UINT64_MAX if there is none. */
mono_ms holders_next_expiry(const struct holders *h, mono_ms now);

/* Adds an exec as a duplicate, unless its client is known. holders_acquire_exec_name() has to
 * follow. */
void holders_add_exec(struct holders *h, const struct named_exec *exec);
/* Returns the exec of this client, or NULL. The pointer is valid until the next change of `h`. */
const struct named_exec *holders_find_exec(const struct holders *h, uint64_t client);
/* Returns the other exec that has the name that `exec` waits for, or NULL if the name is free. */
const struct named_exec *holders_find_name_owner(const struct holders *h,
                                                 const struct named_exec *exec, mono_ms now);
bool holders_have_duplicate_exec(const struct holders *h);
/* Gives the client's exec the name that it waits for. Returns false if another exec still has
 * it. */
bool holders_acquire_exec_name(struct holders *h, uint64_t client, mono_ms now);
/* Records that the client's exec, if it has one, has ended. Its name becomes free when its claim is
 * over. */
void holders_end_exec(struct holders *h, uint64_t client, mono_ms now);

void holders_done(struct holders *h);

#endif
