/* Each member is dialled at its address in the membership. If it does not answer there, the node
 * tries the address in the member's own hello, then the one where another member has found it,
 * then the one where it answered last.
 *
 * Each member reports which members it reaches at another address. The leader writes the new
 * address into the membership when all other members report it, so an address that works for one
 * of them is not replaced. If the new address belonged to another member, the two exchange their
 * addresses. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/crc.h"
#include "base/units.h"
#include "core/node/internal.h"

/* After DIAL_TIMEOUT_MIN_MS without a link, another address is tried. For the most likely address
 * this timeout grows fourfold each time, up to the maximum. It stays short while another member
 * reports an address, because the member may well be there. */
enum {
    DIAL_TIMEOUT_MIN_MS = 1000,
    DIAL_TIMEOUT_REPORTED_MS = 4000,
    DIAL_TIMEOUT_MAX_MS = 30000,
};

static const struct dial_state *dial_state_find(const struct node *n, raft_id id)
{
    for (uint32_t i = 0; i < n->addresses.count; i++) {
        if (n->addresses.items[i].id == id) {
            return &n->addresses.items[i];
        }
    }
    return NULL;
}

/* Returns the dial state of this node, and creates it if needed. A new row replaces that of a
 * server that is no longer listed, so there is always space. */
static struct dial_state *dial_state_get(struct node *n, raft_id id)
{
    const struct dial_state *known = dial_state_find(n, id);
    uint32_t at = known ? (uint32_t)(known - n->addresses.items) : 0;

    if (known) {
        return &n->addresses.items[at];
    }
    while (at < n->addresses.count && known_listed_address(n, n->addresses.items[at].id)) {
        at++;
    }
    rd_assert(at < NODE_ADDRESSES_MAX);
    n->addresses.count += at == n->addresses.count;
    n->addresses.items[at] =
        (struct dial_state){.id = id, .dialing_since = n->now, .timeout_ms = DIAL_TIMEOUT_MIN_MS};
    return &n->addresses.items[at];
}

/* ---- Where to dial ---- */

static const char *advertised_address(const struct node *n, raft_id id)
{
    const struct node_peer *peer = known_find_peer(n, id);

    if (id == n->config.raft.id) {
        return n->config.address;
    }
    return peer ? peer->hello.address : "";
}

const char *address_reported_in(const struct peer_hello *hello, raft_id id)
{
    for (uint32_t i = 0; i < hello->moved_count; i++) {
        if (hello->moved_members[i].id == id) {
            return hello->moved_members[i].address;
        }
    }
    return "";
}

static const char *reported_address(const struct node *n, raft_id id)
{
    const struct raft_membership *m = raft_membership(n->raft);
    const char *reported = "";

    for (uint32_t i = 0; i < m->members_count && !reported[0]; i++) {
        const struct node_peer *peer = known_find_peer(n, m->members[i].id);
        reported = peer ? address_reported_in(&peer->hello, id) : "";
    }
    return reported;
}

static const char *last_link_address(const struct node *n, raft_id id)
{
    const struct node_peer *peer = known_find_peer(n, id);

    return peer ? peer->link_address : "";
}

typedef const char *place_address(const struct node *n, raft_id id);

static place_address *const place_table[] = {
    [NODE_PLACE_LISTED] = known_listed_address,
    [NODE_PLACE_ADVERTISED] = advertised_address,
    [NODE_PLACE_REPORTED] = reported_address,
    [NODE_PLACE_ANSWERED] = last_link_address,
};

const char *address_to_dial(const struct node *n, raft_id id, const char *listed)
{
    const struct dial_state *w = dial_state_find(n, id);
    const struct node_peer *peer = known_find_peer(n, id);

    if (!w || w->source == NODE_PLACE_LISTED) {
        return listed;
    }
    const char *address =
        peer && peer->is_link_up ? peer->link_address : place_table[w->source](n, id);
    return address[0] ? address : listed;
}

static void switch_address_source(struct node *n, struct dial_state *w, enum address_source place)
{
    w->source = place;
    w->dialing_since = n->now;
    n->addresses.edit_count++;
}

/* Returns the next source that gives a different address than the listed one, or else
 * NODE_PLACE_LISTED. */
