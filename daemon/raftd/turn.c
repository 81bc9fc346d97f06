/* The turn: what the loop thread repeats, in this order.
 *
 *   1  the event loop: callbacks queue frames, requests and completions, and decide nothing
 *   2  read the clock, once
 *   3  pass everything queued on to the node
 *   4  the node decides. The batch goes to the store, then messages to the members, then
 *      answers to the clients
 *   5  the steps of calls; then work that can wait: checkpoints, backups, certificates, health
 *   6  send the remaining output, free closed connections */
#include <errno.h>

#include "base/err.h"
#include "base/log.h"
#include "base/thread.h"
#include "raftd/internal.h"
#include "raftd/stop.h"

/* ---- The node's links ---- */

static void update_targets(struct server *s)
{
    struct node_target targets[NODE_TARGETS_MAX];
    uint32_t count = node_targets(s->node, targets);

    net_set_targets(s->net, targets, count);
}

static void update_hello(struct server *s)
{
    struct peer_hello hello;

    node_hello_get(s->node, &hello);
    net_set_hello(s->net, &hello);
}

void raftd_publish_initial_state(struct server *s)
{
    raftd_certs_update_hello(s);
    update_hello(s);
    update_targets(s);
    show_log_lines_begin(s);
}

/* ---- The engine ---- */

static void run_calls(struct server *s)
{
    uint64_t token;

    while (watch_take_ready(state_watches(node_state(s->node)), &token)) {
        calls_wake(&s->calls, token);
    }
    calls_run(&s->calls);
}

static bool calls_have_work(struct server *s)
{
    return calls_due(&s->calls) <= s->now || watch_any_ready(state_watches(node_state(s->node)));
}

/* ---- Signals ---- */

/* Returns the time at which a stop disconnects slow watches. Watches get their remaining events
 * before a stop, but a client that reads nothing must not delay the restart, during which local
 * clients cannot renew their leases. */
static mono_ms slow_watches_end(const struct server *s)
{
    return s->socket->resumed_at + s->config->election_timeout_ms;
}

/* Returns true if a stopping raftd should now refuse new requests. It does not while the handover
 * waits, because the local application still runs and needs its raftd. */
static bool drain_is_due(const struct server *s)
{
    return s->drain_until && !s->draining && !node_waits_to_hand_over(s->node);
}

/* Returns true if a requested stop should begin now. It first waits for a reload, which may change
 * how long the stop takes. */
static bool stop_is_due(const struct server *s)
{
    return s->stop_wanted && !s->drain_until && !raftd_file_delays_stop(s);
}

static void remove_file(void *file)
{
    unix_socket_remove(file);
}

/* Removes the admin socket's file, so that new clients learn at once that this raftd is gone.
 * Another thread does it, because the file system may be frozen. */
static void remove_socket(const struct server *s)
{
    struct unix_socket_file file = *admin_socket_file(s->admin);

    (void)thread_call_within(server_file_timeout_ms(s->config), "raftd-socket", remove_file, &file,
                             sizeof file);
}

/* Decides whether a program may delay the stop. Any user can run a program, and must not be able to
 * hold up a reboot. The decision stands during the stop, even if the standby is stopped, too. */
static void allow_delay(void *server, struct application *app)
{
    const struct server *s = server;

    app->delays_stop = !s->config->shutdown_transfer_timeout_ms && app->grace_ms &&
                       (app->is_privileged || node_application_is_service(s->node, app));
}

static void count_delaying(void *server, struct application *app)
{
    struct server *s = server;

    s->holders.delaying += app->delays_stop && holders_is_holding(&s->holders, app->client, s->now);
}

/* Sets the deadline of the stop. It moves closer when the last program that may delay the stop has
 * ended, so that the rest of the stop has only its usual time. */
static void limit_stop(struct server *s)
{
    s->holders.delaying = 0;
    admin_visit_applications(s->admin, count_delaying);
    const mono_ms until =
        s->now + stop_limit_ms(s->config->shutdown_transfer_timeout_ms, s->holders.delaying > 0);

    if (!s->drain_until || until < s->drain_until) {
        s->drain_until = until;
        node_retire(s->node, until);
    }
}

/* Advances a stop: after SIGTERM, a leader hands over, the open requests are finished, and the
 * process ends. */
