/* target.h - the data directory that a command works on. Threads: one. */
#ifndef RAFTD_RAFTCTL_DATA_TARGET_H
#define RAFTD_RAFTCTL_DATA_TARGET_H

#include "client/command.h"
#include "client/node_config.h"
#include "raftctl/data/standstill.h"

struct target {
    const char *data_dir; /* points into the command line, or into `config` */
    bool has_config;      /* not with --data-dir alone, which needs no configuration */
    struct config config;
    /* It is the data directory of `config`, and not a copy. With --data-dir alone, `config` then is
     * the default configuration. */
    bool is_of_node;
    struct standstill node; /* if it is */
};

/* Takes --data-dir, or else the directory of the configuration, which a note names. 0, or a negative
 * code and the error. */
int target_find(const struct ctl *ctl, const struct invocation *inv, struct target *out,
                struct ctl_error *e);

/* The same, but refuses the directory of a node whose raftd runs, or can be started. */
int target_find_unused(const struct ctl *ctl, const struct invocation *inv, struct target *out,
                       struct ctl_error *e);

#endif
