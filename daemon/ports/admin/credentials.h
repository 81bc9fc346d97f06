/* credentials.h - the user at the other end of the admin socket, and what this user may do.
 *
 * The kernel reports uid, pid and groups as they were when the client connected (unix(7)).
 * Threads: loop thread only. Ownership: credentials own their groups until credentials_done(). */
#ifndef RAFTD_PORTS_ADMIN_CREDENTIALS_H
#define RAFTD_PORTS_ADMIN_CREDENTIALS_H

#include <stdint.h>
#include <sys/types.h>

enum admin_permission {
    ADMIN_DENY = 0,   /* a command without a permission: always refused */
    ADMIN_ASK = 1,    /* every local user, for example to ask which node leads */
    ADMIN_CHANGE = 2, /* privileged users: root, the daemon's own user, the [admin] group */
};

struct credentials {
    uid_t uid;
    gid_t gid;
    pid_t pid;
    gid_t *groups; /* supplementary; owned */
    uint32_t groups_count;
};

struct credentials_policy { /* users that may make changes, besides root */
    uid_t daemon_uid;
    bool has_admin_group;
    gid_t admin_gid;
};

/* Gets the credentials of the peer of a Unix socket from the kernel. Returns 0, or -errno, in which
 * case there is nothing to free and the caller should close the connection. A kernel without
 * SO_PEERGROUPS reports no supplementary groups. */
int credentials_get(int fd, struct credentials *out);
void credentials_done(struct credentials *c);

bool credentials_allow(const struct credentials *c, const struct credentials_policy *policy,
                       enum admin_permission wanted);

#endif
