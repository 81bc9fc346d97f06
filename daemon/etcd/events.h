/* events.h - the messages of one watch. For this directory only. */
#ifndef RAFTD_ETCD_EVENTS_H
#define RAFTD_ETCD_EVENTS_H

#include "etcd/handlers.h"
#include "etcd/watchers.h"

struct events_sent {
    enum watch_found found; /* by the last read */
    uint64_t revision;      /* of the last event; 0: there was none */
    bool is_fragment;       /* that revision has further events */
};

Etcd__WatchResponse *events_message(struct call *call, int64_t id, uint64_t revision); /* empty */
/* Sends the watch's next events, as far as one step may. It begins no revision above `ceiling`,
 * unless the history has no change from the watch's position up to the ceiling. */
struct events_sent events_send(struct call *call, const struct watcher *w, uint64_t ceiling);

#endif
