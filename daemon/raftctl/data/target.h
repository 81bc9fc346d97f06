/* target.h - the data directory that a command works on. Threads: one. */
#ifndef RAFTD_RAFTCTL_DATA_TARGET_H
#define RAFTD_RAFTCTL_DATA_TARGET_H

#include "client/command.h"
#include "client/node_config.h"
#include "raftctl/data/standstill.h"

struct target_data_dir {
    const char *data_dir; /* points into the command line, or into `config` */
    bool has_config;      /* not with --data-dir alone, which needs no configuration */
    struct config config;
    /* `data_dir` is the data directory of `config`, and not a copy. With --data-dir alone, `config`
     * is then the default configuration. */
    bool is_configured_dir;
    struct raftd_stop_guard stop_guard; /* valid if `is_configured_dir` */
};

/* Chooses the data directory: that of --data-dir, or else the configured one, which it prints.
 * Returns 0, or a negative code and the error. */
int target_choose_dir(const struct ctl *ctl, const struct invocation *inv,
                      struct target_data_dir *out, struct ctl_error *e);

/* Chooses the data directory like target_choose_dir(), but fails if its node's raftd runs or
 * could be started. */
int target_choose_unused_dir(const struct ctl *ctl, const struct invocation *inv,
                             struct target_data_dir *out, struct ctl_error *e);

#endif
