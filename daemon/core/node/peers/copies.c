/* While its original is down, a copy of a data directory looks like a member that has moved. Two
 * facts distinguish them, and both survive a restart:
 *
 * - Each node remembers the last process of each member that its link has reached. A directory that
 *   has moved continues to count its starts from there.
 * - A node that a member has refused as a copy says so in its hello. So one member's proof counts
 *   for all, however often the copy starts.
 *
 * Neither fact counts against a process that answers at the member's address. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/crc.h"
#include "core/node/internal.h"

/* ---- Copies of other members ---- */

static uint32_t address_crc(const struct peer_hello *hello)
{
    return crc32c(0, hello->address, strlen(hello->address));
}

/* Returns the position of the member's row, or c->count if it has none. */
static uint32_t row_of(const struct copies *c, raft_id id)
{
    uint32_t at = 0;

    while (at < c->count && c->rows[at].id != id) {
        at++;
    }
    return at;
}

/* Returns the position of a row whose node is not a member. A full table has such a row, because it
 * is longer than a membership. */
static uint32_t unlisted_row(const struct node *n)
{
    uint32_t at = 0;

    while (membership_find(raft_membership(n->raft), n->copies.rows[at].id)) {
        at++;
    }
    return at;
}

void copies_link_up(struct node *n, const struct peer_hello *hello)
{
    struct copies *c = &n->copies;
    uint32_t at = row_of(c, hello->id);

    at = at < NODE_ADDRESSES_MAX ? at : unlisted_row(n);
    c->edits += at == c->count || c->rows[at].process != hello->process;
    c->count += at == c->count;
    c->rows[at] = (struct original_process){hello->id, hello->store, hello->incarnation,
                                            hello->process, address_crc(hello)};
}

/* Returns the member that has the sender's id and data directory, or NULL. */
static const struct raft_member *member_of(const struct node *n, const struct peer_hello *hello)
{
    const struct raft_member *member = membership_find(raft_membership(n->raft), hello->id);

    return member && uuid_equal(&member->store, &hello->store) ? member : NULL;
}

/* Returns the other process with the same data directory whose place the sender would take, or
 * NULL. Also returns NULL if the sender has a later membership than ours, which may have given it
 * that place, and which only the sender may be able to bring us. */
static const struct original_process *displaced_by(const struct node *n,
                                                   const struct peer_hello *hello)
{
    const uint32_t at = row_of(&n->copies, hello->id);
    const struct original_process *o = at < n->copies.count ? &n->copies.rows[at] : NULL;

    if (!o || o->process == hello->process || !uuid_equal(&o->store, &hello->store)) {
        return NULL;
    }
    const bool is_ahead = hello->membership_index > raft_membership(n->raft)->index;
    return member_of(n, hello) && !is_ahead ? o : NULL;
}

static bool claims_move(const struct node *n, const struct original_process *o,
                        const struct peer_hello *hello)
{
    return address_crc(hello) != o->address_crc &&
           strcmp(hello->address, known_address(n, hello->id)) != 0;
}

static bool has_missed_a_start(const struct node *n, const struct peer_hello *hello)
{
    const struct original_process *o = displaced_by(n, hello);

    return o && claims_move(n, o, hello) && hello->incarnation <= o->incarnation;
}

static bool dials_listed_address(const struct node *n, raft_id id, const char *listed)
{
    return strcmp(address_to_dial(n, id, listed), listed) == 0;
}

/* Returns true if the sender of the hello is at the address `listed`. While we dial another
 * address, the address in its hello has to be believed. That hello makes us dial the listed
 * address. */
static bool is_at_listed_address(const struct node *n, const char *listed,
                                 const struct peer_hello *hello, const char *reached)
{
    return strcmp(!reached[0] && !dials_listed_address(n, hello->id, listed) ? hello->address
                                                                             : reached,
                  listed) == 0;
}

int node_copy_check(const struct node *n, const struct peer_hello *hello, const char *reached,
                    struct peer_refusal *refusal)
{
    const struct raft_member *member = member_of(n, hello);

    if (!member || !(hello->is_copy || has_missed_a_start(n, hello)) ||
        is_at_listed_address(n, member->address, hello, reached)) {
        return 0;
    }
    *refusal = (struct peer_refusal){.code = -RD_EINVALID, .is_copy = true};
    (void)snprintf(refusal->why, sizeof refusal->why,
                   "node %" PRIu32 " at %.80s has run from another copy of this data directory; "
                   "stop this process. To move the node, stop it and copy its data again",
                   hello->id, member->address);
    return refusal->code;
}

static bool is_only_voter(const struct raft_membership *m, raft_id id)
{
    const struct raft_member *member = membership_find(m, id);

    return member && member->role == RAFT_VOTER && membership_voters(m) == 1;
}

