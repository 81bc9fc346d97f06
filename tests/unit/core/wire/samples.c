#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../../../lib/chance.h"
#include "base/err.h"
#include "base/minmax.h"
#include "core/wire/field.h"
#include "samples.h"

struct prng sample_prng(void)
{
    const char *text = getenv("RAFTD_TEST_SEED");
    uint64_t seed = text ? strtoull(text, NULL, 0) : 1;
    struct prng p;

    print_message("RAFTD_TEST_SEED=%" PRIu64 "\n", seed);
    prng_seed(&p, seed);
    return p;
}

uint64_t sample_number(struct prng *p)
{
    return prng_next(p) >> prng_range(p, 1, 65) % 64 >> 1;
}

static uint64_t number_from(struct prng *p, uint64_t low)
{
    uint64_t n = sample_number(p);

    return max_u64(n, low);
}

void sample_text(struct prng *p, char *out, size_t size)
{
    static const char *const parts[] = {"a", "Z", "0", " ", "\"", "é", "€", "\xf0\x9f\x98\x80"};
    size_t limit = prng_chance(p, 200000) ? size - 1 : prng_range(p, 0, size);
    size_t at = 0;

    for (;;) {
        const char *part = parts[prng_range(p, 0, sizeof parts / sizeof parts[0])];
        size_t length = strlen(part);
        if (at + length > limit) {
            break;
        }
        memcpy(out + at, part, length);
        at += length;
    }
    while (prng_chance(p, 500000) && at < limit) {
        out[at++] = 'x';
    }
    out[at] = 0;
}

struct blob *sample_blob(struct prng *p, size_t low, size_t high)
{
    struct blob *b = blob_new((size_t)prng_range(p, low, high));

    for (uint32_t i = 0; i < b->size; i++) {
        b->data[i] = (uint8_t)prng_next(p);
    }
    return b;
}

struct uuid sample_uuid(struct prng *p)
{
    struct uuid u;

    for (size_t i = 0; i < sizeof u.bytes; i++) {
        u.bytes[i] = (uint8_t)prng_next(p);
    }
    u.bytes[0] |= 1;
    return u;
}

static raft_id sample_id(struct prng *p)
{
    return (raft_id)prng_range(p, 1, prng_chance(p, 500000) ? 8 : (uint64_t)UINT32_MAX + 1);
}

static void sample_hello(struct prng *p, struct peer_hello *h)
{
    memset(h, 0, sizeof *h);
    if (prng_chance(p, 500000)) {
        h->cluster = sample_uuid(p);
    }
    h->id = sample_id(p);
    h->store = sample_uuid(p);
    h->incarnation = sample_number(p);
    h->process = prng_chance(p, 900000) ? prng_next(p) : 0;
    h->session = prng_next(p) >> 1;
    h->membership_index = h->session / 2;
    h->protocol_min = (uint16_t)prng_range(p, 1, 10);
    h->protocol_max = (uint16_t)prng_range(p, h->protocol_min, UINT16_MAX + 1);
    h->empty = prng_chance(p, 500000);
    h->disk_low = prng_chance(p, 500000);
    h->is_copy = h->is_stopping = h->disk_low;
    h->survivor = h->disk_low ? h->id : 0;
    if (h->empty) {
        h->dialled = h->heartbeat_ms = h->users = h->applications = h->locks = h->id;
        h->state_max_bytes = h->session;
        h->site = h->store_bindings[0].name.site = (struct peer_site){h->id, "west"};
        h->connection_test = h->disk_low ? PEER_TRIAL_ASK : PEER_TRIAL_ANSWER;
        h->tls = (struct peer_tls){PEER_TLS_ON, PEER_TLS_EARLY, 1, h->id, 3, {4, UINT64_MAX}};
    }
    h->disk = (enum peer_disk)prng_range(p, 0, PEER_DISK_COUNT);
    h->election_timeout_ms = (uint32_t)prng_range(p, 0, (uint64_t)UINT32_MAX + 1);
    sample_text(p, h->name, sizeof h->name);
    sample_text(p, h->uri, sizeof h->uri);
    sample_text(p, h->api_url, sizeof h->api_url);
    sample_text(p, h->address, sizeof h->address);
    sample_text(p, h->version, sizeof h->version);
    sample_text(p, h->cluster_name, sizeof h->cluster_name);
    if (prng_chance(p, 500000)) {
        sample_text(p, h->founder_list, sizeof h->founder_list);
    } else { /* both may not fit one hello: see test_peer_hello.c */
        h->bindings_count = (uint32_t)prng_range(p, 0, RAFT_MEMBERS_MAX + 1);
    }
    for (uint32_t i = 0; i < h->bindings_count; i++) {
        h->store_bindings[i].id = i * 1000 + (uint32_t)prng_range(p, 1, 1000);
        if (prng_chance(p, 900000)) {
            h->store_bindings[i].store = sample_uuid(p);
        }
        if (prng_chance(p, 500000)) {
            struct peer_promises *seen = &h->store_bindings[i].promises;
            *seen = (struct peer_promises){.process_nonce = prng_next(p),
                                           .term = sample_number(p),
                                           .acked_index = sample_number(p),
                                           .voted_for_us = prng_chance(p, 500000)};
            seen->acked_log_term = prng_range(p, 0, seen->term + 1);
        }
    }
    h->moved_count = h->bindings_count ? (uint32_t)prng_range(p, 0, PEER_FOUND_MAX + 1) : 0;
    for (uint32_t i = 0; i < h->moved_count; i++) {
        h->moved_members[i].id = i * 1000 + (uint32_t)prng_range(p, 1, 1000);
        (void)snprintf(h->moved_members[i].address, sizeof h->moved_members[i].address,
                       "10.0.0.%u:7400", i);
    }
}

