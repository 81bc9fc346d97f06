/* interruption.h - lets a command undo its changes before SIGHUP, SIGINT or SIGTERM ends it.
 * Threads: one. */
#ifndef RAFTD_CLIENT_INTERRUPTION_H
#define RAFTD_CLIENT_INTERRUPTION_H

/* Starts or stops catching SIGHUP, SIGINT and SIGTERM. An ignored signal stays ignored. If a signal
 * arrives a second time, it ends the process at once. */
void interruption_set_catching(bool catches);
/* Sets a static text that is written to stderr if one of these signals ends the process, wherever
 * the command is waiting. NULL removes the text. */
void interruption_set_exit_message(const char *message);
int interruption_caught_signal(void); /* the caught signal, or 0 */

#endif