/* Holds back a possible copy until our link has reached it. A copy of the only voter needs no
 * answer to lead, so it could give the learners a term that its original lacks. Any other copy has
 * to name an address of its own to get answers. */
bool copies_awaits_link(const struct node *n, raft_id id)
{
    const struct peer_hello *hello = node_peer_hello(n, id);
    const struct original_process *o = hello ? displaced_by(n, hello) : NULL;

    return o && (is_only_voter(raft_membership(n->raft), id) || claims_move(n, o, hello));
}

/* Restarts the wait before a possible copy's address is tried, because the original may still be at
 * the listed one: the kernel accepts connections even for a frozen process. */
void node_peer_mute(struct node *n, raft_id peer)
{
    const struct peer_hello *hello = node_peer_hello(n, peer);
    const struct original_process *o = hello ? displaced_by(n, hello) : NULL;

    if (o && claims_move(n, o, hello) && dials_listed_address(n, peer, known_address(n, peer))) {
        address_lost(n, peer);
    }
}

/* ---- This node as a copy ---- */

/* Returns true if this node was refused as a copy under the current membership. `raftctl recover`
 * clears that, because it writes a new membership. */
bool copies_is_copy(const struct node *n)
{
    return n->copies.refused_at != 0 && n->copies.refused_at == raft_membership(n->raft)->index;
}

static void set_refused_at(struct copies *c, raft_index index)
{
    c->edits += c->refused_at != index;
    c->refused_at = index;
}

/* Records the refusal, unless this process was just confirmed as the original. A member whose link
 * has reached the copy refuses the original in the same way. */
void copies_refused(struct node *n)
{
    if (n->now >= n->copies.confirmed_until) {
        set_refused_at(&n->copies, raft_membership(n->raft)->index);
    }
}

/* Confirms this process as the original. The message came over the sender's link, and the sender's
 * hello would say if that link used a different address than ours. */
void copies_heard(struct node *n, raft_id from)
{
    const struct peer_hello *hello = node_peer_hello(n, from);

    if (hello && known_lists_us(n, hello) && !address_reported_in(hello, n->config.raft.id)[0]) {
        n->copies.confirmed_until = n->now + n->config.raft.election_timeout_ms;
        set_refused_at(&n->copies, 0);
    }
}

/* ---- Encoding: refused_at, the row count, the rows, and a checksum that covers format and store
 * ---- */

enum { FORMAT = 1, ROW_BYTES = 4 + sizeof(struct uuid) + 8 + 8 + 4 };
static_assert(8 + 1 + NODE_ADDRESSES_MAX * ROW_BYTES + 4 <= NODE_COPIES_BYTES_MAX,
              "all rows are read");

static uint32_t checksum(const struct node *n, const void *data, size_t size)
{
    return crc32c(crc32c(FORMAT, &n->config.raft.store, sizeof(struct uuid)), data, size);
}

uint64_t node_copies_edits(const struct node *n)
{
    return n->copies.edits;
}

void node_save_copies(const struct node *n, struct buf *out)
{
    const struct copies *c = &n->copies;
    const size_t start = out->size;

    buf_put_u64(out, c->refused_at);
    buf_put_u8(out, (uint8_t)c->count);
    for (const struct original_process *o = c->rows; o < c->rows + c->count; o++) {
        buf_put_u32(out, o->id);
        buf_put(out, o->store.bytes, sizeof o->store.bytes);
        buf_put_u64(out, o->incarnation);
        buf_put_u64(out, o->process);
        buf_put_u32(out, o->address_crc);
    }
    buf_put_u32(out, checksum(n, out->data + start, out->size - start));
}

bool node_restore_copies(struct node *n, const void *data, size_t size)
{
    struct cursor c = cursor_over(data, size);
    struct copies read = {.refused_at = cursor_u64(&c)};
    const uint32_t count = cursor_u8(&c);

    for (uint32_t i = 0; i < count && i < NODE_ADDRESSES_MAX; i++) {
        struct original_process *o = &read.rows[read.count];

        o->id = cursor_u32(&c);
        cursor_copy(&c, &o->store, sizeof o->store);
        o->incarnation = cursor_u64(&c);
        o->process = cursor_u64(&c);
        o->address_crc = cursor_u32(&c);
        read.count += row_of(&read, o->id) == read.count;
    }
    const uint32_t expected = checksum(n, data, size - c.left);
    const bool is_whole = read.count == count && cursor_u32(&c) == expected && !c.bad;
    /* the edit makes the caller overwrite the bad bytes */
    n->copies = is_whole ? read : (struct copies){.edits = 1};
    return is_whole;
}
