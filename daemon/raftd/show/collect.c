/* Collects what users see (report.h) from the node, the store and the process. */
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/human.h"
#include "base/minmax.h"
#include "core/raft/membership.h"
#include "core/state/permit.h"
#include "raftd/show/show.h"

/* What a member reports about itself in its hello, or this node's own values. */
struct member_info {
    const char *uri, *version;
    uint16_t protocol;
};

static struct member_info get_member_info(const struct server *s, raft_id id)
{
    if (id == s->config->node_id) {
        return (struct member_info){s->config->leader_uri, RAFTD_VERSION, PEER_PROTOCOL_MAX};
    }
    const struct peer_hello *hello = node_peer_hello(s->node, id);
    return hello ? (struct member_info){hello->uri, hello->version, peer_negotiate_protocol(hello)}
                 : (struct member_info){"", "", 0};
}

struct report_leader show_get_leader_info(const struct server *s, const struct node_status *p)
{
    const struct raft_member *member =
        membership_find(raft_membership(node_raft(s->node)), p->leader);

    return (struct report_leader){.address = member ? member->address : "",
                                  .uri = p->leader ? get_member_info(s, p->leader).uri : "",
                                  .name = node_member_name(s->node, p->leader),
                                  .label = node_label(s->node, p->leader)};
}

/* ---- Members ---- */

static void collect_replication_progress(const struct server *s, struct report_member *out)
{
    struct raft_peer_view peer;

    out->match_index = out->lag_entries = out->last_contact_age_ms = REPORT_UNKNOWN;
    /* A leader knows nothing about the log of a member that has not answered in its term. This
     * node's own progress is always shown, because `raftctl wait` derives the end of the leader's
     * log from it. */
    if (!node_member_progress(s->node, out->id, &peer) ||
        (!peer.last_reply_at && out->id != s->config->node_id)) {
        return;
    }
    raft_index last = node_leader_last_index(s->node);
    out->match_index = peer.match;
    out->lag_entries = last > peer.match ? last - peer.match : 0;
    if (peer.last_reply_at) {
        out->last_contact_age_ms = s->now > peer.last_reply_at ? s->now - peer.last_reply_at : 0;
    }
}

static void collect_health(const struct node_health *health, struct report_member *out)
{
    for (uint32_t i = 0; i < health->count; i++) {
        const struct node_member_health *row = &health->members[i];
        if (row->id == out->id) {
            out->is_responding = row->is_reachable ? REPORT_YES : REPORT_NO;
            out->silent_ms = row->silent_ms;
            out->write_ability = row->ability;
            /* a silent member's disk may have changed */
            out->disk_state = row->is_reachable ? peer_disk_text(row->disk) : NULL;
        }
    }
}

static void collect_missing_links(const struct mesh *mesh, struct report_member *out)
{
    raft_id *next = out->cannot_reach;

    for (uint32_t i = 0; i < mesh->count; i++) {
        if (mesh_lacks_link(mesh, MESH_LASTING, out->id, mesh->ids[i])) {
            *next++ = mesh->ids[i];
        }
    }
}

/* Finds the voter that has last taken this learner's vote in a swap. Only the audit records know of
 * that, and all members have them. */
static void collect_swap(const struct server *s, const struct raft_membership *m,
                         struct report_member *out)
{
    const struct audit_record *last = nullptr;

    for (const struct raft_member *by = m->members; by < m->members + m->members_count; by++) {
        const struct audit_record *o = out->role == RAFT_LEARNER && by->role == RAFT_VOTER
                                           ? show_find_swap(s, out->id, by->id)
                                           : nullptr;

        if (o && (!last || o->sequence_number > last->sequence_number)) {
            last = o;
            out->replaced_by = by->id;
            out->replaced_ms_ago = max_u64(mono_wall_ms(), o->at_ms + 1) - o->at_ms;
        }
    }
}

