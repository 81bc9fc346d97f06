#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/crc.h"
#include "base/units.h"
#include "core/node/internal.h"

/* ---- The table ---- */

/* Returns true if the row holds the name of this member. The store has to match too, because an
 * uncommitted entry may be replaced by one that adds the same id at the same index. */
static bool row_belongs_to_member(const struct member_name *row, const struct raft_member *member)
{
    return member && row->id == member->id && row->name.member_session == member->added_at_index &&
           uuid_equal(&row->store, &member->store_id);
}

/* Returns the position of the member's row, or t->count if it has none. */
static uint32_t find_name_row_index(const struct name_table *t, const struct raft_member *member)
{
    uint32_t i = 0;

    while (i < t->count && !row_belongs_to_member(&t->rows[i], member)) {
        i++;
    }
    return i;
}

static const struct peer_name *find_member_name(const struct name_table *t,
                                                const struct raft_member *member)
{
    uint32_t at = find_name_row_index(t, member);

    return at < t->count ? &t->rows[at].name : NULL;
}

static bool row_is_of_current_member(const struct node *n, const struct member_name *row)
{
    return row_belongs_to_member(row, membership_find(raft_membership(n->raft), row->id)) ||
           row_belongs_to_member(row, membership_find(raft_membership_committed(n->raft), row->id));
}

/* Returns the index of the entry that removed the member of this row, or 0 if there is none or its
 * id has been reused since. */
static raft_index removal_index_of_row(const struct node *n, const struct member_name *row)
{
    const struct raft_membership *m = raft_membership(n->raft);
    const struct raft_tombstone *gone = membership_find_tombstone(m, row->id, NULL);

    return gone && uuid_equal(&gone->store_id, &row->store) && !membership_find(m, row->id)
               ? gone->removal_index
               : 0;
}

static void remove_name_row(struct name_table *t, struct member_name *row)
{
    *row = t->rows[--t->count];
    t->edit_count++;
}

static void forget_earliest_removed(struct node *n)
{
    struct member_name *earliest = NULL;

    for (struct member_name *row = n->names.rows; row < n->names.rows + n->names.count; row++) {
        if (removal_index_of_row(n, row) &&
            (!earliest || removal_index_of_row(n, row) < removal_index_of_row(n, earliest))) {
            earliest = row;
        }
    }
    if (earliest) {
        remove_name_row(&n->names, earliest);
    }
}

/* Builds the name record for a name that a member has given itself, or has got with its
 * invitation. */
static struct peer_name make_name_record(uint64_t incarnation, const char *text,
                                         struct peer_site site)
{
    struct peer_name name = {.incarnation = incarnation, .site = site};

    (void)snprintf(name.text, sizeof name.text, "%s", text);
    return name;
}

static bool is_same_name(const struct peer_name *a, const struct peer_name *b)
{
    return a->incarnation == b->incarnation && strcmp(a->text, b->text) == 0 &&
           a->site.change_count == b->site.change_count && strcmp(a->site.text, b->site.text) == 0;
}

static void store_name(struct node *n, const struct raft_member *member, struct peer_name name)
{
    struct name_table *t = &n->names;

    if (name.text[0] && find_name_row_index(t, member) == NAMES_MAX) {
        forget_earliest_removed(n);
    }
    uint32_t at = find_name_row_index(t, member);
    struct member_name *row = &t->rows[at];

    if (!name.text[0] || at == NAMES_MAX || (at < t->count && is_same_name(&row->name, &name))) {
        return;
    }
    name.member_session = member->added_at_index;
    *row = (struct member_name){.id = member->id, .store = member->store_id, .name = name};
    t->count += at == t->count;
    t->edit_count++;
}

/* Passes the name of an invitation on to the member that has accepted it, which has another store
 * and session. The member's first hello replaces the name. */
static void carry_over_invited_names(struct node *n)
{
    const struct raft_membership *m = raft_membership(n->raft);

    for (uint32_t i = 0; i < n->names.count; i++) {
        const struct member_name *row = &n->names.rows[i];
        const struct raft_member *member = membership_find(m, row->id);

        if (member && membership_is_invitation(&row->store) &&
            !find_member_name(&n->names, member) && !membership_is_invitation(&member->store_id) &&
            !membership_find_tombstone(m, row->id, &row->store)) {
            store_name(n, member, row->name);
        }
    }
}

