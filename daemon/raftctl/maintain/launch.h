/* launch.h - describes how the programs raftd and raftctl that run on this host would be started
 * again: with which file, arguments, environment and user. Threads: one. */
#ifndef RAFTD_RAFTCTL_MAINTAIN_LAUNCH_H
#define RAFTD_RAFTCTL_MAINTAIN_LAUNCH_H

#include <jansson.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"

struct
    launch_spec { /* how a program is started; owns all it points to. Its strings need not be UTF-8 */
    char *systemd_unit;    /* NULL: systemd does not manage the process */
    char *program;         /* a path, or a name in the PATH of `environment` */
    char *working_dir;     /* the working directory */
    json_t *arguments;     /* an array, from argv[0] on */
    json_t *environment;   /* an object */
    struct buf unit_error; /* why systemd would not get as far as the program; empty: it would */
    uid_t user;
    gid_t group, *groups;
    uint32_t groups_count;
    pid_t pid;                /* of the running process; 0: there is none */
    bool needs_daemon_reload; /* the unit's files have changed since systemd has read them */
};

struct launch_spec_list { /* all zeros: an empty list */
    struct launch_spec *items;
    uint32_t count, capacity;
};

/* Adds each active service whose program is raftd or raftctl, unless its start cannot be imitated.
 * Returns false if systemd has not answered within the limit. A host without systemd has no
 * units. */
bool launches_add_units(struct launch_spec_list *l, uint64_t limit_ms);
/* Adds a process as it was started, unless it is in the list already. */
void launches_add_process(struct launch_spec_list *l, pid_t pid, uid_t user, gid_t group);
void launches_done(struct launch_spec_list *l);

/* Returns true if the file name of the launched program is `name`. */
bool launch_has_program_name(const struct launch_spec *launch, const char *name);
/* Returns true if the next start gives the variable another value than the running process has. If
 * the environment of that process cannot be read, it returns false. */
bool launch_changes_env_variable(const struct launch_spec *launch, const char *variable);
/* Returns true if the file that this process runs has been deleted or replaced. */
bool launch_binary_was_replaced(pid_t pid);

#endif