static void collect_member(const struct server *s, const struct raft_member *member,
                           const struct node_health *health, struct report_member *out)
{
    struct member_info info = get_member_info(s, member->id);
    bool is_self = member->id == s->config->node_id;
    static const struct uuid no_store;
    bool invited = membership_is_invitation(&member->store_id);

    *out = (struct report_member){.id = member->id,
                                  .role = member->role,
                                  .auto_promote = member->auto_promote,
                                  .added_index = member->added_at_index,
                                  .name = node_member_name(s->node, member->id),
                                  .label = node_label(s->node, member->id),
                                  .site = node_member_site(s->node, member->id),
                                  .address = member->address,
                                  .uri = info.uri,
                                  .version = info.version,
                                  .protocol_version = info.protocol,
                                  .invited = invited,
                                  .host_report = node_member_host(s->node, member->id),
                                  .leadership_decision = node_member_verdict(s->node, member->id),
                                  .tls = node_member_tls(s->node, member->id),
                                  .store_id = invited ? no_store : member->store_id,
                                  .connected = is_self || net_is_connected(s->net, member->id)};
    collect_replication_progress(s, out);
    if (!node_is_removed(s->node)) { /* the members refuse a removed node, so it cannot know */
        collect_health(health, out);
    }
    if (!out->connected) {
        (void)snprintf(out->link_error, sizeof out->link_error, "%s",
                       net_link_error(s->net, member->id));
    }
}

/* Returns the membership that `members` shows, which is normally the committed one. After a
 * restart, that is unknown until there is a leader, so the membership in force is returned, because
 * operators need the list most during an outage. */
static const struct raft_membership *membership_to_display(const struct server *s)
{
    const struct raft *r = node_raft(s->node);
    const struct raft_membership *committed = raft_membership_committed(r);

    return committed->members_count ? committed : raft_membership(r);
}

void show_collect_members(const struct server *s, struct report_members *out)
{
    const struct raft_membership *m = membership_to_display(s);
    struct node_health health;
    struct node_links links;

    node_health_get(s->node, s->now, &health);
    node_links_get(s->node, &health, &links);
    out->membership_index = m->index;
    out->has_pending_change = raft_membership(node_raft(s->node))->index > m->index;
    out->count = m->members_count;
    out->applications = node_applications(s->node);
    node_former_members(s->node, &out->former_members);
    for (uint32_t i = 0; i < m->members_count; i++) {
        collect_member(s, &m->members[i], &health, &out->rows[i]);
        collect_missing_links(&links.mesh, &out->rows[i]);
        collect_swap(s, m, &out->rows[i]);
    }
}

void show_clear_volatile_fields(struct node_status *p)
{
    p->lease_remaining_ms = 0;
    p->leader_heard_ms_ago = 0;
    if (p->state == NODE_HANDING_OVER && p->is_leader) {
        p->state = NODE_LEADER;
    }
}

/* ---- The process ---- */

enum { PROCESS_VIEW_MS = 100 };

static uint64_t resident_bytes(void)
{
    char text[128];
    unsigned long long resident = 0;
    int fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return 0;
    }
    ssize_t n = read(fd, text, sizeof text - 1);
    (void)close(fd);
    text[n > 0 ? n : 0] = 0;
    return sscanf(text, "%*s %llu", &resident) == 1 ? resident * (uint64_t)sysconf(_SC_PAGESIZE)
                                                    : 0;
}

/* Returns the number of open file descriptors. Before Linux 6.2 they have to be counted, which
 * takes 1 ms per thousand, so `*until`, the time of the next count, is then postponed in
 * proportion. */
static uint64_t count_open_descriptors(mono_ms now, mono_ms *until)
{
    struct stat st;
    uint64_t count = 0;

    if (stat("/proc/self/fd", &st) == 0 && st.st_size > 0) {
        return (uint64_t)st.st_size;
    }
    DIR *directory = opendir("/proc/self/fd");
    if (!directory) {
        return 0;
    }
    while (readdir(directory)) { /* NOLINT(concurrency-mt-unsafe): the stream is ours alone */
        count++;
    }
    (void)closedir(directory);
    *until = mono_later(*until, now + count);
    return count > 3 ? count - 3 : 0; /* ".", ".." and the directory itself */
}

/* Fills in the process's resident memory and number of open files. The values are cached, because
 * every local user may ask at any rate. */
static void collect_process_usage(mono_ms now, struct report_status *out)
{
    static uint64_t rss_bytes, fds, until; /* shared by all servers of the process */

    if (now >= until) {
        until = now + PROCESS_VIEW_MS;
        rss_bytes = resident_bytes();
        fds = count_open_descriptors(now, &until);
    }
    out->rss_bytes = rss_bytes;
    out->open_fds = fds;
}

