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
    struct owners *all;
    uint64_t number, id;
    char *path;
    bool is_listed;
    enum group_state state;
    int events;
    pid_t pid; /* the witness, with `pidfd`; 0 if the socket `end` is the witness */
    int pidfd;
    struct tcp_end end;
    mono_ms verified_at;  /* when the group last listed the process */
    mono_ms astray_since; /* since when the witness exists outside the group; else 0 */
    mono_ms linger_ms;    /* the longest linger time that the client has named */
    mono_ms revoke_at;    /* when its leases are revoked, once it has ended */
    uint32_t logged;
};

struct owners {
    struct frontend *frontend;
    const char *mount; /* NULL if cgroup2 is not mounted */
    int epoll;         /* libevent has no EPOLLPRI */
    LIST_HEAD(, watched_group) groups;
    LIST_HEAD(, watched_group)
    by_number[BUCKETS], by_pid[BUCKETS]; /* a listed group has the pid 0 */
    uint32_t count, sidecars;
    uint64_t descriptors; /* client_limit_descriptors() */
    mono_ms full_logged_until;
    struct cgroup_cache memory;
    uint64_t numbers, revoked;
    char *paths[OWNERS_LISTED_MAX];
    uint32_t paths_count;
    uint64_t list; /* the version of `paths` */
    bool sees_tcp;
    bool is_woken;
    bool is_busy;     /* a witness has left its group, or an unwatched group has bindings */
    bool has_backlog; /* of revocations that could not start yet */
    mono_ms tick_at, poll_at;
};

static mono_ms now_of(const struct owners *o)
{
    return o->frontend->calls->now;
}

/* ---- One group ---- */

