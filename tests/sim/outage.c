/* The faults and the operator of an outage. `recover` and `restore` are done as in raftctl/data, on
 * the simulated disks. Invariants 28 and 29, as far as they concern the line of the lock. */
#include "copies.h"

#include <stdio.h>

#include "base/check.h"
#include "base/minmax.h"
#include "core/native/lock.h"
#include "core/node/locks/eviction.h"
#include "core/raft/membership.h"

typedef unsigned long long ull;

static struct state_kv holder_in(const struct state *state)
{
    struct blob *name = blob_copy("m", 1);
    const struct state_kv holder = lock_holder(state, name);

    blob_unref(name);
    return holder;
}

static struct raft_view view_of(const struct sim_host *h)
{
    struct raft_view view;

    raft_view_get(node_raft(h->node), &view);
    return view;
}

/* ---- Continuing with outdated data ---- */

static raft_term term_by_clock(const struct sim *s)
{
    return (SIM_EPOCH_MS + s->now / 1000) / 10;
}

/* The state, which is freed, replaces all that the directory has. `mark` lacks only its sums. */
static void continue_with(struct sim *s, struct sim_store *store, struct state *state,
                          struct state_position mark)
{
    struct outage *o = s->outage;
    struct node_checkpoint all = {.replaces_all = true, .position = mark};

    tenants_recovered(s, state);
    o->evicted.since = s->now;
    o->evicted.fence = o->revision = SIM_EPOCH_MS * 1000 + s->now;
    sim_trace(s, NULL, "the cluster continues after entry %llu, with the holder %llu",
              (ull)state_applied_index(state), (ull)holder_in(state).create_revision);
    state_forget_all_requests(state);
    eviction_after_data_loss(state, o->revision, NULL);
    state_export_rows(state, &all.rows);
    all.position.revision = state_revision(state);
    all.position.digest = state_digest(state);
    states_write(&store->rows, &all);
    vdisk_write(&store->disk, &(struct raft_save){.has_new_base = true,
                                                  .discards_whole_log = true,
                                                  .base = mark.log_point});
    store->disk.term = mark.log_point.term;
    store->disk.vote = store->id.bytes[0];
    blob_unref(mark.log_point.membership);
    state_rows_done(&all.rows);
    state_free(state);
    s->stats.recoveries++;
}

/* The other hosts never start again. */
static void stop_all(struct sim *s, uint32_t survivors)
{
    for (uint32_t i = 0; i < s->knobs.hosts; i++) {
        struct sim_host *h = &s->hosts[i];

        h->restart_in = sim_range(s, 50000, sim_timeouts(s, 2));
        host_crash(s, h, "the majority is lost");
        h->store->gone = !(survivors & 1U << i);
        h->founder_listed = false;
    }
    network_heal(s);
}

static struct raft_log_point last_point(const struct sim_store *store)
{
    raft_index last = states_durable(store);
    const struct raft_entry *e = vdisk_entry(&store->disk, last);

    if (last == store->rows.mark.log_point.index) {
        return store->rows.mark.log_point;
    }
    return e ? (struct raft_log_point){.index = last, .term = e->term, .chain_hash = e->chain_hash}
             : store->disk.base;
}

static struct sim_store *newest(const struct sim *s)
{
    struct sim_store *best = NULL;
    struct raft_log_point highest = {0};

    for (const struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        const struct raft_log_point p = last_point(h->store);
        bool is_newer =
            p.term > highest.term || (p.term == highest.term && p.index > highest.index);

        if (!h->store->gone && is_newer) {
            best = h->store;
            highest = p;
        }
    }
    return best;
}

/* The hosts with the lowest ids survive. They may have been cut off before. */
static uint32_t minority(const struct sim *s)
{
    return (1U << s->knobs.hosts / 2) - 1;
}

static void recover(struct sim *s)
{
    struct raft_membership *m = mem_dup(raft_membership(node_raft(s->hosts->node)), sizeof *m);

    stop_all(s, minority(s));
    struct sim_store *store = newest(s);
    rd_assert(store != NULL);
    const struct raft_log_point last = last_point(store);
    m->index = last.index + 1;
    for (raft_id id = s->knobs.hosts / 2 + 1; id <= s->knobs.hosts; id++) {
        membership_apply(m, &(struct raft_change){.kind = RAFT_CHANGE_REMOVE, .id = id}, m->index);
    }
    const struct raft_entry e = {.index = m->index,
                                 .term = term_by_clock(s),
                                 .type = RAFT_ENTRY_MEMBERSHIP,
                                 .data = membership_encode(m)};
    const struct raft_log_point at = {e.index, e.term, raft_next_chain_hash(last.chain_hash, &e),
                                      e.index, e.data};
    continue_with(s, store, states_replay(store, last.index),
                  (struct state_position){.log_point = at, .is_from_snapshot = true});
    mem_free(m);
}