/* Drops the rows of nodes that are not members and have no tombstone. */
static void forget_non_member_names(struct node *n)
{
    struct name_table *t = &n->names;

    for (uint32_t i = t->count; i > 0; i--) {
        struct member_name *row = &t->rows[i - 1];

        if (!row_is_of_current_member(n, row) && !removal_index_of_row(n, row)) {
            remove_name_row(t, row);
        }
    }
}

/* ---- Learning ---- */

/* Returns the member's peer record, or NULL if there is none or its last hello came from another
 * data directory. */
static const struct node_peer *find_member_peer(const struct node *n,
                                                const struct raft_member *member)
{
    const struct node_peer *peer = known_find_peer(n, member->id);

    return peer && uuid_equal(&peer->hello.store, &member->store_id) ? peer : NULL;
}

static bool is_newer_name(const struct name_table *t, const struct raft_member *member,
                          const struct peer_name *name)
{
    const struct peer_name *known = find_member_name(t, member);

    return !known || name->incarnation > known->incarnation ||
           (name->incarnation == known->incarnation &&
            name->site.change_count > known->site.change_count);
}

static void learn_name_from_others(struct node *n, const struct raft_member *member,
                                   const struct uuid *cluster)
{
    for (uint32_t i = 0; i < n->known_peers.count; i++) {
        const struct peer_hello *hello = &n->known_peers.items[i].hello;
        const struct peer_store_binding *b = known_find_store_binding(hello, member->id);

        if (b && uuid_equal(&hello->cluster, cluster) && trust_accepts_peer(n, hello->id) &&
            row_belongs_to_member(&(struct member_name){b->id, b->store, b->name}, member) &&
            is_newer_name(&n->names, member, &b->name)) {
            store_name(n, member, b->name);
        }
    }
}

static void learn_name(struct node *n, const struct raft_member *member, const struct uuid *cluster)
{
    const struct node_peer *peer = find_member_peer(n, member);

    if (peer) {
        const struct peer_hello *hello = &peer->hello;
        const struct peer_name name =
            make_name_record(hello->incarnation, hello->name, hello->site);

        if (peer->is_link_up || is_newer_name(&n->names, member, &name)) {
            store_name(n, member, name);
        }
    }
    if (!peer || !peer->is_link_up) {
        learn_name_from_others(n, member, cluster);
    }
}

void names_turn(struct node *n)
{
    const struct raft_membership *m = raft_membership(n->raft);
    uint64_t hash = hash64_mix(hash64_mix(1, n->known_peers.edit_count), m->index);

    hash = hash64_mix(hash, raft_term_at(n->raft, m->index));
    hash = hash64_mix(hash, raft_membership_committed(n->raft)->index);
    if (hash == n->names.inputs_hash) {
        return;
    }
    n->names.inputs_hash = hash;
    carry_over_invited_names(n);
    forget_non_member_names(n);
    const struct raft_view view = core_view(n);
    for (uint32_t i = 0; i < m->members_count; i++) {
        if (m->members[i].id != n->config.raft.id) {
            learn_name(n, &m->members[i], &view.cluster);
        }
    }
}

void names_record_invitation(struct node *n, const struct peer_change *change)
{
    const struct raft_member *member = membership_find(raft_membership(n->raft), change->id);

    if (change->kind == PEER_CHANGE_INVITE && member &&
        membership_is_invitation(&member->store_id) &&
        units_same_address(member->address, change->address) &&
        !find_member_name(&n->names, member)) {
        store_name(n, member, make_name_record(0, change->name, (struct peer_site){0}));
        n->out.sends_hello_first = true;
    }
}

void names_fill_hello_binding(const struct node *n, const struct raft_member *member,
                              struct peer_store_binding *out)
{
    const struct peer_name *name = find_member_name(&n->names, member);
    const struct node_peer *peer = find_member_peer(n, member);

