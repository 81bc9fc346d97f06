#include "raftctl/data/owner.h"

#include <errno.h>
#include <grp.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/accounts.h"
#include "raftctl/data/safe_file.h"

#define SERVICE_USER "raftd"

struct data_owner owner_current_user(void)
{
    return (struct data_owner){.user = geteuid(), .group = getegid()};
}

struct data_owner owner_for_data_dir(const char *data_dir)
{
    struct data_owner o = owner_current_user();
    struct account found;
    struct stat st;
    int code;

    if (o.user != 0) {
        return o;
    }
    if (stat(data_dir, &st) == 0 && st.st_uid != 0) {
        o = (struct data_owner){.user = st.st_uid, .group = st.st_gid};
        (void)snprintf(o.name, sizeof o.name, "%u", (unsigned)o.user);
        code = accounts_find_user(NULL, o.user, &found);
    } else {
        code = accounts_find_user(SERVICE_USER, 0, &found);
    }
    if (code == 0) {
        o = (struct data_owner){.user = found.uid, .group = found.gid};
        (void)snprintf(o.name, sizeof o.name, "%.*s", (int)sizeof o.name - 1, found.name);
    }
    return o;
}

/* Returns true if the path can be accessed with `mode`, or is missing. access() gives ENOENT only
 * if the directories before the missing name could be entered. */
static bool may_access(const char *path, int mode)
{
    return access(path, mode) == 0 || errno == ENOENT;
}

bool owner_may_access(const struct data_owner *o, const char *path, int mode)
{
    int status = 0;

    if (!o->name[0]) {
        return may_access(path, mode);
    }
    const pid_t pid = fork();
    if (pid == 0) {
        _exit(initgroups(o->name, o->group) || setgid(o->group) || setuid(o->user) ||
              !may_access(path, mode));
    }
    return pid > 0 && waitpid(pid, &status, 0) == pid && status == 0;
}

int owner_make_data_dir(const struct data_owner *o, const char *data_dir, struct ctl_error *e)
{
    return place_make_dir(data_dir, (struct file_permissions){o->user, o->group, 0700}, e);
}