static enum address_source next_address_source(const struct node *n, const struct dial_state *w)
{
    const char *listed = known_listed_address(n, w->id);
    enum address_source place = w->source;
    const char *address;

    do {
        place = (place + 1) % NODE_PLACES;
        address = place_table[place](n, w->id);
    } while (place != NODE_PLACE_LISTED && (!address[0] || strcmp(address, listed) == 0));
    return place;
}

/* Returns true if another member reports an address for this member, or if it has contacted us
 * since our link went down. Otherwise it is down or cut off, and has not moved. */
static bool may_have_moved(const struct node *n, raft_id id)
{
    const struct node_peer *peer = known_find_peer(n, id);

    return reported_address(n, id)[0] || (peer && (peer->last_hello_at >= peer->link_lost_at ||
                                                   peer->last_heard_at > peer->link_lost_at));
}

/* Returns true if the member is being dialed at its most likely address: where it last answered, or
 * else its address in the membership. */
static bool dials_likeliest_address(const struct node *n, const struct dial_state *w)
{
    const struct node_peer *peer = known_find_peer(n, w->id);

    return peer && peer->link_address[0]
               ? strcmp(peer->link_address,
                        address_to_dial(n, w->id, known_listed_address(n, w->id))) == 0
               : w->source == NODE_PLACE_LISTED;
}

static uint32_t dial_timeout(const struct node *n, const struct dial_state *w)
{
    return reported_address(n, w->id)[0] && w->timeout_ms > DIAL_TIMEOUT_REPORTED_MS
               ? DIAL_TIMEOUT_REPORTED_MS
               : w->timeout_ms;
}

void address_on_dial_failed(struct node *n, raft_id id, bool is_unresolved)
{
    const struct node_peer *peer = known_find_peer(n, id);

    if (!known_listed_address(n, id) || (peer && peer->is_link_up)) {
        return;
    }
    struct dial_state *w = dial_state_get(n, id);
    bool likely = dials_likeliest_address(n, w);
    w->is_unresolved = is_unresolved;
    if (n->now < w->dialing_since + (likely ? dial_timeout(n, w) : DIAL_TIMEOUT_MIN_MS) ||
        !may_have_moved(n, id)) {
        return;
    }
    enum address_source next = next_address_source(n, w);
    if (likely && next != w->source) {
        w->timeout_ms =
            w->timeout_ms < DIAL_TIMEOUT_MAX_MS / 4 ? w->timeout_ms * 4 : DIAL_TIMEOUT_MAX_MS;
    }
    if (next != w->source) {
        switch_address_source(n, w, next);
    }
}

/* Returns advice for a missing quorum. A learner gets its own advice, because it asks for no votes
 * and so cannot know whether the voters have a quorum. */
const char *node_quorum_advice(const struct node *n, const char *usual)
{
    const struct raft_membership *m = raft_membership(n->raft);

    if (node_has_finding(n, n->config.raft.id, PROBLEM_ADDRESS_MISSING)) {
        return "this host has lost its address: restore it, or correct advertise and listen";
    }
    for (const struct raft_member *member = m->members; member < m->members + m->members_count;
         member++) {
        const struct dial_state *w = dial_state_find(n, member->id);
        const struct node_peer *peer = known_find_peer(n, member->id);

        if (member->role == RAFT_VOTER && w && w->is_unresolved && !(peer && peer->is_link_up)) {
            return "host names of voters cannot be resolved: repair the name server or /etc/hosts, "
                   "and start the voters that are down";
        }
    }
    return self_is_learner(n) ? "this learner may only be cut off: run raftctl health on a voter"
                              : usual;
}

void address_peer_restarted(struct node *n, raft_id id)
{
    if (known_listed_address(n, id)) {
        struct dial_state *w = dial_state_get(n, id);
        w->timeout_ms = DIAL_TIMEOUT_MIN_MS;
        switch_address_source(n, w, NODE_PLACE_LISTED);
    }
}

void address_restart_dial_timeout(struct node *n, raft_id id)
{
    if (known_listed_address(n, id)) {
        struct dial_state *w = dial_state_get(n, id);
        w->dialing_since = n->now;
        w->timeout_ms = DIAL_TIMEOUT_MIN_MS;
    }
}

