/* Encodes and decodes the hello, which is the first message on a connection. It has the identity of
 * the sender, and what the sender knows about the other members. */
#include "base/check.h"
#include "base/err.h"
#include "core/wire/peer_internal.h"

/* Upper bounds for the parts of a hello. The longest hello without bindings fits into a frame, and
 * so does the longest without the member list. If a hello with both does not fit,
 * omit_least_important() drops optional fields. Each field needs 3 bytes for its tag and length. */
enum {
    HELLO_TLS_MAX = 3 + 2 * (1 + 1) + 2 * (1 + 6) + (1 + 8) + 2 + 8 * PEER_TRUSTS_MAX,
    HELLO_REST_MAX = FRAME_HEAD + 3 + 2 * (3 + 16) + 4 * (1 + 5) + 11 + 2 + PEER_NAME_SIZE +
                     PEER_URI_SIZE + RAFT_ADDRESS_SIZE + PEER_VERSION_SIZE + PEER_NAME_SIZE +
                     5 * 3 + (2 + 8) + 3 * (2 + 1) + (2 + 5) + 2 * (2 + 9) + HELLO_TLS_MAX +
                     2 * (2 + 1) + (2 + 5),
    HELLO_SETTINGS_MAX = (2 + 5) + (2 + 10) + 3 * (2 + 4),
    HELLO_LIST_MAX = PEER_MEMBER_LIST_SIZE + 3,
    HELLO_MEMORY_MAX = 3 * (1 + 9) + 2 + (1 + 8),
    HELLO_BINDINGS_MAX = RAFT_MEMBERS_MAX * (2 + 6 + 2 + 16 + HELLO_MEMORY_MAX),
    HELLO_FOUND_MAX = (PEER_FOUND_MAX - 1) * (4 + 6 + 3 + RAFT_ADDRESS_SIZE - 1),
};
static_assert(HELLO_REST_MAX + HELLO_LIST_MAX + PEER_URL_SIZE + 3 + HELLO_SETTINGS_MAX <=
                  FRAME_HELLO_MAX,
              "a founder's hello fits");
static_assert(HELLO_REST_MAX + HELLO_BINDINGS_MAX + HELLO_FOUND_MAX <= FRAME_HELLO_MAX,
              "a member's hello fits");

/* clang-format off */
#define HELLO_FIELDS(X) \
    X(id) X(incarnation) X(empty) X(election_timeout_ms) X(disk_low) X(survivor) X(process) \
    X(session) X(membership_index) X(dialled) X(heartbeat_ms) X(users) X(state_max_bytes) \
    X(is_copy) X(applications) X(locks) X(is_stopping) X(replace_after_ms)
/* clang-format on */

static bool member_binding_is_valid(const Raftd__Peer__Binding *b)
{
    return b->id != 0 && field_is_uuid(&b->store) && field_fits_int64(b->seen_term) &&
           field_fits_int64(b->seen_index) && b->seen_log_term <= b->seen_term &&
           field_text_fits(&b->name, PEER_NAME_SIZE) && field_fits_int64(b->name_session) &&
           field_fits_int64(b->name_incarnation) && field_text_fits(&b->site, PEER_NAME_SIZE);
}

static bool bindings_are_valid(const Raftd__Peer__Hello *m)
{
    for (size_t i = 0; i < m->n_bindings; i++) {
        if (!member_binding_is_valid(m->bindings[i])) {
            return false;
        }
        for (size_t k = 0; k < i; k++) {
            if (m->bindings[k]->id == m->bindings[i]->id) {
                return false;
            }
        }
    }
    return true;
}

static bool found_addresses_are_valid(const Raftd__Peer__Hello *m)
{
    for (size_t i = 0; i < m->n_found; i++) {
        const Raftd__Peer__Found *f = m->found[i];
        if (f->id == 0 || f->address.len == 0 || !field_text_fits(&f->address, RAFT_ADDRESS_SIZE)) {
            return false;
        }
        for (size_t k = 0; k < i; k++) {
            if (m->found[k]->id == f->id) {
                return false;
            }
        }
    }
    return true;
}