static void restore(struct sim *s)
{
    struct outage *o = s->outage;
    struct raft_membership *m = mem_zalloc(sizeof *m);
    struct sim_host *h = s->hosts;

    stop_all(s, 0);
    h->store = disk_new(h);
    h->store->disk.cluster = h->store->id;
    struct raft_member self = {.id = h->id,
                               .role = RAFT_VOTER,
                               .store_id = h->store->id,
                               .added_at_index = o->backup_index};
    (void)snprintf(self.address, sizeof self.address, "10.0.0.%u:7400", h->id);
    membership_insert(m, &self);
    const struct raft_log_point at = {.index = o->backup_index,
                                      .term = term_by_clock(s),
                                      .membership_index = o->backup_index,
                                      .membership = membership_encode(m)};
    continue_with(s, h->store, states_replay(&o->backup, at.index),
                  (struct state_position){.log_point = at});
    mem_free(m);
}

static void back_up(struct sim *s, const struct sim_host *h)
{
    struct outage *o = s->outage;
    raft_index index = min_u64(state_applied_index(node_state(h->node)), states_durable(h->store));

    if (index > 2 && !h->batch && !h->checkpoint) {
        vdisk_done(&o->backup.disk);
        states_done(&o->backup.rows);
        vdisk_copy(&h->store->disk, &o->backup.disk);
        states_copy(&h->store->rows, &o->backup.rows);
        o->backup_index = index;
    }
}

static bool minority_has_data(const struct sim *s)
{
    for (uint32_t i = 0; i < s->knobs.hosts / 2; i++) {
        if (!host_is_up(&s->hosts[i]) || view_of(&s->hosts[i]).durable_index < 2) {
            return false;
        }
    }
    return true;
}

/* A second loss restores a backup, which may be the same one again. */
static void lose_majority(struct sim *s)
{
    struct outage *o = s->outage;

    if (o->backup_index && (o->recoveries || sim_dice(s, 2))) {
        restore(s);
    } else if (!o->recoveries && minority_has_data(s)) {
        recover(s);
    } else if (!o->recoveries) {
        return;
    }
    o->losses_left--;
    o->loss_at = s->now + sim_range(s, 1000000, 6000000);
    s->recovering = o->losses_left == 0;
    s->knobs.faults_until = s->now;
}

/* ---- Before that ---- */

static void cut_off(struct sim *s, uint32_t mask)
{
    sim_trace(s, NULL, "partition: mask %x", mask);
    for (uint32_t from = 0; from < s->knobs.hosts; from++) {
        for (uint32_t to = 0; to < s->knobs.hosts; to++) {
            s->links[from][to].blocked = (mask >> from & 1U) != (mask >> to & 1U);
        }
    }
}

static void disturb(struct sim *s)
{
    struct outage *o = s->outage;
    struct sim_host *h = &s->hosts[sim_dice(s, s->knobs.hosts)];
    uint64_t dice = sim_dice(s, 12);

    if (o->copies) {
        copies_disturb(s);
    }
    if (s->now >= o->loss_at) {
        lose_majority(s);
    } else if (dice < 3) {
        tenants_evict(s);
    } else if (dice < 6 && host_is_up(h) && (!o->backup_index || dice == 3)) {
        back_up(s, h);
    } else if (dice == 6) {
        host_crash(s, h, "struck");
    } else if (dice > 9 && !o->recoveries) {
        cut_off(s, dice == 10 ? minority(s) : 1U << (h->id - 1));
    } else if (dice == 7) {
        network_heal(s);
    }
}

/* ---- The line, as the leader has it ---- */

/* On the slowest clock, with time for the commit. */
static sim_us time_to_expire(const struct sim *s)
{
    return OUTAGE_TTL_MAX_MS * 10000 / 9 + sim_timeouts(s, 3);
}