static void sample_entries(struct prng *p, struct raft_msg *m, uint32_t count)
{
    raft_term term = m->log_term > 0 ? m->log_term : 1;

    m->entries = mem_zalloc(count * sizeof *m->entries);
    m->entries_count = count;
    for (uint32_t i = 0; i < count; i++) {
        if (prng_chance(p, 100000) && term < m->term) {
            term += prng_range(p, 1, m->term - term + 1);
        }
        m->entries[i].index = m->index + 1 + i;
        m->entries[i].term = term;
        m->entries[i].type = prng_chance(p, 100000)   ? RAFT_ENTRY_NOOP
                             : prng_chance(p, 100000) ? RAFT_ENTRY_MEMBERSHIP
                                                      : RAFT_ENTRY_COMMAND;
        if (m->entries[i].type != RAFT_ENTRY_NOOP) {
            m->entries[i].data = sample_blob(p, 1, prng_chance(p, 10000) ? 100000 : 200);
        }
    }
}

void sample_raft(struct prng *p, enum raft_msg_type type, uint32_t entries_count,
                 struct raft_msg *out)
{
    *out = (struct raft_msg){
        .type = type,
        .from = sample_id(p),
        .to = sample_id(p),
        .term = number_from(p, 1),
        .seq = sample_number(p),
        .stamp = sample_number(p),
        .session = sample_number(p),
        .index = sample_number(p),
        .chain = prng_next(p),
        .commit = sample_number(p),
        .hint = sample_number(p),
        .reject = prng_chance(p, 500000),
        .transfer = prng_chance(p, 500000),
    };
    if (type == RAFT_MSG_TIMEOUT_NOW || type == RAFT_MSG_CLAIMS_LEFT ||
        type == RAFT_MSG_VOTE_REPLY) {
        out->hold_ms = (uint32_t)prng_range(p, 0, PEER_HOLD_MS_MAX + 1);
        out->handover_reason = (uint32_t)sample_number(p);
        out->reason_app_hash = out->handover_reason / 2;
        out->moves = out->handover_reason / 3;
    }
    if (type == RAFT_MSG_SNAPSHOT || type == RAFT_MSG_SNAPSHOT_REPLY) {
        out->offset = sample_number(p);
        out->done = prng_chance(p, 500000);
    }
    if (type == RAFT_MSG_SNAPSHOT) {
        out->data = sample_blob(p, 1, prng_chance(p, 10000) ? 100000 : 200);
    }
    if (prng_chance(p, 900000)) {
        out->cluster = sample_uuid(p);
    }
    out->log_term = prng_range(p, 0, out->term + 1);
    if (out->index > (uint64_t)INT64_MAX - entries_count) {
        out->index -= entries_count;
    }
    if (entries_count > 0) {
        sample_entries(p, out, entries_count);
    }
}