static bool tls_is_valid(const Raftd__Peer__Tls *m)
{
    return !m || (m->n_trusts <= PEER_TRUSTS_MAX && (m->valid_from | m->valid_until) >> 42 == 0);
}

static bool hello_is_valid(const Raftd__Peer__Hello *m)
{
    return field_is_uuid(&m->cluster) && m->id != 0 && m->store.len > 0 &&
           field_is_uuid(&m->store) && field_fits_int64(m->incarnation) &&
           field_fits_int64(m->session) && field_fits_int64(m->membership_index) &&
           m->protocol_min > 0 && m->protocol_min <= m->protocol_max &&
           m->protocol_max <= UINT16_MAX && field_text_fits(&m->name, PEER_NAME_SIZE) &&
           field_text_fits(&m->site, PEER_NAME_SIZE) && field_text_fits(&m->uri, PEER_URI_SIZE) &&
           field_text_fits(&m->address, RAFT_ADDRESS_SIZE) &&
           field_text_fits(&m->api_url, PEER_URL_SIZE) &&
           field_text_fits(&m->version, PEER_VERSION_SIZE) &&
           field_text_fits(&m->cluster_name, PEER_NAME_SIZE) &&
           field_text_fits(&m->member_list, PEER_MEMBER_LIST_SIZE) &&
           m->n_bindings <= RAFT_MEMBERS_MAX && bindings_are_valid(m) &&
           m->n_found <= PEER_FOUND_MAX && found_addresses_are_valid(m) && tls_is_valid(m->tls) &&
           m->trial <= PEER_TRIAL_ANSWER;
}

static void member_binding_pack(struct peer_store_binding *from, Raftd__Peer__Binding *to)
{
    raftd__peer__binding__init(to);
    to->id = from->id;
    to->store = field_wrap_uuid(&from->store);
    to->seen_process = from->promises.process_nonce;
    to->seen_term = from->promises.term;
    to->seen_index = from->promises.acked_index;
    to->seen_log_term = from->promises.acked_log_term;
    to->seen_vote = from->promises.voted_for_us;
    to->name = field_repaired_text(from->name.text, sizeof from->name.text);
    to->name_session = from->name.member_session;
    to->name_incarnation = from->name.incarnation;
    to->site = field_repaired_text(from->name.site.text, sizeof from->name.site.text);
    to->site_edition = from->name.site.change_count;
}

static void member_binding_unpack(const Raftd__Peer__Binding *from, struct peer_store_binding *to)
{
    to->id = from->id;
    to->store = field_copy_uuid(&from->store);
    to->promises = (struct peer_promises){.process_nonce = from->seen_process,
                                          .term = from->seen_term,
                                          .acked_index = from->seen_index,
                                          .acked_log_term = from->seen_log_term,
                                          .voted_for_us = from->seen_vote != 0};
    field_copy_text(&from->name, to->name.text);
    to->name.member_session = from->name_session;
    to->name.incarnation = from->name_incarnation;
    field_copy_text(&from->site, to->name.site.text);
    to->name.site.change_count = from->site_edition;
}

static Raftd__Peer__Tls *tls_pack(struct peer_tls *from, Raftd__Peer__Tls *to)
{
    raftd__peer__tls__init(to);
    to->mode = from->mode;
    to->fault = from->fault;
    to->valid_from = from->valid_from;
    to->valid_until = from->valid_until;
    to->signer = from->signer_ca_id;
    to->trusts = from->trusted_cas;
    while (to->n_trusts < PEER_TRUSTS_MAX && from->trusted_cas[to->n_trusts]) {
        to->n_trusts++;
    }
    return from->mode ? to : NULL;
}

