/* details.h - what `raftctl help` says about the commands that set up a cluster. */
#ifndef RAFTD_RAFTCTL_SETUP_DETAILS_H
#define RAFTD_RAFTCTL_SETUP_DETAILS_H

extern const char init_details[], invite_details[], join_details[];
extern const char init_examples[], invite_examples[], join_examples[];

#endif
