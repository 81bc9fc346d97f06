/* services.h - the records (service.h) of all services that a member knows.
 *
 * Each member advances its own table. The leader sends its table with each report, and a follower
 * adopts it, so that all members show the same and a new leader continues each outage.
 *
 * Pure. Threads: any. Ownership: all zeros is an empty table, and services_done() frees it. A
 * record is borrowed until the next call that adds or removes one. */
#ifndef RAFTD_CORE_HEALTH_SERVICES_H
#define RAFTD_CORE_HEALTH_SERVICES_H

#include "base/buf.h"
#include "base/mem.h"
#include "core/health/service.h"

enum { SERVICES_SENT_MAX = 128 }; /* services that are not up are sent first */

enum service_kind { SERVICE_APPLICATION, SERVICE_LOCK };

struct service_table {
    struct service_record *records;
    uint32_t count, capacity;
    uint64_t poll_count; /* counts the polls that have advanced it */
    /* The last such poll, on this member or on the one from which the table was adopted: */
    uint64_t term; /* 0 if there was none */
    service_time polled_at;
    bool was_polled_by_leader;
    service_time history_began_at; /* the table knows nothing of the time before this */
    /* On a leader: the most recent poll of an earlier term that it has heard of. */
    service_time inherited_poll_at;
    service_time term_first_polled_at; /* this member's first poll in the present term */
};

struct sent_services { /* the blob in a message. Its times count from the moment of sending */
    uint64_t term;
    service_time polled_at, history_began_at;
    bool was_polled_by_leader;
    uint32_t count;
    struct service_status items[];
};

#define SERVICE_RECORD_EACH(r, t)                                                                  \
    for (typeof (&*(t)->records)(r) = (t)->records; (r) && (r) < (t)->records + (t)->count; (r)++)

void services_done(struct service_table *t);

uint64_t services_key(enum service_kind kind, struct cursor name);
/* Returns the record that the views show for this service, or NULL if there is none or it is
 * retired. */
const struct service_record *services_find(const struct service_table *t, enum service_kind kind,
                                           struct cursor name);
/* Returns the record with this key, even if it is retired, or NULL if there is none. */
struct service_record *services_find_by_key(struct service_table *t, uint64_t key);
struct service_record *services_add(struct service_table *t, uint64_t key, service_time now);

/* Ends a poll under the leader of `term`, and removes the records that the poll has not
 * observed. */
void services_end_poll(struct service_table *t, uint64_t term, bool leads, service_time now);

/* Returns a new blob with the table as a struct sent_services, or NULL if the table was never
 * polled. */
struct blob *services_export_blob(const struct service_table *t, service_time now);
/* Adopts the service table that the leader has sent, unless that table has only just been started
 * and `t` has a longer history. `sent` may be NULL. */
void services_adopt_from_leader(struct service_table *t, const struct blob *sent, service_time now);
/* Returns true if a follower should still send its service table to the leader of `term`, which may
 * continue from it. */
bool services_may_help_new_leader(const struct service_table *t, uint64_t term, service_time now);
/* On the new leader of `term`, adopts a follower's service table if it is the most recent one from
 * before the election, or if `t` has only just been started and the follower's table has a longer
 * history. `sent` may be NULL. */
void services_adopt_from_follower(struct service_table *t, const struct blob *sent, uint64_t term,
                                  service_time now);
/* Returns the interval at which a follower needs the leader's service table, regardless of the
 * election timeout. */
uint32_t services_refresh_ms(const struct service_table *t);

#endif