/* Decodes a member's TLS state. A value from a later release is treated as not reported. */
static void tls_unpack(const Raftd__Peer__Tls *from, struct peer_tls *to)
{
    if (!from || from->mode == PEER_TLS_UNKNOWN || from->mode >= PEER_TLS_MODES) {
        return;
    }
    to->mode = (enum peer_tls_mode)from->mode;
    to->fault = from->fault < PEER_TLS_FAULTS ? (enum peer_tls_fault)from->fault : PEER_TLS_VALID;
    to->valid_from = from->valid_from;
    to->valid_until = from->valid_until;
    to->signer_ca_id = from->signer;
    for (size_t i = 0; i < from->n_trusts && from->trusts[i]; i++) {
        to->trusted_cas[i] = from->trusts[i];
    }
}

static void hello_pack(struct peer_hello *h, struct buf *out)
{
    Raftd__Peer__Hello m = RAFTD__PEER__HELLO__INIT;
    Raftd__Peer__Binding bindings[RAFT_MEMBERS_MAX];
    Raftd__Peer__Binding *pointers[RAFT_MEMBERS_MAX];
    Raftd__Peer__Tls tls;
    Raftd__Peer__Found found[PEER_FOUND_MAX];
    Raftd__Peer__Found *found_pointers[PEER_FOUND_MAX];

    rd_assert(h->bindings_count <= RAFT_MEMBERS_MAX && h->moved_count <= PEER_FOUND_MAX);
    for (uint32_t i = 0; i < h->bindings_count; i++) {
        member_binding_pack(&h->store_bindings[i], &bindings[i]);
        pointers[i] = &bindings[i];
    }
    for (uint32_t i = 0; i < h->moved_count; i++) {
        raftd__peer__found__init(&found[i]);
        found[i].id = h->moved_members[i].id;
        found[i].address =
            field_repaired_text(h->moved_members[i].address, sizeof h->moved_members[i].address);
        found_pointers[i] = &found[i];
    }
    m.cluster = field_wrap_uuid(&h->cluster);
    COPY_FIELDS(HELLO_FIELDS, &m, h);
    m.store = field_wrap_uuid(&h->store);
    m.protocol_min = h->protocol_min;
    m.protocol_max = h->protocol_max;
    m.disk = (Raftd__Peer__Disk)h->disk;
    m.trial = h->connection_test;
    m.tls = tls_pack(&h->tls, &tls);
    m.name = field_repaired_text(h->name, sizeof h->name);
    m.site = field_repaired_text(h->site.text, sizeof h->site.text);
    m.site_edition = h->site.change_count;
    m.uri = field_repaired_text(h->uri, sizeof h->uri);
    m.api_url = field_repaired_text(h->api_url, sizeof h->api_url);
    m.address = field_repaired_text(h->address, sizeof h->address);
    m.version = field_repaired_text(h->version, sizeof h->version);
    m.cluster_name = field_repaired_text(h->cluster_name, sizeof h->cluster_name);
    m.member_list = field_repaired_text(h->founder_list, sizeof h->founder_list);
    m.n_bindings = h->bindings_count;
    m.bindings = pointers;
    m.n_found = h->moved_count;
    m.found = found_pointers;
    rd_assert(hello_is_valid(&m));
    peer_frame_end(out, peer_frame_begin(RAFTD__PEER__ENVELOPE__BODY_HELLO, &m.base, 0, out));
}

/* Clears the text. Returns false if it was already empty. */
static bool clear_text_if_set(char *text)
{
    bool had_one = text[0] != 0;

    text[0] = 0;
    return had_one;
}

/* Removes the name of one member from the hello, among those whose `is_linked` matches. Returns
 * false if there is none left. Each sender starts at a different member, so that a receiver gets
 * from one sender what another omits. */