static void drain_if_wanted(struct server *s)
{
    if (s->holders.delaying) {
        limit_stop(s);
    }
    if (stop_is_due(s)) {
        admin_visit_applications(s->admin, allow_delay);
        limit_stop(s);
        if (s->holders.delaying) {
            log_notice("raftd", "waiting for the programs of raftctl exec to stop",
                       LOG_U64("limit_ms", STOP_PROGRAMS_MS),
                       LOG_STR("do", "nothing; a second signal ends raftd and kills them at once"));
        }
    } else if (drain_is_due(s)) {
        s->draining = true;
        remove_socket(s);
        admin_drain(s->admin);
        api_drain(s->api);
        s->socket->resumed_at = s->now;
    }
    if (s->draining && s->now >= slow_watches_end(s)) {
        admin_drop_slow_streams(s->admin);
    }
}

/* Returns true if this node was removed and is still writing a batch, which a stop has to wait for.
 * A member gets unsaved entries again after its restart. A removed node does not, and `raftctl
 * reset` looks for the removal on its disk. */
static bool is_saving_its_removal(const struct server *s)
{
    return s->batch_in_flight && node_is_removed(s->node);
}

static bool may_exit(struct server *s)
{
    return s->draining &&
           (s->now >= s->drain_until ||
            (node_is_retired(s->node) && admin_is_drained(s->admin) && api_is_drained(s->api) &&
             !calls_have_work(s) && !is_saving_its_removal(s)));
}

/* ---- Step 4 ---- */

static int take_output(struct server *s, const struct node_out *out)
{
    if (out->fatal) {
        log_error("raftd", "cannot continue", LOG_STR("why", out->fatal_why), LOG_ERR(out->fatal));
        return out->fatal;
    }
    /* first, so our disk and the other members work at the same time */
    raftd_batch_submit(s, out->batch);
    if (out->hello_first) {
        update_hello(s); /* before the messages to a restarted member */
    }
    for (uint32_t i = 0; i < out->sends_count; i++) {
        net_send(s->net, out->sends[i].to, &out->sends[i].msg);
    }
    /* before answers to clients, because other members wait for these messages */
    net_flush(s->net);
    commands_answer(s, out->answers, out->answers_count);
    commands_status_invalidate(s); /* the status is rendered once for all of these answers */
    show_log_lines_turn(s, out);
    if (out->swap.index) {
        commands_audit_swap(s, &out->swap);
    }
    server_files_check_refusal(s, out);
    node_update_leader_history(s->node, &s->leaders);
    if (out->hello_changed) {
        update_hello(s);
    }
    if (out->targets_changed) {
        update_targets(s);
    }
    commands_watchers_run(s); /* before queries, which send new watchers their first line */
    commands_queries_run(s);
    shared_read_answer(&s->shared_read);
    commands_lock_states_turn(s);
    monitor_turn(s->monitor, s->now);
    return 0;
}

/* ---- The turn ---- */

static int turn(struct server *s)
{
    s->now = mono_now_ms();                            /* step 2 */
    if (node_begin(s->node, s->now, mono_wall_ms())) { /* step 3 */
        s->batch_since = s->now; /* the process was stopped, so its disk was not slow */
    }
    raftd_group_turn(s);
    raftd_file_turn(s); /* before a stop, which waits for a reload that came before it */
    drain_if_wanted(s);
    server_files_turn(s);
    /* Before new messages, because it releases the messages that waited for the disk. */
    int code = raftd_finish_commit(s);
    if (code) {
        return code;
    }
    raftd_checkpoint_finish(s);
    server_snapshots_turn(s);
    raftd_space_turn(s);
    raftd_inbox_feed(s);
    calls_begin(&s->calls, s->now);
    admin_take_requests(s->admin); /* requests of clients, an equal share from each connection */
    raftd_file_turn(s);            /* begins the read that these requests need */
    raftd_allow_turn(s);
    api_take_requests(s->api);
    owners_turn(s->owners);
    dns_turn(s->dns);
    shared_read_start(&s->shared_read);
    calls_ask(&s->calls);
    node_set_drained(s->node, s->calls.is_drained);
    node_set_grace(s->node, holders_grace(&s->holders, s->now));
    /* after raftd_finish_commit(), because the commit may have ended just now */
    raftd_stall_turn(s);
    code = take_output(s, node_end(s->node)); /* step 4 */
    node_out_clear(s->node);
    if (code) {
        return code;
    }
    run_calls(s); /* step 5 */
    api_turn(s->api);
    if (raftd_checkpoint_turn(s)) {
        calls_checkpoint(&s->calls);
    }
    commands_holders_turn(s);
    commands_backups_turn(s);
    commands_identify_turn(s);
    show_lock_log_lines(s);
    show_scan_turn(s);
    raftd_cache_files_turn(s);
    raftd_cert_watch_turn(s);
    raftd_backup_result_turn(s);
    server_address_turn(s);
    server_memory_limit_turn(s);
    server_health_turn(s);
    admin_flush(s->admin); /* step 6 */
    admin_reap(s->admin);
    server_share_descriptors(s);
    net_turn(s->net); /* last, because handshakes with strangers take time */
    return 0;
}

