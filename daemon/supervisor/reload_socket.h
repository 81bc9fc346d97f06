/* reload_socket.h - how `lock --reload` reaches the raftctl of raftd-lock@NAME.
 *
 * A connection to the socket in the runtime directory is the request. The answer is one message:
 * a letter, and a sentence. After an upgrade, the two ends differ in their version. Threads:
 * one. */
#ifndef RAFTD_SUPERVISOR_RELOAD_SOCKET_H
#define RAFTD_SUPERVISOR_RELOAD_SOCKET_H

#include "client/command.h"

enum reload_answer {
    RELOAD_DONE = 'D',
    RELOAD_FAILED = 'F',
    RELOAD_STARTS = 'S', /* raftctl starts again, and the client waits for that */
};

int reload_socket_listen(const char *dir); /* returns the socket, or -errno */
/* These hide, restore and remove the reload socket. While it is hidden, clients wait until it is
 * restored, created again or removed. */
void reload_socket_suspend(const char *dir);
void reload_socket_resume(const char *dir);
void reload_socket_remove(const char *dir);
/* Sends the result of a reload to the client. Returns false if the client has given up and will not
 * see it. After RELOAD_DONE, the client waits up to 2 s until `client` is closed. */
bool reload_socket_answer(int client, enum reload_answer answer, const char *text);

run_fn reload_command_run;

#endif