static bool omit_one_member_name(struct peer_hello *h, bool is_linked)
{
    for (uint32_t i = 0; i < h->bindings_count; i++) {
        struct peer_store_binding *b =
            &h->store_bindings[(h->id % h->bindings_count + i) % h->bindings_count];

        if (b->is_linked == is_linked &&
            (b->name.text[0] || b->name.member_session || b->name.incarnation)) {
            b->name = (struct peer_name){0};
            return true;
        }
    }
    return false;
}

static bool omit_settings(struct peer_hello *h)
{
    const bool had_one = h->heartbeat_ms || h->users || h->applications || h->locks ||
                         h->state_max_bytes || h->replace_after_ms;

    h->state_max_bytes = h->heartbeat_ms = h->users = h->applications = h->locks = 0;
    h->replace_after_ms = 0;
    return had_one;
}

static bool omit_site(struct peer_hello *h)
{
    const bool had_one = h->site.text[0] || h->site.change_count;

    h->site = (struct peer_site){0};
    return had_one;
}

static bool omit_found_address(struct peer_hello *h)
{
    const bool is_full = h->moved_count == PEER_FOUND_MAX;

    h->moved_count -= is_full;
    return is_full;
}

/* Shortens a hello that is too long by dropping the least important field that it still has.
 * Returns false if nothing is left to drop. The member list goes first, because a node with
 * bindings is in a cluster, and so its list is ignored. */
static bool omit_least_important(struct peer_hello *h)
{
    return clear_text_if_set(h->founder_list) || omit_one_member_name(h, true) ||
           omit_one_member_name(h, false) || clear_text_if_set(h->api_url) || omit_settings(h) ||
           omit_site(h) || omit_found_address(h);
}

void peer_hello_encode(const struct peer_hello *hello, struct buf *out)
{
    struct peer_hello copy = *hello;
    size_t at = out->size;

    hello_pack(&copy, out);
    while (out->size - at > FRAME_HELLO_MAX && omit_least_important(&copy)) {
        out->size = at;
        hello_pack(&copy, out);
    }
    rd_assert(out->size - at <= FRAME_HELLO_MAX);
}

int peer_hello_decode(const Raftd__Peer__Hello *m, const struct frame *frame, struct peer_msg *out)
{
    if (frame->total_size > FRAME_HELLO_MAX || frame->payload_size > 0 || !hello_is_valid(m)) {
        return -RD_EPROTOCOL;
    }
    struct peer_hello *h = mem_zalloc(sizeof *h);
    h->cluster = field_copy_uuid(&m->cluster);
    COPY_FIELDS(HELLO_FIELDS, h, m);
    h->store = field_copy_uuid(&m->store);
    h->protocol_min = (uint16_t)m->protocol_min;
    h->protocol_max = (uint16_t)m->protocol_max;
    h->disk = peer_disk_unpack(m->disk);
    h->connection_test = (enum peer_connection_test)m->trial;
    tls_unpack(m->tls, &h->tls);
    field_copy_text(&m->name, h->name);
    field_copy_text(&m->site, h->site.text);
    h->site.change_count = m->site_edition;
    field_copy_text(&m->uri, h->uri);
    field_copy_text(&m->api_url, h->api_url);
    field_copy_text(&m->address, h->address);
    field_copy_text(&m->version, h->version);
    field_copy_text(&m->cluster_name, h->cluster_name);
    field_copy_text(&m->member_list, h->founder_list);
    h->bindings_count = (uint32_t)m->n_bindings;
    for (size_t i = 0; i < m->n_bindings; i++) {
        member_binding_unpack(m->bindings[i], &h->store_bindings[i]);
    }
    h->moved_count = (uint32_t)m->n_found;
    for (size_t i = 0; i < m->n_found; i++) {
        h->moved_members[i].id = m->found[i]->id;
        field_copy_text(&m->found[i]->address, h->moved_members[i].address);
    }
    *out = (struct peer_msg){.type = PEER_HELLO, .hello = h};
    return 0;
}
