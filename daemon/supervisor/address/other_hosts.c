#include "supervisor/address/other_hosts.h"

#include <stdio.h>

#include "base/human.h"
#include "client/output.h"
#include "supervisor/address/host.h"
#include "supervisor/address/probe.h"

enum {
    ROUND_MS = 125,  /* outside the queue and on a holder: the minimum wait for replies */
    PROBE_MS = 5000, /* between two probes of a holder */
    WARN_MS = 60000, /* between two warnings about another host */
};

struct mac_text {
    char text[3 * ETH_ALEN];
};

static struct mac_text responder_mac_text(const struct address *a)
{
    const uint8_t *m = a->probe_round.responder.bytes;
    struct mac_text out;

    (void)snprintf(out.text, sizeof out.text, "%02x:%02x:%02x:%02x:%02x:%02x", m[0], m[1], m[2],
                   m[3], m[4], m[5]);
    return out;
}

int others_open_probe_socket(struct addresses *all, struct ctl_error *e)
{
    struct cidr list[OPTION_VALUES_MAX];

    for (uint32_t i = 0; i < all->count; i++) {
        list[i] = all->items[i].cidr;
    }
    all->probe_fd = all->announce_fds[0] < 0 ? probe_open() : all->announce_fds[0];
    const int code =
        all->probe_fd < 0 ? all->probe_fd : probe_filter_addresses(all->probe_fd, list, all->count);
    if (code) {
        (void)ctl_fail(e, -RD_EINVALID,
                       "cannot look for other hosts with %s: %s. Allow packet sockets "
                       "(AF_PACKET), or add --force",
                       cidr_text(&all->items[0].cidr).text, err_text(code));
        return host_set_exit_status(code, e);
    }
    return 0;
}

/* ---- Rounds ---- */

static void record_reply(void *addresses, const struct probe_answer *answer)
{
    struct addresses *all = addresses;

    for (struct address *a = all->items; a < all->items + all->count; a++) {
        if (a->link.index == answer->interface_index && cidr_is_same(&a->cidr, &answer->address)) {
            probe_round_add_reply(&a->probe_round, answer->reply_kind, answer->from);
        }
    }
}

static void forget_answers(struct addresses *all)
{
    probe_receive(all->probe_fd, record_reply, all);
    for (struct address *a = all->items; a < all->items + all->count; a++) {
        a->probe_round = (struct probe_round){0};
    }
}

/* Sends one round of probes for all addresses. A holder does not ping, because the other host would
 * ask for its MAC, and so announce the address. */
static void begin_round(struct addresses *all)
{
    uint32_t index = all->items[0].link.index;

    for (const struct address *a = all->items; a < all->items + all->count; a++) {
        index = a->link.index == index ? index : 0;
    }
    probe_bind_interface(all->probe_fd, index);
    for (struct address *a = all->items; a < all->items + all->count; a++) {
        a->probe_round.sends_ping &= !a->lifetime.last_refresh_at;
        if (a->link.is_ethernet) {
            probe_send(all->probe_fd, &a->cidr, &a->link, &a->probe_round);
        }
    }
}

struct probe_finding {
    enum probe_round_result result; /* the worst of all addresses */
    const struct address *address;  /* NULL with PROBE_ROUND_NO_HOST */
};

static struct probe_finding end_round(struct addresses *all)
{
    struct probe_finding worst = {PROBE_ROUND_NO_HOST, NULL};

    probe_receive(all->probe_fd, record_reply, all);
    for (struct address *a = all->items; a < all->items + all->count; a++) {
        a->probe_round.has_own_mac_reply &= !a->lifetime.last_refresh_at;
        const enum probe_round_result result = probe_round_end(&a->probe_round);

        worst = result > worst.result ? (struct probe_finding){result, a} : worst;
    }
    return worst;
}

/* ---- The resource ---- */

static void report_address_taken(struct addresses *all, const struct address *a)
{
    (void)ctl_fail(&all->probe.error, -RD_ENOT_READY,
                   "another host (MAC %s) has %s on the network of %s. "
                   "Remove the address there, or give all hosts one lock name for it. If that MAC "
                   "is an ARP proxy, add --force",
                   responder_mac_text(a).text, cidr_text(&a->cidr).text, a->link.name);
    struct error_details *trouble = resource_report_error(&all->probe, EVENT_FAILED);
    trouble->is_transient = true;
    trouble->release_cause = ENDING_ADDRESS_TAKEN;
    vacancy_start_backoff(&all->vacancy, mono_now_ms());
}

