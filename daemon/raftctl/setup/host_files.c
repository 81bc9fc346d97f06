#include "raftctl/setup/host_files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/accounts.h"
#include "base/check.h"
#include "base/fd.h"
#include "base/mem.h"
#include "base/typed.h"
#include "client/node_config.h"
#include "client/output.h"
#include "net/listener.h"
#include "net/tls_x509.h"
#include "raftctl/cluster/endpoint.h"
#include "raftctl/data/safe_file.h"
#include "raftctl/data/service.h"
#include "raftctl/setup/next_step.h"
#include "raftctl/setup/secret.h"

#define DEFAULT_DATA_DIR "/var/lib/raftd"

enum { HTTP_PORT_OFFSET = 80 }; /* 7400 and 7480 */

static const char *const file_names[HOST_FILE_COUNT] = {[HOST_CA_KEY] = "ca.key",
                                                        [HOST_KEY] = "node.key",
                                                        [HOST_CERT] = "node.crt",
                                                        [HOST_CA] = "ca.crt",
                                                        [HOST_UNFINISHED] = TLS_UNFINISHED};

bool host_files_has_file(const struct host_files *s, enum host_file file)
{
    return access(s->tls_paths[file], F_OK) == 0;
}

bool host_files_is_member(const struct host_files *s)
{
    return !s->was_interrupted &&
           (s->data_state.kind == DATA_FOUNDED || s->data_state.kind == DATA_MEMBER);
}

int host_files_read(const char *path, struct buf *out, struct stat *st, struct ctl_error *e)
{
    const int fd = place_open_for_reading(path, e);

    if (fd < 0) {
        return fd;
    }
    int code = st && fstat(fd, st) ? -errno : secret_read(fd, out);
    (void)close(fd);
    return code ? ctl_fail(e, -RD_EINVALID,
                           "cannot read %s: %s. Correct that, and repeat the command", path,
                           err_text(code))
                : 0;
}

bool host_files_content_equals(const char *path, const struct buf *bytes)
{
    struct buf own = BUF_INIT;
    struct ctl_error ignored;
    const bool has = host_files_read(path, &own, NULL, &ignored) == 0 && own.size == bytes->size &&
                     (own.size == 0 || memcmp(own.data, bytes->data, own.size) == 0);

    secret_done(&own);
    return has;
}

/* ---- Paths ---- */

/* Copies the directory part of a path into `dir`. The root directory becomes "". */
static void copy_directory_part(const char *path, char *dir, size_t size)
{
    const char *slash = strrchr(path, '/');

    (void)snprintf(dir, size, "%.*s", slash ? (int)(slash - path) : 1, slash ? path : ".");
}

/* Makes a path absolute. It resolves the part that exists, so that a repeated command gets the same
 * text. Returns 0 or -errno. */
static int make_absolute(const char *path, char out[PATH_MAX])
{
    char whole[PATH_MAX], known[PATH_MAX];

    (void)snprintf(whole, sizeof whole, "%s%s", *path == '/' || !*path ? "/." : "./", path);
    memcpy(known, whole, sizeof known);
    while (!realpath(known, out)) {
        char *slash = strrchr(known, '/');
        if (errno != ENOENT || !slash || slash == known) {
            return -errno;
        }
        *slash = 0;
    }
    const size_t used = strcmp(out, "/") == 0 ? 0 : strlen(out);
    const int more = snprintf(out + used, PATH_MAX - used, "%s", whole + strlen(known));
    return used + (size_t)more < PATH_MAX ? 0 : -ENAMETOOLONG;
}

static bool is_in_data_dir(const struct host_files *s, const char *absolute)
{
    char dir[PATH_MAX];

    return make_absolute(s->data_dir, dir) == 0 && strncmp(absolute, dir, strlen(dir)) == 0 &&
           (absolute[strlen(dir)] == '/' || !absolute[strlen(dir)]);
}

