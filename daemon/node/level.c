#include <inttypes.h>

#include "node/internal.h"

static bool log_has(const struct node *n, raft_index index, raft_term term)
{
    return index <= view_of(n).last && raft_term_at(n->raft, index) == term;
}

static bool has_version_2(const struct node *n)
{
    if (state_level(n->state) > 1) {
        return true;
    }
    if (n->level.index == 0) {
        return false;
    }
    return log_has(n, n->level.index, n->level.term);
}

void level_note(struct node *n, const struct raft_entry *entry)
{
    struct state_command c;

    if (entry->type == RAFT_ENTRY_COMMAND && entry->data && !has_version_2(n) &&
        state_command_decode(entry->data->data, entry->data->size, &c) == 0 &&
        state_txn_version(c.txn, c.txn_size) == 2 && log_has(n, entry->index, entry->term)) {
        n->level = (struct level){entry->index, entry->term};
    }
}

uint16_t level_protocol_min(const struct node *n)
{
    return has_version_2(n) ? PEER_PROTOCOL_LEVEL_2 : PEER_PROTOCOL_MIN;
}

/* The hello of a member that is down proves nothing: it may be about to start an earlier raftd. */
bool level_is_read_by(const struct node *n, raft_id id)
{
    const struct node_peer *peer = known_find(n, id);

    return id == n->config.raft.id ||
           (peer && peer->up && peer_protocol(&peer->hello) >= PEER_PROTOCOL_LEVEL_2);
}

/* Only a raftd that reads level 2 can take up an invitation. */
static void find_lacking(const struct node *n, const struct raft_membership *m,
                         struct peer_lacking *out)
{
    for (uint32_t i = 0; i < m->members_count && out->count < PEER_LACKING_MAX; i++) {
        if (!level_is_read_by(n, m->members[i].id) &&
            !membership_is_invitation(&m->members[i].store)) {
            out->ids[out->count++] = m->members[i].id;
        }
    }
}

bool level_is_read_by_all(const struct node *n, const struct raft_membership *m)
{
    struct peer_lacking lacking = {0};

    find_lacking(n, m, &lacking);
    return lacking.count == 0;
}

bool level_allows(const struct node *n, const struct blob *txn, struct peer_lacking *lacking)
{
    lacking->count = 0;
    if (state_txn_version(txn->data, txn->size) > state_level(n->state)) {
        find_lacking(n, raft_membership(n->raft), lacking);
    }
    /* The entry may be committed already, so no member is named and the write is retried. */
    if (lacking->count > 0 && has_version_2(n)) {
        lacking->count = 0;
        return false;
    }
    return lacking->count == 0;
}

void level_refuse(struct node *n, uint64_t token, const struct peer_lacking *lacking)
{
    struct buf *text = &n->scratch;
    bool one = lacking->count == 1;

    text->size = 0;
    buf_printf(text, "leases and watches need level 2, but node%s", one ? "" : "s");
    for (uint32_t i = 0; i < lacking->count; i++) {
        buf_printf(text, "%s %" PRIu32, i ? "," : "", lacking->ids[i]);
    }
    buf_put_str(text, one ? " is down or runs an earlier raftd: start, upgrade or remove it"
                          : " are down or run an earlier raftd: start, upgrade or remove them");
    output_refuse(n, token, -RD_ENOT_READY, buf_str(text));
}
