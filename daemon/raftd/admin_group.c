/* Looks up the group of [admin], makes its members privileged, and makes it the group of the Unix
 * sockets.
 *
 * A directory server may be slow, or come up after raftd. So a background job looks up the group at
 * the start, at each reload, and periodically. A group that was found stays in force until a lookup
 * finds another gid, because a directory that is down may say that the group does not exist. */
#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/accounts.h"
#include "base/err.h"
#include "base/log.h"
#include "base/units.h"
#include "raftd/internal.h"
#include "raftd/server/background_job.h"

#define UNIX_PREFIX "unix:"

enum {
    START_WAIT_MS = 2000, /* the first clients usually need the group */
    MISSING_AGAIN_MS = 3000,
    FOUND_AGAIN_MS = 60000,
};

struct group_lookup { /* the input and result of the background job */
    char name[sizeof((struct config *)0)->admin_group];
    char *socket_paths[1 + CONFIG_LIST_MAX]; /* owned */
    uint32_t sockets_count;
    int code; /* of accounts_find_group() */
    bool is_found, has_new_gid;
    gid_t gid;
};

struct admin_group {
    struct background_job *lookup_job;
    struct group_lookup lookup;
    mono_ms next_lookup_at;     /* when the next lookup begins */
    mono_ms reload_waits_until; /* a reload waits for the lookup until then; 0 if none waits */
    bool is_found;              /* if true, `gid` is in force */
    gid_t gid;
    bool has_logged_missing; /* the missing group was logged */
};

/* ---- The background job ---- */

static void set_socket_group(const char *path, gid_t group)
{
    struct stat st;

    if (lstat(path, &st) == 0 && S_ISSOCK(st.st_mode) && lchown(path, (uid_t)-1, group)) {
        log_warning("net", "cannot give a socket to its group", LOG_STR("socket", path),
                    LOG_STR("why", err_text(-errno)));
    }
}

/* Resolves the group, and changes the group of the sockets if the gid is new. As for chgrp, the
 * setting is tried as a name first, and then as a number. */
static void resolve_group(void *job)
{
    struct group_lookup *l = job;
    struct account group = {0};
    uint64_t number = 0;

    l->code = accounts_find_group(l->name, 0, &group);
    if (l->code && !l->is_found && units_parse_number(l->name, 0, UINT32_MAX - 1, &number) == 0) {
        group.gid = (gid_t)number;
        l->code = 0;
    }
    l->has_new_gid = l->code == 0 && (!l->is_found || l->gid != group.gid);
    if (!l->has_new_gid) {
        return;
    }
    l->is_found = true;
    l->gid = group.gid;
    for (uint32_t i = 0; i < l->sockets_count; i++) {
        set_socket_group(l->socket_paths[i], l->gid);
    }
}

/* ---- Loop thread ---- */

static void log_missing_group(const struct server *s, const char *what, int code)
{
    if (!s->admin_group->has_logged_missing) {
        log_warning("admin", what, LOG_STR("group", s->config->admin_group),
                    LOG_STR("error", code == -ENOENT ? "" : err_text(code)),
                    LOG_STR("do", "create the group, or check the directory; raftd looks again"));
    }
    s->admin_group->has_logged_missing = true;
}

static void apply_lookup(struct server *s)
{
    struct admin_group *g = s->admin_group;

    if (g->lookup.has_new_gid) {
        g->is_found = true;
        g->gid = g->lookup.gid;
        admin_set_group(s->admin, g->gid);
        log_write(s->ready_at ? LOG_NOTICE : LOG_DEBUG, "admin",
                  "found the group of [admin]: its members may change things",
                  LOG_STR("group", g->lookup.name), LOG_U64("gid", g->lookup.gid), LOG_END);
    } else if (!g->lookup.is_found) {
        log_missing_group(s,
                          "the group of [admin] does not exist: only root and raftd's own user may "
                          "change things",
                          g->lookup.code);
    }
    /* no reload has asked for another lookup since this one began */
    if (g->next_lookup_at == UINT64_MAX) {
        g->next_lookup_at = s->now + (g->lookup.is_found ? FOUND_AGAIN_MS : MISSING_AGAIN_MS);
        g->reload_waits_until = 0;
    }
}