/* ---- When the next turn is due ---- */

/* Returns when this node's claim to lead expires, or UINT64_MAX if it has no claim or no watchers.
 * A claim expires without an event, and watchers have to learn of it. */
static mono_ms claim_ends(const struct server *s)
{
    struct node_public p;

    if (s->watches == 0 && !monitor_has_watchers(s->monitor)) {
        return UINT64_MAX;
    }
    node_public_get(s->node, s->now, &p);
    return p.is_leader ? mono_after(s->now, p.lease_remaining_ms) : UINT64_MAX;
}

static mono_ms lock_history_due(const struct server *s)
{
    const struct lock_history *locks = node_lock_history(s->node);

    return locks->search.is_on ? s->now : lock_news_due(&s->lock_history.news, locks);
}

/* Returns when the next turn is due, even if nothing arrives. */
static mono_ms next_turn(struct server *s)
{
    mono_ms at = node_deadline(s->node);

    at = mono_earlier(at, raftd_stall_due(s));
    at = mono_earlier(at, server_files_due(s));
    at = mono_earlier(at, systemd_watchdog(s->systemd, s->now));
    at = mono_earlier(at, claim_ends(s));
    at = mono_earlier(at, monitor_due(s->monitor));
    at = mono_earlier(at, shared_read_due(&s->shared_read));
    at = mono_earlier(at, commands_lock_states_due(s));
    at = mono_earlier(at, api_due(s->api));
    at = mono_earlier(at, raftd_allow_due(s));
    at = mono_earlier(at, owners_due(s->owners));
    at = mono_earlier(at, calls_due(&s->calls));
    at = mono_earlier(at, raftd_checkpoint_due(s));
    at = mono_earlier(at, lock_history_due(s));
    at = mono_earlier(at, s->problems.scan_at);
    at = mono_earlier(at, raftd_cache_files_due(s));
    at = mono_earlier(at, raftd_file_due(s));
    at = mono_earlier(at, raftd_group_due(s));
    at = mono_earlier(at, raftd_certs_due(s));
    at = mono_earlier(at, commands_backups_due(s));
    if (s->draining) {
        at = mono_earlier(at, holders_due(&s->holders, s->now));
        at = mono_earlier(at, s->drain_until);
        at = mono_earlier(at, slow_watches_end(s) > s->now ? slow_watches_end(s) : UINT64_MAX);
    }
    bool has_work = net_has_work(s->net) || admin_has_work(s->admin) || calls_have_work(s) ||
                    stop_is_due(s) || drain_is_due(s);
    return s->inbox_count || s->queries.count || has_work ? s->now : at;
}

static void arm_timer(struct server *s, mono_ms at)
{
    if (at == s->timer_at) {
        return;
    }
    if (at == UINT64_MAX) {
        (void)evtimer_del(s->timer);
    } else {
        (void)evtimer_add(s->timer, MONO_TIMEVAL(at > s->now ? at - s->now : 0));
    }
    s->timer_at = at;
}

int raftd_run(struct server *s)
{
    int code = turn(s);

    while (code == 0 && !may_exit(s)) {
        mono_ms at = next_turn(s);
        bool is_due = at <= s->now;
        if (!is_due) {
            arm_timer(s, at);
        }
        if (event_base_loop(s->base, EVLOOP_ONCE | (is_due ? EVLOOP_NONBLOCK : 0)) < 0) {
            log_error("raftd", "the event loop failed", LOG_ERR(-errno));
            return -RD_EDISK;
        }
        code = turn(s);
    }
    return code;
}
