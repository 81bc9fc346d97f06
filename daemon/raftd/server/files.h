/* files.h - the evidence that this node's files are sound, and what follows if they are not.
 *
 * One errand looks each second whether the files are still there. Another one reads them once a
 * day. The store also checks the names of the files after each batch. A check that fails or is late is only a warning.
 *
 * Threads: loop thread, except `server_auditor`. */
#ifndef RAFTD_RAFTD_SERVER_FILES_H
#define RAFTD_RAFTD_SERVER_FILES_H

#include "base/mono.h"
#include "store/store.h"

struct server;
struct node_out;

struct files_check {
    struct errand *errand;      /* NULL: no such check is under way */
    mono_ms at;                 /* of the next run of the errand, or of the one under way */
    struct store_finding found; /* by the last check that has ended */
    struct files_job {
        struct store *store;
        struct store_finding found;
        bool is_over;
        uint64_t took_us;
    } job;
};

struct server_files {
    struct files_check look, scrub;
    bool is_look_outdated; /* a batch has found a loss since the running look began */
    mono_ms scrub_every_ms;
    mono_ms scrub_at;            /* when the next scrub begins */
    mono_ms scrub_began;         /* the latest one */
    mono_ms hurry_at;            /* from then on, that scrub has short pauses */
    mono_ms suspect_at;          /* a suspicion begins no scrub earlier */
    bool is_suspect;             /* a scrub has to begin soon */
    struct store_finding damage; /* the worst so far. It lasts as long as the process */
};

extern const struct store_auditor server_auditor; /* core/state/audit.h for the store */

void server_files_open(struct server *s);
void server_files_turn(struct server *s); /* before the node hears of a completed batch */
/* Call this between the completion of a batch and node_persisted(). If a file has lost its name, the
 * node then holds the batch back, until a later check finds all files again. */
void server_files_check_batch(struct server *s);
void server_files_note(struct server *s, const struct node_out *out); /* a refused snapshot */
mono_ms server_files_due(const struct server *s);
[[noreturn]] void server_end_without_read(const struct server *s); /* one hangs at a stop */
void server_files_close(struct server *s);                         /* before the store is closed */

/* A snapshot or a backup has met damage. `is_certain`: its rows did not match their digest. */
void server_files_suspect(struct server *s, bool is_certain);

/* The worst that is known. STORE_UNCHECKED counts as STORE_SOUND. */
enum store_verdict server_files_verdict(const struct server *s);

#endif