    out->name = name ? *name : (struct peer_name){0};
    out->is_linked = peer && peer->is_link_up;
}

void node_set_site(struct node *n, const char *site)
{
    struct peer_site *own = &n->names.own_site;

    own->change_count += strcmp(own->text, site) != 0;
    (void)snprintf(own->text, sizeof own->text, "%s", site);
}

/* ---- Looking up ---- */

const char *node_member_site(const struct node *n, raft_id id)
{
    const struct peer_name *name =
        find_member_name(&n->names, membership_find(raft_membership(n->raft), id));

    return id == n->config.raft.id ? n->names.own_site.text : name ? name->site.text : "";
}

static const char *former_name(const struct node *n, raft_id id)
{
    for (uint32_t i = 0; i < n->names.count; i++) {
        if (n->names.rows[i].id == id && removal_index_of_row(n, &n->names.rows[i])) {
            return n->names.rows[i].name.text;
        }
    }
    return "";
}

const char *node_member_name(const struct node *n, raft_id id)
{
    const struct raft_member *member = membership_find(raft_membership(n->raft), id);

    if (id == n->config.raft.id) {
        return n->config.name;
    }
    member = member ? member : membership_find(raft_membership_committed(n->raft), id);
    const struct peer_name *name = find_member_name(&n->names, member);
    if (name) {
        return name->text;
    }
    /* a founder before the formation, a removed node, or a hello of this turn */
    const struct node_peer *peer = member ? find_member_peer(n, member) : known_find_peer(n, id);
    return peer ? peer->hello.name : former_name(n, id);
}

bool node_name_is_ambiguous(const struct node *n, raft_id id)
{
    const struct raft_membership *m = raft_membership(n->raft);
    const char *name = node_member_name(n, id);

    for (uint32_t i = 0; name[0] && i < m->members_count; i++) {
        if (m->members[i].id != id && strcmp(node_member_name(n, m->members[i].id), name) == 0) {
            return true;
        }
    }
    return false;
}

struct human_label node_label(const struct node *n, raft_id id)
{
    return human_member_name(id, node_member_name(n, id), node_name_is_ambiguous(n, id));
}

struct node_short_label node_short_label(const struct node *n, raft_id id)
{
    struct human_label label = node_label(n, id);
    struct node_short_label out;

    if (strlen(label.text) >= sizeof out.text) {
        label = human_name_with_id(id, NULL);
    }
    memcpy(out.text, label.text, strlen(label.text) + 1);
    return out;
}

static void put_node_label(const void *node, raft_id id, struct buf *out)
{
    buf_put_str(out, node_short_label(node, id).text);
}

void names_reason_text(struct node *n, const struct raft_reason *reason, char *text, size_t size)
{
    n->scratch.size = 0;
    raft_reason_format_named(reason, put_node_label, n, &n->scratch);
    (void)snprintf(text, size, "%s", buf_str(&n->scratch));
}

void node_former_members(const struct node *n, struct node_former_list *out)
{
    const struct raft_membership *m = raft_membership(n->raft);

    out->count = 0;
    for (const struct raft_tombstone *t = m->tombstones; t < m->tombstones + m->tombstones_count;
         t++) {
        const char *name = node_member_name(n, t->id);

        if (name[0] && !membership_find(m, t->id) &&
            membership_find_tombstone(m, t->id, NULL) == t) {
            out->rows[out->count++] = (struct node_former_member){t->id, name};
        }
    }
}

static uint32_t members_named(const struct node *n, const char *name, raft_id *ids)
{
    const struct raft_membership *m = raft_membership(n->raft);
    uint32_t count = 0;

    for (uint32_t i = 0; i < m->members_count; i++) {
        if (strcmp(node_member_name(n, m->members[i].id), name) == 0) {
            ids[count++] = m->members[i].id;
        }
    }
    return count;
}

static uint32_t members_matching(const struct node *n, const char *word, raft_id *ids)
{
    const struct raft_membership *m = raft_membership(n->raft);
    const uint32_t named = members_named(n, word, ids);
    uint32_t count = named;

    for (uint32_t i = 0; i < m->members_count && !named; i++) {
        if (units_names_address_or_host(word, m->members[i].address)) {
            ids[count++] = m->members[i].id;
        }
    }
    return count;
}