static const int sample_codes[] = {0,
                                   -RD_ENOT_LEADER,
                                   -RD_ECONFLICT,
                                   -RD_ESTALE_FENCE,
                                   -RD_ENO_SPACE,
                                   -RD_EUNKNOWN_OUTCOME,
                                   -RD_EDAEMON};

int sample_code(struct prng *p)
{
    return sample_codes[prng_range(p, 0, sizeof sample_codes / sizeof sample_codes[0])];
}

static void sample_forward(struct prng *p, struct peer_msg *out)
{
    struct request_id *r = &out->forward.request;

    r->origin_node = sample_id(p);
    r->incarnation = sample_number(p);
    r->seq = number_from(p, 1);
    uint64_t open = prng_range(p, 0, STATE_WINDOW_MAX);
    r->lowest_pending_seq = r->seq > open ? r->seq - open : 0;
    out->forward.origin_session = sample_number(p);
    out->forward.txn = sample_blob(p, 1, prng_chance(p, 10000) ? STATE_REQUEST_MAX + 1 : 300);
}

static void sample_forward_reply(struct prng *p, struct peer_forward_reply *out)
{
    *out = (struct peer_forward_reply){
        .incarnation = sample_number(p),
        .seq = number_from(p, 1),
        .result = {.code = sample_code(p),
                   .is_duplicate = prng_chance(p, 500000),
                   .succeeded = prng_chance(p, 500000),
                   .revision = sample_number(p),
                   .index = sample_number(p),
                   .term = sample_number(p),
                   .actual = sample_number(p),
                   .deleted = (uint32_t)prng_next(p)},
        .disk_low = prng_chance(p, 500000),
        .free_bytes = sample_number(p),
        .reserve_bytes = sample_number(p),
    };
}

static void sample_refusal(struct prng *p, struct peer_refusal *out)
{
    *out = (struct peer_refusal){.code = -RD_EWRONG_CLUSTER,
                                 .is_copied_store = prng_chance(p, 500000)};
    out->sender_lost_its_data = !out->is_copied_store;
    if (prng_chance(p, 500000)) {
        out->code = -RD_EREMOVED;
        out->removed_by_recovery = out->is_copied_store;
        out->removal_index = sample_number(p);
        if (prng_chance(p, 700000)) {
            out->cluster = sample_uuid(p);
        }
    }
    sample_text(p, out->why, sizeof out->why);
}

static void sample_change(struct prng *p, struct peer_change *out)
{
    *out = (struct peer_change){
        .incarnation = sample_number(p),
        .seq = number_from(p, 1),
        .kind = (enum peer_change_kind)prng_range(p, PEER_CHANGE_ADD, PEER_CHANGE_TRANSFER + 1),
        .id = sample_id(p),
        .replaces = prng_chance(p, 500000) ? sample_id(p) : 0,
        .term = sample_number(p),
        .learner = prng_chance(p, 500000),
        .no_wait = prng_chance(p, 500000),
        .force = prng_chance(p, 500000),
        .no_pin = prng_chance(p, 500000),
        .timeout_ms = (uint32_t)sample_number(p),
        .grace_ms = (uint32_t)sample_number(p),
    };
    if (out->kind == PEER_CHANGE_TRANSFER && prng_chance(p, 500000)) {
        out->id = 0;
    }
    while (out->kind == PEER_CHANGE_ADD && out->address[0] == 0) {
        sample_text(p, out->address, sizeof out->address);
    }
}

static void sample_change_reply(struct prng *p, struct peer_change_reply *out)
{
    *out = (struct peer_change_reply){
        .incarnation = sample_number(p),
        .seq = number_from(p, 1),
        .step = (enum peer_change_step)prng_range(p, PEER_CHANGE_DIALLING, PEER_CHANGE_REFUSED + 1),
        .index = sample_number(p),
        .role = (enum raft_role)prng_range(p, 0, RAFT_VOTER + 1),
        .match = sample_number(p),
        .last = sample_number(p),
        .from = prng_chance(p, 500000) ? sample_id(p) : 0,
        .to = prng_chance(p, 500000) ? sample_id(p) : 0,
        .term = sample_number(p),
        .gap_ms = (uint32_t)prng_next(p),
        .stopping = prng_chance(p, 500000),
        .lacks_tls = prng_chance(p, 500000),
        .killed = prng_chance(p, 500000),
    };
    while (out->step == PEER_CHANGE_REFUSED && out->code == 0) {
        out->code = sample_code(p);
    }
    sample_text(p, out->why, sizeof out->why);
}