static void begin_lookup(struct admin_group *g)
{
    g->next_lookup_at = UINT64_MAX;
    background_job_begin(g->lookup_job);
}

/* Lists the Unix sockets whose group has to be changed. Sockets from systemd are left out, because
 * their unit sets the group. */
static void list_unix_socket_paths(const struct server *s, struct group_lookup *l)
{
    const struct config_list *api = &s->config->api_listen;

    l->socket_paths[l->sockets_count++] = mem_strdup(s->config->admin_socket);
    for (uint32_t i = 0; !s->api_is_socket_activated && i < api->count; i++) {
        if (strncmp(api->items[i], UNIX_PREFIX, strlen(UNIX_PREFIX)) == 0) {
            l->socket_paths[l->sockets_count++] = mem_strdup(api->items[i] + strlen(UNIX_PREFIX));
        }
    }
}

void raftd_admin_group_open(struct server *s)
{
    if (!s->config->admin_group[0]) {
        return;
    }
    struct admin_group *g = s->admin_group = mem_zalloc(sizeof *g);
    memcpy(g->lookup.name, s->config->admin_group, sizeof g->lookup.name);
    list_unix_socket_paths(s, &g->lookup);
    g->lookup_job = background_job_open(s->base, "raftd-group", resolve_group, &g->lookup);
    begin_lookup(g);
    if (background_job_collect(g->lookup_job, START_WAIT_MS)) {
        apply_lookup(s);
    } else {
        log_missing_group(
            s,
            "the group of [admin] is not known yet: only root and raftd's own user may "
            "change things",
            -ETIMEDOUT);
    }
}

struct credentials_policy raftd_privilege_policy(const struct server *s)
{
    const struct admin_group *g = s->admin_group;

    return (struct credentials_policy){geteuid(), g && g->is_found, g ? g->gid : 0};
}

void raftd_admin_group_refresh(struct server *s)
{
    if (s->admin_group) {
        s->admin_group->next_lookup_at = s->now;
        s->admin_group->reload_waits_until = s->now + BACKGROUND_JOB_HANGS_MS;
        raftd_admin_group_turn(s);
    }
}

bool raftd_awaits_group_lookup(const struct server *s)
{
    return s->admin_group && s->admin_group->reload_waits_until;
}

void raftd_admin_group_turn(struct server *s)
{
    struct admin_group *g = s->admin_group;

    if (!g) {
        return;
    }
    if (background_job_collect(g->lookup_job, 0)) {
        apply_lookup(s);
    }
    if (s->now >= g->reload_waits_until) {
        g->reload_waits_until = 0;
    }
    if (s->now >= g->next_lookup_at && !background_job_is_busy(g->lookup_job)) {
        begin_lookup(g);
    }
}

mono_ms raftd_admin_group_due(const struct server *s)
{
    const struct admin_group *g = s->admin_group;

    if (!g) {
        return UINT64_MAX;
    }
    return mono_earlier(g->reload_waits_until ? g->reload_waits_until : UINT64_MAX,
                        background_job_is_busy(g->lookup_job) ? UINT64_MAX : g->next_lookup_at);
}

void raftd_admin_group_close(struct server *s)
{
    struct admin_group *g = s->admin_group;

    if (g && background_job_close(g->lookup_job, BACKGROUND_JOB_HANGS_MS)) {
        for (uint32_t i = 0; i < g->lookup.sockets_count; i++) {
            mem_free(g->lookup.socket_paths[i]);
        }
        mem_free(g);
    }
    s->admin_group = NULL;
}
