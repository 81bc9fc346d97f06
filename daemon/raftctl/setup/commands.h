/* commands.h - the commands that set up a cluster. Threads: one. */
#ifndef RAFTD_RAFTCTL_SETUP_COMMANDS_H
#define RAFTD_RAFTCTL_SETUP_COMMANDS_H

#include "client/command.h"

run_fn init_run;          /* makes this host the only member of a new cluster with TLS */
run_fn invite_run;        /* prints the line for a new host, or for a member's new certificate */
run_fn join_run;          /* prepares this host with that line */
run_fn new_authority_run; /* makes an authority for a cluster that runs */
call_fn bootstrap_call;   /* the same as init, for a running raftd without TLS */

run_fn new_user_run; /* prints a user of the [api] port; needs no raftd */

/* What `raftctl help` says about them. */
extern const char init_details[], invite_details[], join_details[], new_authority_details[];
extern const char bootstrap_details[];
extern const char init_examples[], invite_examples[], join_examples[], new_authority_examples[];

#endif
