#include "ports/owners/owners.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/client_limit.h"
#include "base/fd.h"
#include "base/log.h"
#include "base/minmax.h"
#include "core/call/revocations.h"
#include "ports/owners/cgroup.h"

enum {
    TICK_MS = 1000, /* polling interval: the kernel drops a delayed event if the group is removed */
    /* A process leaves its group a moment before it has ended. If it takes longer, it has moved. */
    ASTRAY_MS = 500,
    ASTRAY_POLL_MS = 2,
    SWEPT_PER_TICK = 1024,
    EVENTS_MAX = 64,
    LOGGED_MAX = 16, /* logged revocations per owner */
    BUCKETS = 1024,
    OWNERS_MIN = 256, /* groups that are watched however few descriptors are left */
    FULL_LOG_MS = 60000,
};

enum group_state { WATCHED, ENDED, DISMISSED };

struct watched_group {
    struct lease_owner owner; /* must be the first field */
    LIST_ENTRY(watched_group) link, number_link, pid_link;
    struct owners *owners;
    uint64_t serial_number, cgroup_id;
    char *path;
    bool is_configured;
    enum group_state state;
    int events_fd;
    pid_t client_pid; /* the witness, with `pidfd`; 0 if the socket `end` is the witness */
    int pidfd;
    struct tcp_socket_id client_socket;
    mono_ms client_verified_at;   /* when the group last listed the process */
    mono_ms client_outside_since; /* since when the witness exists outside the group; else 0 */
    mono_ms revoke_delay_ms;      /* the longest linger time that the client has named */
    mono_ms revoke_at;            /* when its leases are revoked, once it has ended */
    uint32_t logged_revocations;
};

struct owners {
    struct frontend *frontend;
    const char *cgroup_mount_path; /* NULL if cgroup2 is not mounted */
    int epoll;                     /* libevent has no EPOLLPRI */
    LIST_HEAD(, watched_group) groups;
    LIST_HEAD(, watched_group)
    by_number[BUCKETS], by_pid[BUCKETS]; /* a listed group has the pid 0 */
    uint32_t count, sidecars_max;
    uint64_t descriptors_max; /* client_limit_usable_fds() */
    mono_ms next_limit_warning_at;
    struct cgroup_cache process_cache;
    uint64_t last_serial_number, revoked_count;
    char *cgroup_paths[OWNERS_LISTED_MAX];
    uint32_t paths_count;
    uint64_t paths_version; /* the version of `paths` */
    bool can_find_tcp_cgroups;
    bool has_epoll_events;
    bool needs_group_scan; /* a witness has left its group, or an unwatched group has bindings */
    bool has_pending_revocations; /* of revocations that could not start yet */
    mono_ms next_full_scan_at, next_recheck_at;
};

static mono_ms turn_time(const struct owners *o)
{
    return o->frontend->calls->now;
}

/* ---- One group ---- */