static void sample_progress(struct prng *p, struct peer_progress *out)
{
    *out = (struct peer_progress){
        .seq = number_from(p, 1),
        .term = sample_number(p),
        .last_index = sample_number(p),
        .application_state = (enum application_state)prng_range(p, 0, APPLICATION_STATES),
        .members_count = (uint32_t)prng_range(p, 0, RAFT_MEMBERS_MAX + 1),
    };
    out->problems = sample_problems(p);
    out->stop_phase = (enum stop_phase)(out->seq % STOP_PHASES);
    out->cluster_stop = (struct cluster_stop){out->term & 1, out->term & 2, out->term & 4};
    for (uint32_t i = 0; i < out->members_count; i++) {
        out->members[i].id = i * 1000 + (uint32_t)prng_range(p, 1, 1000);
        out->members[i].match = sample_number(p);
        out->members[i].last_reply_ms_ago = prng_chance(p, 200000) ? UINT64_MAX : sample_number(p);
        out->members[i].silent_ms = sample_number(p);
        out->members[i].links = sample_links(p);
        out->members[i].host = sample_host(p);
        out->members[i].instance_list = sample_row(p, 2);
        out->members[i].drops = (struct peer_dropouts){i % 2, i % 4, {UINT32_MAX, 0, i}};
        out->members[i].verdict =
            (struct peer_verdict){(enum voter_verdict)prng_range(p, 0, VOTER_VERDICTS),
                                  (uint32_t)sample_number(p), (uint32_t)sample_number(p)};
        out->members[i].disk = (enum peer_disk)prng_range(p, 0, PEER_DISK_COUNT);
    }
}

void sample_peer(struct prng *p, enum peer_msg_type type, struct peer_msg *out)
{
    memset(out, 0, sizeof *out);
    out->type = type;
    switch (type) {
    case PEER_HELLO:
        out->hello = mem_alloc(sizeof *out->hello);
        sample_hello(p, out->hello);
        return;
    case PEER_RAFT: {
        enum raft_msg_type raft = (enum raft_msg_type)prng_range(p, 1, RAFT_MSG_TYPE_COUNT);
        uint32_t count = raft == RAFT_MSG_APPEND ? (uint32_t)prng_range(p, 0, 100) : 0;
        sample_raft(p, raft, count, &out->raft);
        return;
    }
    case PEER_FORWARD:
        sample_forward(p, out);
        return;
    case PEER_FORWARD_REPLY:
        sample_forward_reply(p, &out->forward_reply);
        return;
    case PEER_REFUSAL:
        out->refusal = mem_alloc(sizeof *out->refusal);
        sample_refusal(p, out->refusal);
        return;
    case PEER_PROGRESS_ASK:
        out->progress_ask.seq = number_from(p, 1);
        out->progress_ask.stop_phase = (enum stop_phase)(out->progress_ask.seq % STOP_PHASES);
        out->progress_ask.links = sample_links(p);
        out->progress_ask.host = sample_host(p);
        out->progress_ask.instance_list = sample_row(p, INSTANCE_LIST_MAX);
        out->progress_ask.problems = sample_problems(p);
        return;
    case PEER_PROGRESS:
        out->progress = mem_alloc(sizeof *out->progress);
        sample_progress(p, out->progress);
        return;
    case PEER_CHANGE:
        out->change = mem_alloc(sizeof *out->change);
        sample_change(p, out->change);
        return;
    case PEER_CHANGE_REPLY:
        out->change_reply = mem_alloc(sizeof *out->change_reply);
        sample_change_reply(p, out->change_reply);
        return;
    case PEER_LEASES:
        out->leases = sample_leases(p);
        return;
    }
    fail_msg("unknown type %d", (int)type);
}

void sample_any(struct prng *p, int round, struct peer_msg *out)
{
    sample_peer(p, (enum peer_msg_type)(PEER_HELLO + round % SAMPLE_TYPES), out);
}

void assert_blob_equal(const struct blob *a, const struct blob *b)
{
    assert_int_equal(a != NULL, b != NULL);
    if (a && b) {
        assert_int_equal(a->size, b->size);
        assert_memory_equal(a->data, b->data, a->size);
    }
}