bool host_files_raftd_uses_path(const struct host_files *s, const char *path)
{
    char absolute[PATH_MAX];

    if (make_absolute(path, absolute)) {
        return false;
    }
    bool is_used = is_in_data_dir(s, absolute) || strcmp(absolute, s->config_path) == 0;
    for (size_t i = HOST_KEY; i < HOST_FILE_COUNT; i++) {
        is_used = is_used || strcmp(absolute, s->tls_paths[i]) == 0;
    }
    return is_used;
}

static int derive_paths_from_config(struct host_files *s, const char *path, struct ctl_error *e)
{
    const char *slash = strrchr(path, '/');
    char dir[PATH_MAX];

    copy_directory_part(path, dir, sizeof dir);
    int code = make_absolute(dir, s->config_dir);
    if (code || (slash && !slash[1])) {
        return ctl_fail(e, -RD_EINVALID, "'%s' cannot be the configuration: %s. Name a file", path,
                        err_text(code ? code : -EISDIR));
    }
    (void)snprintf(s->config_path, sizeof s->config_path, "%s/%s", s->config_dir,
                   slash ? slash + 1 : path);
    for (size_t i = 0; i < HOST_FILE_COUNT; i++) {
        (void)snprintf(s->tls_paths[i], sizeof s->tls_paths[i], "%s/tls/%s", s->config_dir,
                       file_names[i]);
    }
    s->is_default_config = place_is_same_file(path, CONFIG_DEFAULT_PATH);
    s->is_systemd_service = geteuid() == 0 && service_uses_config(path);
    return 0;
}

/* Chooses the data directory: as configured, the default one, or beside the configuration. A
 * configuration without data_dir that may be in use keeps the default directory. */
static void choose_data_dir(struct host_files *s)
{
    const struct setting given =
        plan_get_current(&s->plan, "node", "data_dir", TYPED_TEXT | TYPED_PATH);
    const bool is_system = geteuid() == 0 && place_is_same_file(s->config_path, SERVICE_CONFIG);

    s->data_beside_config =
        !is_system && (given.is_given || !s->node_id || access(DEFAULT_DATA_DIR "/log", F_OK) != 0);
    if (given.is_given || !s->data_beside_config) {
        (void)snprintf(s->data_dir, sizeof s->data_dir, "%s",
                       given.is_given ? given.value : DEFAULT_DATA_DIR);
    } else {
        (void)snprintf(s->data_dir, sizeof s->data_dir, "%s/data", s->config_dir);
    }
}

/* Chooses the path of the admin socket. Beside the configuration, a raftd that runs as another user
 * needs a directory of its own for the socket. */
static void choose_admin_socket(struct host_files *s)
{
    const struct setting given = plan_get_current(&s->plan, "admin", "socket", TYPED_TEXT);

    if (given.is_given || !s->data_beside_config) {
        (void)snprintf(s->socket, sizeof s->socket, "%s",
                       given.is_given ? given.value : CTL_SOCKET_DEFAULT);
    } else {
        (void)snprintf(s->socket, sizeof s->socket, "%s/%sraftd.sock", s->config_dir,
                       s->owner.name[0] ? "run/" : "");
    }
}

/* ---- The user of raftd ---- */

/* Returns the first path of the node that raftd's user could not access, or NULL. */
static const char *first_inaccessible_path(const struct host_files *s,
                                           char socket_dir[HOST_PATH_SIZE])
{
    copy_directory_part(s->socket, socket_dir, HOST_PATH_SIZE);
    const struct {
        const char *path;
        int mode;
    } needs[] = {{s->config_path, R_OK},
                 {s->tls_paths[HOST_UNFINISHED], F_OK},
                 {s->data_dir, F_OK},
                 {socket_dir, s->is_systemd_service ? F_OK : W_OK}};

    for (size_t i = 0; i < sizeof needs / sizeof needs[0]; i++) {
        if (!owner_may_access(&s->owner, needs[i].path, needs[i].mode)) {
            return needs[i].path;
        }
    }
    return NULL;
}

/* Chooses the user that raftd will run as, and the socket. If root sets up a node in a place that
 * the user raftd cannot reach, raftd runs as root. */