raft_id node_member_named(const struct node *n, const char *name)
{
    raft_id ids[RAFT_MEMBERS_MAX];

    return members_matching(n, name, ids) == 1 ? ids[0] : 0;
}

int node_explain_name_error(const struct node *n, const char *name, char why[NODE_MESSAGE_SIZE])
{
    raft_id ids[RAFT_MEMBERS_MAX];
    uint32_t count = members_matching(n, name, ids);

    if (count > 1) {
        (void)snprintf(why, NODE_MESSAGE_SIZE,
                       "%" PRIu32 " members have the name '%s', %snodes %" PRIu32 " and %" PRIu32
                       ": give an id instead",
                       count, name, count > 2 ? "among them " : "", ids[0], ids[1]);
    } else if (members_named(n, "", ids)) {
        (void)snprintf(why, NODE_MESSAGE_SIZE,
                       "no member is known by the name '%s', and the name of node %" PRIu32
                       " is not known here: give an id instead (raftctl members)",
                       name, ids[0]);
    } else {
        (void)snprintf(why, NODE_MESSAGE_SIZE,
                       "no member has the name '%s': raftctl members shows the names and ids",
                       name);
        return -RD_ENOT_FOUND;
    }
    return -RD_EINVALID;
}

/* ---- The name of an invitation ---- */

enum { LEARN_TIMEOUTS = 2 }; /* election timeouts for which a new leader waits for unknown names */

/* Returns the member that already has the invitation's name, or the invited id itself if it was
 * invited under another name. Returns 0 if there is no conflict. */
static raft_id conflicting_member(const struct node *n, const struct peer_change *change)
{
    const struct raft_member *own = membership_find(raft_membership(n->raft), change->id);
    const struct peer_name *name = find_member_name(&n->names, own);
    raft_id ids[RAFT_MEMBERS_MAX];

    if (own && !membership_is_invitation(&own->store_id)) {
        return 0;
    }
    if (name) {
        return strcmp(name->text, change->name) != 0 ? change->id : 0;
    }
    return members_named(n, change->name, ids) ? ids[0] : 0;
}

int names_check_invitation_name(const struct node *n, const struct peer_change *change,
                                char why[PEER_WHY_SIZE])
{
    raft_id ids[RAFT_MEMBERS_MAX];

    if (change->kind != PEER_CHANGE_INVITE || !change->name[0]) {
        return 0;
    }
    raft_id rival = conflicting_member(n, change);
    if (!rival) {
        mono_ms until = n->led_since + LEARN_TIMEOUTS * (mono_ms)n->config.raft.election_timeout_ms;
        return n->now < until && members_named(n, "", ids) ? -RD_ENOT_READY : 0;
    }
    (void)snprintf(why, PEER_WHY_SIZE,
                   "node %" PRIu32 " has the name '%s' already: choose another name and address, "
                   "or first run: raftctl remove-server %" PRIu32,
                   rival, node_member_name(n, rival), rival);
    /* a pending change may be undone, or may free the name */
    return core_may_change_members(n) ? -RD_EALREADY_MEMBER : -RD_ENOT_READY;
}

/* ---- Encoding: the row count, the rows, and a checksum that covers format and cluster. The sites
 * of the rows follow in the same form, but a stored file may lack them ---- */

enum { FORMAT = 1, ROW_BYTES_MAX = 4 + sizeof(struct uuid) + 8 + 8 + 1 + PEER_NAME_SIZE - 1 };
enum { SITE_BYTES_MAX = 4 + 1 + PEER_NAME_SIZE - 1 };
static_assert(1 + NAMES_MAX * ROW_BYTES_MAX + 4 + 1 + 4 <= NODE_NAMES_BYTES_MAX,
              "all rows are read");

static uint32_t checksum(const struct node *n, const void *data, size_t size)
{
    const struct raft_view view = core_view(n);

    return crc32c(crc32c(FORMAT, &view.cluster, sizeof view.cluster), data, size);
}

uint64_t node_names_edit_count(const struct node *n)
{
    return n->names.edit_count;
}