static struct host_fitness evaluate_fitness(struct resource *r, struct resource_context *c)
{
    struct addresses *all = r->self;
    const uint64_t now = mono_now_ms();
    const bool is_due = now >= all->probe_round_ends_at;

    (void)c;
    if (!vacancy_is_backing_off(&all->vacancy, is_due && end_round(all).address, now)) {
        return (struct host_fitness){.status = FITNESS_FIT};
    }
    if (is_due) {
        begin_round(all);
        all->probe_round_ends_at = ctl_deadline_in(ROUND_MS);
    }
    return (struct host_fitness){.status = FITNESS_UNFIT, .why = r->error.message};
}

static void start_conflict_probe(struct resource *r, struct resource_context *c)
{
    const struct tenure *t = &c->supervisor->tenure;
    struct addresses *all = r->self;

    forget_answers(all);
    all->vacancy = vacancy_begin(t->has_waited_in_queue, t->deadline.has_short_ttl, mono_now_ms());
    all->has_printed_other_host = false;
    all->probe_round_ends_at = all->next_conflict_warning_at = 0;
    all->next_holder_probe_at = all->vacancy.probing_began_at + VACANCY_MAX_LINGER_MS;
    for (const struct address *a = all->items; a < all->items + all->count; a++) {
        r->next_poll_at = a->link.is_ethernet ? 0 : r->next_poll_at;
    }
    if (r->next_poll_at) {
        (void)resource_report(r, EVENT_UP);
    }
}

static void check_addresses_unused(struct addresses *all, const struct resource_context *c)
{
    struct resource *r = &all->probe;
    const struct probe_finding found = end_round(all);
    const struct address *a = found.address;
    const enum vacancy_step step = vacancy_step(&all->vacancy, a != NULL, mono_now_ms());

    r->next_poll_at = UINT64_MAX;
    if (a && step == VACANCY_TAKEN) {
        report_address_taken(all, a);
    } else if (a && found.result == PROBE_ROUND_HOST && !all->has_printed_other_host) {
        ctl_note(c->ctl,
                 "raftctl: lock: another host (MAC %s) has %s: waiting up to %s for its removal",
                 responder_mac_text(a).text, cidr_text(&a->cidr).text,
                 human_duration_text(VACANCY_MAX_LINGER_MS).text);
        all->has_printed_other_host = true;
    }
    if (step == VACANCY_PROBE) {
        begin_round(all);
        r->next_poll_at = all->vacancy.next_step_at =
            ctl_deadline_in(all->vacancy.probe_interval_ms); /* the send may have been late */
    } else if (step == VACANCY_FREE) {
        (void)resource_report(r, EVENT_UP);
    }
}

/* Probes periodically on a holder, and warns if another host has an address, too. It needs no
 * timer, because refreshing the addresses wakes the loop often enough. Replies from before a probe
 * are discarded, because they may be from the previous holder. */
static void probe_while_holding(struct addresses *all, uint64_t now)
{
    struct probe_finding found = {PROBE_ROUND_NO_HOST, NULL};

    if (all->probe_round_ends_at && now >= all->probe_round_ends_at) {
        found = end_round(all);
        all->probe_round_ends_at = 0;
    }
    if (found.address && found.result == PROBE_ROUND_HOST && now >= all->next_conflict_warning_at) {
        ctl_warn("lock",
                 "another host (MAC %s) has %s, too, so clients may reach the wrong one. Remove "
                 "the address there",
                 responder_mac_text(found.address).text, cidr_text(&found.address->cidr).text);
        all->next_conflict_warning_at = now + WARN_MS;
    }
    if (now >= all->next_holder_probe_at) {
        forget_answers(all);
        all->next_holder_probe_at = now + PROBE_MS;
    } else if (found.result != PROBE_ROUND_UNCLEAR) {
        return;
    }
    begin_round(all);
    all->probe_round_ends_at = ctl_deadline_in(ROUND_MS);
}

static void poll_conflict_probe(struct resource *r, struct resource_context *c)
{
    struct addresses *all = r->self;
    const uint64_t now = mono_now_ms();

    if (now >= r->next_poll_at) {
        check_addresses_unused(all, c);
    } else if (all->items[0].lifetime.last_refresh_at) {
        probe_while_holding(all, now);
    }
}

static void stop_conflict_probe(struct resource *r, struct resource_context *c)
{
    (void)c;
    (void)resource_report(r, EVENT_DOWN);
}

const struct resource_kind others_probe = {.evaluate_fitness = evaluate_fitness,
                                           .start = start_conflict_probe,
                                           .poll = poll_conflict_probe,
                                           .stop = stop_conflict_probe};