static void choose_raftd_user(struct host_files *s)
{
    char socket_dir[HOST_PATH_SIZE];

    s->owner = owner_for_data_dir(s->data_dir);
    choose_admin_socket(s);
    if (s->owner.name[0] && s->data_beside_config && first_inaccessible_path(s, socket_dir)) {
        s->owner = owner_current_user();
        choose_admin_socket(s);
    }
}

static int check_raftd_user_access(const struct host_files *s, struct ctl_error *e)
{
    char socket_dir[HOST_PATH_SIZE];
    const char *path = first_inaccessible_path(s, socket_dir);
    struct resolved_path p;

    if (path) {
        return ctl_fail(e, -RD_EPERMISSION,
                        "raftd will run as %s%s, which may not use %s. Correct the permissions of "
                        "that path and the directories above it, and repeat the command",
                        s->owner.name[0] ? "the user " : "this user", s->owner.name, path);
    }
    int code = place_resolve_path(s->socket, false, &p, e);
    if (code == 0) {
        code = p.parent_exists || s->is_systemd_service ? 0 : place_check_writable(socket_dir, e);
        place_close(&p);
    }
    return code;
}

/* ---- Opening ---- */

int host_files_lock_dir(const char *file, struct ctl_error *e)
{
    char dir[HOST_PATH_SIZE];

    copy_directory_part(file, dir, sizeof dir);
    int fd = open(*dir ? dir : "/", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const int error = fd < 0 || flock(fd, LOCK_EX | LOCK_NB) ? errno : 0;

    if (!error) {
        return fd;
    }
    fd_close(fd);
    if (error == EWOULDBLOCK) {
        return ctl_fail(e, -RD_ENOT_READY,
                        "another raftctl init or join works in %s. Repeat the command when it has "
                        "ended",
                        dir);
    }
    return ctl_fail(e, -RD_EINVALID, "cannot lock %s: %s. Correct that, and repeat the command",
                    dir, err_text(-error));
}

static int lock_config_dir(struct host_files *s, struct ctl_error *e)
{
    s->lock_fd = host_files_lock_dir(s->config_path, e);
    return s->lock_fd < 0 ? s->lock_fd : 0;
}

static void read_settings(struct host_files *s)
{
    const struct setting given = plan_get_current(&s->plan, "node", "id", TYPED_WORD);
    const struct setting cert = plan_get_current(&s->plan, "tls", "cert", TYPED_TEXT | TYPED_PATH);
    uint64_t id = 0;

    (void)units_parse_number(given.value, 1, UINT32_MAX, &id);
    s->node_id = given.is_given ? (uint32_t)id : tls_read_cert_node_id(cert.value);
    s->has_tls = cert.value[0] != 0;
    s->is_config_template = cert.is_in_file && s->has_tls && !given.is_given;
    s->was_interrupted = host_files_has_file(s, HOST_UNFINISHED);
    choose_data_dir(s);
    if (!given.is_given && s->plan.file_exists) {
        s->node_id = config_find_node_id(s->data_dir, cert.value);
    }
    choose_raftd_user(s);
}

int host_files_open(struct ctl *ctl, const struct invocation *inv, struct host_files **out,
                    struct ctl_error *e)
{
    const char *path = node_config_path(inv);
    struct host_files *s = *out = mem_zalloc(sizeof *s);
    struct resolved_path p;

    s->lock_fd = -1;
    (void)umask(077);
    int code = place_check_writable(path, e);
    code = code ? code : derive_paths_from_config(s, path, e);
    code = code || access(s->config_dir, F_OK) ? code : lock_config_dir(s, e);
    code = code ? code : plan_open(s->config_path, &s->plan, e);
    if (code) {
        return code;
    }
    read_settings(s);
    ctl->socket_path = inv->given[OPT_SOCKET] ? ctl->socket_path : s->socket;
    code = place_resolve_path(s->data_dir, false, &p, e);
    if (code) {
        return code;
    }
    place_close(&p);
    return node_data_inspect(ctl, s->data_dir, &s->data_state, e);
}

void host_files_close(struct host_files *s)
{
    standstill_restart_socket(&s->stopped_raftd);
    fd_close(s->lock_fd);
    plan_done(&s->plan);
    mem_free(s);
}

/* ---- The settings of a new node, and those of the operator that contradict it ---- */

static bool is_same_text(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

static void plan_identity_settings(struct host_files *s, const struct setup_node *node)
{
    const struct {
        const char *section, *key, *name, *value;
        unsigned parse_flags;
        bool (*is_same)(const char *a, const char *b);
    } rows[] = {
        {"node", "name", "[node] name", node->name, TYPED_TEXT, is_same_text},
        {"node", "advertise", "[node] advertise", node->address, TYPED_WORD, units_same_address},
        {"cluster", "name", "[cluster] name", node->cluster, TYPED_TEXT, is_same_text},
    };
    const struct setting member = plan_get_current(&s->plan, "cluster", "member", TYPED_WORD);
    char id[16];

    (void)snprintf(id, sizeof id, "%" PRIu32, node->id);
    (s->is_config_template ? plan_set_without_writing : plan_set)(&s->plan, "node", "id", id);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct setting old =
            plan_get_current(&s->plan, rows[i].section, rows[i].key, rows[i].parse_flags);
        if (!rows[i].value || (old.is_in_file && rows[i].is_same(old.value, rows[i].value))) {
            continue;
        }
        if (old.value[0] && !rows[i].is_same(old.value, rows[i].value) && !node->overwrites_old) {
            plan_add_conflict(&s->plan, rows[i].name, &old, "but %s '%s'", node->origin_text,
                              rows[i].value);
        }
        plan_set(&s->plan, rows[i].section, rows[i].key, rows[i].value);
    }
    if (member.value[0]) {
        plan_add_conflict(&s->plan, "[cluster] member", &member,
                          "but this node may have no member lines, which found another cluster");
    }
}

static void plan_tls_settings(struct host_files *s)
{
    static const struct {
        const char *key, *name;
        enum host_file file;
    } rows[] = {{"cert", "[tls] cert", HOST_CERT},
                {"key", "[tls] key", HOST_KEY},
                {"ca", "[tls] ca", HOST_CA}};

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const char *path = s->tls_paths[rows[i].file];
        const struct setting old =
            plan_get_current(&s->plan, "tls", rows[i].key, TYPED_TEXT | TYPED_PATH);
        const bool is_same = place_is_same_file(old.value, path);

        if (old.value[0] && !is_same) {
            plan_add_conflict(&s->plan, rows[i].name, &old, "but the new file is %s", path);
        }
        plan_set(&s->plan, "tls", rows[i].key, is_same ? old.value : path);
    }
}

