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

static struct lock_view view_of(const struct server *s, enum lock_list_access access)
{
    return (struct lock_view){s->node, access,      mono_wall_ms(),
                              s->now,  &s->leaders, !s->problems.scan.was_partial};
}

static const struct buf *cached_lock_list(struct server *s, enum lock_list_access access)
{
    const struct state *state = node_state(s->node);
    struct server_lock_list *c = &s->lock_lists[access == LOCK_LIST_ALL];
    bool is_old = c->index != state_index(state) || s->now >= c->made + LOCK_LIST_AGE_MS;

    if (c->json.size == 0 || (is_old && s->now >= c->until)) {
        const struct lock_view view = view_of(s, access);

        c->json.size = 0;
        uint32_t steps = lock_list_put(&c->json, &view);
        c->made = s->now;
        c->index = state_index(state);
        c->until = s->now + (steps > LOCK_LIST_FREE_STEPS ? steps / LOCK_LIST_STEPS_PER_MS : 0);
    }
    return &c->json;
}

static void put_overview(struct server *s, enum lock_list_access access, struct buf *out)
{
    struct report_status status;

    show_status(s, access != LOCK_LIST_NOTHING, &status);
    status.is_privileged = access == LOCK_LIST_ALL;
    status.public.is_leader = false;
    status.public.lease_remaining_ms = 0;
    uint32_t lease_ms = raft_lease_remaining(node_raft(s->node), s->now);
    report_put_overview(out,
                        &(struct report_overview){.status = &status,
                                                  .now_ms = mono_wall_ms(),
                                                  .lease_ms = lease_ms ? lease_ms : REPORT_UNKNOWN,
                                                  .reads = s->calls.counts[CALL_READ].answered,
                                                  .lock_list = cached_lock_list(s, access),
                                                  .leader_history = &s->leaders});
    show_past_problems(s, access == LOCK_LIST_ALL, REPORT_RECENT_CHANGES, out);
}

static enum lock_list_access public_access(const struct server *s)
{
    return s->config->http_show_locks ? LOCK_LIST_LOCKS : LOCK_LIST_NOTHING;
}

void show_overview(void *server, struct buf *out)
{
    put_overview(server, public_access(server), out);
}

void show_overview_privileged(struct server *s, struct buf *out)
{
    put_overview(s, LOCK_LIST_ALL, out);
}

/* Before the first page, show_status() updates the service records, so that they agree with the
 * other fields of each lock. */
void show_locks(struct server *s, bool is_privileged, const struct blob *from, struct buf *out)
{
    if (!from) {
        struct report_status status;

        show_status(s, true, &status);
    }
    struct jw j = jw_open(out);
    const struct lock_view locks = view_of(s, is_privileged ? LOCK_LIST_ALL : public_access(s));
    struct node_public view;

    node_public_get(s->node, s->now, &view);
    lock_list_put_page(&j, &locks, cursor_over(from ? from->data : NULL, from ? from->size : 0));
    jw_bool(&j, "leader_known", view.leader != 0);
    jw_object_end(&j);
}

static void put_history(const struct server *s, bool is_privileged, struct buf *out)
{
    struct report_members members;

    show_members(s, &members);
    report_put_history(out, &s->leaders, &members, mono_wall_ms());
    show_past_problems(s, is_privileged, PAST_PROBLEMS_MAX, out);
    show_failures(s, is_privileged, out);
    show_audit_records(s, is_privileged, out);
}

void show_history(void *server, struct buf *out)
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
    if (!is_privileged && public_access(s) == LOCK_LIST_NOTHING) {
        return false;
    }
    lock_changes_put_history(out, s->node, &s->leaders, name, mono_wall_ms(), is_privileged);
    return true;
}

bool show_lock_history_public(void *server, struct cursor name, struct buf *out)
{
    return show_lock_history(server, false, name, out);
}

/* Returns a number that changes when the history of locks changes, but at most once in
 * LOCK_LIST_AGE_MS. An overview with many locks is large, so changes of locks may trigger only a
 * few of them per second. */
static uint64_t locks_version(struct server *s)
{
    struct server_lock_history *h = &s->lock_history;
    uint64_t edits = node_lock_history(s->node)->edits;

    if (s->config->http_show_locks && edits != h->shown_edits && s->now >= h->show_at) {
        h->shown_edits = edits;
        h->show_at = s->now + LOCK_LIST_AGE_MS;
    }
    return h->shown_edits;
}

uint64_t show_overview_version(void *server)
{
    struct server *s = server;
    const uint64_t own[] = {s->leaders.edits,  s->past_problems.edits,
                            s->seen.state,     s->seen.leader,
                            s->seen.is_leader, s->seen_membership,
                            locks_version(s),  node_application_state(s->node)};
    struct node_health health;
    struct node_links links;

    node_health_get(s->node, s->now, &health);
    node_links_get(s->node, &health, &links);
    uint64_t version = hash64(health.by, own, sizeof own);
    version = hash64(version, links.mesh.missing_links[MESH_LASTING],
                     sizeof links.mesh.missing_links[MESH_LASTING]);
    for (uint32_t i = 0; i < health.count; i++) {
        const struct node_member_health *m = &health.members[i];
        const uint64_t row[] = {m->ability, m->disk, net_is_connected(s->net, m->id)};

        version = hash64(version, row, sizeof row);
    }
    return version;
}
