/* The cluster, and the few things that core/node would do for its cores. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "explore.h"

struct world w;

void world_copy(struct world *to, const struct world *from)
{
    memcpy(to, from, offsetof(struct world, heap) + from->top);
}

void world_show(const char *before)
{
    if (w.g.trace.size) {
        (void)printf("%s%s", before, buf_str(&w.g.trace));
        w.g.trace.size = 0;
    }
}

void run(const char *format, ...)
{
    const bool quiet = w.g.quiet;
    char line[128];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(line, sizeof line, format, args);
    va_end(args);
    if (!quiet) {
        (void)puts(line);
    }
    golden_run(&w.g, line);
    w.g.trace.size = quiet ? 0 : w.g.trace.size;
    w.g.quiet = quiet;
    world_show("");
}

void wait_until(mono_ms at)
{
    if (at > w.g.now && !w.g.quiet) {
        run("wait %" PRIu64, at - w.g.now);
    }
    w.g.now = mono_later(at, w.g.now);
}

void world_form(bool is_shown, const char *commands)
{
    const uint32_t members = options[O_voters] + options[O_learners];

    w = (struct world){.g = {.quiet = !is_shown, .observe = safety_observe}};
    run("cluster %u members=%u entries=%u msgs=2 hasty=1", members + options[O_spare],
        options[O_voters], options[O_batch]);
    run("autosave on");
    run("form 1");
    for (raft_id id = options[O_voters] + 1; id <= w.g.count; id++) {
        restart(&w.g.cores[id]);
        if (id <= members) {
            run("quietly change 1 add %u", id);
            run("quietly settle");
            run("quietly advance 100");
            run("quietly settle");
        }
    }
    for (const char *at = commands; at; at = strchr(at + 1, ';')) {
        const char *command = at + strspn(at, "; ");

        run("%.*s", (int)strcspn(command, ";"), command);
    }
    for (uint32_t i = 0; i < BUDGETS; i++) {
        w.left[i] = (uint8_t)options[i];
    }
}

/* ---- Hosts ---- */

enum raft_role role_in(const struct raft_membership *m, const host *h)
{
    const struct raft_member *member = membership_find(m, h->id);

    return member && uuid_equal(&member->store_id, &h->config.store_id) ? member->role : 0;
}

void enter(const host *h)
{
    w.of[h->id].hashed_at = 0;
    if (w.g.autosave == w.of[h->id].is_slow) {
        run("autosave %s", w.g.autosave ? "off" : "on");
    }
}

void restart(host *h)
{
    h->piece.type = 0;
    run("restart %u", h->id);
    run(h->raft->state == RAFT_UNCONFIGURED ? "adopt %u" : "flush %u", h->id);
}

/* As in node/output.c, a message of an earlier term does not leave after its save. */
void end_slowness(host *h)
{
    const uint32_t earlier = w.g.queue_count;

    w.of[h->id].is_slow = false;
    enter(h);
    if (h->saves_count) {
        run("saved %u", h->id);
    }
    run(h->raft->disk_stalled ? "disk %u ok" : "flush %u", h->id);
    for (uint32_t i = w.g.queue_count; i-- > earlier;) {
        if (w.g.queue[i].term < h->raft->term) {
            lose(i);
        }
    }
}

/* A trace knows only the snapshot that the sender still has. */
void install(host *h)
{
    if (h->piece.type && w.g.cores[h->piece.from].state.index == h->piece.index) {
        run("install %u", h->id);
    }
    h->piece.type = 0;
}

/* ---- Messages ---- */

/* The rules of node/admission.c for a removed node, and for an id with another data directory. */
static bool admits(const host *h, const host *peer)
{
    const struct raft_membership *ours = membership_in_force(h->raft),
                                 *theirs = membership_in_force(peer->raft);
    const struct raft_member *listed = membership_find(ours, peer->id);
    const struct uuid *store = &peer->config.store_id;

    if (w.is_fair && !peers_find(h->raft, peer->id) &&
        membership_find_tombstone(raft_membership_committed(h->raft), peer->id, store)) {
        return false;
    }
    if (!listed || role_in(ours, peer)) {
        return true;
    }
    const raft_index added =
        role_in(theirs, peer) ? membership_find(theirs, peer->id)->added_at_index : 0;
    return added > listed->added_at_index ||
           (listed->added_at_index == ours->index && theirs->index > added &&
            added > h->raft->commit && !membership_find_tombstone(ours, peer->id, store));
}

/* Runs a command for one message of the queue. The search itself saves the time for the text. */
static void run_on(const char *command, uint32_t at)
{
    const struct raft_msg *m = &w.g.queue[at];
    uint32_t nth = 0, all = 0;

    for (const struct raft_msg *x = w.g.queue; x < w.g.queue + w.g.queue_count; x++) {
        all += x->from == m->from && x->to == m->to && x->type == m->type;
        nth = x == m ? all : nth;
    }
    run(all > 1 ? "%s %u->%u %s nth=%u" : "%s %u->%u %s", command, m->from, m->to,
        msgs_type_name(m->type), nth);
}

void lose(uint32_t at)
{
    if (w.g.quiet) {
        (void)golden_drop(&w.g, &(struct golden_filter){.nth = at + 1});
    } else {
        run_on("quietly drop", at);
    }
}

/* A node writes one snapshot at a time, and only in a term that is durable. */
void deliver(uint32_t at, bool stays)
{
    const struct raft_msg *m = &w.g.queue[at];
    host *h = &w.g.cores[m->to], *from = &w.g.cores[m->from];
    const bool is_snapshot = m->type == RAFT_MSG_SNAPSHOT;

    if (!h->started || !admits(h, from) || !admits(from, h) || (is_snapshot && h->piece.type)) {
        lose(at);
        return;
    }
    enter(h);
    if (w.g.quiet) {
        (void)golden_deliver(&w.g, &(struct golden_filter){.nth = at + 1}, 1, stays);
    } else {
        run_on(stays ? "duplicate" : "deliver", at);
    }
    if (is_snapshot && !save_hard_is_durable(h->raft)) {
        h->piece.type = 0;
    }
}
