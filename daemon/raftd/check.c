/* Would raftd start with the files as they are now, and would it be a member again? For
 * `raftd --check-config`, and for the request of that name. */
#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/check.h"
#include "base/err.h"
#include "base/fd.h"
#include "base/human.h"
#include "base/jw.h"
#include "net/listener.h"
#include "raftd/internal.h"

enum {
    GROUPS_MAX = 256,
    TRIAL_KEPT_MS = 1000, /* without a further request */
};

int raftd_files_check(const struct config *config, const char *path, struct buf *errors)
{
    struct tls_context *certs = NULL;
    struct raftd_access access = {0};
    int code = raftd_certs_load(config, config, NULL, path, errors, &certs);

    code = code ? code : raftd_access_load(config, config, path, errors, &access);
    raftd_access_done(&access);
    tls_context_unref(certs);
    return code;
}

void raftd_locks_advise(const struct config *config, const char *path, struct buf *out)
{
    if (!config->http_show_locks && config_origin(config, "http", "show_locks").is_computed &&
        (config->http_listen.count || config->dns_listen.count)) {
        config_put_place(config, path, "api", config->api_users[0] ? "users" : "client_ca", out);
        buf_put_str(out, "warning: this hides the locks from [http] and [dns]: NAME.lock.raftd and "
                         "the metrics of each lock are off. Write \"show_locks = yes\" in [http] "
                         "to keep them, or \"no\" to end this warning\n");
    }
}

/* ---- The rights of the service, for a check by root ---- */

struct rights {
    struct ucred of;
    gid_t groups[GROUPS_MAX];
    int count;
};

/* Its unit may add groups. */
static bool find_running(const struct config *config, struct rights *out)
{
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    socklen_t size = sizeof out->of, groups_size = sizeof out->groups;
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    (void)snprintf(to.sun_path, sizeof to.sun_path, "%s", config->admin_socket);
    const bool is_found = fd >= 0 && connect(fd, (struct sockaddr *)&to, sizeof to) == 0 &&
                          getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &out->of, &size) == 0 &&
                          getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, out->groups, &groups_size) == 0;
    fd_close(fd);
    out->count = (int)(groups_size / sizeof(gid_t));
    return is_found && out->of.uid != 0;
}

/* The owner of the data directory; before the first start, the user of the package. */
static bool find_owner(const struct config *config, const char *path, struct rights *out)
{
    struct passwd entry, *found = NULL;
    char space[4096];
    struct stat st;

    if (stat(config->data_dir, &st) == 0) {
        (void)getpwuid_r(st.st_uid, &entry, space, sizeof space, &found);
    } else if (strcmp(path, CONFIG_DEFAULT_PATH) == 0) {
        (void)getpwnam_r("raftd", &entry, space, sizeof space, &found);
    }
    if (!found || entry.pw_uid == 0) {
        return false;
    }
    *out = (struct rights){.of = {.uid = entry.pw_uid, .gid = entry.pw_gid}, .count = GROUPS_MAX};
    return getgrouplist(entry.pw_name, entry.pw_gid, out->groups, &out->count) >= 0;
}

/* Another file may be a draft, as a tool checks it before it installs it. */
static int check_own_file(const char *path, struct buf *errors)
{
    if (strcmp(path, CONFIG_DEFAULT_PATH) != 0 || eaccess(path, R_OK) == 0 || errno == ENOENT) {
        return 0;
    }
    return buf_fail(errors, -RD_ECONFIG, "%s:0: cannot be read: %s\n", path, err_text(-errno));
}

int raftd_files_check_as_service(const struct config *config, const char *path, struct buf *errors)
{
    struct rights r;

    if (geteuid() != 0 || !(find_running(config, &r) || find_owner(config, path, &r)) ||
        setgroups((size_t)r.count, r.groups) || setegid(r.of.gid) || seteuid(r.of.uid)) {
        return 0;
    }
    const bool may = !check_own_file(path, errors) && !raftd_files_check(config, path, errors);
    rd_assert(seteuid(0) == 0);
    if (may) {
        return 0;
    }
    return buf_fail(errors, -RD_ECONFIG,
                    "root can read that file, but raftd runs as the user %u. Let the group %u read "
                    "the file, and enter the directories above it\n",
                    (unsigned)r.of.uid, (unsigned)r.of.gid);
}