static void assert_uuid_equal(const struct uuid *a, const struct uuid *b)
{
    assert_true(uuid_equal(a, b));
}

static void assert_hello_equal(const struct peer_hello *a, const struct peer_hello *b)
{
    assert_uuid_equal(&a->cluster, &b->cluster);
    assert_int_equal(a->id, b->id);
    assert_uuid_equal(&a->store, &b->store);
    assert_int_equal(a->incarnation, b->incarnation);
    assert_int_equal(a->process, b->process);
    assert_int_equal(a->session, b->session);
    assert_int_equal(a->protocol_min, b->protocol_min);
    assert_int_equal(a->protocol_max, b->protocol_max);
    assert_int_equal(a->empty, b->empty);
    assert_int_equal(a->election_timeout_ms, b->election_timeout_ms);
    assert_int_equal(a->disk_low, b->disk_low);
    assert_int_equal(a->membership_index, b->membership_index);
    assert_int_equal(a->is_copy, b->is_copy);
    assert_int_equal(a->is_stopping, b->is_stopping);
    assert_int_equal(a->site.change_count, b->site.change_count);
    assert_string_equal(a->site.text, b->site.text);
    assert_int_equal(a->survivor, b->survivor);
    assert_int_equal(a->connection_test, b->connection_test);
    assert_int_equal(a->dialled, b->dialled);
    assert_int_equal(a->heartbeat_ms, b->heartbeat_ms);
    assert_int_equal(a->users, b->users);
    assert_int_equal(a->applications, b->applications);
    assert_int_equal(a->locks, b->locks);
    assert_int_equal(a->state_max_bytes, b->state_max_bytes);
    assert_memory_equal(&a->tls, &b->tls, sizeof a->tls);
    assert_int_equal(a->disk, b->disk);
    assert_string_equal(a->name, b->name);
    assert_string_equal(a->uri, b->uri);
    assert_string_equal(a->api_url, b->api_url);
    assert_string_equal(a->address, b->address);
    assert_string_equal(a->version, b->version);
    assert_string_equal(a->cluster_name, b->cluster_name);
    assert_string_equal(a->founder_list, b->founder_list);
    assert_int_equal(a->bindings_count, b->bindings_count);
    for (uint32_t i = 0; i < a->bindings_count; i++) {
        assert_int_equal(a->store_bindings[i].id, b->store_bindings[i].id);
        assert_uuid_equal(&a->store_bindings[i].store, &b->store_bindings[i].store);
        assert_int_equal(a->store_bindings[i].promises.process_nonce,
                         b->store_bindings[i].promises.process_nonce);
        assert_int_equal(a->store_bindings[i].promises.term, b->store_bindings[i].promises.term);
        assert_int_equal(a->store_bindings[i].promises.acked_index,
                         b->store_bindings[i].promises.acked_index);
        assert_int_equal(a->store_bindings[i].promises.acked_log_term,
                         b->store_bindings[i].promises.acked_log_term);
        assert_int_equal(a->store_bindings[i].promises.voted_for_us,
                         b->store_bindings[i].promises.voted_for_us);
        assert_string_equal(a->store_bindings[i].name.text, b->store_bindings[i].name.text);
        assert_string_equal(a->store_bindings[i].name.site.text,
                            b->store_bindings[i].name.site.text);
        assert_int_equal(a->store_bindings[i].name.site.change_count,
                         b->store_bindings[i].name.site.change_count);
        assert_int_equal(a->store_bindings[i].name.member_session,
                         b->store_bindings[i].name.member_session);
        assert_int_equal(a->store_bindings[i].name.incarnation,
                         b->store_bindings[i].name.incarnation);
    }
    assert_int_equal(a->moved_count, b->moved_count);
    for (uint32_t i = 0; i < a->moved_count; i++) {
        assert_int_equal(a->moved_members[i].id, b->moved_members[i].id);
        assert_string_equal(a->moved_members[i].address, b->moved_members[i].address);
    }
}

