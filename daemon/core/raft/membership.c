#include "core/raft/membership.h"

#include <string.h>

#include "base/check.h"
#include "base/err.h"

enum { MEMBERSHIP_VERSION = 1, MEMBER_AUTO_PROMOTE = 1 };

const struct uuid membership_invited = {
    {'r', 'a', 'f', 't', 'd', ' ', 'i', 'n', 'v', 'i', 't', 'a', 't', 'i', 'o', 'n'}};

bool membership_is_invitation(const struct uuid *store)
{
    return uuid_equal(store, &membership_invited);
}

const struct raft_member *membership_find(const struct raft_membership *m, raft_id id)
{
    for (uint32_t i = 0; i < m->members_count; i++) {
        if (m->members[i].id == id) {
            return &m->members[i];
        }
    }
    return NULL;
}

bool membership_is_voter(const struct raft_membership *m, raft_id id)
{
    const struct raft_member *member = membership_find(m, id);

    return member && member->role == RAFT_VOTER;
}

const struct raft_tombstone *membership_find_tombstone(const struct raft_membership *m, raft_id id,
                                                       const struct uuid *store)
{
    for (uint32_t i = m->tombstones_count; i > 0; i--) { /* the newest is last */
        const struct raft_tombstone *t = &m->tombstones[i - 1];
        if (t->id == id && (!store || uuid_equal(&t->store_id, store))) {
            return t;
        }
    }
    return NULL;
}

uint32_t membership_voter_count(const struct raft_membership *m)
{
    uint32_t voters = 0;

    for (uint32_t i = 0; i < m->members_count; i++) {
        voters += m->members[i].role == RAFT_VOTER;
    }
    return voters;
}

uint32_t membership_quorum(const struct raft_membership *m)
{
    uint32_t voters = membership_voter_count(m);

    return voters ? voters / 2 + 1 : 0;
}

void membership_insert(struct raft_membership *m, const struct raft_member *member)
{
    uint32_t at = 0;

    rd_assert(m->members_count < RAFT_MEMBERS_MAX && member->id != 0);
    while (at < m->members_count && m->members[at].id < member->id) {
        at++;
    }
    rd_assert(at == m->members_count || m->members[at].id != member->id);
    memmove(&m->members[at + 1], &m->members[at], (m->members_count - at) * sizeof m->members[0]);
    m->members[at] = *member;
    m->members_count++;
}

/* ---- Changes ---- */

static int check_add(const struct raft_membership *m, const struct raft_change *c,
                     struct raft_reason *why)
{
    if (membership_find(m, c->id)) {
        return raft_refuse(why, -RD_EALREADY_MEMBER, "@ is a member already", c->id, 0, 0);
    }
    if (m->members_count == RAFT_MEMBERS_MAX) {
        return raft_refuse(why, -RD_ETOO_LARGE,
                           "# members are the most a cluster can have: remove one of them first",
                           RAFT_MEMBERS_MAX, 0, 0);
    }
    if (c->auto_promote && membership_voter_count(m) == RAFT_VOTERS_MAX) {
        return raft_refuse(
            why, -RD_ETOO_LARGE,
            "# voters are the most a cluster can have: add it as a learner, or demote one "
            "of them first",
            RAFT_VOTERS_MAX, 0, 0);
    }
    return 0;
}

static int check_promote(const struct raft_membership *m, const struct raft_change *c,
                         struct raft_reason *why)
{
    if (membership_is_voter(m, c->id)) {
        return raft_refuse(why, -RD_EALREADY_MEMBER, "@ is a voter already", c->id, 0, 0);
    }
    if (membership_is_invitation(&membership_find(m, c->id)->store_id)) {
        return raft_refuse(why, -RD_ENOT_CAUGHT_UP,
                           "@ is invited, and has not joined: run raftctl join there, and "
                           "start raftd",
                           c->id, 0, 0);
    }
    if (membership_voter_count(m) == RAFT_VOTERS_MAX) {
        return raft_refuse(why, -RD_ETOO_LARGE,
                           "# voters are the most a cluster can have: demote one of them first",
                           RAFT_VOTERS_MAX, 0, 0);
    }
    return 0;
}

static int check_not_last_voter(const struct raft_membership *m, const struct raft_change *c,
                                struct raft_reason *why)
{
    if (membership_is_voter(m, c->id) && membership_voter_count(m) == 1) {
        return raft_refuse(why, -RD_ELAST_VOTER,
                           "@ is the last voter: without it there is no cluster; add or promote "
                           "another one first",
                           c->id, 0, 0);
    }
    return 0;
}

static int check_demote(const struct raft_membership *m, const struct raft_change *c,
                        struct raft_reason *why)
{
    const struct raft_member *successor = membership_find(m, c->learner_to_promote);

