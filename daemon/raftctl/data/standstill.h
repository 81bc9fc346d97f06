/* standstill.h - ensures that no raftd runs for a node, and that none is about to start, while a
 * command works on its data.
 *
 * The lock in the data directory is not enough: it moves with the directory, and it does not keep
 * systemd from starting raftd between two steps.
 *
 * Threads: one. Errors: 0, or a negative code and the error. */
#ifndef RAFTD_RAFTCTL_DATA_STANDSTILL_H
#define RAFTD_RAFTCTL_DATA_STANDSTILL_H

#include <sys/types.h>

#include "client/ctl.h"
#include "client/error.h"

enum running_raftd_state {
    RAFTD_NONE,
    RAFTD_SILENT,
    RAFTD_IDLE,  /* only waits to be added to a cluster */
    RAFTD_EMPTY, /* has no term yet, but forms or joins a cluster */
    RAFTD_MEMBER,
    RAFTD_REMOVED,
};

struct running_raftd_info {
    enum running_raftd_state kind;
    uint32_t id, other_voters; /* 0: unknown */
    pid_t pid;                 /* 0: unknown, as for a process in another namespace */
};

/* Returns the state of the raftd that listens on this admin socket, or RAFTD_NONE if there is
 * none. */
struct running_raftd_info standstill_query_raftd(const struct ctl *ctl, const char *socket);

struct raftd_stop_guard {
    const char *data_dir, *socket; /* of the node; borrowed */
    uint32_t node_id;
    bool is_systemd_service;
    bool may_stop_idle, may_stop_removed; /* standstill_stop_raftd() may stop such a raftd */
    bool stopped_socket_unit;
};

/* Fails if the node's raftd runs, or systemd could start it. Changes nothing. */
int standstill_check_raftd_down(const struct ctl *ctl, const struct raftd_stop_guard *s,
                                struct ctl_error *e);

/* Stops a raftd that does no work, and the socket unit that could start one. Then it fails if the
 * node's raftd still runs or could start. */
int standstill_stop_raftd(const struct ctl *ctl, struct raftd_stop_guard *s, struct ctl_error *e);
/* Restarts the socket unit that standstill_stop_raftd() has stopped. Call it also after an
 * error. */
void standstill_restart_socket(struct raftd_stop_guard *s);

#endif