/* ---- Members found elsewhere ---- */

/* Returns the address at which this node reaches the member if the membership lists a different
 * one, or else "". */
static const char *unlisted_link_address(const struct node *n, const struct raft_member *member)
{
    const struct node_peer *peer = known_find_peer(n, member->id);

    return peer && peer->is_link_up && strcmp(peer->link_address, member->address) != 0
               ? peer->link_address
               : "";
}

bool address_works(const struct node *n, const struct raft_member *member)
{
    const struct node_peer *peer = known_find_peer(n, member->id);

    return member->id == n->config.raft.id
               ? !reported_address(n, member->id)[0]
               : peer && peer->is_link_up && strcmp(peer->link_address, member->address) == 0;
}

static bool is_host_name(const char *address)
{
    return address[0] != '[' && address[strspn(address, "0123456789.:")] != 0;
}

/* Returns the address from the member's hello if it may replace the one in the membership, or else
 * "". A host name is never replaced by a numeric address, because the name is resolved again for
 * each connection, and is correct again once the name server is. */
static const char *proposed_new_address(const struct node *n, const struct raft_member *member)
{
    const char *said = advertised_address(n, member->id);
    bool drops_name = is_host_name(member->address) && !is_host_name(said);

    return drops_name || strcmp(said, member->address) == 0 ? "" : said;
}

static void add_moved_members(const struct node *n, struct peer_hello *hello, bool for_membership)
{
    const struct raft_membership *m = raft_membership(n->raft);

    for (uint32_t i = 0; i < m->members_count && hello->moved_count < PEER_FOUND_MAX; i++) {
        const struct raft_member *member = &m->members[i];
        const char *address = unlisted_link_address(n, member);
        if (address[0] &&
            (strcmp(address, proposed_new_address(n, member)) == 0) == for_membership) {
            struct peer_moved_member *found = &hello->moved_members[hello->moved_count++];
            found->id = member->id;
            (void)snprintf(found->address, sizeof found->address, "%s", address);
        }
    }
}

void address_fill_hello(const struct node *n, struct peer_hello *hello)
{
    /* the addresses that the leader waits for come first, because only PEER_FOUND_MAX fit */
    add_moved_members(n, hello, true);
    add_moved_members(n, hello, false);
}

uint64_t address_fingerprint(const struct node *n, uint64_t hash)
{
    const struct raft_membership *m = raft_membership(n->raft);

    for (uint32_t i = 0; i < m->members_count; i++) {
        const char *address = unlisted_link_address(n, &m->members[i]);
        if (address[0]) {
            hash = hash64(hash64_mix(hash, m->members[i].id), address, strlen(address));
        }
    }
    return hash;
}

/* ---- The address in the membership ---- */

static uint32_t listed_address_crc(const struct raft_member *member)
{
    return crc32c(0, member->address, strlen(member->address));
}

static bool is_address_crc_listed(const struct raft_membership *m, uint32_t crc)
{
    for (uint32_t i = 0; i < m->members_count; i++) {
        if (listed_address_crc(&m->members[i]) == crc) {
            return true;
        }
    }
    return false;
}

/* Returns true if our link to this member is up, and another member has got its old address. It may
 * then be at either address. */
static bool should_keep_current_link(const struct node *n, const struct dial_state *w)
{
    const struct node_peer *peer = known_find_peer(n, w->id);

    return peer && peer->is_link_up &&
           is_address_crc_listed(raft_membership(n->raft), w->listed_address_crc);
}

/* Dials each member whose address in the membership has changed at the new address. */
static void dial_changed_addresses(struct node *n)
{
    const struct raft_membership *m = raft_membership(n->raft);

    for (uint32_t i = 0; i < m->members_count && m->index != n->addresses.membership_index; i++) {
        struct dial_state *w = dial_state_get(n, m->members[i].id);
        uint32_t crc = listed_address_crc(&m->members[i]);
        if (w->listed_address_crc && w->listed_address_crc != crc) {
            switch_address_source(
                n, w, should_keep_current_link(n, w) ? NODE_PLACE_ANSWERED : NODE_PLACE_LISTED);
            w->timeout_ms = DIAL_TIMEOUT_MIN_MS;
            /* if that fails, try another one at once: the old address may still work */
            w->dialing_since -= DIAL_TIMEOUT_MIN_MS;
        }
        w->listed_address_crc = crc;
    }
    n->addresses.membership_index = m->index;
}

