/* names.h - the names of the members, also of those that are down, invited or removed.
 *
 * A name is no part of the membership or of the state. A node learns it from the member's hello,
 * from an invitation, or from the hellos of other members, and the caller keeps the table in a
 * file. node.h declares the functions that look names up, and that save and restore them.
 *
 * Only a restart renames a member. So of two names, the one of the higher incarnation is the newer
 * one, and an old name cannot replace it. While our link to a member is up, only its own hello
 * counts.
 *
 * A member's site travels with its name. A reload can change it, so within one incarnation the
 * higher edition is the newer one.
 *
 * The histories mention removed members. So such a row stays as long as the membership has its
 * tombstone, and no member needs its place. */
#ifndef RAFTD_CORE_NODE_PEERS_NAMES_H
#define RAFTD_CORE_NODE_PEERS_NAMES_H

#include "core/node/types.h"

struct node;

struct member_name {
    raft_id id;
    struct uuid store;
    struct peer_name name;
};

enum { NAMES_MAX = 2 * RAFT_MEMBERS_MAX }; /* the membership in force, and the committed one */

struct name_table {
    struct member_name rows[NAMES_MAX];
    uint32_t count;
    struct peer_site own_site; /* of this node */
    uint64_t edit_count;       /* counts the changes of the rows */
    uint64_t
        inputs_hash; /* a hash of the hellos and memberships that the rows are up to date with */
};

void names_turn(struct node *n);
/* Writes a reason of the consensus core as a sentence, with the names of the members. */
void names_reason_text(struct node *n, const struct raft_reason *reason, char *text, size_t size);
/* Records the name from an invitation `change`, once that invitation is in the membership. A name
 * that is already known stays. */
void names_record_invitation(struct node *n, const struct peer_change *change);
/* On the leader, checks that an invitation's name is free. Returns 0 (also for other changes),
 * -RD_ENOT_READY if that is not known yet, or -RD_EALREADY_MEMBER with the reason in `why`. */
int names_check_invitation_name(const struct node *n, const struct peer_change *change,
                                char why[PEER_WHY_SIZE]);
/* Fills in the member's name and link state for our hello. */
void names_fill_hello_binding(const struct node *n, const struct raft_member *member,
                              struct peer_store_binding *out);

#endif
