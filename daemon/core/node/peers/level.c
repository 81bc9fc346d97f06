#include <inttypes.h>

#include "core/node/internal.h"

static bool log_has(const struct node *n, raft_index index, raft_term term)
{
    return index <= view_of(n).last && raft_term_at(n->raft, index) == term;
}

unsigned level_ahead(const struct node *n)
{
    unsigned level = STATE_LEVEL_MAX;

    while (level > state_level(n->state) &&
           !(n->levels[level].index && log_has(n, n->levels[level].index, n->levels[level].term))) {
        level--;
    }
    return level;
}

void level_note(struct node *n, const struct raft_entry *entry)
{
    struct state_command c;

    if (entry->type != RAFT_ENTRY_COMMAND || !entry->data ||
        state_command_decode(entry->data->data, entry->data->size, &c)) {
        return;
    }
    const unsigned version = state_txn_version(c.txn, c.txn_size);
    if (version > level_ahead(n) && log_has(n, entry->index, entry->term)) {
        n->levels[version] = (struct level){entry->index, entry->term};
    }
}

uint16_t level_protocol_min(const struct node *n)
{
    return peer_protocol_for(level_ahead(n));
}

/* The hello of a member that is down proves nothing: it may be about to start an earlier raftd. */
bool level_is_read_by(const struct node *n, unsigned level, raft_id id)
{
    const struct node_peer *peer = known_find(n, id);

    return id == n->config.raft.id ||
           (peer && peer->up && peer_protocol(&peer->hello) >= peer_protocol_for(level));
}

/* An invited member has no data yet. */
static void find_lacking(const struct node *n, unsigned level, const struct raft_membership *m,
                         struct peer_lacking *out)
{
    for (uint32_t i = 0; i < m->members_count && out->count < PEER_LACKING_MAX; i++) {
        if (!level_is_read_by(n, level, m->members[i].id) &&
            !membership_is_invitation(&m->members[i].store)) {
            out->ids[out->count++] = m->members[i].id;
        }
    }
}

bool level_is_read_by_all(const struct node *n, unsigned level, const struct raft_membership *m)
{
    struct peer_lacking lacking = {0};

    find_lacking(n, level, m, &lacking);
    return lacking.count == 0;
}

bool level_allows(const struct node *n, const struct blob *txn, struct peer_lacking *lacking)
{
    const unsigned level = state_txn_version(txn->data, txn->size);

    lacking->count = 0;
    if (level > state_level(n->state)) {
        find_lacking(n, level, raft_membership(n->raft), lacking);
    }
    /* The entry may be committed already, so no member is named and the write is retried. */
    if (lacking->count > 0 && level_ahead(n) >= level) {
        lacking->count = 0;
        return false;
    }
    return lacking->count == 0;
}

void level_refuse(struct node *n, uint64_t token, unsigned level,
                  const struct peer_lacking *lacking)
{
    struct buf *text = &n->scratch;
    bool one = lacking->count == 1;

    text->size = 0;
    buf_printf(text, "%s need level %u, but node%s",
               level > 2 ? "the key is too long: keys above 480 bytes" : "leases and watches",
               level, one ? "" : "s");
    for (uint32_t i = 0; i < lacking->count; i++) {
        buf_printf(text, "%s %" PRIu32, i ? "," : "", lacking->ids[i]);
    }
    buf_put_str(text, one ? " is down or runs an earlier raftd: start, upgrade or remove it"
                          : " are down or run an earlier raftd: start, upgrade or remove them");
    const int code = level > 2 ? -RD_ETOO_LARGE : -RD_ENOT_READY;
    output_refuse(n, token, code, buf_str(text))->lacking = *lacking;
}