/* ---- The request. raftd reads the files itself, because it has other rights and variables than
 * its client ---- */

static int check_identity(const struct server *s, const struct config *fresh, struct buf *errors)
{
    struct buf log = BUF_INIT;

    buf_printf(&log, "%s/log", fresh->data_dir);
    const bool has_data = access(buf_str(&log), W_OK) == 0;
    buf_done(&log);
    if (fresh->node_id != s->config->node_id) {
        config_put_place(fresh, s->source->path, "node", "id", errors);
        return buf_fail(errors, -RD_ECONFIG, "the data is that of node %u", s->config->node_id);
    }
    if (!has_data) {
        config_put_place(fresh, s->source->path, "node", "data_dir", errors);
        return buf_fail(errors, -RD_ECONFIG, "%s has no data that raftd can write",
                        fresh->data_dir);
    }
    if (!listener_has_host(&fresh->listen)) {
        config_put_place(fresh, s->source->path, "node", "listen", errors);
        return buf_fail(errors, -RD_ECONFIG, "%s is not an address of this host",
                        fresh->listen.host);
    }
    return 0;
}

static void put_failed_trial(const struct server *s, raft_id id, const char *why, struct buf *out)
{
    buf_put_str(out, why ? "this node cannot connect again to " : "");
    human_node(out, id, node_member_name(s->node, id));
    if (why) {
        buf_printf(out, ": %s", why);
    } else {
        buf_printf(out,
                   " cannot connect again to this node at %s. Check the firewall here, and the log "
                   "there",
                   node_address(s->node));
    }
}

/* True: a trial is still open. Otherwise appends the first one that has failed. */
static bool awaits_trial(const struct server *s, struct buf *out)
{
    struct node_health now;
    bool is_open = false;

    node_health_get(s->node, s->now, &now);
    for (const struct node_member_health *m = now.members; m < now.members + now.count; m++) {
        const char *why = NULL;
        const enum net_trial result =
            m->answers && m->role == RAFT_VOTER ? net_tried(s->net, m->id, &why) : NET_TRIAL_PASSED;

        if (result > NET_TRIAL_OPEN) {
            put_failed_trial(s, m->id, why, out);
            return false;
        }
        is_open |= result == NET_TRIAL_OPEN;
    }
    return is_open;
}

static void put_refusal(struct server *s, const struct config *fresh, struct jw *json)
{
    struct tls_context *certs = NULL;
    struct buf why = BUF_INIT;
    bool is_open = false;

    if (raftd_certs_load(fresh, fresh, NULL, s->source->path, &why, &certs) == 0 &&
        (!certs || raftd_certs_check_usable(certs, fresh, s->source->path, &why) == 0)) {
        if (s->now >= s->trial_until) {
            net_try(s->net, certs, fresh->tls_optional);
        }
        is_open = awaits_trial(s, &why);
    }
    s->trial_until = is_open ? s->now + TRIAL_KEPT_MS : 0;
    jw_flag(json, "pending", is_open);
    if (why.size) {
        jw_strn(json, "refusal", buf_str(&why), strcspn(buf_str(&why), "\n"));
    }
    tls_context_unref(certs);
    buf_done(&why);
}

void raftd_check_run(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;
    struct config *fresh = mem_zalloc(sizeof *fresh);
    struct buf errors = BUF_INIT, warnings = BUF_INIT, said = BUF_INIT;
    struct jw json = jw_open(&said);

    (void)r;
    if (config_source_load(s->source, fresh, &errors, &warnings) ||
        raftd_files_check(fresh, s->source->path, &errors) || check_identity(s, fresh, &errors)) {
        const char *first = buf_str(&errors);

        jw_strn(&json, "mistake", first, strcspn(first, "\n"));
    } else {
        put_refusal(s, fresh, &json);
    }
    jw_object_end(&json);
    admin_answer(call, 0, 0, NULL, said.data, said.size);
    buf_done(&errors);
    buf_done(&warnings);
    buf_done(&said);
    mem_free(fresh);
}
