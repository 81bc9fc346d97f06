#include "raftctl/address/others.h"

#include "base/human.h"
#include "raftctl/address/probe.h"
#include "raftctl/client/output.h"

enum {
    SHUNNED_MS = 125, /* between two probes outside the line */
    PROBE_MS = 5000,  /* between two probes of a holder */
    WARN_MS = 60000,  /* between two warnings about another host */
};

static void send_probes(const struct addresses *all)
{
    for (const struct address *a = all->items; a < all->items + all->count; a++) {
        if (a->link.has_neighbours) {
            probe_send(a->prober, &a->cidr, &a->link);
        }
    }
}

/* An address for which another host has answered; NULL: none. */
static const struct address *take_answers(const struct addresses *all, struct mac_text *other)
{
    const struct address *taken = NULL;

    for (const struct address *a = all->items; a < all->items + all->count; a++) {
        taken = probe_take(a->prober, other) ? a : taken;
    }
    return taken;
}

static void report_taken(struct addresses *all, const struct address *a,
                         const struct mac_text *other)
{
    (void)ctl_fail(&all->probe.error, -RD_ENOT_READY,
                   "another host (MAC %s) has %s on the network of %s. "
                   "Remove the address there, or give all hosts one lock name for it. If that MAC "
                   "is an ARP proxy, add --force",
                   other->text, cidr_text(&a->cidr).text, a->link.name);
    struct trouble *trouble = resource_report_error(&all->probe, EVENT_FAILED);
    trouble->may_pass = true;
    trouble->ending = ENDING_ADDRESS_TAKEN;
    vacancy_shun(&all->vacancy, mono_now_ms());
}

static struct fitness judge(struct resource *r, struct scene *c)
{
    struct addresses *all = r->self;
    struct mac_text other;
    const uint64_t now = mono_now_ms();

    (void)c;
    if (!vacancy_is_shunned(&all->vacancy, take_answers(all, &other) != NULL, now)) {
        return (struct fitness){.verdict = FITNESS_FIT};
    }
    if (now >= all->probe_at) {
        send_probes(all);
        all->probe_at = now + SHUNNED_MS;
    }
    return (struct fitness){FITNESS_UNFIT, r->error.message};
}

static void start(struct resource *r, struct scene *c)
{
    const struct tenure *t = &c->supervisor->tenure;
    struct addresses *all = r->self;

    all->vacancy = vacancy_begin(t->has_waited, t->deadline.is_short, mono_now_ms());
    all->told_answered = false;
    for (struct address *a = all->items; a < all->items + all->count; a++) {
        a->probe_at = all->vacancy.began + VACANCY_DOUBT_MS;
        a->warn_at = 0;
        r->due = a->link.has_neighbours ? 0 : r->due;
    }
    if (r->due) {
        (void)resource_report(r, EVENT_UP);
    }
}

static void turn(struct resource *r, struct scene *c)
{
    struct addresses *all = r->self;
    struct mac_text other;

    if (r->due == UINT64_MAX) {
        return;
    }
    const struct address *taken = take_answers(all, &other);
    enum vacancy_step step = vacancy_step(&all->vacancy, taken != NULL, mono_now_ms());
    r->due = step == VACANCY_TAKEN || step == VACANCY_FREE ? UINT64_MAX : all->vacancy.due;
    if (taken && step == VACANCY_TAKEN) {
        report_taken(all, taken, &other);
    } else if (taken && !all->told_answered) {
        ctl_note(
            c->ctl, "raftctl: lock: another host (MAC %s) has %s: waiting up to %s for its removal",
            other.text, cidr_text(&taken->cidr).text, human_duration_text(VACANCY_DOUBT_MS).text);
        all->told_answered = true;
    }
    if (step == VACANCY_PROBE) {
        send_probes(all);
        r->due = all->vacancy.due =
            ctl_deadline(all->vacancy.pause_ms); /* the send may have been late */
    } else if (step == VACANCY_FREE) {
        (void)resource_report(r, EVENT_UP);
    }
}

static void stop(struct resource *r, struct scene *c)
{
    (void)c;
    (void)resource_report(r, EVENT_DOWN);
}

const struct resource_kind others_probe = {
    .judge = judge, .start = start, .turn = turn, .stop = stop};

/* The puts make turns frequent enough. An answer before the first probe may be from the previous
 * holder. */
void others_watch(struct address *a, uint64_t now)
{
    struct mac_text other;

    if (probe_take(a->prober, &other) && a->warn_at && now >= a->warn_at) {
        ctl_warn(
            "lock",
            "another host (MAC %s) has %s, too, so clients may reach the wrong one. Remove the "
            "address there",
            other.text, cidr_text(&a->cidr).text);
        a->warn_at = now + WARN_MS;
    }
    if (now >= a->probe_at) {
        probe_send(a->prober, &a->cidr, &a->link);
        a->probe_at = now + PROBE_MS;
        a->warn_at = a->warn_at ? a->warn_at : now;
    }
}
