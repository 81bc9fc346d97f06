#include "core/scan/lock_scan.h"

#include <string.h>

#include "core/call/standby.h"
#include "core/native/lock.h"
#include "core/node/locks/lock_analysis.h"
#include "core/state/internal_keys.h"
#include "core/state/pauses.h"

/* ---- The hosts of one lock ---- */

struct lock_hosts_reader {
    struct lock_hosts *hosts;
    uint32_t status_records_read, members_count;
    uint32_t seen_members[2 * LOCK_HOSTS_MAX + 1]; /* those in the queue, and those seen outside */
};

/* Adds a member to those seen for this lock. Returns false if it was seen already. */
static bool mark_member_seen(struct lock_hosts_reader *r, uint32_t member)
{
    for (uint32_t i = 0; i < r->members_count; i++) {
        if (r->seen_members[i] == member) {
            return false;
        }
    }
    r->seen_members[r->members_count++] = member;
    return true;
}

static void add_unready_host(struct lock_hosts *h, struct lock_unready_host unready)
{
    if (h->unready_count < LOCK_UNREADY_MAX) {
        h->unready_hosts[h->unready_count++] = unready;
    }
}

static void add_waiting_candidate(struct lock_hosts_reader *r, const struct status_record *n,
                                  uint64_t lease, uint32_t obstacles, struct lock_unready_host host)
{
    const struct standby_obstacle_texts words = standby_describe_obstacle(obstacles);

    host.state = obstacles ? words.state : "doubtful";
    host.why = words.why ? cursor_over(words.why, strlen(words.why)) : n->why_not_working;
    host.public_why = words.why ? host.why : n->public_why;
    if (!obstacles) {
        r->hosts->able_standbys[r->hosts->standby_count++] =
            (struct lock_standby){lease, host.member};
    }
    r->hosts->scan_cost++;
    (void)mark_member_seen(r, host.member);
    if (obstacles || n->flags & CANDIDATE_UNCONFIRMED) {
        add_unready_host(r->hosts, host);
    }
}

static void add_mismatched_waiter(struct lock_hosts *h, struct lock_mismatched_waiter differing)
{
    if (h->mismatched_count < LOCK_UNREADY_MAX) {
        h->mismatched_waiters[h->mismatched_count++] = differing;
    }
}

/* Returns true if this standby will ask for the lock as the preferred host, and get it. raftctl
 * does not ask while its check fails, or after the check has failed there with the lock
 * (request_lock_if_preferred()). */
static bool will_preempt_holder(const struct status_record *n, uint32_t obstacles,
                                const struct status_record *of_holder)
{
    return (n->flags & (CANDIDATE_PREFERRED | CANDIDATE_UNCONFIRMED | CANDIDATE_TRIED)) ==
               CANDIDATE_PREFERRED &&
           !obstacles && !(of_holder->flags & CANDIDATE_PREFERRED);
}

static void read_queue(const struct node *node, mono_ms now, struct cursor name,
                       struct lock_hosts_reader *r)
{
    const struct state *state = node_state(node);
    struct standby_facts facts = standby_collect_facts(node, now);
    const uint32_t counted =
        facts.has_quorum_contact ? STANDBY_KNOWN : STANDBY_KNOWN & ~STANDBY_MEMBER_FAULTS;
    struct state_kv at = r->hosts->queue.holder;
    const struct status_record of_holder = status_record_find(state, name, at.lease);
    const bool is_paused = pauses_find(state, name).revision != 0;

    r->hosts->systemd_units = of_holder.unit_names;
    (void)mark_member_seen(r, candidate_flags_find(state, at.lease).member);
    for (uint32_t place = 1;
         place <= LOCK_HOSTS_MAX && state_candidate_after(state, at.key, at.key_size, &at);
         place++) {
        const struct status_record n = status_record_find(state, name, at.lease);
        const struct lock_unready_host host = {
            .member = candidate_flags_find(state, at.lease).member, .queue_position = place};
        const uint32_t obstacles = standby_obstacles(&facts, &at, 0);

        add_waiting_candidate(r, &n, at.lease, obstacles & counted, host);
        if (!is_paused &&
            will_preempt_holder(&n, obstacles & (counted | STANDBY_DIFFERS), &of_holder)) {
            r->hosts->preferred_member = host.member;
        }
        if (obstacles & STANDBY_DIFFERS) {
            add_mismatched_waiter(r->hosts,
                                  (struct lock_mismatched_waiter){at.lease, host.member, place});
        }
    }
}

/* Lists a host that has lost the lock but cannot stop its work, whatever else its member does. It
 * is listed only once, although a host that has restarted has two such status records. */
