/* Encodes and decodes Raft messages. message_is_valid() applies in both directions: this node
 * asserts that it never sends what it would refuse. */

#include "base/check.h"
#include "base/err.h"
#include "core/wire/peer_internal.h"

/* The largest envelope has the maximum number of entries, each with a size (3 bytes) and its own
 * run of term (9), type (1) and count (2). The rest of the message needs much less than the
 * remaining space. */
enum { ENTRY_COST_MAX = 3 + 9 + 1 + 2, HEAD_COST_MAX = 256 };
static_assert(PEER_ENTRIES_MAX * ENTRY_COST_MAX + HEAD_COST_MAX <= FRAME_HEADER_MAX,
              "an append fits its envelope");
static_assert(PEER_PAYLOAD_MAX + FRAME_HEAD + FRAME_HEADER_MAX <= FRAME_PEER_MAX,
              "an append fits a frame");

ASSERT_SAME_VALUE(RAFT_MSG_PRE_VOTE, RAFTD__PEER__RAFT_TYPE__PRE_VOTE);
ASSERT_SAME_VALUE(RAFT_MSG_PRE_VOTE_REPLY, RAFTD__PEER__RAFT_TYPE__PRE_VOTE_REPLY);
ASSERT_SAME_VALUE(RAFT_MSG_VOTE, RAFTD__PEER__RAFT_TYPE__VOTE);
ASSERT_SAME_VALUE(RAFT_MSG_VOTE_REPLY, RAFTD__PEER__RAFT_TYPE__VOTE_REPLY);
ASSERT_SAME_VALUE(RAFT_MSG_APPEND, RAFTD__PEER__RAFT_TYPE__APPEND);
ASSERT_SAME_VALUE(RAFT_MSG_APPEND_REPLY, RAFTD__PEER__RAFT_TYPE__APPEND_REPLY);
ASSERT_SAME_VALUE(RAFT_MSG_READ_INDEX, RAFTD__PEER__RAFT_TYPE__READ_INDEX);
ASSERT_SAME_VALUE(RAFT_MSG_READ_INDEX_REPLY, RAFTD__PEER__RAFT_TYPE__READ_INDEX_REPLY);
ASSERT_SAME_VALUE(RAFT_MSG_TIMEOUT_NOW, RAFTD__PEER__RAFT_TYPE__TIMEOUT_NOW);
ASSERT_SAME_VALUE(RAFT_MSG_TIMEOUT_NOW_REPLY, RAFTD__PEER__RAFT_TYPE__TIMEOUT_NOW_REPLY);
ASSERT_SAME_VALUE(RAFT_MSG_SNAPSHOT, RAFTD__PEER__RAFT_TYPE__SNAPSHOT);
ASSERT_SAME_VALUE(RAFT_MSG_SNAPSHOT_REPLY, RAFTD__PEER__RAFT_TYPE__SNAPSHOT_REPLY);
ASSERT_SAME_VALUE(RAFT_MSG_CLAIMS_LEFT, RAFTD__PEER__RAFT_TYPE__CLAIMS_LEFT);
ASSERT_SAME_VALUE(RAFT_ENTRY_NOOP, RAFTD__PEER__ENTRY_TYPE__NOOP);
ASSERT_SAME_VALUE(RAFT_ENTRY_MEMBERSHIP, RAFTD__PEER__ENTRY_TYPE__MEMBERSHIP);
ASSERT_SAME_VALUE(RAFT_ENTRY_COMMAND, RAFTD__PEER__ENTRY_TYPE__COMMAND);
#undef ASSERT_SAME_VALUE

/* clang-format off */
#define RAFT_FIELDS(X) \
    X(from) X(to) X(term) X(seq) X(stamp) X(session) X(index) X(log_term) X(chain) \
    X(commit) X(hint) X(reject) X(transfer) X(hold_ms) X(offset) X(done) X(moves)
/* clang-format on */

