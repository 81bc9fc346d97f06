#include "core/health/services.h"

#include "core/health/problem.h"

enum {
    INHERIT_MS = 3000,   /* each member has reported to a new leader within this time */
    POLL_SLACK_MS = 600, /* tables whose polls are closer than this are equally recent */
    RETIRED_MS = 24 * 3600 * 1000,
    RETIRED_MAX = 256, /* above this many records, no retired one is kept */
};

void services_done(struct service_table *t)
{
    mem_free(t->records);
}

uint64_t services_key(enum service_kind kind, struct cursor name)
{
    return problem_start_time_key(
        kind == SERVICE_LOCK ? PROBLEM_LOCK_DOWN : PROBLEM_APPLICATION_DOWN, name, 0);
}

static struct service_record *find_record(const struct service_table *t, uint64_t key)
{
    SERVICE_RECORD_EACH (r, t) {
        if (r->status.key == key) {
            return r;
        }
    }
    return nullptr;
}

const struct service_record *services_find(const struct service_table *t, enum service_kind kind,
                                           struct cursor name)
{
    const struct service_record *r = t->count ? find_record(t, services_key(kind, name)) : nullptr;

    return r && r->status.state != SERVICE_RETIRED ? r : nullptr;
}

struct service_record *services_find_by_key(struct service_table *t, uint64_t key)
{
    return find_record(t, key);
}

struct service_record *services_add(struct service_table *t, uint64_t key, service_time now)
{
    t->records = mem_grow(t->records, t->count, &t->capacity, sizeof *t->records);
    t->records[t->count] = (struct service_record){.status = service_new(key, now)};
    return &t->records[t->count++];
}

/* Returns a value by which tables are compared for recency. A leader's table wins over a follower's
 * copy of the same age. */
static service_time table_freshness(service_time polled_at, bool is_of_leader)
{
    return polled_at + (is_of_leader ? 2 * POLL_SLACK_MS : 0);
}

/* Returns true if a record stays in the table after this poll. A retired record is kept while it
 * has counted failures, because its unit may restart the service much later. */
static bool should_keep_record(const struct service_table *t, const struct service_record *r,
                               service_time now)
{
    const struct service_status *s = &r->status;
    const uint64_t keep_ms =
        (s->failures || s->aborts) && t->count < RETIRED_MAX ? RETIRED_MS : 2 * SERVICE_RESTART_MS;

    return r->last_poll_number == t->poll_count &&
           (s->state != SERVICE_RETIRED || service_ms_since_event(s, SERVICE_LEFT, now) < keep_ms);
}

void services_end_poll(struct service_table *t, uint64_t term, bool leads, service_time now)
{
    uint32_t kept = 0;

    SERVICE_RECORD_EACH (r, t) {
        if (should_keep_record(t, r, now)) {
            t->records[kept++] = *r;
        }
    }
    if (t->term != term) {
        t->inherited_poll_at =
            t->term ? table_freshness(t->polled_at, t->was_polled_by_leader) : INT64_MIN / 2;
        t->term_first_polled_at = now;
    }
    t->count = kept;
    t->term = term;
    t->polled_at = now;
    t->was_polled_by_leader = leads;
}

static struct service_status shift_timestamps(struct service_status s, service_time by)
{
    for (enum service_timestamp_kind clock = 0; clock < SERVICE_CLOCKS; clock++) {
        s.at[clock] += s.at[clock] == SERVICE_NEVER ? 0 : by;
    }
    return s;
}

/* Returns the priority of a record for sending. If not all records fit, those with the lowest value
 * are sent. */
static unsigned send_priority(const struct service_status *s)
{
    return s->state == SERVICE_RETIRED ? 2 : s->state == SERVICE_UP;
}

struct blob *services_export_blob(const struct service_table *t, service_time now)
{
    const uint32_t most = t->count < SERVICES_SENT_MAX ? t->count : SERVICES_SENT_MAX;

    if (!t->term) {
        return nullptr;
    }
    const size_t size = sizeof(struct sent_services) + most * sizeof(struct service_status);
    struct sent_services *sent = mem_zalloc(size);
    sent->term = t->term;
    sent->polled_at = t->polled_at - now;
    sent->history_began_at = t->history_began_at - now;
    sent->was_polled_by_leader = t->was_polled_by_leader;
    for (unsigned rank = 0; sent->count < most; rank++) {
        SERVICE_RECORD_EACH (r, t) {
            if (send_priority(&r->status) == rank && sent->count < most) {
                sent->items[sent->count++] = shift_timestamps(r->status, -now);
            }
        }
    }
    struct blob *blob = blob_copy(sent, size);
    mem_free(sent);
    return blob;
}

static const struct sent_services *sent_services_of_blob(const struct blob *sent)
{
    return (const struct sent_services *)(const void *)sent->data;
}

/* Returns true if the table has existed for long enough to have a history. A restarted member
 * begins with an empty table. Until the others have had time to report, that table ranks below any
 * table with a history, however recent its last poll is. */
static bool has_enough_history(const struct service_table *t, service_time now)
{
    return t->term && now - t->history_began_at >= INHERIT_MS;
}

static bool sender_has_enough_history(const struct sent_services *from)
{
    return -from->history_began_at >= INHERIT_MS;
}

void services_adopt_from_leader(struct service_table *t, const struct blob *sent, service_time now)
{
    enum { RECORDS_MAX = 4096 }; /* far above what a poll observes; limits only received records */

    if (!sent ||
        (has_enough_history(t, now) && !sender_has_enough_history(sent_services_of_blob(sent)))) {
        return;
    }
    const struct sent_services *from = sent_services_of_blob(sent);
    for (const struct service_status *s = from->items; s < from->items + from->count; s++) {
        struct service_record *r = find_record(t, s->key);

        r = r || t->count >= RECORDS_MAX ? r : services_add(t, s->key, now);
        if (r) {
            r->status = shift_timestamps(*s, now);
        }
    }
    t->term = from->term;
    t->polled_at = from->polled_at + now;
    t->history_began_at = from->history_began_at + now;
    t->was_polled_by_leader = from->was_polled_by_leader;
}

bool services_may_help_new_leader(const struct service_table *t, uint64_t term, service_time now)
{
    return t->term < term || now < t->term_first_polled_at + INHERIT_MS;
}

/* Lets a new leader adopt a follower's service table that is better than its own. If the adopted
 * table is from an earlier term, the next poll applies the change of leader to it again. */
void services_adopt_from_follower(struct service_table *t, const struct blob *sent, uint64_t term,
                                  service_time now)
{
    const struct sent_services *from = sent ? sent_services_of_blob(sent) : nullptr;
    const bool has_polled = t->term == term;

    if (!from || from->term > term || (has_polled && now > t->term_first_polled_at + INHERIT_MS)) {
        return;
    }
    const service_time own =
        has_polled ? t->inherited_poll_at : table_freshness(t->polled_at, t->was_polled_by_leader);
    const bool is_more_recent =
        !t->term ||
        table_freshness(from->polled_at + now, from->was_polled_by_leader) > own + POLL_SLACK_MS;

    if ((sender_has_enough_history(from) && !has_enough_history(t, now)) ||
        (from->term < term && is_more_recent)) {
        services_adopt_from_leader(t, sent, now);
    }
}

uint32_t services_refresh_ms(const struct service_table *t)
{
    enum { CHANGING_MS = 500 };

    SERVICE_RECORD_EACH (r, t) {
        if (r->status.at[SERVICE_WENT_DOWN] != SERVICE_NEVER) {
            return CHANGING_MS;
        }
    }
    return t->count ? SERVICE_REFRESH_MS : UINT32_MAX;
}