static bool watch(struct watched_group *g, int fd, uint32_t events)
{
    struct epoll_event event = {.events = events | EPOLLET, .data.ptr = g};

    return fd >= 0 && epoll_ctl(g->all->epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

static void unwatch(int *fd)
{
    fd_close(*fd);
    *fd = -1;
}

static void stop_watching(struct watched_group *g, enum group_state state)
{
    unwatch(&g->events);
    unwatch(&g->pidfd);
    g->state = state;
    g->astray_since = 0;
    g->all->is_busy = true;
}

static void group_free(struct watched_group *g)
{
    unwatch(&g->events);
    unwatch(&g->pidfd);
    LIST_REMOVE(g, link);
    LIST_REMOVE(g, number_link);
    LIST_REMOVE(g, pid_link);
    g->all->count--;
    mem_free(g->path);
    mem_free(g);
}

/* Makes the process or socket in `origin` the group's witness. Returns false, and keeps the old
 * witness, if the process cannot be watched. */
static bool take_witness(struct watched_group *g, const struct client_origin *origin)
{
    if (origin->pid && origin->pid == g->pid) {
        return true;
    }
    int pidfd = origin->pid ? (int)syscall(SYS_pidfd_open, origin->pid, 0) : -1;
    if (origin->pid && !watch(g, pidfd, EPOLLIN)) {
        unwatch(&pidfd);
        return false;
    }
    unwatch(&g->pidfd);
    g->pidfd = pidfd;
    g->pid = origin->pid;
    g->end = origin->end;
    return true;
}

static bool witness_is_gone(const struct watched_group *g)
{
    struct pollfd process = {.fd = g->pidfd, .events = POLLIN};

    return g->pid ? poll(&process, 1, 0) == 1 && process.revents & POLLIN : tcp_is_closed(&g->end);
}

/* Returns true if one more group may be watched, and otherwise logs a rate-limited warning. A new
 * descriptor has the lowest free number, so a high `directory` shows that few are left. */
static bool has_room(struct owners *o, int directory)
{
    const bool lacks_descriptors = (uint64_t)directory >= o->descriptors && o->count >= OWNERS_MIN;

    if (!lacks_descriptors && o->count < o->sidecars + OWNERS_SPARE) {
        return true;
    }
    if (now_of(o) >= o->full_logged_until) {
        o->full_logged_until = now_of(o) + FULL_LOG_MS;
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
    if (!has_room(o, directory)) {
        return NULL;
    }
    struct watched_group *g = mem_alloc(sizeof *g);

    *g = (struct watched_group){.all = o,
                                .number = ++o->numbers,
                                .id = cgroup_id(directory),
                                .path = mem_strdup(path),
                                .is_listed = is_listed,
                                .events = cgroup_open_events(directory),
                                .pidfd = -1,
                                .verified_at = now_of(o)};
    LIST_INSERT_HEAD(&o->groups, g, link);
    LIST_INSERT_HEAD(&o->by_number[g->number % BUCKETS], g, number_link);
    LIST_INSERT_HEAD(&o->by_pid[is_listed ? 0 : origin->pid % BUCKETS], g, pid_link);
    o->count++;
    if (!watch(g, g->events, EPOLLPRI) || !take_witness(g, origin) ||
        cgroup_state(g->events) != CGROUP_POPULATED) {
        group_free(g);
        return NULL;
    }
    return g;
}

static void record_astray(struct watched_group *g)
{
    g->astray_since = g->astray_since ? g->astray_since : now_of(g->all);
    g->all->is_busy = true;
}

/* Checks whether a watched group has ended, or its client has moved to another group. In that case
 * it is no longer watched, because the client's children may outlive it, so its end proves
 * nothing. */
static void examine(struct watched_group *g)
{
    if (g->state != WATCHED) {
        return;
    }
    bool is_empty = cgroup_state(g->events) == CGROUP_EMPTY;
    if (!is_empty && !g->astray_since) {
        return;
    }
    if (witness_is_gone(g)) {
        g->astray_since = 0;
        if (is_empty) {
            /* Not the time of the turn: the client may have worked after that was read. */
            g->revoke_at = g->linger_ms ? mono_after(mono_now_ms(), g->linger_ms) : 0;
            stop_watching(g, ENDED);
        }
    } else if (g->astray_since && now_of(g->all) >= g->astray_since + ASTRAY_MS) {
        log_info("owners", "a client has left its control group, so its leases end by their TTL",
                 LOG_STR("cgroup", g->path));
        stop_watching(g, DISMISSED);
    } else {
        record_astray(g);
    }
}

static struct watched_group *find_by_number(const struct owners *o, uint64_t number)
{
    struct watched_group *g = LIST_FIRST(&o->by_number[number % BUCKETS]);

    while (g && g->number != number) {
        g = LIST_NEXT(g, number_link);
    }
    return g;
}

static bool may_bind(const struct call *call)
{
    return call->method->kind == CALL_WRITE || call->method->flags & METHOD_URGENT;
}

/* Returns the watched group with this id and client, or NULL, so that a client that reconnects
 * keeps its owner. `pid` is 0 for a group of [api] lease_cgroup. */
static struct watched_group *find_watched(const struct owners *o, pid_t pid, uint64_t id)
{
    struct watched_group *g;

    LIST_FOREACH (g, &o->by_pid[pid % BUCKETS], pid_link) {
        if (g->state == WATCHED && g->id == id && g->is_listed == (pid == 0) &&
            (g->is_listed || (g->pid == pid && !witness_is_gone(g)))) {
            break;
        }
    }
    return g;
}

/* Checks that the client is in the group `path`, and returns that group, which is then watched.
 * Returns NULL if it cannot be watched, or if the client is not in it: a client in a container may
 * send a path that means another group here. */
static struct watched_group *verify(struct owners *o, const struct client_origin *origin,
                                    const char *path, bool is_listed)
{
    int directory = cgroup_open(o->mount, path);
    struct watched_group *g = NULL;

    if (directory < 0) {
        return NULL;
    }
    if (is_listed ? cgroup_contains(directory, origin->pid, origin->group)
                  : cgroup_has_process_cached(&o->memory, directory, origin->pid, now_of(o))) {
        g = find_watched(o, is_listed ? 0 : origin->pid, cgroup_id(directory));
        g = g ? g : group_new(o, directory, path, origin, is_listed);
    }
    (void)close(directory);
    return g;
}

/* ---- Groups that clients name ---- */

void owners_check_named(struct owners *o, struct call *call, struct client_origin *origin,
                        pid_t pid, const struct blob *path, uint32_t linger_ms)
{
    if (!o->mount || pid <= 0 || !may_bind(call) || memchr(path->data, 0, path->size)) {
        return;
    }
    struct watched_group *g = find_by_number(o, origin->number);
    struct buf text = BUF_INIT;

    buf_put(&text, path->data, path->size);
    origin->pid = pid;
    if (!g || strcmp(g->path, buf_str(&text)) != 0) {
        g = verify(o, origin, buf_str(&text), false);
    } else if (g->state == WATCHED && now_of(o) >= g->verified_at + TICK_MS) {
        g->verified_at = now_of(o);
        if (verify(o, origin, g->path, false) != g) {
            record_astray(g);
        }
    }
    buf_done(&text);
    if (g) {
        origin->number = g->number;
        g->linger_ms = max_u64(g->linger_ms, linger_ms);
        call_set_owner(call, &g->owner);
    }
}

/* ---- Groups of [api] lease_cgroup ---- */

static bool is_in_list(const struct owners *o, const char *path)
{
    for (uint32_t i = 0; i < o->paths_count; i++) {
        if (strcmp(o->paths[i], path) == 0) {
            return true;
        }
    }
    return false;
}

static void clear_list(struct owners *o)
{
    while (o->paths_count > 0) {
        mem_free(o->paths[--o->paths_count]);
    }
}

void owners_set_list(struct owners *o, const char *const *paths, uint32_t count)
{
    struct watched_group *g;

    clear_list(o);
    for (; o->paths_count < count; o->paths_count++) {
        o->paths[o->paths_count] = mem_strdup(paths[o->paths_count]);
    }
    o->list++;
    o->sees_tcp = count > 0 && tcp_reports_groups();
    LIST_FOREACH (g, &o->groups, link) {
        if (g->is_listed && !is_in_list(o, g->path)) {
            stop_watching(g, DISMISSED);
        }
    }
}

bool owners_has_list(const struct owners *o)
{
    return o->mount && o->paths_count > 0;
}

static void identify_client(struct client_origin *origin, int fd)
{
    struct ucred peer;
    socklen_t size = sizeof peer;
    int domain = AF_UNSPEC;
    socklen_t domain_size = sizeof domain;

    (void)getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &domain_size);
    if (domain == AF_INET || domain == AF_INET6) {
        origin->group = tcp_find_client(fd, &origin->end);
    } else if (domain == AF_UNIX && getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0) {
        origin->pid = peer.pid;
    }
}

/* Makes the client's listed group the owner of the call's lease. A connection that outlives its
 * owner gets no other one, because its client has moved. */
void owners_check_listed(struct owners *o, struct call *call, struct client_origin *origin, int fd)
{
    if (!may_bind(call)) {
        return;
    }
    if (!origin->list) {
        identify_client(origin, fd);
    }
    bool is_due = origin->list != o->list && (origin->pid || origin->group);
    origin->list = o->list;
    for (uint32_t i = 0; is_due && !origin->number && i < o->paths_count; i++) {
        const struct watched_group *found = verify(o, origin, o->paths[i], true);

        origin->number = found ? found->number : 0;
    }
    struct watched_group *g = find_by_number(o, origin->number);
    if (!g) {
        return;
    }
    if (g->state == WATCHED && !g->astray_since) {
        (void)take_witness(g, origin);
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

    g->all->revoked++;
    if (!done->held && g->logged++ >= LOGGED_MAX) {
        return;
    }
    (void)snprintf(lease, sizeof lease, "%" PRIx64, done->lease);
    buf_put_visible(&name, done->name, done->name_size);
    log_notice("owners", lines[(done->name_size > 0) + done->held], LOG_STR("lease", lease),
               LOG_STR("cgroup", g->path), LOG_STR("lock", buf_str(&name)));
    buf_done(&name);
}

static void take_events(struct owners *o)
{
    struct epoll_event events[EVENTS_MAX];
    int count = epoll_wait(o->epoll, events, EVENTS_MAX, 0);

    for (int i = 0; i < count; i++) {
        examine(events[i].data.ptr);
    }
}

/* Checks one group, revokes its leases if it has ended, and frees it if it is no longer needed.
 * Returns true if the next turn has to visit it, too. */
static bool visit(struct watched_group *g, bool is_tick)
{
    struct lease_owner *owner = &g->owner;

    if (is_tick || g->astray_since) {
        examine(g);
    }
    if (g->state == ENDED && now_of(g->all) < g->revoke_at) {
        g->all->poll_at = mono_earlier(g->all->poll_at, g->revoke_at);
    } else if (g->state == ENDED) {
        revocations_start(g->all->frontend, owner, log_revoked);
        g->all->has_backlog = g->all->has_backlog || owner->bindings_count > 0;
    }
    while (g->state == DISMISSED && owner->bindings_count > 0) {
        binding_detach(LIST_FIRST(&owner->bindings));
    }
    bool is_used = owner->bindings_count > 0 || owner->calls > 0;
    if (!is_used && (g->state != WATCHED || (is_tick && !g->is_listed))) {
        group_free(g);
        return false;
    }
    if (g->astray_since) {
        g->all->poll_at = mono_earlier(g->all->poll_at, now_of(g->all) + ASTRAY_POLL_MS);
    }
    return g->astray_since || g->state != WATCHED;
}

void owners_turn(struct owners *o)
{
    struct calls *calls = o->frontend->calls;
    bool is_tick = calls->now >= o->tick_at, is_busy = false;

    if (o->is_woken) {
        o->is_woken = false;
        take_events(o);
    }
    if (is_tick) {
        o->tick_at = calls->now + TICK_MS;
        bindings_sweep(&calls->bindings, node_state(calls->config.node), SWEPT_PER_TICK);
    }
    if (is_tick || o->is_busy) {
        o->poll_at = UINT64_MAX;
        o->has_backlog = false;
        for (struct watched_group *g = LIST_FIRST(&o->groups), *next; g; g = next) {
            next = LIST_NEXT(g, link);
            is_busy = visit(g, is_tick) || is_busy;
        }
        o->is_busy = is_busy;
    }
}

mono_ms owners_due(const struct owners *o)
{
    if (o->has_backlog && o->frontend->calls->bindings.revoking < REVOCATIONS_MAX) {
        return now_of(o);
    }
    return o->count ? mono_earlier(o->tick_at, o->poll_at) : UINT64_MAX;
}

int owners_fd(const struct owners *o)
{
    return o->epoll;
}

void owners_wake(struct owners *o)
{
    o->is_woken = true;
}

/* ---- Opening and closing ---- */

struct owners *owners_open(struct frontend *frontend)
{
    struct owners *o = mem_alloc(sizeof *o);

    *o = (struct owners){.frontend = frontend,
                         .mount = cgroup_mount(),
                         .epoll = epoll_create1(EPOLL_CLOEXEC),
                         .descriptors = UINT64_MAX,
                         .poll_at = UINT64_MAX};
    return o;
}

void owners_set_limits(struct owners *o, uint32_t sidecars, uint64_t descriptors)
{
    o->sidecars = sidecars;
    o->descriptors = client_limit_descriptors(descriptors);
}

uint64_t owners_descriptors(const struct owners *o)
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
    clear_list(o);
    cgroup_cache_done(&o->memory);
    unwatch(&o->epoll);
    mem_free(o);
}

/* ---- Reports ---- */

const char *owners_trouble(const struct owners *o, const char *path)
{
    if (!o->mount) {
        return "cgroup2 is not mounted at /sys/fs/cgroup or /sys/fs/cgroup/unified";
    }
    if (!o->sees_tcp) {
        return "the kernel does not report the groups of TCP sockets; raftd needs Linux 5.8, the "
               "module tcp_diag and AF_NETLINK";
    }
    int directory = cgroup_open(o->mount, path);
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

uint64_t owners_leases(const struct owners *o, const char *path)
{
    const struct watched_group *g;
    uint64_t count = 0;

    LIST_FOREACH (g, &o->groups, link) {
        count +=
            !path || (g->is_listed && strcmp(g->path, path) == 0) ? g->owner.bindings_count : 0;
    }
    return count;
}

uint64_t owners_revoked(const struct owners *o)
{
    return o->revoked;
}
