/* route_memo.h - the last answer of --attach, in the state directory of raftd-lock@NAME (A2).
 *
 * The file `attached` exists while that answer is `here`. The subprocess `exec-memo` writes it, so
 * a disk that hangs delays neither a renewal nor a call. Threads: one. */
#ifndef RAFTD_SUPERVISOR_ROUTE_MEMO_H
#define RAFTD_SUPERVISOR_ROUTE_MEMO_H

#include "client/options.h"
#include "supervisor/process/subprocess.h"

struct route_memo {
    const char *dir; /* NULL: nothing is stored */
    char text[32];   /* of the file. It names the host, the script and the addresses by a hash */
    bool is_here;    /* as it was read, or as the subprocess was told */
    struct subprocess writer;
    const struct spawn *how;
};

void route_memo_open(struct route_memo *m, const struct invocation *inv);
/* The first call has to come before the program starts, or the subprocess would count as part of
 * that. */
void route_memo_follow(struct route_memo *m, const struct spawn *how, bool is_here);

#endif