static void assert_raft_equal(const struct raft_msg *a, const struct raft_msg *b)
{
    assert_int_equal(a->type, b->type);
    assert_uuid_equal(&a->cluster, &b->cluster);
    assert_int_equal(a->from, b->from);
    assert_int_equal(a->to, b->to);
    assert_int_equal(a->term, b->term);
    assert_int_equal(a->seq, b->seq);
    assert_int_equal(a->stamp, b->stamp);
    assert_int_equal(a->session, b->session);
    assert_int_equal(a->index, b->index);
    assert_int_equal(a->log_term, b->log_term);
    assert_int_equal(a->chain, b->chain);
    assert_int_equal(a->commit, b->commit);
    assert_int_equal(a->hint, b->hint);
    assert_int_equal(a->reject, b->reject);
    assert_int_equal(a->transfer, b->transfer);
    assert_int_equal(a->hold_ms, b->hold_ms);
    assert_int_equal(a->handover_reason, b->handover_reason);
    assert_int_equal(a->reason_app_hash, b->reason_app_hash);
    assert_int_equal(a->moves, b->moves);
    assert_int_equal(a->offset, b->offset);
    assert_int_equal(a->done, b->done);
    assert_blob_equal(a->data, b->data);
    assert_int_equal(a->entries_count, b->entries_count);
    assert_int_equal(a->entries != NULL, b->entries != NULL);
    for (uint32_t i = 0; i < a->entries_count; i++) {
        assert_int_equal(a->entries[i].index, b->entries[i].index);
        assert_int_equal(a->entries[i].term, b->entries[i].term);
        assert_int_equal(a->entries[i].type, b->entries[i].type);
        assert_int_equal(b->entries[i].chain_hash, 0);
        assert_blob_equal(a->entries[i].data, b->entries[i].data);
    }
}

static void assert_result_equal(const struct state_result *a, const struct state_result *b)
{
    assert_int_equal(a->code, b->code);
    assert_int_equal(a->is_duplicate, b->is_duplicate);
    assert_int_equal(a->succeeded, b->succeeded);
    assert_int_equal(a->revision, b->revision);
    assert_int_equal(a->index, b->index);
    assert_int_equal(a->term, b->term);
    assert_int_equal(a->actual, b->actual);
    assert_int_equal(a->deleted, b->deleted);
}

static void assert_progress_equal(const struct peer_progress *a, const struct peer_progress *b)
{
    assert_int_equal(a->seq, b->seq);
    assert_int_equal(a->term, b->term);
    assert_int_equal(a->last_index, b->last_index);
    assert_int_equal(a->members_count, b->members_count);
    assert_int_equal(a->application_state, b->application_state);
    assert_int_equal(a->stop_phase, b->stop_phase);
    assert_memory_equal(&a->cluster_stop, &b->cluster_stop, sizeof a->cluster_stop);
    assert_problems_equal(&a->problems, &b->problems);
    for (uint32_t i = 0; i < a->members_count; i++) {
        assert_int_equal(a->members[i].id, b->members[i].id);
        assert_int_equal(a->members[i].match, b->members[i].match);
        assert_int_equal(a->members[i].last_reply_ms_ago, b->members[i].last_reply_ms_ago);
        assert_int_equal(a->members[i].silent_ms, b->members[i].silent_ms);
        assert_int_equal(a->members[i].disk, b->members[i].disk);
        assert_memory_equal(&a->members[i].links, &b->members[i].links,
                            sizeof(struct peer_missing_links));
        assert_memory_equal(&a->members[i].host, &b->members[i].host, sizeof(struct peer_host));
        assert_row_equal(a->members[i].instance_list, b->members[i].instance_list);
        assert_int_equal(a->members[i].drops.is_absent, b->members[i].drops.is_absent);
        assert_int_equal(a->members[i].drops.count, b->members[i].drops.count);
        assert_memory_equal(a->members[i].drops.ages_ms, b->members[i].drops.ages_ms,
                            a->members[i].drops.count * sizeof(uint32_t));
        assert_memory_equal(&a->members[i].verdict, &b->members[i].verdict,
                            sizeof(struct peer_verdict));
    }
}

static void assert_change_equal(const struct peer_change *a, const struct peer_change *b)
{
    assert_int_equal(a->incarnation, b->incarnation);
    assert_int_equal(a->seq, b->seq);
    assert_int_equal(a->kind, b->kind);
    assert_int_equal(a->id, b->id);
    assert_int_equal(a->replaces, b->replaces);
    assert_int_equal(a->term, b->term);
    assert_int_equal(a->learner, b->learner);
    assert_int_equal(a->no_wait, b->no_wait);
    assert_int_equal(a->force, b->force);
    assert_int_equal(a->timeout_ms, b->timeout_ms);
    assert_int_equal(a->grace_ms, b->grace_ms);
    assert_int_equal(a->no_pin, b->no_pin);
    assert_string_equal(a->address, b->address);
}

