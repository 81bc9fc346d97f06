#include "raftctl/data/owner.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "raftctl/data/place.h"

#define SERVICE_USER "raftd"

struct owner owner_caller(void)
{
    return (struct owner){.user = geteuid(), .group = getegid()};
}

struct owner owner_of(const char *data_dir)
{
    struct owner o = owner_caller();
    struct passwd entry, *found = NULL;
    char space[4096];
    struct stat st;

    if (o.user != 0) {
        return o;
    }
    if (stat(data_dir, &st) == 0 && st.st_uid != 0) {
        o = (struct owner){.user = st.st_uid, .group = st.st_gid};
        (void)snprintf(o.name, sizeof o.name, "%u", (unsigned)o.user);
        (void)getpwuid_r(o.user, &entry, space, sizeof space, &found);
    } else {
        (void)getpwnam_r(SERVICE_USER, &entry, space, sizeof space, &found);
    }
    if (found) {
        o = (struct owner){.user = entry.pw_uid, .group = entry.pw_gid};
        (void)snprintf(o.name, sizeof o.name, "%s", entry.pw_name);
    }
    return o;
}

/* The answer is ENOENT only if the directories before the missing name could be entered. */
static bool may(const char *path, int mode)
{
    return access(path, mode) == 0 || errno == ENOENT;
}

bool owner_may(const struct owner *o, const char *path, int mode)
{
    int status = 0;

    if (!o->name[0]) {
        return may(path, mode);
    }
    const pid_t pid = fork();
    if (pid == 0) {
        _exit(initgroups(o->name, o->group) || setgid(o->group) || setuid(o->user) ||
              !may(path, mode));
    }
    return pid > 0 && waitpid(pid, &status, 0) == pid && status == 0;
}

int owner_make_data_dir(const struct owner *o, const char *data_dir, struct ctl_error *e)
{
    return place_make_dir(data_dir, (struct rights){o->user, o->group, 0700}, e);
}