/* Returns true if the member `by` reaches `member` at `address`, and not at the one in the
 * membership. A report counts only while our link to `by` is up, because it may be outdated
 * otherwise. */
static bool reaches_at(const struct node *n, raft_id by, const struct raft_member *member,
                       const char *address)
{
    const struct node_peer *peer = known_find_peer(n, by);
    const char *found = by == n->config.raft.id    ? unlisted_link_address(n, member)
                        : peer && peer->is_link_up ? address_reported_in(&peer->hello, member->id)
                                                   : "";

    return strcmp(found, address) == 0;
}

static bool all_others_reach_at(const struct node *n, const struct raft_membership *m,
                                const struct raft_member *member, const char *address)
{
    for (uint32_t i = 0; i < m->members_count; i++) {
        if (&m->members[i] != member && !membership_is_invitation(&m->members[i].store_id) &&
            !reaches_at(n, m->members[i].id, member, address)) {
            return false;
        }
    }
    return true;
}

static bool has_single_node(const struct raft_membership *m)
{
    uint32_t nodes = 0;

    for (uint32_t i = 0; i < m->members_count; i++) {
        nodes += !membership_is_invitation(&m->members[i].store_id);
    }
    return nodes == 1;
}

/* Returns true if the membership should list `member` at `address`, because all other members reach
 * it there. A single node, which no other node can check, keeps the address that it has at its
 * start. An invitation never moves. */
static bool has_moved(const struct node *n, const struct raft_membership *m,
                      const struct raft_member *member, const char *address)
{
    return address[0] && !membership_is_invitation(&member->store_id) &&
           (has_single_node(m) ? m->index <= n->view_at_start.last_index
                               : all_others_reach_at(n, m, member, address));
}

void address_turn(struct node *n)
{
    const struct raft_membership *m = raft_membership(n->raft);

    dial_changed_addresses(n);
    if (!core_may_change_members(n)) {
        return;
    }
    for (uint32_t i = 0; i < m->members_count; i++) {
        const char *address = proposed_new_address(n, &m->members[i]);
        if (has_moved(n, m, &m->members[i], address)) {
            struct raft_change c = {.kind = RAFT_CHANGE_ADDRESS, .id = m->members[i].id};
            memcpy(c.address, address, sizeof c.address);
            core_step(n, &(struct raft_event){.type = RAFT_EV_CHANGE, .change = &c});
            return; /* one change at a time */
        }
    }
}

/* ---- Addresses in changes ---- */

const struct raft_member *address_owner(const struct node *n, const struct peer_change *change)
{
    const struct raft_membership *m = raft_membership(n->raft);

    for (uint32_t i = 0; i < m->members_count; i++) {
        if (m->members[i].id != change->id &&
            units_same_address(m->members[i].address, change->address)) {
            return &m->members[i];
        }
    }
    return NULL;
}

/* Explains an address conflict. If the owner does not answer, its host was probably rebuilt, and
 * the new node has another id. */
void address_explain_conflict(const struct node *n, const struct raft_member *owner, raft_id id,
                              char why[PEER_WHY_SIZE])
{
    if (membership_is_invitation(&owner->store_id)) {
        (void)snprintf(why, PEER_WHY_SIZE,
                       "node %" PRIu32
                       " is invited at %.138s; to withdraw that, first run: raftctl "
                       "remove-server %" PRIu32,
                       owner->id, owner->address, owner->id);
    } else if (contact_silent_ms(n, owner->id, n->now) == 0) {
        (void)snprintf(why, PEER_WHY_SIZE,
                       "%.138s is the address of node %" PRIu32 ", not of node %" PRIu32,
                       owner->address, owner->id, id);
    } else {
        (void)snprintf(why, PEER_WHY_SIZE,
                       "%.138s is the address of node %" PRIu32
                       ", which does not answer; if it is gone, "
                       "first run: raftctl remove-server %" PRIu32,
                       owner->address, owner->id, owner->id);
    }
}
