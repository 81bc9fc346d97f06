/* Encodes and decodes a member's findings, the start times of its problems, and its service
 * records. */
#include <string.h>

#include "base/check.h"
#include "core/wire/peer_internal.h"

struct problems_encode_buffer {
    Raftd__Peer__Problems protobuf;
    struct peer_finding findings[PEER_FINDINGS_MAX];
    Raftd__Peer__Finding finding_protobufs[PEER_FINDINGS_MAX], *finding_pointers[PEER_FINDINGS_MAX];
    uint64_t problem_keys[START_TIMES_SENT_MAX], problem_ages_ms[START_TIMES_SENT_MAX];
    Raftd__Peer__Services services;
    Raftd__Peer__Service *service_pointers[SERVICES_SENT_MAX];
    struct service_encode_buffer {
        Raftd__Peer__Service protobuf;
        uint64_t event_ages_ms[SERVICE_CLOCKS], failed_starts[2 * SERVICE_STANDBYS_MAX];
    } service_items[SERVICES_SENT_MAX];
};

static bool is_valid_age(uint64_t age_ms)
{
    return age_ms >> 42 == 0; /* 139 years */
}

/* ---- Encoding ---- */

static uint64_t service_time_to_age(service_time at)
{
    return at < 0 ? (uint64_t)-at : 0;
}

static Raftd__Peer__Service *service_encode(const struct service_status *s,
                                            struct service_encode_buffer *memory)
{
    Raftd__Peer__Service *m = &memory->protobuf;

    raftd__peer__service__init(m);
    m->key = s->key;
    m->application = field_wrap_text(s->application, sizeof s->application);
    m->state = s->state;
    m->clocks = memory->event_ages_ms;
    for (; m->n_clocks < SERVICE_CLOCKS; m->n_clocks++) {
        const service_time at = s->at[m->n_clocks];

        m->clocks[m->n_clocks] = at == SERVICE_NEVER ? 0 : 1 + service_time_to_age(at);
    }
    m->end_serial = s->end_serial;
    m->member = s->member;
    m->failures = s->failures;
    m->aborts = s->aborts;
    m->startup_ms = s->startup_ms;
    m->retry_ms = s->retry_ms;
    m->has_run = s->has_run;
    m->has_started = s->has_started;
    m->lost_quorum = s->lost_quorum;
    m->failed_starts = memory->failed_starts;
    for (uint32_t i = 0; i < SERVICE_STANDBYS_MAX; i++) {
        if (s->failed_starts[i].member) {
            m->failed_starts[m->n_failed_starts++] = s->failed_starts[i].member;
            m->failed_starts[m->n_failed_starts++] = s->failed_starts[i].waiting_instance_id;
        }
    }
    return m;
}

/* Builds the protobuf message for the service records in `memory`. Records beyond about 8 KiB are
 * left out, so that the frame keeps space for the members' instance lists. */
static Raftd__Peer__Services *services_encode(const struct blob *blob,
                                              struct problems_encode_buffer *memory)
{
    enum { BYTES_MAX = 8 << 10 };
    const struct sent_services *sent = (const void *)blob->data;
    Raftd__Peer__Services *m = &memory->services;

    rd_assert(sent->count <= SERVICES_SENT_MAX);
    raftd__peer__services__init(m);
    m->term = sent->term;
    m->age_ms = service_time_to_age(sent->polled_at);
    m->known_ms = service_time_to_age(sent->history_began_at);
    m->is_of_leader = sent->was_polled_by_leader;
    m->items = memory->service_pointers;
    for (size_t i = 0, size = 0; i < sent->count && size < BYTES_MAX; i++) {
        m->items[m->n_items++] = service_encode(&sent->items[i], &memory->service_items[i]);
        size += raftd__peer__service__get_packed_size(m->items[i]);
    }
    return m;
}

static void finding_encode(struct peer_finding *f, Raftd__Peer__Finding *m)
{
    raftd__peer__finding__init(m);
    m->code = field_wrap_bytes(problem_table[f->code].code_name,
                               strlen(problem_table[f->code].code_name));
    m->member = f->member;
    m->by = f->found_by;
    m->detail = field_repaired_text(f->detail, sizeof f->detail);
}

Raftd__Peer__Problems *peer_problems_encode(const struct peer_problems *p, size_t *bytes_left)
{
    if (!p->findings && !p->start_times && !p->services) {
        return NULL;
    }
    struct problems_encode_buffer *memory = mem_alloc(sizeof *memory);
    Raftd__Peer__Problems *m = &memory->protobuf;

    raftd__peer__problems__init(m);
    m->findings = memory->finding_pointers;
    m->n_findings = p->findings ? p->findings->size / sizeof(struct peer_finding) : 0;
    m->keys = memory->problem_keys;
    m->ages_ms = memory->problem_ages_ms;
    m->n_keys = m->n_ages_ms =
        p->start_times ? p->start_times->size / sizeof(struct sent_start_time) : 0;
    rd_assert(m->n_findings <= PEER_FINDINGS_MAX && m->n_keys <= START_TIMES_SENT_MAX);
    for (size_t i = 0; i < m->n_findings; i++) {
        memory->findings[i] = ((const struct peer_finding *)(const void *)p->findings->data)[i];
        m->findings[i] = &memory->finding_protobufs[i];
        finding_encode(&memory->findings[i], m->findings[i]);
    }
    for (size_t i = 0; p->start_times && i < m->n_keys; i++) {
        const struct sent_start_time *start_time =
            (const struct sent_start_time *)(const void *)p->start_times->data + i;

        m->keys[i] = start_time->key;
        m->ages_ms[i] = start_time->age_ms;
    }
    m->services = p->services ? services_encode(p->services, memory) : NULL;
    const size_t size = raftd__peer__problems__get_packed_size(m);
    rd_assert(size <= *bytes_left);
    *bytes_left -= size;
    return m;
}