/* ---- The listen addresses ---- */

static bool listen_serves_address(const struct host_files *s, const struct setup_node *node,
                                  const struct host_port *own, const struct host_port *listen)
{
    const struct setting advertise = plan_get_current(&s->plan, "node", "advertise", TYPED_WORD);

    if (!endpoint_reaches_listener(own, listen)) {
        return false;
    }
    if (units_same_address(advertise.value, node->address)) {
        return true; /* the operator has set both, and a router may map one port to the other */
    }
    /* The earlier node may have had another address. */
    return listen->port == own->port && (!node->overwrites_old || units_is_wildcard(listen));
}

/* Plans `listen` in [node] so that it serves the advertised address. A value that is no address is
 * left for plan_check() to report. */
static void plan_listen_setting(struct host_files *s, const struct setup_node *node,
                                const struct host_port *own)
{
    const struct setting old = plan_get_current(&s->plan, "node", "listen", TYPED_WORD);
    struct host_port listen = {"0.0.0.0", ENDPOINT_PORT}; /* the default */
    char text[UNITS_ADDRESS_SIZE];

    if (old.is_given ? units_parse_host_port(old.value, &listen) ||
                           listen_serves_address(s, node, own, &listen)
                     : s->is_config_template && own->port == listen.port &&
                           endpoint_reaches_listener(own, &listen)) {
        if (listener_would_miss_address(&listen, node->address, false)) {
            ctl_warn(s->config_path,
                     "the other members will connect to %s, which listen = %s does not serve. "
                     "Correct listen, unless a proxy forwards that address",
                     node->address, old.value);
        }
        return;
    }
    if (old.is_given && !node->overwrites_old) {
        plan_add_conflict(&s->plan, "[node] listen", &old,
                          "but the other members will connect to %s", node->address);
    }
    listen = endpoint_listen_address(own);
    endpoint_text(&listen, text);
    plan_set(&s->plan, "node", "listen", text);
}

