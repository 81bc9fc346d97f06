/* interruption.h - lets a command undo its changes before SIGHUP, SIGINT or SIGTERM ends it.
 * Threads: one. */
#ifndef RAFTD_CLIENT_INTERRUPTION_H
#define RAFTD_CLIENT_INTERRUPTION_H

/* A signal that is ignored stays so. The second one ends the process at once. */
void interruption_catch(bool catches);
int interruption_signal(void); /* 0: none was caught */

#endif