/* Each leader counts the TTL again. */
static void check_line(struct sim *s, const struct sim_host *leader)
{
    struct outage *o = s->outage;
    uint64_t fence = holder_in(node_state(leader->node)).create_revision;

    if (fence > o->evicted.fence || !fence) {
        o->evicted.fence = s->now > o->evicted.since + sim_timeouts(s, 1) ? 0 : o->evicted.fence;
    } else if (s->now > o->evicted.since + time_to_expire(s) &&
               s->now > o->steady_since + time_to_expire(s)) {
        sim_breaks(s, leader, 28, "fence %llu holds %llu ms after its eviction", (ull)fence,
                   (ull)(s->now - o->evicted.since) / 1000);
    }
}

static void look(struct sim *s)
{
    struct outage *o = s->outage;

    for (const struct sim_host *h = s->hosts; h < s->hosts + s->knobs.hosts; h++) {
        if (host_is_up(h) && raft_claim_remaining(node_raft(h->node), host_clock(s, h))) {
            o->steady_since = view_of(h).term == o->term ? o->steady_since : s->now;
            o->term = view_of(h).term;
            check_line(s, h);
            return;
        }
    }
    o->term = 0;
}

/* A holder of the lost data has had time to renew, and a new one has begun. At worst each client
 * before that one dies, or renews a refused lease for a long time. */
bool outage_is_over(struct sim *s)
{
    const struct outage *o = s->outage;
    sim_us calm = s->knobs.faults_until;

    if (!s->recovering) {
        return false;
    }
    const bool copies_run = !o->copies || copies_have_begun(s, calm);
    if (s->now > calm + 4 * OUTAGE_TENANTS * time_to_expire(s) && !copies_run) {
        sim_breaks(s, NULL, 32, "no copy of an application starts after the recovery");
    }
    if (s->now > calm + 4 * OUTAGE_TENANTS * time_to_expire(s)) {
        sim_breaks(s, NULL, 29, "no client gets the lock after the recovery");
    }
    return copies_run && o->begun_at > calm && s->now > calm + sim_timeouts(s, 6);
}

bool outage_takes(struct sim *s, const struct sim_event *e)
{
    if (e->type == SIM_EV_CONTESTANT) {
        tenant_act(s, e->number);
    } else if (e->type == SIM_EV_LINKS) {
        network_links(s);
        look(s);
        sim_push(s, SIM_EV_LINKS, s->now + sim_timeouts(s, 0.25), 0);
    } else if (e->type == SIM_EV_NEMESIS) {
        disturb(s);
        if (!s->recovering) {
            sim_push(s, SIM_EV_NEMESIS, s->now + 1 + sim_dice(s, sim_timeouts(s, 2)), 0);
        }
    } else {
        return e->type == SIM_EV_RESTART && s->hosts[e->host].store->gone;
    }
    return true;
}

void outage_setup(struct sim *s)
{
    uint32_t hosts = sim_dice(s, 3) ? 3 : 5;

    s->knobs = (struct sim_knobs){.hosts = hosts,
                                  .founders = (1U << hosts) - 1,
                                  .timeout_ms = 500,
                                  .bounded_clocks = true,
                                  .notice = true,
                                  .wire = sim_dice(s, 4) == 0,
                                  .batch_turns = true,
                                  .delay_min = 100,
                                  .delay_max = sim_range(s, 200, 20000),
                                  .disk_min = 100,
                                  .disk_max = sim_range(s, 200, 10000),
                                  .keep_entries = 1000,
                                  .keep_bytes = 1 << 20,
                                  .hold_bytes = 1 << 20,
                                  .install_slow = 500000,
                                  .piece_bytes = 1000,
                                  .checkpoint_chance = 20000,
                                  .stall_after = 2000000};
    s->config.raft.election_timeout_ms = s->knobs.timeout_ms;
    s->config.raft.heartbeat_ms = s->knobs.timeout_ms / 3;
    s->config.state_bytes_max = 1U << 30;
    s->config.apply_entries_max = 256;
    s->outage = mem_zalloc(sizeof *s->outage);
    s->outage->subscriber = (struct subscriber){.sim = s, .is_lost = true};
    prng_seed(&s->outage->subscriber.dice, s->seed);
    s->outage->losses_left = sim_dice(s, 3) ? 1 : 2;
    s->outage->loss_at = sim_range(s, 3000000, 10000000);
    sim_trace(s, NULL, "an outage of %u nodes", hosts);
    sim_push(s, SIM_EV_LINKS, 1000, 0);
    sim_push(s, SIM_EV_NEMESIS, sim_timeouts(s, 4), 0);
    tenants_setup(s);
}
