/* key_file.h - reads the input of `import`, as text or as JSON. Threads: one. */
#ifndef RAFTD_RAFTCTL_KEYS_KEY_FILE_H
#define RAFTD_RAFTCTL_KEYS_KEY_FILE_H

#include "client/ctl.h"
#include "raftctl/keys/key_list.h"

struct state_quota {
    uint64_t max, used; /* in bytes */
};

/* Reads the size limit and the present size of the state from raftd. Returns 0, or a negative code
 * and the error. */
int state_quota_fetch(struct ctl *ctl, struct state_quota *out, struct ctl_error *e);

/* Reads the input of `import`, and adds its keys to `out`. `path` is NULL for standard input. A
 * large input is compared with the quota while it is read. Returns 0, or a negative code and the
 * error. */
int key_file_read(struct ctl *ctl, const char *path, struct key_list *out, struct ctl_error *e);

#endif