/* ---- Decoding ---- */

/* Decodes the findings into a blob of struct peer_finding, or returns NULL if there are none. A
 * finding with a code from a later release is skipped. */
static struct blob *findings_decode(const Raftd__Peer__Problems *m)
{
    struct peer_finding findings[PEER_FINDINGS_MAX];
    uint32_t count = 0;

    memset(findings, 0, sizeof findings); /* also the padding */
    for (size_t i = 0; i < m->n_findings && count < PEER_FINDINGS_MAX; i++) {
        const Raftd__Peer__Finding *f = m->findings[i];
        const enum problem_code code = problem_code_from_word(f->code.data, f->code.len);

        if (code != PROBLEM_CODE_COUNT && field_text_fits(&f->detail, PEER_DETAIL_SIZE)) {
            findings[count].code = code;
            findings[count].member = f->member;
            findings[count].found_by = f->by;
            field_copy_text(&f->detail, findings[count++].detail);
        }
    }
    return count ? blob_copy(findings, count * sizeof *findings) : NULL;
}

static struct blob *start_times_decode(const Raftd__Peer__Problems *m)
{
    struct sent_start_time start_times[START_TIMES_SENT_MAX];
    uint32_t count = 0;

    for (size_t i = 0; i < m->n_keys && i < m->n_ages_ms && count < START_TIMES_SENT_MAX; i++) {
        if (is_valid_age(m->ages_ms[i])) {
            start_times[count++] = (struct sent_start_time){m->keys[i], m->ages_ms[i]};
        }
    }
    return count ? blob_copy(start_times, count * sizeof *start_times) : NULL;
}

static void service_decode(const Raftd__Peer__Service *m, struct service_status *s)
{
    s->key = m->key;
    field_copy_text(&m->application, s->application);
    s->state = m->state;
    for (size_t i = 0; i < SERVICE_CLOCKS; i++) {
        const bool is_set = i < m->n_clocks && m->clocks[i] && is_valid_age(m->clocks[i]);

        s->at[i] = is_set ? 1 - (service_time)m->clocks[i] : SERVICE_NEVER;
    }
    s->end_serial = m->end_serial;
    s->member = m->member;
    s->failures = m->failures;
    s->aborts = m->aborts;
    s->startup_ms = m->startup_ms;
    s->retry_ms = m->retry_ms;
    s->has_run = m->has_run;
    s->has_started = m->has_started;
    s->lost_quorum = m->lost_quorum;
    for (size_t i = 0, count = 0; i + 1 < m->n_failed_starts && count < SERVICE_STANDBYS_MAX;
         i += 2) {
        if ((uint32_t)m->failed_starts[i]) {
            s->failed_starts[count].member = (uint32_t)m->failed_starts[i];
            s->failed_starts[count++].waiting_instance_id = m->failed_starts[i + 1];
        }
    }
}

/* Decodes the service records into a blob with a struct sent_services, or returns NULL if the
 * message is absent or invalid. A record with a state from a later release is skipped. */
static struct blob *services_decode(const Raftd__Peer__Services *m)
{
    if (!m || !m->term || !is_valid_age(m->age_ms) || !is_valid_age(m->known_ms)) {
        return NULL;
    }
    const size_t most = m->n_items < SERVICES_SENT_MAX ? m->n_items : SERVICES_SENT_MAX;
    struct sent_services *sent = mem_zalloc(sizeof *sent + most * sizeof *sent->items);

    sent->term = m->term;
    sent->polled_at = -(service_time)m->age_ms;
    sent->history_began_at = -(service_time)m->known_ms;
    sent->was_polled_by_leader = m->is_of_leader;
    for (size_t i = 0; i < most; i++) {
        const Raftd__Peer__Service *item = m->items[i];

        if (item->state < SERVICE_STATES &&
            (!item->application.len ||
             application_name_is_valid((const char *)item->application.data,
                                       item->application.len))) {
            service_decode(item, &sent->items[sent->count++]);
        }
    }
    struct blob *blob = blob_copy(sent, sizeof *sent + sent->count * sizeof *sent->items);
    mem_free(sent);
    return blob;
}

struct peer_problems peer_problems_decode(const Raftd__Peer__Problems *m)
{
    if (!m) {
        return (struct peer_problems){0};
    }
    return (struct peer_problems){findings_decode(m), start_times_decode(m),
                                  services_decode(m->services)};
}
