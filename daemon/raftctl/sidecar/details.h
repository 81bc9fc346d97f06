/* details.h - what `raftctl help` says about the commands that run other programs. */
#ifndef RAFTD_RAFTCTL_SIDECAR_DETAILS_H
#define RAFTD_RAFTCTL_SIDECAR_DETAILS_H

extern const char exec_details[], follow_details[], lock_details[], once_details[];

#endif