static void add_stuck_former_holder(struct lock_hosts_reader *r, const struct status_record *n)
{
    static const char stuck[] = "stuck";
    struct lock_hosts *h = r->hosts;

    h->has_host_outside_queue = h->has_stuck_former_holder = true;
    (void)mark_member_seen(r, n->member);
    for (uint32_t i = 0; i < h->unready_count; i++) {
        if (h->unready_hosts[i].member == n->member && h->unready_hosts[i].state == stuck) {
            return;
        }
    }
    add_unready_host(
        h, (struct lock_unready_host){stuck, n->member, 0, n->why_not_working, n->public_why});
}

/* Adds one status record to the facts about a lock's hosts. Returns false when enough were read.
 * Each member counts once, because a host that leaves or rejoins the queue has two leases for a
 * moment, each with a status record. */
static bool read_status_record(void *reading, const struct status_record *n)
{
    struct lock_hosts_reader *r = reading;
    const struct lock_unready_host drained = {.state = "drained", .member = n->member};
    const struct lock_unready_host out = {"out", n->member, 0, n->why_not_working, n->public_why};
    const bool is_only_paused =
        (n->flags & (CANDIDATE_PAUSED | CANDIDATE_DRAINED)) == CANDIDATE_PAUSED;

    r->hosts->is_service |= (n->flags & CANDIDATE_SERVICE) != 0;
    if (!r->hosts->queue.length && !r->hosts->systemd_units.left) {
        r->hosts->systemd_units = n->unit_names;
    }
    if (n->flags & CANDIDATE_OUTSIDE && n->flags & CANDIDATE_STUCK) {
        add_stuck_former_holder(r, n);
    } else if (n->flags & CANDIDATE_OUTSIDE && !is_only_paused && mark_member_seen(r, n->member)) {
        const struct instance_facts facts = status_record_facts(n);

        r->hosts->has_host_outside_queue = true;
        add_unready_host(r->hosts, n->flags & CANDIDATE_DRAINED ? drained : out);
        if (!(n->flags & CANDIDATE_DRAINED) && n->why_not_working.left &&
            !(facts.has_ended && cause_is_failure(&facts.cause))) {
            r->hosts->unfit_host = out;
        }
    }
    return ++r->status_records_read < LOCK_HOSTS_MAX;
}

void lock_hosts_read(const struct node *node, mono_ms now, struct cursor name,
                     struct lock_hosts *out)
{
    const struct state *state = node_state(node);
    struct lock_hosts_reader r = {.hosts = out};

    *out = (struct lock_hosts){.queue = state_lock_queue(state, name.data, name.left)};
    if (out->queue.length) {
        read_queue(node, now, name, &r);
    }
    status_record_each(state, name, read_status_record, &r);
    out->lacks_standby = out->is_service && out->queue.length && !out->standby_count &&
                         !pauses_find(state, name).revision;
    out->scan_cost += r.status_records_read;
}

/* ---- All locks ---- */

struct lock_scan_state {
    const struct node *node;
    mono_ms now;
    uint64_t wall_ms; /* wall clock */
    struct lock_scan *scan;
    uint32_t status_records_read;
    struct cursor last_lock_name; /* the name that was added last */
};

static bool find_status_record(void *is_found, const struct status_record *n)
{
    *(bool *)is_found = n->flags != 0;
    return false;
}

/* Returns the facts of one lock, and adds the work done to `steps`. Every status request scans all
 * locks, so the queue is not walked if the lock has no status record. */
static struct lock_facts collect_lock_facts(const struct lock_scan_state *s, struct cursor name,
                                            const struct lock_record *r, uint32_t *steps)
{
    const struct state *state = node_state(s->node);
    struct lock_hosts h = {.queue = state_lock_queue(state, name.data, name.left)};
    bool has_status_record = false;

    status_record_each(state, name, find_status_record, &has_status_record);
    if (has_status_record) {
        lock_hosts_read(s->node, s->now, name, &h);
    }
    const bool is_held = h.queue.length > 0, is_paused = pauses_find(state, name).revision != 0;
    const bool is_blocked = !is_held && !is_paused && h.has_host_outside_queue;
    const bool was_left = !is_held && !is_paused && r && lock_analysis_is_abandoned(r, s->wall_ms);
    const struct lock_candidate_state m = lock_read_flags(state, name, h.queue.holder.lease);
    const struct service_record *service =
        services_find(node_services(s->node), SERVICE_LOCK, name);
    const bool is_critical =
        service && service_is_critically_down(&service->status, (service_time)s->now);

    *steps += 1 + h.scan_cost;
    return (struct lock_facts){.name = name,
                               .record = r,
                               .waiter_count = h.queue.length - is_held,
                               .past_holder_count = r ? r->log->holder_count : 0,
                               .failure_count = r ? r->log->failure_count : 0,
                               .is_held = is_held,
                               .is_abandoned = was_left || (is_blocked && h.is_service),
                               .is_flapping = r && lock_analysis_flaps(r, s->wall_ms).is_flapping,
                               .is_stuck = m.is_stuck,
                               .has_stuck_former_holder = h.has_stuck_former_holder,
                               .is_paused = is_paused,
                               .is_down = m.is_down_while_paused || is_critical,
                               .is_starting = m.is_starting && !is_paused,
                               .lacks_standby = h.lacks_standby,
                               .is_moving = m.is_evicted || m.is_stopping || m.is_starting,
                               .are_all_hosts_out = is_blocked};
}

