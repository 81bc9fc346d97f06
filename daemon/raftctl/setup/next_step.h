/* next_step.h - what `init` and `join` print: the result, and commands that can be pasted into a
 * shell. Threads: one. */
#ifndef RAFTD_RAFTCTL_SETUP_NEXT_STEP_H
#define RAFTD_RAFTCTL_SETUP_NEXT_STEP_H

#include "raftctl/setup/host_files.h"

void next_step_put_start_command(const struct host_files *s, struct buf *out);

/* Appends `lead_in`, and then the advice on how to delete the node's data. */
void next_step_put_reset_command(const struct host_files *s, const char *lead_in, struct buf *out);

struct setup_result {
    const struct setup_node *node;
    bool has_changed_host;   /* false: the host was prepared already */
    const char *ca_key_path; /* path of the CA's key after `init`; otherwise NULL */
};

/* Prints the result of `init` or `join`, and the commands to run next. Returns 0, or a negative
 * code and the error. */
int next_step_print(const struct ctl *ctl, const struct host_files *s, const struct setup_result *n,
                    struct ctl_error *e);

#endif
