/* commands.h - the commands that set up a cluster. Threads: one. */
#ifndef RAFTD_RAFTCTL_SETUP_COMMANDS_H
#define RAFTD_RAFTCTL_SETUP_COMMANDS_H

#include "client/command.h"

run_fn init_run;        /* makes this host the only member of a new cluster with TLS */
run_fn invite_run;      /* prints an invitation for a new host, or for a member's new certificate */
run_fn join_run;        /* prepares this host with an invitation */
run_fn new_ca_run;      /* creates a CA for a running cluster */
call_fn bootstrap_call; /* the same as init, for a running raftd without TLS */

run_fn new_user_run; /* prints a user of the [api] port; needs no raftd */

/* The texts of `raftctl help` for these commands. */
extern const char init_details[], invite_details[], join_details[], new_ca_details[];
extern const char bootstrap_details[];
extern const char init_examples[], invite_examples[], join_examples[], new_ca_examples[];

#endif