static bool add_to_epoll(struct watched_group *g, int fd, uint32_t events)
{
    struct epoll_event event = {.events = events | EPOLLET, .data.ptr = g};

    return fd >= 0 && epoll_ctl(g->owners->epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

static void close_watched_fd(int *fd)
{
    fd_close(*fd);
    *fd = -1;
}

static void stop_watching(struct watched_group *g, enum group_state state)
{
    close_watched_fd(&g->events_fd);
    close_watched_fd(&g->pidfd);
    g->state = state;
    g->client_outside_since = 0;
    g->owners->needs_group_scan = true;
}

static void group_free(struct watched_group *g)
{
    close_watched_fd(&g->events_fd);
    close_watched_fd(&g->pidfd);
    LIST_REMOVE(g, link);
    LIST_REMOVE(g, number_link);
    LIST_REMOVE(g, pid_link);
    g->owners->count--;
    mem_free(g->path);
    mem_free(g);
}

/* Makes the process or socket in `origin` the group's witness. Returns false, and keeps the old
 * witness, if the process cannot be watched. */
static bool track_client_of_group(struct watched_group *g, const struct client_origin *origin)
{
    if (origin->pid && origin->pid == g->client_pid) {
        return true;
    }
    int pidfd = origin->pid ? (int)syscall(SYS_pidfd_open, origin->pid, 0) : -1;
    if (origin->pid && !add_to_epoll(g, pidfd, EPOLLIN)) {
        close_watched_fd(&pidfd);
        return false;
    }
    close_watched_fd(&g->pidfd);
    g->pidfd = pidfd;
    g->client_pid = origin->pid;
    g->client_socket = origin->tcp_socket;
    return true;
}

static bool tracked_client_is_gone(const struct watched_group *g)
{
    struct pollfd process = {.fd = g->pidfd, .events = POLLIN};

    return g->client_pid ? poll(&process, 1, 0) == 1 && process.revents & POLLIN
                         : tcp_is_closed(&g->client_socket);
}

/* Returns true if one more group may be watched, and otherwise logs a rate-limited warning. A new
 * descriptor has the lowest free number, so a high `directory` shows that few are left. */
static bool may_watch_another_group(struct owners *o, int directory)
{
    const bool lacks_descriptors =
        (uint64_t)directory >= o->descriptors_max && o->count >= OWNERS_MIN;

    if (!lacks_descriptors && o->count < o->sidecars_max + OWNERS_SPARE) {
        return true;
    }
    if (turn_time(o) >= o->next_limit_warning_at) {
        o->next_limit_warning_at = turn_time(o) + FULL_LOG_MS;
        log_warning("owners", "cannot watch more control groups, so new leases end by their TTL",
                    LOG_U64("groups", o->count),
                    LOG_STR("do", lacks_descriptors ? CLIENT_LIMIT_DESCRIPTORS
                                                    : "raise [admin] max_sidecars"));
    }
    return false;
}

/* Starts watching the group that is open as `directory`. Returns NULL if it cannot be watched. */
static struct watched_group *group_new(struct owners *o, int directory, const char *path,
                                       const struct client_origin *origin, bool is_listed)
{
    if (!may_watch_another_group(o, directory)) {
        return NULL;
    }
    struct watched_group *g = mem_alloc(sizeof *g);

    *g = (struct watched_group){.owners = o,
                                .serial_number = ++o->last_serial_number,
                                .cgroup_id = cgroup_id(directory),
                                .path = mem_strdup(path),
                                .is_configured = is_listed,
                                .events_fd = cgroup_open_events(directory),
                                .pidfd = -1,
                                .client_verified_at = turn_time(o)};
    LIST_INSERT_HEAD(&o->groups, g, link);
    LIST_INSERT_HEAD(&o->by_number[g->serial_number % BUCKETS], g, number_link);
    LIST_INSERT_HEAD(&o->by_pid[is_listed ? 0 : origin->pid % BUCKETS], g, pid_link);
    o->count++;
    if (!add_to_epoll(g, g->events_fd, EPOLLPRI) || !track_client_of_group(g, origin) ||
        cgroup_state(g->events_fd) != CGROUP_POPULATED) {
        group_free(g);
        return NULL;
    }
    return g;
}

static void record_client_left_group(struct watched_group *g)
{
    g->client_outside_since =
        g->client_outside_since ? g->client_outside_since : turn_time(g->owners);
    g->owners->needs_group_scan = true;
}

/* Checks whether a watched group has ended, or its client has moved to another group. In that case
 * it is no longer watched, because the client's children may outlive it, so its end proves
 * nothing. */
static void update_group_state(struct watched_group *g)
{
    if (g->state != WATCHED) {
        return;
    }
    bool is_empty = cgroup_state(g->events_fd) == CGROUP_EMPTY;
    if (!is_empty && !g->client_outside_since) {
        return;
    }
    if (tracked_client_is_gone(g)) {
        g->client_outside_since = 0;
        if (is_empty) {
            /* Not the time of the turn: the client may have worked after that was read. */
            g->revoke_at =
                g->revoke_delay_ms ? mono_deadline_after(mono_now_ms(), g->revoke_delay_ms) : 0;
            stop_watching(g, ENDED);
        }
    } else if (g->client_outside_since &&
               turn_time(g->owners) >= g->client_outside_since + ASTRAY_MS) {
        log_info("owners", "a client has left its control group, so its leases end by their TTL",
                 LOG_STR("cgroup", g->path));
        stop_watching(g, DISMISSED);
    } else {
        record_client_left_group(g);
    }
}

static struct watched_group *find_by_number(const struct owners *o, uint64_t number)
{
    struct watched_group *g = LIST_FIRST(&o->by_number[number % BUCKETS]);

    while (g && g->serial_number != number) {
        g = LIST_NEXT(g, number_link);
    }
    return g;
}

static bool call_may_bind_lease(const struct call *call)
{
    return call->method->kind == CALL_WRITE || call->method->flags & METHOD_URGENT;
}

/* Returns the watched group with this id and client, or NULL, so that a client that reconnects
 * keeps its owner. `pid` is 0 for a group of [api] lease_cgroup. */
static struct watched_group *find_watched_group(const struct owners *o, pid_t pid, uint64_t id)
{
    struct watched_group *g;

    LIST_FOREACH (g, &o->by_pid[pid % BUCKETS], pid_link) {
        if (g->state == WATCHED && g->cgroup_id == id && g->is_configured == (pid == 0) &&
            (g->is_configured || (g->client_pid == pid && !tracked_client_is_gone(g)))) {
            break;
        }
    }
    return g;
}

/* Checks that the client is in the group `path`, and returns that group, which is then watched.
 * Returns NULL if it cannot be watched, or if the client is not in it: a client in a container may
 * send a path that means another group here. */
static struct watched_group *watch_group_of_client(struct owners *o,
                                                   const struct client_origin *origin,
                                                   const char *path, bool is_listed)
{
    int directory = cgroup_open(o->cgroup_mount_path, path);
    struct watched_group *g = NULL;

    if (directory < 0) {
        return NULL;
    }
    if (is_listed
            ? cgroup_contains(directory, origin->pid, origin->cgroup_id)
            : cgroup_has_process_cached(&o->process_cache, directory, origin->pid, turn_time(o))) {
        g = find_watched_group(o, is_listed ? 0 : origin->pid, cgroup_id(directory));
        g = g ? g : group_new(o, directory, path, origin, is_listed);
    }
    (void)close(directory);
    return g;
}

/* ---- Groups that clients name ---- */

void owners_bind_to_named_cgroup(struct owners *o, struct call *call, struct client_origin *origin,
                                 pid_t pid, const struct blob *path, uint32_t linger_ms)
{
    if (!o->cgroup_mount_path || pid <= 0 || !call_may_bind_lease(call) ||
        memchr(path->data, 0, path->size)) {
        return;
    }
    struct watched_group *g = find_by_number(o, origin->owner_number);
    struct buf text = BUF_INIT;

    buf_put(&text, path->data, path->size);
    origin->pid = pid;
    if (!g || strcmp(g->path, buf_str(&text)) != 0) {
        g = watch_group_of_client(o, origin, buf_str(&text), false);
    } else if (g->state == WATCHED && turn_time(o) >= g->client_verified_at + TICK_MS) {
        g->client_verified_at = turn_time(o);
        if (watch_group_of_client(o, origin, g->path, false) != g) {
            record_client_left_group(g);
        }
    }
    buf_done(&text);
    if (g) {
        origin->owner_number = g->serial_number;
        g->revoke_delay_ms = max_u64(g->revoke_delay_ms, linger_ms);
        call_set_owner(call, &g->owner);
    }
}

/* ---- Groups of [api] lease_cgroup ---- */

static bool is_configured_cgroup(const struct owners *o, const char *path)
{
    for (uint32_t i = 0; i < o->paths_count; i++) {
        if (strcmp(o->cgroup_paths[i], path) == 0) {
            return true;
        }
    }
    return false;
}

static void clear_configured_cgroups(struct owners *o)
{
    while (o->paths_count > 0) {
        mem_free(o->cgroup_paths[--o->paths_count]);
    }
}

void owners_set_listed_cgroups(struct owners *o, const char *const *paths, uint32_t count)
{
    struct watched_group *g;

    clear_configured_cgroups(o);
    for (; o->paths_count < count; o->paths_count++) {
        o->cgroup_paths[o->paths_count] = mem_strdup(paths[o->paths_count]);
    }
    o->paths_version++;
    o->can_find_tcp_cgroups = count > 0 && tcp_kernel_reports_cgroups();
    LIST_FOREACH (g, &o->groups, link) {
        if (g->is_configured && !is_configured_cgroup(o, g->path)) {
            stop_watching(g, DISMISSED);
        }
    }
}

bool owners_has_listed_cgroups(const struct owners *o)
{
    return o->cgroup_mount_path && o->paths_count > 0;
}

static void identify_client(struct client_origin *origin, int fd)
{
    struct ucred peer;
    socklen_t size = sizeof peer;
    int domain = AF_UNSPEC;
    socklen_t domain_size = sizeof domain;

    (void)getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &domain_size);
    if (domain == AF_INET || domain == AF_INET6) {
        origin->cgroup_id = tcp_find_client_cgroup(fd, &origin->tcp_socket);
    } else if (domain == AF_UNIX && getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0) {
        origin->pid = peer.pid;
    }
}

/* Makes the client's listed group the owner of the call's lease. A connection that outlives its
 * owner gets no other one, because its client has moved. */
void owners_bind_to_listed_cgroup(struct owners *o, struct call *call, struct client_origin *origin,
                                  int fd)
{
    if (!call_may_bind_lease(call)) {
        return;
    }
    if (!origin->cgroup_list_version) {
        identify_client(origin, fd);
    }
    bool is_due =
        origin->cgroup_list_version != o->paths_version && (origin->pid || origin->cgroup_id);
    origin->cgroup_list_version = o->paths_version;
    for (uint32_t i = 0; is_due && !origin->owner_number && i < o->paths_count; i++) {
        const struct watched_group *found =
            watch_group_of_client(o, origin, o->cgroup_paths[i], true);

        origin->owner_number = found ? found->serial_number : 0;
    }
    struct watched_group *g = find_by_number(o, origin->owner_number);
    if (!g) {
        return;
    }
    if (g->state == WATCHED && !g->client_outside_since) {
        (void)track_client_of_group(g, origin);
    }
    call_set_owner(call, &g->owner);
}

/* ---- The turn ---- */

static void log_revoked(struct lease_owner *owner, const struct revocation *done)
{
    static const char *const lines[] = {
        "revoked a lease before its TTL: no process is left in its control group",
        "removed a waiting candidate: no process is left in its control group",
        "released a lock: no process is left in the control group of its holder"};
    struct watched_group *g = (struct watched_group *)owner;
    struct buf name = BUF_INIT;
    char lease[17];

    g->owners->revoked_count++;
    if (!done->held_lock && g->logged_revocations++ >= LOGGED_MAX) {
        return;
    }
    (void)snprintf(lease, sizeof lease, "%" PRIx64, done->lease);
    buf_put_escaping_controls(&name, done->lock_name, done->lock_name_size);
    log_notice("owners", lines[(done->lock_name_size > 0) + done->held_lock],
               LOG_STR("lease", lease), LOG_STR("cgroup", g->path),
               LOG_STR("lock", buf_str(&name)));
    buf_done(&name);
}

static void handle_epoll_events(struct owners *o)
{
    struct epoll_event events[EVENTS_MAX];
    int count = epoll_wait(o->epoll, events, EVENTS_MAX, 0);

    for (int i = 0; i < count; i++) {
        update_group_state(events[i].data.ptr);
    }
}

/* Checks one group, revokes its leases if it has ended, and frees it if it is no longer needed.
 * Returns true if the next turn has to visit it, too. */
static bool revoke_or_free_group(struct watched_group *g, bool is_tick)
{
    struct lease_owner *owner = &g->owner;

    if (is_tick || g->client_outside_since) {
        update_group_state(g);
    }
    if (g->state == ENDED && turn_time(g->owners) < g->revoke_at) {
        g->owners->next_recheck_at = mono_earlier(g->owners->next_recheck_at, g->revoke_at);
    } else if (g->state == ENDED) {
        revocations_start(g->owners->frontend, owner, log_revoked);
        g->owners->has_pending_revocations =
            g->owners->has_pending_revocations || owner->bindings_count > 0;
    }
    while (g->state == DISMISSED && owner->bindings_count > 0) {
        binding_detach_owner(LIST_FIRST(&owner->bindings));
    }
    bool is_used = owner->bindings_count > 0 || owner->open_call_count > 0;
    if (!is_used && (g->state != WATCHED || (is_tick && !g->is_configured))) {
        group_free(g);
        return false;
    }
    if (g->client_outside_since) {
        g->owners->next_recheck_at =
            mono_earlier(g->owners->next_recheck_at, turn_time(g->owners) + ASTRAY_POLL_MS);
    }
    return g->client_outside_since || g->state != WATCHED;
}

void owners_turn(struct owners *o)
{
    struct call_engine *calls = o->frontend->calls;
    bool is_tick = calls->now >= o->next_full_scan_at, is_busy = false;

    if (o->has_epoll_events) {
        o->has_epoll_events = false;
        handle_epoll_events(o);
    }
    if (is_tick) {
        o->next_full_scan_at = calls->now + TICK_MS;
        bindings_sweep(&calls->bindings, node_state(calls->config.node), SWEPT_PER_TICK);
    }
    if (is_tick || o->needs_group_scan) {
        o->next_recheck_at = UINT64_MAX;
        o->has_pending_revocations = false;
        for (struct watched_group *g = LIST_FIRST(&o->groups), *next; g; g = next) {
            next = LIST_NEXT(g, link);
            is_busy = revoke_or_free_group(g, is_tick) || is_busy;
        }
        o->needs_group_scan = is_busy;
    }
}

mono_ms owners_due(const struct owners *o)
{
    if (o->has_pending_revocations &&
        o->frontend->calls->bindings.open_revocations < REVOCATIONS_MAX) {
        return turn_time(o);
    }
    return o->count ? mono_earlier(o->next_full_scan_at, o->next_recheck_at) : UINT64_MAX;
}

int owners_fd(const struct owners *o)
{
    return o->epoll;
}

void owners_set_events_pending(struct owners *o)
{
    o->has_epoll_events = true;
}

/* ---- Opening and closing ---- */

struct owners *owners_open(struct frontend *frontend)
{
    struct owners *o = mem_alloc(sizeof *o);

    *o = (struct owners){.frontend = frontend,
                         .cgroup_mount_path = cgroup_find_mount_path(),
                         .epoll = epoll_create1(EPOLL_CLOEXEC),
                         .descriptors_max = UINT64_MAX,
                         .next_recheck_at = UINT64_MAX};
    return o;
}

void owners_set_limits(struct owners *o, uint32_t sidecars, uint64_t descriptors)
{
    o->sidecars_max = sidecars;
    o->descriptors_max = client_limit_usable_fds(descriptors);
}

uint64_t owners_descriptors_used(const struct owners *o)
{
    return 2 * (uint64_t)o->count;
}

void owners_close(struct owners *o)
{
    if (!o) {
        return;
    }
    for (struct watched_group *g = LIST_FIRST(&o->groups), *next; g; g = next) {
        next = LIST_NEXT(g, link);
        group_free(g);
    }
    clear_configured_cgroups(o);
    cgroup_cache_done(&o->process_cache);
    close_watched_fd(&o->epoll);
    mem_free(o);
}

/* ---- Reports ---- */

const char *owners_cgroup_problem(const struct owners *o, const char *path)
{
    if (!o->cgroup_mount_path) {
        return "cgroup2 is not mounted at /sys/fs/cgroup or /sys/fs/cgroup/unified";
    }
    if (!o->can_find_tcp_cgroups) {
        return "the kernel does not report the groups of TCP sockets; raftd needs Linux 5.8, the "
               "module tcp_diag and AF_NETLINK";
    }
    int directory = cgroup_open(o->cgroup_mount_path, path);
    if (directory == -ENOENT) {
        return "the group does not exist now; if its unit runs, compare the path with "
               "systemctl show -P ControlGroup UNIT";
    }
    if (directory == -ENOTDIR) {
        return "this is a file; name the directory of the group";
    }
    if (directory < 0) {
        return directory == -EOPNOTSUPP ? "the group is threaded; name the domain above it"
                                        : "raftd cannot read the group; check its permissions";
    }
    bool has_self = cgroup_contains(directory, getpid(), 0);
    (void)close(directory);
    return has_self ? "raftd itself runs in the group; name a group of the application alone"
                    : NULL;
}

uint64_t owners_count_leases(const struct owners *o, const char *path)
{
    const struct watched_group *g;
    uint64_t count = 0;

    LIST_FOREACH (g, &o->groups, link) {
        count +=
            !path || (g->is_configured && strcmp(g->path, path) == 0) ? g->owner.bindings_count : 0;
    }
    return count;
}

uint64_t owners_revoked_count(const struct owners *o)
{
    return o->revoked_count;
}
