/* The socket file, and the listener that accepts clients. */
#include <grp.h>
#include <poll.h>
#include <unistd.h>

#include "admin/internal.h"
#include "base/err.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/units.h"

/* A name goes before a number, as for chgrp. */
static bool find_group(const char *name, gid_t *out)
{
    char space[16384];
    struct group entry;
    struct group *found = NULL;
    uint64_t number = 0;

    if (getgrnam_r(name, &entry, space, sizeof space, &found) == 0 && found) {
        number = entry.gr_gid;
    } else if (units_parse_number(name, 0, UINT32_MAX - 1, &number)) {
        return false;
    }
    *out = (gid_t)number;
    return true;
}

/* ---- The listener ---- */

static int open_listener(struct admin *a, const struct admin_config *config)
{
    static struct listener_kind kind = {.room = "admin", .backlog = 128};
    const struct unix_socket_config local = {.option = "[admin] socket",
                                             .path = config->socket_path,
                                             .mode = config->mode,
                                             .group_set = a->policy.group_set,
                                             .group = a->policy.group};
    int fd = -1;
    int code = unix_socket_bind(&local, &a->file, &fd);

    if (code) {
        return code;
    }
    a->listener = listener_open(a->base, &kind, admin_conn_accept, a);
    code = listener_add(a->listener, fd);
    if (code) {
        log_error("admin", "cannot listen on the admin socket",
                  LOG_STR("socket", config->socket_path), LOG_STR("why", err_text(code)));
        return -RD_ECONFIG;
    }
    listener_start(a->listener);
    return 0;
}

static void set_policy(struct admin *a, const char *group)
{
    a->policy.daemon_uid = geteuid();
    if (!*group) {
        return;
    }
    a->policy.group_set = find_group(group, &a->policy.group);
    if (!a->policy.group_set) {
        log_warning("admin",
                    "the group of [admin] does not exist: only root and raftd's own user may "
                    "change things",
                    LOG_STR("group", group));
    }
}

int admin_open(struct event_base *base, const struct admin_config *config,
               const struct admin_ops *ops, struct admin **out)
{
    struct admin *a = mem_zalloc(sizeof *a);
    a->base = base;
    a->ops = *ops;
    LIST_INIT(&a->conns);
    LIST_INIT(&a->calls_free);
    TAILQ_INIT(&a->dirty);
    TAILQ_INIT(&a->queue);
    a->read_buffer = mem_alloc(ADMIN_READ_SIZE);
    set_policy(a, config->group);
    int code = open_listener(a, config);
    if (code) {
        admin_close(a);
        return code;
    }
    *out = a;
    return 0;
}

void admin_flush(struct admin *a)
{
    replies_flush(a);
    admin_conns_turn(a);
}

void admin_drain(struct admin *a)
{
    a->draining = true;
    unix_socket_remove(&a->file); /* clients that are connecting are still accepted */
    admin_conns_drain(a);
}

bool admin_is_drained(const struct admin *a)
{
    struct pollfd waiting = {.fd = a->listener->fds[0], .events = POLLIN};

    return poll(&waiting, 1, 0) == 0 && admin_conns_are_drained(a);
}

void admin_close(struct admin *a)
{
    if (!a) {
        return;
    }
    unix_socket_remove(&a->file);
    listener_free(a->listener);
    admin_conns_free(a);
    mem_free(a->read_buffer);
    mem_free(a);
}

bool admin_group(const struct admin *a, gid_t *out)
{
    *out = a->policy.group;
    return a->policy.group_set;
}