/* Plans a port for [http] that is derived from the node's port, because several nodes on one host
 * cannot all have the default. */
static void plan_http_port(struct host_files *s, const struct host_port *own)
{
    struct host_port http = endpoint_is_loopback(own) ? *own : (struct host_port){"127.0.0.1", 0};
    char text[UNITS_ADDRESS_SIZE];

    if (plan_get_current(&s->plan, "http", "listen", TYPED_TEXT).is_given) {
        return; /* a variable may have a list, which one line of the file cannot record */
    }
    http.port =
        (uint16_t)(own->port <= UINT16_MAX - HTTP_PORT_OFFSET ? own->port + HTTP_PORT_OFFSET
                                                              : own->port - HTTP_PORT_OFFSET);
    endpoint_text(&http, text);
    plan_set(&s->plan, "http", "listen", text);
}

static int plan_paths_beside_config(struct host_files *s, const struct host_port *own,
                                    struct ctl_error *e)
{
    if (strlen(s->socket) >= sizeof s->plan.config.admin_socket) {
        return ctl_fail(e, -RD_EINVALID,
                        "the path of the socket, %s, has %zu bytes, and the limit is %zu. Use a "
                        "directory with a shorter path, or set socket in [admin] of %s",
                        s->socket, strlen(s->socket), sizeof s->plan.config.admin_socket - 1,
                        s->config_path);
    }
    plan_set_default(&s->plan, "node", "data_dir", s->data_dir);
    plan_set_default(&s->plan, "admin", "socket", s->socket);
    if (!s->owner.name[0]) { /* the caller runs raftd, and needs no group */
        plan_set_default(&s->plan, "admin", "group", "");
    }
    plan_http_port(s, own);
    return 0;
}

static int plan_settings(struct host_files *s, const struct setup_node *node, struct ctl_error *e)
{
    struct host_port own;

    rd_assert(units_parse_host_port(node->address, &own) == 0);
    plan_identity_settings(s, node);
    plan_listen_setting(s, node, &own);
    plan_tls_settings(s);
    plan_persist_env_variable(&s->plan, "node", "name");
    plan_persist_env_variable(&s->plan, "node", "listen");
    plan_persist_env_variable(&s->plan, "node", "data_dir");
    plan_persist_env_variable(&s->plan, "admin", "socket");
    int code = s->data_beside_config ? plan_paths_beside_config(s, &own, e) : 0;
    code = code ? code : plan_check(&s->plan, e);
    if (code == 0 && !s->is_config_template &&
        config_origin(&s->plan.config, "node", "name").is_computed) {
        plan_set(&s->plan, "node", "name", s->plan.config.node_name); /* the host may be renamed */
    }
    return code;
}

/* ---- Checks ---- */

static int check_data_unused(const struct host_files *s, bool may_run, struct ctl_error *e)
{
    const enum node_data_kind kind = s->data_state.kind;
    struct buf text = BUF_INIT;
    int code = -RD_ENOT_EMPTY;

    if (kind == DATA_REMOVED) {
        buf_printf(&text,
                   "%s has the data of node %" PRIu32 ", which was removed from its cluster. ",
                   s->data_dir, s->data_state.id);
        next_step_put_reset_command(s, "To delete that data, ", &text);
    } else if (kind == DATA_MEMBER || (kind == DATA_FOUNDED && !s->was_interrupted)) {
        code = -RD_EALREADY_MEMBER;
        buf_printf(&text,
                   "this host is node %" PRIu32 " of a cluster already, with its data in %s. To "
                   "add a host to that cluster, use raftctl invite. A node of another cluster "
                   "needs its own configuration (--config) and data directory",
                   s->data_state.id, s->data_dir);
    } else if (kind == DATA_HALF_MADE && !s->was_interrupted) {
        buf_printf(&text,
                   "raftctl restore was interrupted in %s. Repeat it, or empty that directory",
                   s->data_dir);
    } else if (s->data_state.raftd_runs && !may_run) {
        code = -RD_ENOT_READY;
        buf_printf(&text, "raftd runs on %s%s. Stop it%s, and repeat the command", s->data_dir,
                   kind == DATA_UNUSED ? ", in no cluster" : "",
                   s->is_systemd_service ? " (" SERVICE_STOP ")" : "");
    }
    code = text.size ? ctl_fail(e, code, "%s", buf_str(&text)) : 0;
    buf_done(&text);
    return code;
}

