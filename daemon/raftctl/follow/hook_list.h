/* hook_list.h - the files that --hook names at this moment. Threads: one. */
#ifndef RAFTD_RAFTCTL_FOLLOW_HOOK_LIST_H
#define RAFTD_RAFTCTL_FOLLOW_HOOK_LIST_H

#include <stdint.h>

#include "client/error.h"

struct hook_list { /* zeroed: empty */
    uint32_t count;
    char **paths; /* owned */
    char *
        unusable_hook_path; /* a file that is not executable, or a link to nothing; owned; NULL: there is none */
};

/* Lists the hooks at `path`: the executable files of a directory in byte order of their names, or
 * one executable file. Returns 0, or -RD_EUSAGE if the path is neither. The previous content of
 * `out` is freed. */
int hook_list_scan_path(const char *path, struct hook_list *out, struct ctl_error *e);
/* what is wrong with `unusable_hook_path`, and the remedy */
const char *hook_list_describe_unusable(const struct hook_list *l);
void hook_list_add(struct hook_list *l, const char *path);
bool hook_list_has(const struct hook_list *l, const char *path);
void hook_list_done(struct hook_list *l); /* empty afterwards, and can be used again */

/* Returns true if a file with this name can be a hook. The rules are those of run-parts, but dots
 * are allowed. Hidden files, editors' backups and files that a package manager left are not
 * hooks. */
bool hook_list_is_valid_name(const char *name);

#endif
