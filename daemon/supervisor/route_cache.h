/* route_cache.h - the last answer of --attach, in the state directory of raftd-lock@NAME (A2).
 *
 * The file `attached` exists while that answer is `here`. The subprocess `exec-memo` writes it, so
 * a disk that hangs delays neither a renewal nor a call. Threads: one. */
#ifndef RAFTD_SUPERVISOR_ROUTE_CACHE_H
#define RAFTD_SUPERVISOR_ROUTE_CACHE_H

#include "client/options.h"
#include "supervisor/process/subprocess.h"

struct route_cache {
    const char *dir;        /* NULL if nothing is stored */
    char file_contents[32]; /* the file's contents, with a hash of the host, script and addresses */
    bool is_routed_here;    /* as read from the file, or as last sent to the subprocess */
    struct subprocess writer;
    const struct spawn *spawn_settings;
};

void route_cache_open(struct route_cache *m, const struct invocation *inv);
/* Stores `is_here` in the cache file through a subprocess, if it has changed. The first call has to
 * come before the program starts, or the subprocess would count as part of the program. */
void route_cache_update(struct route_cache *m, const struct spawn *how, bool is_here);

#endif