/* Fails if the data directory is in use or has data. An idle service is allowed, because the
 * service is enabled, so an empty raftd runs on each host that has booted since the
 * installation. */
int host_files_check_data_unused(const struct host_files *s, struct ctl_error *e)
{
    return check_data_unused(s, s->is_systemd_service && s->data_state.raftd_is_idle, e);
}

int host_files_stop_idle_raftd(struct ctl *ctl, struct host_files *s, struct ctl_error *e)
{
    const bool was_running = s->data_state.raftd_runs;

    s->stopped_raftd = (struct raftd_stop_guard){.data_dir = s->data_dir,
                                                 .socket = ctl->socket_path,
                                                 .node_id = s->node_id,
                                                 .is_systemd_service = s->is_systemd_service,
                                                 .may_stop_idle = s->is_systemd_service};
    int code = standstill_stop_raftd(ctl, &s->stopped_raftd, e);
    code = code ? code : node_data_inspect(ctl, s->data_dir, &s->data_state, e);
    code = code ? code : check_data_unused(s, false, e);
    if (code && was_running && !s->data_state.raftd_runs) {
        return ctl_fail(e, code, "%s" HOST_RAFTD_STOPPED, e->message);
    }
    return code;
}

static int check_data_dir(const struct host_files *s, struct ctl_error *e)
{
    struct stat st;

    if (s->data_dir[0] != '/') {
        return ctl_fail(e, -RD_EINVALID,
                        "data_dir in [node] is '%s', which depends on the directory in which raftd "
                        "starts. Write the whole path in %s, and repeat the command",
                        s->data_dir, s->config_path);
    }
    if (is_in_data_dir(s, s->config_path)) {
        return ctl_fail(
            e, -RD_EINVALID,
            "%s is in the data directory, %s, which may hold nothing else. Set data_dir "
            "in [node] to another directory",
            s->config_path, s->data_dir);
    }
    if (stat(s->data_dir, &st)) {
        return place_check_writable(s->data_dir, e);
    }
    if (access(s->data_dir, W_OK)) {
        return ctl_fail(e, errno == EACCES ? -RD_EPERMISSION : -RD_EINVALID,
                        "cannot write to the data directory, %s: %s. Correct that, or set data_dir "
                        "in [node] to another directory",
                        s->data_dir, err_text(-errno));
    }
    return 0;
}

int host_files_plan_setup(struct host_files *s, const struct setup_node *node, struct ctl_error *e)
{
    int code = plan_settings(s, node, e);

    for (size_t i = HOST_KEY; code == 0 && i < HOST_FILE_COUNT; i++) {
        code = place_check_writable(s->tls_paths[i], e);
    }
    code = code ? code : check_data_dir(s, e);
    return code ? code : check_raftd_user_access(s, e);
}

/* ---- Writing ---- */

/* Returns the owner and the mode for a node's key. The group may read it only if it has the name of
 * raftd's user, because a group such as "users" may include others. */
struct file_permissions host_files_key_permissions(const struct data_owner *o)
{
    struct account group;

    return accounts_find_group(NULL, o->group, &group) == 0 && strcmp(group.name, o->name) == 0
               ? (struct file_permissions){geteuid(), o->group, 0640}
               : (struct file_permissions){o->user, o->group, 0600};
}

int host_files_write_tls(const struct host_files *s, enum host_file file, const struct buf *bytes,
                         struct ctl_error *e)
{
    struct file_write_request content = {.bytes = bytes,
                                         .permissions = {geteuid(), getegid(), 0644}};