    if (c->learner_to_promote &&
        !(membership_is_voter(m, c->id) && successor && successor->role == RAFT_LEARNER &&
          !membership_is_invitation(&successor->store_id))) {
        return raft_refuse(why, -RD_EINVALID,
                           "@ cannot take the vote of @: only a learner can replace a voter",
                           c->learner_to_promote, c->id, 0);
    }
    return check_not_last_voter(m, c, why);
}

static int check_address_differs(const struct raft_membership *m, const struct raft_change *c,
                                 struct raft_reason *why)
{
    return strcmp(membership_find(m, c->id)->address, c->address) == 0
               ? raft_refuse(why, -RD_EINVALID, "it is the address of @ already", c->id, 0, 0)
               : 0;
}

static int check_accept_invite(const struct raft_membership *m, const struct raft_change *c,
                               struct raft_reason *why)
{
    return membership_is_invitation(&membership_find(m, c->id)->store_id)
               ? 0
               : raft_refuse(why, -RD_EALREADY_MEMBER, "@ has joined already", c->id, 0, 0);
}

static void apply_add(struct raft_membership *m, const struct raft_change *c, raft_index index)
{
    struct raft_member member = {.id = c->id,
                                 .role = RAFT_LEARNER,
                                 .auto_promote = c->auto_promote,
                                 .store_id = c->store_id,
                                 .added_at_index = index};

    memcpy(member.address, c->address, sizeof member.address);
    membership_insert(m, &member);
}

static struct raft_member *find_mutable_member(struct raft_membership *m, raft_id id)
{
    return &m->members[membership_find(m, id) - m->members];
}

static void apply_role(struct raft_membership *m, const struct raft_change *c, raft_index index)
{
    struct raft_member *member = find_mutable_member(m, c->id);

    (void)index;
    member->role = c->kind == RAFT_CHANGE_PROMOTE ? RAFT_VOTER : RAFT_LEARNER;
    member->auto_promote = false;
    if (c->learner_to_promote) {
        find_mutable_member(m, c->learner_to_promote)->auto_promote = true;
    }
}

/* Binds an invited member to its store, and gives it a new session as if it were added now. So a
 * node whose entry was truncated from the log does not share a session with a node that accepts the
 * invitation later. */
static void apply_accept_invite(struct raft_membership *m, const struct raft_change *c,
                                raft_index index)
{
    find_mutable_member(m, c->id)->store_id = c->store_id;
    find_mutable_member(m, c->id)->added_at_index = index;
}

/* Sets a member's address. If another member has that address, the two swap, so that addresses stay
 * unique. */
static void apply_address(struct raft_membership *m, const struct raft_change *c, raft_index index)
{
    struct raft_member *member = find_mutable_member(m, c->id);

    (void)index;
    for (uint32_t i = 0; i < m->members_count; i++) {
        if (strcmp(m->members[i].address, c->address) == 0) {
            memcpy(m->members[i].address, member->address, sizeof member->address);
        }
    }
    memcpy(member->address, c->address, sizeof member->address);
}

static void add_tombstone(struct raft_membership *m, const struct raft_member *member,
                          raft_index index)
{
    if (m->tombstones_count == RAFT_TOMBSTONES_MAX) { /* forget the oldest */
        m->tombstones_count--;
        memmove(m->tombstones, m->tombstones + 1, m->tombstones_count * sizeof *m->tombstones);
    }
    m->tombstones[m->tombstones_count++] = (struct raft_tombstone){
        .id = member->id, .store_id = member->store_id, .removal_index = index};
}

static void apply_remove(struct raft_membership *m, const struct raft_change *c, raft_index index)
{
    struct raft_member *member = find_mutable_member(m, c->id);
    size_t after = (size_t)(m->members + m->members_count - (member + 1));

    add_tombstone(m, member, index);
    memmove(member, member + 1, after * sizeof *member);
    m->members_count--;
}

static const struct change_handler {
    bool needs_existing_member;
    int (*check)(const struct raft_membership *m, const struct raft_change *c,
                 struct raft_reason *why);
    void (*apply)(struct raft_membership *m, const struct raft_change *c, raft_index index);
} change_table[RAFT_CHANGE_COUNT] = {
    [RAFT_CHANGE_ADD] = {false, check_add, apply_add},
    [RAFT_CHANGE_PROMOTE] = {true, check_promote, apply_role},
    [RAFT_CHANGE_DEMOTE] = {true, check_demote, apply_role},
    [RAFT_CHANGE_REMOVE] = {true, check_not_last_voter, apply_remove},
    [RAFT_CHANGE_ADDRESS] = {true, check_address_differs, apply_address},
    [RAFT_CHANGE_ACCEPT_INVITE] = {true, check_accept_invite, apply_accept_invite},
};

