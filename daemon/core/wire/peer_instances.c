/* Encodes and decodes a member's instance list, which has the status of each application on that
 * member. */
#include "base/check.h"
#include "core/wire/peer_internal.h"

struct instances_memory {
    Raftd__Peer__Row row;
    Raftd__Peer__Cell cells[INSTANCE_LIST_MAX], *pointers[INSTANCE_LIST_MAX];
    uint8_t facts[INSTANCE_LIST_MAX][INSTANCE_ENCODED_MAX];
};

/* Encodes the status of one instance. Ages are sent plus 1, so that APPLICATION_NEVER becomes 0. */
static void instance_status_encode(const struct application_entry *e, Raftd__Peer__Cell *m)
{
    raftd__peer__cell__init(m);
    m->kind = e->key.kind;
    m->number = e->key.number;
    m->name = field_text(e->key.name, sizeof e->key.name);
    m->since = e->status.since_ms + 1;
    m->gone = e->status.gone_ms + 1;
    m->lost = e->status.lost_ms + 1;
    m->failed = e->status.failed_ms + 1;
    m->ailed = e->status.check_failing_ms + 1;
    m->suspect_ms = e->status.suspect_ms;
    m->failures = e->status.failures;
    m->crashes = e->status.crashes;
    m->finishes = e->status.finishes;
    m->cause = e->status.cause;
    m->trusted = e->status.is_trusted;
    m->starting = e->status.is_starting;
    m->crashed = e->status.has_crashed;
    m->failed_again = e->status.failed_again;
    m->start_ms = e->status.start_ms;
    m->needs_repair = e->status.needs_repair;
    m->has_run = e->status.has_run;
    m->gave_up = e->status.has_given_up;
    m->pid = e->status.pid;
}

Raftd__Peer__Row *peer_instances_encode(const struct blob *row, size_t *bytes_left)
{
    if (!row) {
        return NULL;
    }
    struct instances_memory *m = mem_alloc(sizeof *m);

    raftd__peer__row__init(&m->row);
    m->row.cells = m->pointers;
    m->row.n_cells = instance_list_count(row);
    rd_assert(m->row.n_cells <= INSTANCE_LIST_MAX);
    for (uint32_t i = 0; i < m->row.n_cells; i++) {
        m->pointers[i] = &m->cells[i];
        instance_status_encode(instance_list_entry(row, i), &m->cells[i]);
    }
    const size_t size = raftd__peer__row__get_packed_size(&m->row);
    if (size > *bytes_left) {
        mem_free(m);
        return NULL;
    }
    *bytes_left -= size;
    return &m->row;
}

void peer_instances_add_facts(Raftd__Peer__Row *message, const struct blob *row, size_t *bytes_left)
{
    enum { FIELD_BYTES = 6 }; /* tag, size, and growth of the two enclosing sizes */
    struct instances_memory *m = (void *)message;
    struct buf bytes = BUF_INIT;

    for (uint32_t i = 0; m && i < m->row.n_cells; i++) {
        const struct instance_facts *facts = &instance_list_entry(row, i)->facts;

        bytes.size = 0;
        instance_encode(facts, &bytes);
        if ((facts->state || facts->cause.code) && bytes.size + FIELD_BYTES <= *bytes_left) {
            memcpy(m->facts[i], bytes.data, bytes.size);
            m->cells[i].facts = field_view(m->facts[i], bytes.size);
            *bytes_left -= bytes.size + FIELD_BYTES;
        }
    }
    buf_done(&bytes);
}

/* Returns true if this version understands the instance's kind, number and name. A later release
 * may have more kinds, or higher numbers. */
static bool is_known_kind(const Raftd__Peer__Cell *m)
{
    return m->kind == KIND_NAMED
               ? m->number == 0 && application_is_name((const char *)m->name.data, m->name.len)
               : m->kind < KIND_NAMED && m->number < APPLICATION_NUMBERS_MAX && m->name.len == 0;
}

static void instance_status_decode(const Raftd__Peer__Cell *m, struct application_entry *e)
{
    *e = (struct application_entry){
        .key = {.kind = m->kind, .number = m->number},
        .status = {.since_ms = m->since - 1,
                   .gone_ms = m->gone - 1,
                   .lost_ms = m->lost - 1,
                   .failed_ms = m->failed - 1,
                   .check_failing_ms = m->ailed - 1,
                   .suspect_ms = m->suspect_ms,
                   .failures = m->failures,
                   .crashes = m->crashes,
                   .finishes = m->finishes,
                   .cause = m->cause < HANDOVER_REASONS ? m->cause : HANDOVER_REASON_STOPPED,
                   .is_trusted = m->trusted,
                   .is_starting = m->starting,
                   .has_crashed = m->crashed,
                   .failed_again = m->failed_again,
                   .needs_repair = m->needs_repair,
                   .has_run = m->has_run,
                   .has_given_up = m->gave_up,
                   .pid = m->pid,
                   .start_ms = m->start_ms}};
    field_copy_text(&m->name, e->key.name);
    e->facts = instance_decode(cursor_over(m->facts.data, m->facts.len));
}

struct blob *peer_instances_decode(const Raftd__Peer__Row *m)
{
    struct application_entry row[INSTANCE_LIST_MAX];
    uint32_t count = 0;

    for (size_t i = 0; m && i < m->n_cells && count < INSTANCE_LIST_MAX; i++) {
        if (is_known_kind(m->cells[i])) {
            instance_status_decode(m->cells[i], &row[count++]);
        }
    }
    return m ? blob_copy(row, count * sizeof *row) : NULL;
}