static void assert_change_reply_equal(const struct peer_change_reply *a,
                                      const struct peer_change_reply *b)
{
    assert_int_equal(a->incarnation, b->incarnation);
    assert_int_equal(a->seq, b->seq);
    assert_int_equal(a->step, b->step);
    assert_int_equal(a->code, b->code);
    assert_int_equal(a->index, b->index);
    assert_int_equal(a->role, b->role);
    assert_int_equal(a->match, b->match);
    assert_int_equal(a->last, b->last);
    assert_int_equal(a->from, b->from);
    assert_int_equal(a->to, b->to);
    assert_int_equal(a->term, b->term);
    assert_int_equal(a->gap_ms, b->gap_ms);
    assert_int_equal(a->stopping, b->stopping);
    assert_int_equal(a->lacks_tls, b->lacks_tls);
    assert_int_equal(a->killed, b->killed);
    assert_string_equal(a->why, b->why);
}

void assert_peer_equal(const struct peer_msg *a, const struct peer_msg *b)
{
    assert_int_equal(a->type, b->type);
    switch (a->type) {
    case PEER_HELLO:
        assert_hello_equal(a->hello, b->hello);
        return;
    case PEER_RAFT:
        assert_raft_equal(&a->raft, &b->raft);
        return;
    case PEER_FORWARD:
        assert_int_equal(a->forward.request.origin_node, b->forward.request.origin_node);
        assert_int_equal(a->forward.request.incarnation, b->forward.request.incarnation);
        assert_int_equal(a->forward.request.seq, b->forward.request.seq);
        assert_int_equal(a->forward.request.lowest_pending_seq,
                         b->forward.request.lowest_pending_seq);
        assert_int_equal(a->forward.origin_session, b->forward.origin_session);
        assert_blob_equal(a->forward.txn, b->forward.txn);
        return;
    case PEER_FORWARD_REPLY:
        assert_int_equal(a->forward_reply.incarnation, b->forward_reply.incarnation);
        assert_int_equal(a->forward_reply.seq, b->forward_reply.seq);
        assert_result_equal(&a->forward_reply.result, &b->forward_reply.result);
        assert_int_equal(a->forward_reply.disk_low, b->forward_reply.disk_low);
        assert_int_equal(a->forward_reply.free_bytes, b->forward_reply.free_bytes);
        assert_int_equal(a->forward_reply.reserve_bytes, b->forward_reply.reserve_bytes);
        return;
    case PEER_REFUSAL:
        assert_int_equal(a->refusal->code, b->refusal->code);
        assert_string_equal(a->refusal->why, b->refusal->why);
        assert_uuid_equal(&a->refusal->cluster, &b->refusal->cluster);
        assert_int_equal(a->refusal->is_copied_store, b->refusal->is_copied_store);
        assert_int_equal(a->refusal->sender_lost_its_data, b->refusal->sender_lost_its_data);
        assert_int_equal(a->refusal->removed_by_recovery, b->refusal->removed_by_recovery);
        assert_int_equal(a->refusal->removal_index, b->refusal->removal_index);
        return;
    case PEER_PROGRESS_ASK:
        assert_int_equal(a->progress_ask.seq, b->progress_ask.seq);
        assert_int_equal(a->progress_ask.stop_phase, b->progress_ask.stop_phase);
        assert_memory_equal(&a->progress_ask.links, &b->progress_ask.links,
                            sizeof(struct peer_missing_links));
        assert_memory_equal(&a->progress_ask.host, &b->progress_ask.host, sizeof(struct peer_host));
        assert_row_equal(a->progress_ask.instance_list, b->progress_ask.instance_list);
        assert_problems_equal(&a->progress_ask.problems, &b->progress_ask.problems);
        return;
    case PEER_PROGRESS:
        assert_progress_equal(a->progress, b->progress);
        return;
    case PEER_CHANGE:
        assert_change_equal(a->change, b->change);
        return;
    case PEER_CHANGE_REPLY:
        assert_change_reply_equal(a->change_reply, b->change_reply);
        return;
    case PEER_LEASES:
        assert_leases_equal(a->leases, b->leases);
        return;
    }
    fail_msg("unknown type %d", (int)a->type);
}