static bool common_fields_are_valid(const Raftd__Peer__Raft *m)
{
    int type = (int)m->type; /* any value may arrive, so compare it as a number */
    bool may_hold =
        type == RAFT_MSG_TIMEOUT_NOW || type == RAFT_MSG_CLAIMS_LEFT || type == RAFT_MSG_VOTE_REPLY;

    return type >= RAFT_MSG_PRE_VOTE && type < RAFT_MSG_TYPE_COUNT && m->from != 0 && m->to != 0 &&
           field_is_uuid(&m->cluster) && field_fits_int64(m->term) && field_fits_int64(m->seq) &&
           field_fits_int64(m->stamp) && field_fits_int64(m->session) &&
           field_fits_int64(m->index) && field_fits_int64(m->log_term) &&
           field_fits_int64(m->commit) && field_fits_int64(m->hint) &&
           m->hold_ms <= (may_hold ? PEER_HOLD_MS_MAX : 0);
}

/* Returns true if the offset and the payload suit the message's type. Only snapshots are sent in
 * pieces, and no piece may be empty. */
static bool snapshot_piece_is_valid(const Raftd__Peer__Raft *m, size_t payload_size)
{
    switch ((int)m->type) {
    case RAFT_MSG_SNAPSHOT:
        return field_fits_int64(m->offset) && payload_size > 0 &&
               payload_size <= PEER_PAYLOAD_MAX && m->n_entry_sizes == 0;
    case RAFT_MSG_SNAPSHOT_REPLY:
        return field_fits_int64(m->offset) && payload_size == 0;
    default:
        return m->offset == 0 && !m->done;
    }
}

static bool entry_sizes_are_valid(const Raftd__Peer__Raft *m, size_t payload_size)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < m->n_entry_sizes; i++) {
        if (m->entry_sizes[i] > RAFT_PAYLOAD_MAX) {
            return false;
        }
        sum += m->entry_sizes[i];
    }
    return sum == payload_size && sum <= PEER_PAYLOAD_MAX;
}

static bool entry_term_runs_are_valid(const Raftd__Peer__Raft *m)
{
    raft_term before = m->log_term > 0 ? m->log_term : 1;
    uint64_t sum = 0;

    for (size_t r = 0; r < m->n_run_counts; r++) {
        int type = (int)m->run_types[r];
        if (type < RAFT_ENTRY_NOOP || type > RAFT_ENTRY_COMMAND || m->run_counts[r] == 0 ||
            m->run_terms[r] < before || m->run_terms[r] > m->term) {
            return false;
        }
        before = m->run_terms[r];
        sum += m->run_counts[r];
    }
    return sum == m->n_entry_sizes;
}

static bool message_is_valid(const Raftd__Peer__Raft *m, size_t payload_size)
{
    size_t count = m->n_entry_sizes;

    if (!common_fields_are_valid(m) || !snapshot_piece_is_valid(m, payload_size) ||
        count > PEER_ENTRIES_MAX || m->index > FIELD_NUMBER_MAX - count ||
        m->n_run_counts > count || m->n_run_terms != m->n_run_counts ||
        m->n_run_types != m->n_run_counts) {
        return false;
    }
    if (count > 0 && (int)m->type != RAFT_MSG_APPEND) {
        return false;
    }
    size_t entries_size = (int)m->type == RAFT_MSG_SNAPSHOT ? 0 : payload_size;
    return entry_sizes_are_valid(m, entries_size) && entry_term_runs_are_valid(m);
}

/* Fills the arrays of `m` with the sizes of the entries, and with their terms and types as runs of
 * equal values. Returns the total size of the entries' data. The arrays are one allocation,
 * `*memory`, which the caller frees. */
