/* changes.h - the commands that change the membership or the leader: their requests, and their
 * answers as text. Threads: any. */
#ifndef RAFTD_RAFTCTL_CLUSTER_CHANGES_H
#define RAFTD_RAFTCTL_CLUSTER_CHANGES_H

#include "base/units.h"
#include "client/command.h"

fill_fn fill_add_server, fill_replace_server, fill_set_address;
fill_fn fill_member;    /* argument MEMBER: promote, demote, remove-server, transfer */
fill_fn fill_step_down; /* only options */

render_fn render_bootstrap;
render_fn render_member; /* add-server, promote, demote: the role that the node has now */
render_fn render_address, render_removed, render_replaced, render_hand_over;

/* add-server, set-address: the change also succeeds for a member that is down. Say so. */
void advise_if_silent(struct ctl *ctl, const struct invocation *inv, const json_t *answer);

/* Can other members connect to this address? 0 and a copy in `out`, which may be `text`; or
 * -RD_EUSAGE and the reason. */
int changes_take_address(const char *text, char out[UNITS_ADDRESS_SIZE], struct ctl_error *e);

/* The same as changes_take_address(), but the port is optional. */
int changes_take_host(const char *text, char out[UNITS_ADDRESS_SIZE], struct ctl_error *e);
/* If the request has no `member_id`, it gets that of the node at its address. */
int changes_identify(struct ctl *ctl, struct admin_request *req, struct ctl_error *e);
call_fn changes_add;
call_fn changes_ask; /* a change of the member that the first argument means */
/* Prints the `warnings` of raftd's answer. */
void advise_of_warnings(struct ctl *ctl, const struct invocation *inv, const json_t *answer);

#endif
