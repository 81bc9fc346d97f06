/* changes.h - the commands that change the membership or the leader: their requests, and their
 * answers as text. Threads: any. */
#ifndef RAFTD_RAFTCTL_CLUSTER_CHANGES_H
#define RAFTD_RAFTCTL_CLUSTER_CHANGES_H

#include "base/units.h"
#include "client/command.h"

fill_fn fill_add_server, fill_replace_server, fill_set_address;
fill_fn
    fill_member_argument; /* for commands with the argument MEMBER, such as promote and transfer */
fill_fn fill_step_down;   /* copies only the options into the request */

render_fn render_bootstrap;
render_fn render_member_role; /* prints the member's new role after add-server, promote or demote */
render_fn render_new_address, render_removed_member, render_replaced_member, render_handover;

/* Prints a note if the member of add-server or set-address does not answer, because these changes
 * also succeed for a member that is down. */
void warn_if_member_silent(struct ctl *ctl, const struct invocation *inv, const json_t *answer);

/* Checks that `text` is a HOST:PORT that other members can connect to, and copies it to `out`,
 * which may be `text` itself. Returns 0, or -RD_EUSAGE with the reason in `e`. */
int changes_parse_address(const char *text, char out[UNITS_ADDRESS_SIZE], struct ctl_error *e);

/* Checks and copies an address like changes_parse_address(), but adds the default port if `text`
 * has none. */
int changes_parse_host(const char *text, char out[UNITS_ADDRESS_SIZE], struct ctl_error *e);
/* If the request has no `member_id`, asks raftd for the id of the node at the request's address,
 * and stores it there. Returns 0 or a negative code. */
int changes_fetch_member_id(struct ctl *ctl, struct admin_request *req, struct ctl_error *e);
call_fn changes_add_server;
call_fn changes_send_for_member; /* resolves the argument MEMBER to an id, and sends the change */
/* Prints the `warnings` of raftd's answer. */
void print_answer_warnings(struct ctl *ctl, const struct invocation *inv, const json_t *answer);

#endif
