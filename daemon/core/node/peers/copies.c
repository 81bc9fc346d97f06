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
static uint32_t find_original_index(const struct copy_detection *c, raft_id id)
{
    uint32_t at = 0;

    while (at < c->count && c->originals[at].id != id) {
        at++;
    }
    return at;
}

/* Returns the position of a row whose node is not a member. A full table has such a row, because it
 * is longer than a membership. */
static uint32_t find_non_member_row(const struct node *n)
{
    uint32_t at = 0;

    while (membership_find(raft_membership(n->raft), n->copy_detection.originals[at].id)) {
        at++;
    }
    return at;
}

void copies_record_original(struct node *n, const struct peer_hello *hello)
{
    struct copy_detection *c = &n->copy_detection;
    uint32_t at = find_original_index(c, hello->id);

    at = at < NODE_ADDRESSES_MAX ? at : find_non_member_row(n);
    c->edit_count += at == c->count || c->originals[at].process_nonce != hello->process;
    c->count += at == c->count;
    c->originals[at] = (struct original_process){hello->id, hello->store, hello->incarnation,
                                                 hello->process, address_crc(hello)};
}

/* Returns the member that has the sender's id and data directory, or NULL. */
static const struct raft_member *find_sender_member(const struct node *n,
                                                    const struct peer_hello *hello)
{
    const struct raft_member *member = membership_find(raft_membership(n->raft), hello->id);

    return member && uuid_equal(&member->store_id, &hello->store) ? member : NULL;
}

/* Returns the other process with the same data directory whose place the sender would take, or
 * NULL. Also returns NULL if the sender has a later membership than ours, which may have given it
 * that place, and which only the sender may be able to bring us. */
static const struct original_process *find_displaced_original(const struct node *n,
                                                              const struct peer_hello *hello)
{
    const uint32_t at = find_original_index(&n->copy_detection, hello->id);
    const struct original_process *o =
        at < n->copy_detection.count ? &n->copy_detection.originals[at] : NULL;

    if (!o || o->process_nonce == hello->process || !uuid_equal(&o->store, &hello->store)) {
        return NULL;
    }
    const bool is_ahead = hello->membership_index > raft_membership(n->raft)->index;
    return find_sender_member(n, hello) && !is_ahead ? o : NULL;
}

static bool claims_new_address(const struct node *n, const struct original_process *o,
                               const struct peer_hello *hello)
{
    return address_crc(hello) != o->address_crc &&
           strcmp(hello->address, known_listed_address(n, hello->id)) != 0;
}