/* ---- Certificates ---- */

struct report_date show_format_date(int64_t seconds)
{
    struct report_date date;
    time_t t = (time_t)seconds;
    struct tm tm;

    (void)gmtime_r(&t, &tm);
    if (strftime(date.text, sizeof date.text, "%Y-%m-%dT%H:%M:%SZ", &tm) == 0) {
        date.text[0] = 0;
    }
    return date;
}

void show_collect_tls_status(const struct server *s, struct report_tls *out)
{
    *out = (struct report_tls){.is_on = s->certs != NULL,
                               .is_optional = s->config->tls_optional,
                               .http_port_uses_tls = s->config->http_https,
                               .api_https = s->config->api_https};
    if (s->certs) {
        struct tls_validity_times times = tls_context_validity_times(s->certs);
        int64_t now = (int64_t)(mono_wall_ms() / 1000);
        out->cert_valid_from_s = times.cert_valid_from;
        out->ca_valid_from_s = times.first_ca_valid_from;
        out->cert_expires_at_s = times.cert_expires_at;
        out->cert_left_s = times.cert_expires_at - now;
        out->ca_expires_at_s = times.first_ca_expires_at;
        out->ca_left_s = times.first_ca_expires_at - now;
        out->cert_expiry_date = show_format_date(times.cert_expires_at);
        out->ca_expiry_date = show_format_date(times.first_ca_expires_at);
    }
}

/* ---- status ---- */

static void collect_disk(const struct server *s, struct report_status *out)
{
    struct store_stats stats;
    struct store_space space;

    store_stats_get(s->store, &stats);
    store_space_get(s->store, &space);
    out->disk_state = peer_disk_text(server_disk_status(s));
    out->log_commit_p50_us = stats.commit_p50_us;
    out->log_commit_p99_us = stats.commit_p99_us;
    out->free_bytes = stats.free_bytes == UINT64_MAX ? REPORT_UNKNOWN : stats.free_bytes;
    out->reserve_bytes = space.log_reserved_bytes + space.state_reserved_bytes;
    out->log_bytes = stats.log_bytes;
    out->state_bytes = stats.state_bytes;
    out->state_used_bytes = state_bytes(node_state(s->node));
    out->state_max_bytes = s->config->state_max_bytes;
}

/* Appends to p->reason that the storage quota is full, if it is. Only `status` shows this reason,
 * because it never explains a refused claim. */
static void append_quota_warning(const struct server *s, struct node_status *p)
{
    struct buf reason = BUF_INIT;

    buf_printf(&reason, "%s%s", p->reason, p->reason[0] ? "; " : "");
    if (node_quota_is_full(s->node, &reason)) {
        (void)snprintf(p->reason, sizeof p->reason, "%s", buf_str(&reason));
    }
    buf_done(&reason);
}

static void collect_log_and_state_stats(const struct server *s, const struct lock_scan *scan,
                                        struct report_status *out)
{
    const struct state *state = node_state(s->node);
    struct raft_view view;

    raft_view_get(node_raft(s->node), &view);
    out->cluster = view.cluster;
    out->commit_index = view.commit;
    out->applied_index = state_applied_index(state);
    out->last_index = view.last_index;
    out->first_index =
        view.last_index ? view.base_index + 1 : 0; /* above `last` when all entries were trimmed */
    out->revision = state_revision(state);
    out->digest_index = state_applied_index(state);
    out->digest = state_digest(state);
    out->feature_level = state_level(state);
    out->keys = state_key_count(state);
    out->leases = state_lease_count(state);
    out->key_watches = watch_count(state_watches(state));
    out->key_history = state_get_history_stats(state);
    out->history_max_bytes = s->config->key_history_bytes;
    out->locks = state_lock_queue_count(state);
    out->abandoned_locks = scan->abandoned_count;
    out->flapping_locks = scan->flapping_count;
    out->stuck_locks = scan->stuck_count;
    out->leftover_unit_locks = scan->stuck_former_holder_count;
    out->no_standby_locks = scan->no_standby_count;
    out->paused_locks = scan->paused_count;
}