/* Appends the sites of as many rows as fit. The checksum also covers the names, which begin at
 * `start`. */
static void save_sites(const struct node *n, size_t start, struct buf *out)
{
    const size_t count_at = out->size;

    buf_put_u8(out, 0);
    for (uint32_t i = 0;
         i < n->names.count && out->size - start + SITE_BYTES_MAX + 4 <= NODE_NAMES_BYTES_MAX;
         i++) {
        const struct peer_site *site = &n->names.rows[i].name.site;

        buf_put_u32(out, site->change_count);
        buf_put_u8(out, (uint8_t)strlen(site->text));
        buf_put_str(out, site->text);
        out->data[count_at]++;
    }
    buf_put_u32(out, checksum(n, out->data + start, out->size - start));
}

void node_save_names(const struct node *n, struct buf *out)
{
    size_t start = out->size;
    bool has_sites = false;

    buf_put_u8(out, (uint8_t)n->names.count);
    for (uint32_t i = 0; i < n->names.count; i++) {
        const struct member_name *row = &n->names.rows[i];

        buf_put_u32(out, row->id);
        buf_put(out, row->store.bytes, sizeof row->store.bytes);
        buf_put_u64(out, row->name.member_session);
        buf_put_u64(out, row->name.incarnation);
        buf_put_u8(out, (uint8_t)strlen(row->name.text));
        buf_put_str(out, row->name.text);
        has_sites |= row->name.site.change_count != 0;
    }
    buf_put_u32(out, checksum(n, out->data + start, out->size - start));
    if (has_sites) {
        save_sites(n, start, out);
    }
}

/* Reads a length byte and that many bytes into `text`, which must be zeroed. Returns false if the
 * bytes are missing or too many. */
static bool read_text(struct cursor *c, char text[PEER_NAME_SIZE])
{
    const size_t size = cursor_u8(c);
    const uint8_t *bytes = cursor_bytes(c, size);

    if (c->has_overrun || size >= PEER_NAME_SIZE) {
        return false;
    }
    memcpy(text, bytes, size);
    return true;
}

/* Decodes one saved row. Returns false if it is corrupt, or has values that a hello cannot
 * carry. */
static bool read_row(struct cursor *c, struct member_name *row)
{
    *row = (struct member_name){.id = cursor_u32(c)};
    cursor_copy(c, &row->store, sizeof row->store);
    row->name.member_session = cursor_u64(c);
    row->name.incarnation = cursor_u64(c);
    return read_text(c, row->name.text) && row->name.incarnation <= INT64_MAX;
}

/* Restores the sites of the rows, unless they are missing or corrupt. `c` is a cursor over
 * `data`. */
static void restore_sites(struct node *n, struct cursor *c, const void *data, size_t size)
{
    struct peer_site sites[NAMES_MAX] = {0};
    const uint32_t count = cursor_u8(c);
    bool is_whole = count <= n->names.count;

    for (uint32_t i = 0; is_whole && i < count; i++) {
        sites[i].change_count = cursor_u32(c);
        is_whole = read_text(c, sites[i].text);
    }
    const uint32_t expected = checksum(n, data, size - c->left);
    is_whole = is_whole && cursor_u32(c) == expected && !c->has_overrun;
    for (uint32_t i = 0; is_whole && i < count; i++) {
        n->names.rows[i].name.site = sites[i];
    }
}

bool node_restore_names(struct node *n, const void *data, size_t size)
{
    struct cursor c = cursor_over(data, size);
    uint32_t count = cursor_u8(&c);
    bool is_whole = count <= NAMES_MAX;

    for (uint32_t i = 0; is_whole && i < count; i++) {
        is_whole = read_row(&c, &n->names.rows[i]);
    }
    uint32_t expected = checksum(n, data, size - c.left);
    is_whole = is_whole && cursor_u32(&c) == expected && !c.has_overrun;
    n->names.count = is_whole ? count : 0;
    n->names.edit_count += !is_whole; /* the edit makes the caller overwrite the bad bytes */
    n->names.inputs_hash = 0;
    restore_sites(n, &c, data, size);
    return is_whole;
}
