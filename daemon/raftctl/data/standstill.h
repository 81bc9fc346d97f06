/* standstill.h - no raftd runs for a node, and none is about to start, while a command works on its
 * data.
 *
 * The lock in the data directory does not show that. It moves with the directory, and it does not
 * keep systemd from starting raftd between two steps.
 *
 * Threads: one. Errors: 0, or a negative code and the error. */
#ifndef RAFTD_RAFTCTL_DATA_STANDSTILL_H
#define RAFTD_RAFTCTL_DATA_STANDSTILL_H

#include <sys/types.h>

#include "client/ctl.h"
#include "client/error.h"

enum raftd_kind {
    RAFTD_NONE,
    RAFTD_SILENT,
    RAFTD_IDLE,  /* it only waits to be added */
    RAFTD_EMPTY, /* it has no term yet, but forms or joins a cluster */
    RAFTD_MEMBER,
    RAFTD_REMOVED,
};

struct raftd_seen {
    enum raftd_kind kind;
    uint32_t id, other_voters; /* 0: unknown */
    pid_t pid;                 /* 0: unknown, as for a process in another namespace */
};

/* Asks the raftd that listens on this admin socket. */
struct raftd_seen standstill_look(const struct ctl *ctl, const char *socket);

struct standstill {
    const char *data_dir, *socket; /* of the node; borrowed */
    uint32_t id;
    bool is_service;
    bool stops_idle, stops_removed; /* standstill_begin() may stop such a raftd */
    bool has_stopped_socket;
};

/* Refuses if the node's raftd runs, or can be started. Changes nothing. */
int standstill_check(const struct ctl *ctl, const struct standstill *s, struct ctl_error *e);

/* The same, but first stops a raftd that does no work, and the socket that could start one. */
int standstill_begin(const struct ctl *ctl, struct standstill *s, struct ctl_error *e);
/* Starts that socket again. Call it also after an error. */
void standstill_end(struct standstill *s);

#endif