/* Fills out->maintenance if a member is in maintenance. out->members must be filled first. */
static void collect_maintenance(const struct server *s, struct report_status *out)
{
    struct permit permit;
    const raft_id id = node_maintenance_member(s->node, &permit);

    for (uint32_t i = 0; i < out->members.count; i++) {
        const struct report_member *m = &out->members.rows[i];

        if (id && m->id == id) {
            out->maintenance = (struct report_maintenance){m->id, m->name, permit.granted_at_ms,
                                                           permit_age_ms(&permit, mono_wall_ms())};
        }
    }
}

void show_record_leader_claim(struct server *s, const struct node_status *p)
{
    if (p->is_leader) {
        node_record_issued_claim(s->node);
    }
}

static void collect_lease_cgroups(const struct server *s, struct report_status *out)
{
    const struct config_list *list = &s->config->api_lease_cgroups;

    for (; out->lease_cgroups_count < list->count; out->lease_cgroups_count++) {
        const char *path = list->items[out->lease_cgroups_count];

        out->lease_cgroups[out->lease_cgroups_count] = (struct report_cgroup){
            .path = path,
            .lease_count = owners_count_leases(s->lease_owners, path),
            .config_error = server_cgroups_find_problem(s->config, s->lease_owners, path)};
    }
}

static void collect_listen_addresses(const struct config_list *listen, const char **out)
{
    static_assert((int)CONFIG_LIST_MAX <= (int)REPORT_LISTEN_MAX, "the list fits");
    for (uint32_t i = 0; i < listen->count; i++) {
        out[i] = listen->items[i];
    }
}

static struct report_limit make_limit_report(const struct client_limit *l, mono_ms now)
{
    return (struct report_limit){l->name, l->advice, l->value, now < l->counts_as_reached_until};
}

static void collect_client_limits(const struct server *s, struct report_status *out)
{
    static_assert((int)LIMITS <= (int)REPORT_LIMITS_MAX, "they fit");
    static_assert((int)ADMIN_LIMITS <= (int)REPORT_LIMITS_MAX, "they fit");
    for (uint32_t i = 0; i < LIMITS; i++) {
        out->api_limits[out->api_limits_count++] =
            make_limit_report(&api_limits(s->api)[i], s->now);
    }
    for (uint32_t i = 0; i < ADMIN_LIMITS; i++) {
        out->admin_limits[out->admin_limits_count++] =
            make_limit_report(&admin_limits(s->admin)[i], s->now);
    }
    out->admin_connections = admin_connection_count(s->admin);
}

void show_collect_status(struct server *s, bool shows_locks, struct report_status *out)
{
    struct lock_scan locks;

    lock_scan_all(s->node, s->now, mono_wall_ms(), &locks);
    *out =
        (struct report_status){.cluster_name = s->config->cluster_name,
                               .id = s->config->node_id,
                               .name = s->config->node_name,
                               .address = node_address(s->node),
                               .uri = s->config->leader_uri,
                               .listen_address = s->bound_address,
                               .listens_only_locally = s->is_loopback_only,
                               .drained = s->calls.is_drained,
                               .config_was_checked = s->config_file.validity != SERVER_FILE_UNKNOWN,
                               .config_is_valid = s->config_file.validity == SERVER_FILE_VALID,
                               .keys_needing_restart = buf_str(&s->config_file.restart_options),
                               .store_id = s->store_info.store_id,
                               .disk_format = s->store_info.format,
                               .uptime_ms = s->now - s->ready_at};
    collect_client_limits(s, out);
    collect_process_usage(s->now, out);
    collect_listen_addresses(&s->config->http_listen, out->http_addresses);
    collect_listen_addresses(&s->config->api_listen, out->api_addresses);
    collect_listen_addresses(&s->config->dns_listen, out->dns_addresses);
    config_api_url(s->config, out->address, out->api_url, sizeof out->api_url);
    node_status_get(s->node, s->now, &out->node_state);
    out->leader = show_get_leader_info(s, &out->node_state);
    show_collect_members(s, &out->members);
    collect_disk(s, out);
    append_quota_warning(s, &out->node_state);
    collect_log_and_state_stats(s, &locks, out);
    collect_maintenance(s, out);
    collect_lease_cgroups(s, out);
    show_collect_tls_status(s, &out->tls);
    show_collect_applications(s, out);
    show_collect_problems(s, &locks, shows_locks, out);
}