static size_t fill_entry_metadata(const struct raft_msg *msg, Raftd__Peer__Raft *m, void **memory)
{
    size_t count = msg->entries_count;
    uint64_t *terms = mem_alloc(count * (sizeof *terms + sizeof *m->entry_sizes +
                                         sizeof *m->run_types + sizeof *m->run_counts));
    size_t payload = 0, runs = 0;

    *memory = terms;
    m->run_terms = terms;
    m->entry_sizes = (uint32_t *)(terms + count);
    m->run_counts = m->entry_sizes + count;
    m->run_types = (Raftd__Peer__EntryType *)(m->run_counts + count);
    for (size_t i = 0; i < count; i++) {
        const struct raft_entry *e = &msg->entries[i];
        rd_assert(e->index == msg->index + 1 + i);
        m->entry_sizes[i] = e->data ? e->data->size : 0;
        payload += m->entry_sizes[i];
        if (runs == 0 || terms[runs - 1] != e->term ||
            (int)m->run_types[runs - 1] != (int)e->type) {
            terms[runs] = e->term;
            m->run_types[runs] = (Raftd__Peer__EntryType)e->type;
            m->run_counts[runs++] = 0;
        }
        m->run_counts[runs - 1]++;
    }
    m->n_entry_sizes = count;
    m->n_run_terms = m->n_run_types = m->n_run_counts = runs;
    return payload;
}

void peer_raft_encode(const struct raft_msg *msg, struct buf *out)
{
    Raftd__Peer__Raft m = RAFTD__PEER__RAFT__INIT;
    void *memory = NULL;
    size_t payload = msg->data ? msg->data->size : 0;

    rd_assert(msg->entries_count <= PEER_ENTRIES_MAX);
    m.type = (Raftd__Peer__RaftType)msg->type;
    m.cluster = field_wrap_uuid(&msg->cluster);
    COPY_FIELDS(RAFT_FIELDS, &m, msg);
    m.handover_reason = msg->handover_reason;
    m.subject = msg->reason_app_hash;
    if (msg->entries_count > 0) {
        payload = fill_entry_metadata(msg, &m, &memory);
    }
    rd_assert(message_is_valid(&m, payload));
    size_t at = peer_frame_begin(RAFTD__PEER__ENVELOPE__BODY_RAFT, &m.base, payload, out);
    if (msg->data) {
        buf_put(out, msg->data->data, msg->data->size);
    }
    for (uint32_t i = 0; i < msg->entries_count; i++) {
        if (msg->entries[i].data) {
            buf_put(out, msg->entries[i].data->data, msg->entries[i].data->size);
        }
    }
    peer_frame_end(out, at);
    mem_free(memory);
}

static struct raft_entry *entries_decode(const Raftd__Peer__Raft *m, const struct frame *frame)
{
    struct raft_entry *entries = mem_alloc(m->n_entry_sizes * sizeof *entries);
    const uint8_t *at = frame->payload;
    size_t run = 0, left = m->run_counts[0];

    for (size_t i = 0; i < m->n_entry_sizes; i++) {
        while (left == 0) {
            left = m->run_counts[++run];
        }
        left--;
        entries[i] = (struct raft_entry){
            .index = m->index + 1 + i,
            .term = m->run_terms[run],
            .type = (enum raft_entry_type)m->run_types[run],
            .data = field_copy_blob(at, m->entry_sizes[i]),
        };
        at += m->entry_sizes[i];
    }
    return entries;
}

int peer_raft_decode(const Raftd__Peer__Raft *m, const struct frame *frame, struct peer_msg *out)
{
    if (!message_is_valid(m, frame->payload_size)) {
        return -RD_EPROTOCOL;
    }
    *out = (struct peer_msg){.type = PEER_RAFT};
    out->raft = (struct raft_msg){
        .type = (enum raft_msg_type)m->type,
        .cluster = field_copy_uuid(&m->cluster),
        .handover_reason = m->handover_reason,
        .reason_app_hash = m->subject,
        .data = (int)m->type == RAFT_MSG_SNAPSHOT
                    ? field_copy_blob(frame->payload, frame->payload_size)
                    : NULL,
        .entries = m->n_entry_sizes > 0 ? entries_decode(m, frame) : NULL,
        .entries_count = (uint32_t)m->n_entry_sizes,
    };
    COPY_FIELDS(RAFT_FIELDS, &out->raft, m);
    return 0;
}