int membership_check_change(const struct raft_membership *m, const struct raft_change *c,
                            struct raft_reason *why)
{
    const struct change_handler *row = &change_table[c->kind];

    if (row->needs_existing_member && !membership_find(m, c->id)) {
        return raft_refuse(why, -RD_ENOT_FOUND, "@ is no member", c->id, 0, 0);
    }
    return row->check(m, c, why);
}

void membership_apply(struct raft_membership *m, const struct raft_change *c, raft_index index)
{
    change_table[c->kind].apply(m, c, index);
    m->index = index;
}

/* ---- Encoding ---- */

struct blob *membership_encode(const struct raft_membership *m)
{
    struct buf out = BUF_INIT;

    buf_put_u8(&out, MEMBERSHIP_VERSION);
    buf_put_u8(&out, (uint8_t)m->members_count);
    buf_put_u8(&out, (uint8_t)m->tombstones_count);
    for (uint32_t i = 0; i < m->members_count; i++) {
        const struct raft_member *member = &m->members[i];
        size_t address_size = strlen(member->address);
        buf_put_u32(&out, member->id);
        buf_put_u8(&out, (uint8_t)member->role);
        buf_put_u8(&out, member->auto_promote ? MEMBER_AUTO_PROMOTE : 0);
        buf_put(&out, member->store_id.bytes, sizeof member->store_id.bytes);
        buf_put_u64(&out, member->added_at_index);
        buf_put_u16(&out, (uint16_t)address_size);
        buf_put(&out, member->address, address_size);
    }
    for (uint32_t i = 0; i < m->tombstones_count; i++) {
        buf_put_u32(&out, m->tombstones[i].id);
        buf_put(&out, m->tombstones[i].store_id.bytes, sizeof m->tombstones[i].store_id.bytes);
        buf_put_u64(&out, m->tombstones[i].removal_index);
    }
    struct blob *blob = blob_copy(out.data, out.size);
    buf_done(&out);
    return blob;
}

static bool decode_member(struct cursor *c, raft_id above, struct raft_member *out)
{
    *out = (struct raft_member){.id = cursor_u32(c)};
    uint8_t role = cursor_u8(c);
    uint8_t flags = cursor_u8(c);
    cursor_copy(c, &out->store_id, sizeof out->store_id);
    out->added_at_index = cursor_u64(c);
    size_t address_size = cursor_u16(c);
    const uint8_t *address =
        address_size < RAFT_ADDRESS_SIZE ? cursor_bytes(c, address_size) : NULL;

    if (!address || c->has_overrun || out->id <= above ||
        (role != RAFT_VOTER && role != RAFT_LEARNER) || (flags & ~MEMBER_AUTO_PROMOTE) ||
        memchr(address, 0, address_size)) {
        return false;
    }
    out->role = (enum raft_role)role;
    out->auto_promote = flags & MEMBER_AUTO_PROMOTE;
    memcpy(out->address, address, address_size);
    return true;
}

static bool decode_members_and_tombstones(struct cursor *c, struct raft_membership *m)
{
    raft_id above = 0;

    for (uint32_t i = 0; i < m->members_count; i++) {
        if (!decode_member(c, above, &m->members[i])) {
            return false;
        }
        above = m->members[i].id;
    }
    for (uint32_t i = 0; i < m->tombstones_count; i++) {
        m->tombstones[i].id = cursor_u32(c);
        cursor_copy(c, &m->tombstones[i].store_id, sizeof m->tombstones[i].store_id);
        m->tombstones[i].removal_index = cursor_u64(c);
    }
    return !c->has_overrun && c->left == 0 && membership_voter_count(m) <= RAFT_VOTERS_MAX;
}

int membership_decode(const void *data, size_t size, raft_index index, struct raft_membership *out)
{
    struct cursor c = cursor_over(data, size);
    uint8_t version = cursor_u8(&c);
    uint32_t members = cursor_u8(&c);
    uint32_t tombstones = cursor_u8(&c);

    if (c.has_overrun || version != MEMBERSHIP_VERSION || members > RAFT_MEMBERS_MAX ||
        tombstones > RAFT_TOMBSTONES_MAX) {
        return -RD_EINVALID;
    }
    struct raft_membership *m = mem_zalloc(sizeof *m);
    m->index = index;
    m->members_count = members;
    m->tombstones_count = tombstones;
    bool good = decode_members_and_tombstones(&c, m);
    if (good) {
        *out = *m;
    }
    mem_free(m);
    return good ? 0 : -RD_EINVALID;
}