struct lock_facts lock_scan_one(const struct node *node, mono_ms now, uint64_t now_ms,
                                struct cursor name)
{
    const struct lock_record *r = lock_history_find(node_lock_history(node), name.data, name.left);

    return collect_lock_facts(
        &(struct lock_scan_state){.node = node, .now = now, .wall_ms = now_ms}, name,
        r && r->log ? r : NULL, &(uint32_t){0});
}

static int compare_names(struct cursor a, struct cursor b)
{
    return key_compare(a.data, a.left, b.data, b.left);
}

/* Inserts a lock into the list, which is sorted by name. Most locks arrive in that order, so few
 * entries have to move. */
static void insert_lock_sorted(struct lock_scan *all, const struct lock_facts *f)
{
    uint32_t at = all->count++;

    for (; at > 0 && compare_names(all->locks[at - 1].name, f->name) > 0; at--) {
        all->locks[at] = all->locks[at - 1];
    }
    all->locks[at] = *f;
}

static void add_lock(const struct lock_scan_state *s, struct cursor name,
                     const struct lock_record *r)
{
    struct lock_scan *all = s->scan;
    const struct lock_facts f = collect_lock_facts(s, name, r, &all->scan_cost);

    if (f.is_held || f.are_all_hosts_out || f.is_paused ||
        (r && lock_analysis_is_visible(r, s->wall_ms))) {
        insert_lock_sorted(all, &f);
        all->abandoned_count += f.is_abandoned;
        all->flapping_count += f.is_flapping;
        all->stuck_count += f.is_stuck;
        all->stuck_former_holder_count += f.has_stuck_former_holder;
        all->paused_count += f.is_paused;
        all->no_standby_count += f.lacks_standby;
    }
}

static void add_lock_without_history(const struct lock_scan_state *s, struct cursor name)
{
    const struct lock_record *r =
        lock_history_find(node_lock_history(s->node), name.data, name.left);

    if (!r || !r->log) {
        add_lock(s, name, NULL);
    }
}

static bool add_paused_lock(void *search, const struct lock_pause *p)
{
    const struct lock_scan_state *s = search;

    add_lock_without_history(s, p->lock_name);
    return s->scan->count < LOCK_SCAN_MAX - 1; /* the first status record needs a slot */
}

static bool add_lock_of_status_record(void *search, const struct status_record *n)
{
    struct lock_scan_state *s = search;

    if (n->flags & (CANDIDATE_SERVICE | CANDIDATE_OUTSIDE | CANDIDATE_STUCK | CANDIDATE_STOPPING) &&
        compare_names(n->lock_name, s->last_lock_name)) {
        s->last_lock_name = n->lock_name;
        if (!pauses_find(node_state(s->node), n->lock_name).revision) {
            add_lock_without_history(s, n->lock_name);
        }
    }
    return ++s->status_records_read < LOCK_SCAN_RECORDS_MAX && s->scan->count < LOCK_SCAN_MAX;
}

void lock_scan_all(const struct node *node, mono_ms now, uint64_t now_ms, struct lock_scan *out)
{
    const struct lock_history *h = node_lock_history(node);
    struct lock_scan_state s = {.node = node,
                                .now = now,
                                .wall_ms = now_ms,
                                .scan = out,
                                .last_lock_name = cursor_over("", 0)};

    *out = (struct lock_scan){0};
    for (uint32_t i = 0; i < h->log_count; i++) {
        add_lock(&s, cursor_over(h->records_with_log[i]->name, h->records_with_log[i]->name_size),
                 h->records_with_log[i]);
    }
    pauses_each(node_state(node), add_paused_lock, &s);
    status_record_each(node_state(node), cursor_over(NULL, 0), add_lock_of_status_record, &s);
    out->scan_cost += s.status_records_read;
}

void lock_scan_add_configured(const struct node *node, mono_ms now, uint64_t now_ms,
                              const struct application_list *listed, struct lock_scan *scan)
{
    for (uint32_t i = 0; i < listed->count && scan->count < LOCK_SCAN_MAX; i++) {
        const struct cursor name = cursor_over(listed->names[i], strlen(listed->names[i]));
        uint32_t at = 0;

        while (at < scan->count && compare_names(scan->locks[at].name, name) != 0) {
            at++;
        }
        if (at == scan->count) {
            const struct lock_facts f = lock_scan_one(node, now, now_ms, name);

            insert_lock_sorted(scan, &f);
        }
    }
}