static bool has_stale_incarnation(const struct node *n, const struct peer_hello *hello)
{
    const struct original_process *o = find_displaced_original(n, hello);

    return o && claims_new_address(n, o, hello) && hello->incarnation <= o->incarnation;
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

int node_check_copied_store(const struct node *n, const struct peer_hello *hello,
                            const char *reached, struct peer_refusal *refusal)
{
    const struct raft_member *member = find_sender_member(n, hello);

    if (!member || !(hello->is_copy || has_stale_incarnation(n, hello)) ||
        is_at_listed_address(n, member->address, hello, reached)) {
        return 0;
    }
    *refusal = (struct peer_refusal){.code = -RD_EINVALID, .is_copied_store = true};
    (void)snprintf(refusal->why, sizeof refusal->why,
                   "node %" PRIu32 " at %.80s has run from another copy of this data directory; "
                   "stop this process. To move the node, stop it and copy its data again",
                   hello->id, member->address);
    return refusal->code;
}

static bool is_only_voter(const struct raft_membership *m, raft_id id)
{
    const struct raft_member *member = membership_find(m, id);

    return member && member->role == RAFT_VOTER && membership_voter_count(m) == 1;
}

/* Holds back a possible copy until our link has reached it. A copy of the only voter needs no
 * answer to lead, so it could give the learners a term that its original lacks. Any other copy has
 * to name an address of its own to get answers. */
bool copies_is_peer_unverified(const struct node *n, raft_id id)
{
    const struct peer_hello *hello = node_peer_hello(n, id);
    const struct original_process *o = hello ? find_displaced_original(n, hello) : NULL;

    return o && (is_only_voter(raft_membership(n->raft), id) || claims_new_address(n, o, hello));
}

/* Restarts the wait before a possible copy's address is tried, because the original may still be at
 * the listed one: the kernel accepts connections even for a frozen process. */
void node_on_dial_unanswered(struct node *n, raft_id peer)
{
    const struct peer_hello *hello = node_peer_hello(n, peer);
    const struct original_process *o = hello ? find_displaced_original(n, hello) : NULL;

    if (o && claims_new_address(n, o, hello) &&
        dials_listed_address(n, peer, known_listed_address(n, peer))) {
        address_restart_dial_timeout(n, peer);
    }
}

/* ---- This node as a copy ---- */

/* Returns true if this node was refused as a copy under the current membership. `raftctl recover`
 * clears that, because it writes a new membership. */
bool copies_self_is_copy(const struct node *n)
{
    return n->copy_detection.refused_at_index != 0 &&
           n->copy_detection.refused_at_index == raft_membership(n->raft)->index;
}

static void set_refused_at_index(struct copy_detection *c, raft_index index)
{
    c->edit_count += c->refused_at_index != index;
    c->refused_at_index = index;
}

/* Records the refusal, unless this process was just confirmed as the original. A member whose link
 * has reached the copy refuses the original in the same way. */
void copies_record_own_refusal(struct node *n)
{
    if (n->now >= n->copy_detection.known_original_until) {
        set_refused_at_index(&n->copy_detection, raft_membership(n->raft)->index);
    }
}

/* Confirms this process as the original. The message came over the sender's link, and the sender's
 * hello would say if that link used a different address than ours. */
void copies_confirm_self_original(struct node *n, raft_id from)
{
    const struct peer_hello *hello = node_peer_hello(n, from);

    if (hello && known_hello_lists_us(n, hello) &&
        !address_reported_in(hello, n->config.raft.id)[0]) {
        n->copy_detection.known_original_until = n->now + n->config.raft.election_timeout_ms;
        set_refused_at_index(&n->copy_detection, 0);
    }
}

/* ---- Encoding: refused_at_index, the row count, the rows, and a checksum that covers format
 * and store ---- */

enum { FORMAT = 1, ROW_BYTES = 4 + sizeof(struct uuid) + 8 + 8 + 4 };
static_assert(8 + 1 + NODE_ADDRESSES_MAX * ROW_BYTES + 4 <= NODE_COPIES_BYTES_MAX,
              "all rows are read");

static uint32_t checksum(const struct node *n, const void *data, size_t size)
{
    return crc32c(crc32c(FORMAT, &n->config.raft.store_id, sizeof(struct uuid)), data, size);
}

uint64_t node_copy_facts_edit_count(const struct node *n)
{
    return n->copy_detection.edit_count;
}

void node_save_copy_facts(const struct node *n, struct buf *out)
{
    const struct copy_detection *c = &n->copy_detection;
    const size_t start = out->size;

    buf_put_u64(out, c->refused_at_index);
    buf_put_u8(out, (uint8_t)c->count);
    for (const struct original_process *o = c->originals; o < c->originals + c->count; o++) {
        buf_put_u32(out, o->id);
        buf_put(out, o->store.bytes, sizeof o->store.bytes);
        buf_put_u64(out, o->incarnation);
        buf_put_u64(out, o->process_nonce);
        buf_put_u32(out, o->address_crc);
    }
    buf_put_u32(out, checksum(n, out->data + start, out->size - start));
}

bool node_restore_copy_facts(struct node *n, const void *data, size_t size)
{
    struct cursor c = cursor_over(data, size);
    struct copy_detection read = {.refused_at_index = cursor_u64(&c)};
    const uint32_t count = cursor_u8(&c);

    for (uint32_t i = 0; i < count && i < NODE_ADDRESSES_MAX; i++) {
        struct original_process *o = &read.originals[read.count];

        o->id = cursor_u32(&c);
        cursor_copy(&c, &o->store, sizeof o->store);
        o->incarnation = cursor_u64(&c);
        o->process_nonce = cursor_u64(&c);
        o->address_crc = cursor_u32(&c);
        read.count += find_original_index(&read, o->id) == read.count;
    }
    const uint32_t expected = checksum(n, data, size - c.left);
    const bool is_whole = read.count == count && cursor_u32(&c) == expected && !c.has_overrun;
    /* the edit makes the caller overwrite the bad bytes */
    n->copy_detection = is_whole ? read : (struct copy_detection){.edit_count = 1};
    return is_whole;
}
