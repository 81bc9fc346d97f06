/* Answers `overview`, `locks` and `history`, on the admin socket and over HTTP. The answers use
 * only what this node knows, and contain no claim to lead, so a successor never has to wait because
 * of them. */
#include "base/crc.h"
#include "raftd/show/lock_changes.h"
#include "raftd/show/lock_list.h"
#include "raftd/show/show.h"

/* Any client may ask at any rate, so a lock list is cached for a time that grows with its cost. */
enum { LOCK_LIST_FREE_STEPS = 200, LOCK_LIST_STEPS_PER_MS = 8 };
enum { LOCK_LIST_AGE_MS = 500 }; /* the status of a lock also changes as time passes */

static struct lock_list_context make_lock_list_context(const struct server *s,
                                                       enum lock_list_access access)
{
    return (struct lock_list_context){s->node,
                                      access,
                                      mono_wall_ms(),
                                      s->now,
                                      &s->leader_history,
                                      !s->problems.scan.lacked_leader_report};
}

static const struct buf *cached_lock_list(struct server *s, enum lock_list_access access)
{
    const struct state *state = node_state(s->node);
    struct server_cached_lock_list *c = &s->cached_lock_lists[access == LOCK_LIST_ALL];
    bool is_old =
        c->state_index != state_applied_index(state) || s->now >= c->rendered_at + LOCK_LIST_AGE_MS;

    if (c->json.size == 0 || (is_old && s->now >= c->reuse_until)) {
        const struct lock_list_context view = make_lock_list_context(s, access);

        c->json.size = 0;
        uint32_t steps = lock_list_put(&c->json, &view);
        c->rendered_at = s->now;
        c->state_index = state_applied_index(state);
        c->reuse_until =
            s->now + (steps > LOCK_LIST_FREE_STEPS ? steps / LOCK_LIST_STEPS_PER_MS : 0);
    }
    return &c->json;
}

static void put_overview(struct server *s, enum lock_list_access access, struct buf *out)
{
    struct report_status status;

    show_collect_status(s, access != LOCK_LIST_NOTHING, &status);
    status.is_privileged = access == LOCK_LIST_ALL;
    status.node_state.is_leader = false;
    status.node_state.lease_remaining_ms = 0;
    uint32_t lease_ms = raft_lease_remaining(node_raft(s->node), s->now);
    report_put_overview(out, &(struct report_overview){
                                 .status = &status,
                                 .now_ms = mono_wall_ms(),
                                 .leader_lease_left_ms = lease_ms ? lease_ms : REPORT_UNKNOWN,
                                 .reads_answered = s->calls.counts_by_kind[CALL_READ].answered,
                                 .lock_list_json = cached_lock_list(s, access),
                                 .leader_history = &s->leader_history});
    show_past_problems(s, access == LOCK_LIST_ALL, REPORT_RECENT_CHANGES, out);
}

static enum lock_list_access unprivileged_access_level(const struct server *s)
{
    return s->config->http_show_locks ? LOCK_LIST_LOCKS : LOCK_LIST_NOTHING;
}

void show_overview(void *server, struct buf *out)
{
    put_overview(server, unprivileged_access_level(server), out);
}

void show_overview_privileged(struct server *s, struct buf *out)
{
    put_overview(s, LOCK_LIST_ALL, out);
}

/* Before the first page, show_collect_status() updates the service records, so that they agree with
 * the other fields of each lock. */
void show_locks(struct server *s, bool is_privileged, const struct blob *from, struct buf *out)
{
    if (!from) {
        struct report_status status;

        show_collect_status(s, true, &status);
    }
    struct jw j = jw_begin_object(out);
    const struct lock_list_context locks =
        make_lock_list_context(s, is_privileged ? LOCK_LIST_ALL : unprivileged_access_level(s));
    struct node_status view;

    node_status_get(s->node, s->now, &view);
    lock_list_put_page(&j, &locks, cursor_over(from ? from->data : NULL, from ? from->size : 0));
    jw_bool(&j, "leader_known", view.leader != 0);
    jw_object_end(&j);
}

static void put_history(const struct server *s, bool is_privileged, struct buf *out)
{
    struct report_members members;

    show_collect_members(s, &members);
    report_put_leader_history(out, &s->leader_history, &members, mono_wall_ms());
    show_past_problems(s, is_privileged, PAST_PROBLEMS_MAX, out);
    show_service_failures(s, is_privileged, out);
    show_audit_records(s, is_privileged, out);
}

void show_cluster_history(void *server, struct buf *out)
{
    put_history(server, false, out);
}

void show_history_privileged(const struct server *s, struct buf *out)
{
    put_history(s, true, out);
}

bool show_lock_history(const struct server *s, bool is_privileged, struct cursor name,
                       struct buf *out)
{
    if (!is_privileged && unprivileged_access_level(s) == LOCK_LIST_NOTHING) {
        return false;
    }
    lock_changes_put_history(out, s->node, &s->leader_history, name, mono_wall_ms(), is_privileged);
    return true;
}

bool show_lock_history_public(void *server, struct cursor name, struct buf *out)
{
    return show_lock_history(server, false, name, out);
}

/* Returns a number that changes when the history of locks changes, but at most once in
 * LOCK_LIST_AGE_MS. An overview with many locks is large, so changes of locks may trigger only a
 * few of them per second. */
static uint64_t throttled_locks_version(struct server *s)
{
    struct server_lock_history *h = &s->lock_history;
    uint64_t edits = node_lock_history(s->node)->edit_count;

    if (s->config->http_show_locks && edits != h->edits_at_last_overview &&
        s->now >= h->next_overview_at) {
        h->edits_at_last_overview = edits;
        h->next_overview_at = s->now + LOCK_LIST_AGE_MS;
    }
    return h->edits_at_last_overview;
}

uint64_t show_overview_version(void *server)
{
    struct server *s = server;
    const uint64_t own[] = {s->leader_history.edit_count, s->past_problems.edit_count,
                            s->logged_status.state,       s->logged_status.leader,
                            s->logged_status.is_leader,   s->logged_membership_index,
                            throttled_locks_version(s),   node_application_state(s->node)};
    struct node_health health;
    struct node_links links;

    node_health_get(s->node, s->now, &health);
    node_links_get(s->node, &health, &links);
    uint64_t version = hash64(health.reported_by, own, sizeof own);
    version = hash64(version, links.mesh.missing_links[MESH_LASTING],
                     sizeof links.mesh.missing_links[MESH_LASTING]);
    for (uint32_t i = 0; i < health.count; i++) {
        const struct node_member_health *m = &health.members[i];
        const uint64_t row[] = {m->ability, m->disk, net_is_connected(s->net, m->id)};

        version = hash64(version, row, sizeof row);
    }
    return version;
}