    if (file == HOST_KEY) {
        content.permissions = host_files_key_permissions(&s->owner);
    }
    return place_write_atomic(s->tls_paths[file], &content, e);
}

/* Creates and locks the configuration's directory, which did not exist when the checks ran. Fails
 * if another command has written to it meanwhile. */
static int lock_new_dir(struct host_files *s, struct ctl_error *e)
{
    int code =
        place_make_dir(s->config_dir, (struct file_permissions){geteuid(), getegid(), 0755}, e);

    code = code ? code : lock_config_dir(s, e);
    if (code == 0 &&
        (access(s->config_path, F_OK) == 0 || host_files_has_file(s, HOST_UNFINISHED))) {
        return ctl_fail(e, -RD_ENOT_READY,
                        "another raftctl init or join has written to %s meanwhile. Repeat the "
                        "command to see what it has left",
                        s->config_dir);
    }
    return code;
}

int host_files_begin_setup(struct host_files *s, const char *command, struct ctl_error *e)
{
    struct buf text = BUF_INIT;
    int code = s->lock_fd < 0 ? lock_new_dir(s, e) : 0;

    buf_printf(&text, "raftctl %s was interrupted. Repeat it.\ncommand=%s\n", command, command);
    code = code ? code : host_files_write_tls(s, HOST_UNFINISHED, &text, e);
    buf_done(&text);
    return code;
}

bool host_files_join_interrupted(const struct host_files *s)
{
    struct buf text = BUF_INIT;
    struct ctl_error ignored;
    const bool was = host_files_read(s->tls_paths[HOST_UNFINISHED], &text, NULL, &ignored) == 0 &&
                     (strstr(buf_str(&text), "\ncommand=join\n") ||
                      strstr(buf_str(&text), "raftctl join")); /* as 0.7.0 stored it */

    secret_done(&text);
    return was;
}

int host_files_write_settings(struct host_files *s, struct ctl_error *e)
{
    char socket_dir[HOST_PATH_SIZE];
    int code = access(s->data_dir, F_OK) ? 0 : node_data_discard(s->data_dir, &s->data_state, e);

    code = code ? code : owner_make_data_dir(&s->owner, s->data_dir, e);
    copy_directory_part(s->socket, socket_dir, sizeof socket_dir);
    if (code == 0 && !s->is_systemd_service && *socket_dir && access(socket_dir, F_OK)) {
        code = place_make_dir(socket_dir,
                              (struct file_permissions){s->owner.user, s->owner.group, 0755}, e);
    }
    code = code ? code : plan_write(&s->plan, e);
    if (code == 0 && s->is_config_template && s->plan.changes_text.size) {
        ctl_warn(s->config_path,
                 "this node needs settings that the file lacked. If a tool writes the "
                 "file, add them to its template: %s",
                 buf_str(&s->plan.changes_text));
    }
    return code;
}

/* Installs TLS files and settings on a member without TLS. tls/UNFINISHED is not needed, because
 * raftd reads none of the files before the settings name them. */
int host_files_add_tls(struct host_files *s, const struct invitation *in, struct ctl_error *e)
{
    const struct buf *const bytes[] = {
        [HOST_KEY] = &in->key, [HOST_CERT] = &in->cert, [HOST_CA] = &in->ca};

    if (!plan_get_current(&s->plan, "cluster", "name", TYPED_TEXT).value[0]) {
        plan_set(&s->plan, "cluster", "name", in->cluster);
    }
    plan_tls_settings(s);
    plan_set(&s->plan, "tls", "optional", "yes");
    int code = plan_check(&s->plan, e);
    for (size_t f = HOST_KEY; code == 0 && f <= HOST_CA; f++) {
        code = host_files_has_file(s, (enum host_file)f)
                   ? place_rename_to_backup(s->tls_paths[f], ".old", &(unsigned){0}, e)
                   : 0;
        code = code ? code : host_files_write_tls(s, (enum host_file)f, bytes[f], e);
    }
    return code ? code : plan_write(&s->plan, e);
}

int host_files_finish_setup(const struct host_files *s, struct ctl_error *e)
{
    return place_remove_file(s->tls_paths[HOST_UNFINISHED], e);
}
