#include "raftctl/address/address.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/mman.h>

#include "base/human.h"
#include "base/mono.h"
#include "raftctl/address/announce.h"
#include "raftctl/address/host.h"
#include "raftctl/address/probe.h"
#include "raftctl/client/output.h"
#include "raftctl/sidecar/addon.h"
#include "raftctl/sidecar/exec.h"
#include "supervisor/lifetime.h"
#include "supervisor/vacancy.h"

enum {
    LOOK_MS = 250,     /* between two looks at the interface, unless a put does it */
    NO_LINK_MS = 1000, /* a holder outlasts this time without a link */
    PROBE_MS = 5000,   /* between two probes of a holder */
    WARN_MS = 60000,   /* between two warnings about another host */
};

struct address {
    struct addon addon; /* first */
    struct cidr cidr;
    struct link link;
    struct lifetime lifetime;
    int announcer;
    int prober; /* -1 with --force */
    struct vacancy vacancy;
    uint64_t probe_at, warn_at; /* of a holder; warn_at is 0 until its first probe */
    bool told_answered;
    /* The interface that may have the address; 0: none has. The guardians share this memory. */
    volatile uint32_t *put_on;
    bool needs_route;
    bool told_unannounced;
    uint64_t down_since; /* 0: the link works */
    uint64_t retry_at;
    char why_down[128];
};

/* ---- The interface ---- */

/* NULL: it works. Until the address is put, the interface may be replaced by one of the same name. */
static const char *why_down(struct addon *addon)
{
    struct address *a = (struct address *)addon;
    struct link link = {0};
    int code = netlink_link(*a->put_on, a->link.name, &link);
    const char *state = link.is_up ? "has no carrier" : "is down";

    a->link = code ? a->link : link;
    if (link.has_carrier) {
        return NULL;
    }
    (void)snprintf(a->why_down, sizeof a->why_down, "the interface %s %s%s", a->link.name,
                   code ? "is missing: " : state, code ? err_text(code) : "");
    return a->why_down;
}

/* ---- Putting and removing ---- */

static int take_off(struct address *a)
{
    int code = *a->put_on ? netlink_remove(&a->cidr, *a->put_on) : 0;

    a->lifetime.put_at = 0;
    *a->put_on = code ? *a->put_on : 0;
    return code;
}

/* Each release comes after this. If the removal fails, the kernel's has to be awaited. */
static int make_sure_it_is_gone(struct address *a)
{
    uint64_t gone_at = mono_after(mono_now_ms(), lifetime_linger_ms(&a->lifetime));
    int first = take_off(a), code = first;

    while (code && mono_now_ms() < gone_at) {
        (void)poll(NULL, 0, LOOK_MS);
        code = take_off(a);
    }
    *a->put_on = 0;
    return first;
}

static void tell_neighbours(struct address *a, uint64_t by)
{
    bool is_router = a->cidr.family == AF_INET6 && host_ipv6_has(&a->link, "forwarding");
    int code = announce(a->announcer, &a->cidr, &a->link, is_router, by);

    if (code && code != -ETIME && !a->told_unannounced) {
        ctl_warn("lock", "cannot announce %s on %s: %s. Clients may find it late",
                 cidr_text(&a->cidr).text, a->link.name, err_text(code));
        a->told_unannounced = true;
    }
}

/* The first address of its subnet needs more than the others. In doubt, it is the first. */
static int settle_in(struct address *a)
{
    struct survey s = {0};
    bool has_company =
        netlink_survey(&a->cidr, a->link.index, &s) == 0 && s.subnet_prefix == a->cidr.prefix;
    bool is_first = !has_company && !cidr_is_single(&a->cidr);

    a->needs_route = is_first && a->cidr.family == AF_INET6;
    return is_first && a->cidr.family == AF_INET ? netlink_keep_secondaries(a->link.index) : 0;
}

/* The first request fails if the address is there, which shows whether it has to be announced. */
static int put(struct address *a, uint64_t ends_at)
{
    const struct cidr *c = &a->cidr;
    uint64_t now = mono_now_ms(), by = lifetime_put_by(&a->lifetime, ends_at);
    uint32_t index = a->link.index, seconds = a->lifetime.seconds;

    *a->put_on = index;
    int code = netlink_put(c, index, seconds, false, by);
    bool is_new = code == 0;
    if (code == -EEXIST) {
        code = netlink_put(c, index, seconds, true, by);
    }
    if (code == 0 && mono_now_ms() >= by + LIFETIME_PUT_MS) { /* the lifetime may end too late */
        (void)take_off(a);
        return -ETIME;
    }
    if (code == 0 && is_new) {
        code = settle_in(a);
    }
    if (code == 0 && a->needs_route) {
        code = netlink_put_route(c, index, seconds);
    }
    if (code == 0 && lifetime_put(&a->lifetime, is_new || a->down_since, now)) {
        tell_neighbours(a, by);
    }
    return code;
}

static int not_put(const struct address *a, int code, struct ctl_error *e)
{
    return ctl_fail(e, -RD_EINVALID, "cannot add %s to %s: %s", cidr_text(&a->cidr).text,
                    a->link.name, code == -ETIME ? "the lease ends too soon" : err_text(code));
}

/* ---- Other hosts that have the address ---- */

/* The status is one after which systemd does not start the unit again. */
static int refuse_taken(const struct address *a, const struct mac_text *other, struct ctl_error *e)
{
    (void)ctl_fail(e, -RD_EINVALID,
                   "the lock is given up: another host (MAC %s) has %s on the network of %s. "
                   "Remove the address there, or choose an unused one. All hosts must use the same "
                   "lock name for it. If that MAC is a proxy that answers for unused addresses, "
                   "add --force",
                   other->text, cidr_text(&a->cidr).text, a->link.name);
    e->status = EXEC_FAILED;
    return e->code;
}

static int vet(struct addon *addon, struct holder *h, struct ctl_error *e)
{
    struct address *a = (struct address *)addon;
    struct mac_text other;

    if (a->prober < 0 || !a->link.has_neighbours) {
        return 0;
    }
    if (!a->vacancy.began) {
        a->vacancy = vacancy_begin(h->other_since, mono_now_ms());
    }
    bool is_answered = probe_take(a->prober, &other);
    enum vacancy_step step = vacancy_step(&a->vacancy, is_answered, mono_now_ms());
    if (step == VACANCY_TAKEN) {
        h->lock.end = LOCK_END_CHECK_FAILED;
        return refuse_taken(a, &other, e);
    }
    if (is_answered && !a->told_answered) {
        ctl_note(h->ctl,
                 "raftctl: lock: another host (MAC %s) has %s: waiting up to %s for its removal",
                 other.text, cidr_text(&a->cidr).text, human_duration_text(VACANCY_DOUBT_MS).text);
        a->told_answered = true;
    }
    if (step == VACANCY_PROBE) {
        probe_send(a->prober, &a->cidr, &a->link);
    }
    addon->due = a->vacancy.due;
    a->probe_at = a->vacancy.began + VACANCY_DOUBT_MS;
    return step == VACANCY_FREE ? 0 : ADDON_WAIT;
}

/* The puts make turns frequent enough. An answer before the first probe may be from the previous
 * holder. */
static void watch_others(struct address *a, uint64_t now)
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

/* ---- The add-on ---- */

static int put_first(struct address *a, uint64_t ends_at, struct ctl_error *e)
{
    struct survey s = {0};

    if (why_down(&a->addon)) {
        return ctl_fail(e, -RD_EINVALID, "the lock is given up: %s", a->why_down);
    }
    int code = netlink_survey(&a->cidr, a->link.index, &s);
    if (code == 0 && s.found_on) {
        return ctl_fail(e, -RD_EINVALID,
                        "the lock is given up: this host has %s already. Use one lock for each "
                        "address, and do not configure it in another way",
                        cidr_text(&a->cidr).text);
    }
    code = code ? code : put(a, ends_at);
    return code ? not_put(a, code, e) : 0;
}

/* Another host may succeed, and this one at its next start. */
static int won(struct addon *addon, struct holder *h, const struct spawn *how, struct ctl_error *e)
{
    struct address *a = (struct address *)addon;
    int code = put_first(a, h->deadline.ends_at, e);

    (void)how;
    if (code) {
        (void)make_sure_it_is_gone(a);
        e->status = EXEC_LOST;
    } else if (!h->inv->rest[0]) {
        ctl_note(h->ctl, "raftctl: lock: holding %s/%u on %s", cidr_text(&a->cidr).text,
                 a->cidr.prefix, a->link.name);
    }
    return code;
}

static int refresh(struct address *a, uint64_t ends_at, uint64_t now, struct ctl_error *e)
{
    const char *why = why_down(&a->addon);
    int code = why ? -ENETDOWN : put(a, ends_at);

    if (code == 0 || code == -ETIME) {
        a->down_since = code ? a->down_since : 0;
        return 0;
    }
    a->down_since = a->down_since ? a->down_since : now;
    a->retry_at = now + LOOK_MS;
    if (now < a->down_since + NO_LINK_MS) {
        return 0;
    }
    return why ? ctl_fail(e, -RD_EINVALID, "%s", why) : not_put(a, code, e);
}

/* The address stays while the program stops, unless the next holder may be starting. */
static int turn(struct addon *addon, struct holder *h, const struct job *j, struct ctl_error *e)
{
    struct address *a = (struct address *)addon;
    uint64_t now = mono_now_ms(), ends_at = h->lock.is_replaced ? 0 : h->deadline.ends_at;
    enum lifetime_step step = lifetime_step(&a->lifetime, ends_at, now);
    int code = 0;

    (void)j;
    if (step == LIFETIME_REMOVE || h->lock.is_replaced) {
        (void)take_off(a);
    } else if (step == LIFETIME_PUT && now >= a->retry_at) {
        code = refresh(a, ends_at, now, e);
    }
    if (a->prober >= 0 && a->lifetime.put_at) {
        watch_others(a, now);
    }
    addon->due = mono_later(lifetime_due(&a->lifetime, ends_at, now), a->retry_at);
    return code;
}

static int ended(struct addon *addon, struct holder *h, const struct job *j, int result,
                 struct ctl_error *e)
{
    struct address *a = (struct address *)addon;
    int code = make_sure_it_is_gone(a);

    (void)h, (void)j, (void)e;
    if (code) {
        ctl_warn("lock", "could not remove %s from %s at once, so the release has waited: %s",
                 cidr_text(&a->cidr).text, a->link.name, err_text(code));
    }
    return result;
}

static void orphaned(struct addon *addon)
{
    (void)make_sure_it_is_gone((struct address *)addon);
}

/* ---- The command ---- */

static int address_open(struct address *a, const struct invocation *inv, struct ctl_error *e)
{
    static const struct addon_kind kind = {.why_unfit = why_down,
                                           .vet = vet,
                                           .won = won,
                                           .turn = turn,
                                           .ended = ended,
                                           .orphaned = orphaned};
    uint64_t ttl_ms = inv->set[OPT_TTL] ? inv->number[OPT_TTL] : LOCK_TTL_MS_DEFAULT;

    if (ttl_ms < LIFETIME_TTL_MIN_MS) {
        return ctl_fail(e, -RD_EINVALID,
                        "--ttl %s is too short for --address: the kernel could not remove the "
                        "address before the lease ends. Use --ttl %ds or more",
                        human_duration_text(ttl_ms).text, LIFETIME_TTL_MIN_MS / 1000);
    }
    a->lifetime = lifetime_of(ttl_ms);
    a->addon =
        (struct addon){.kind = &kind, .fd = -1, .linger_ms = lifetime_linger_ms(&a->lifetime)};
    int code = host_find(inv->text[OPT_FLOATING], inv->text[OPT_INTERFACE], &a->cidr, &a->link, e);
    a->announcer = code ? code : host_open(&a->cidr, e);
    if (a->announcer < 0) {
        return a->announcer;
    }
    if (!inv->set[OPT_FORCE]) {
        a->prober = a->cidr.family == AF_INET ? a->announcer : probe_open(&a->cidr);
    }
    if (a->prober < 0 && !inv->set[OPT_FORCE]) {
        return ctl_fail(e, -RD_EINVALID,
                        "cannot look for other hosts with %s: %s. Allow packet sockets "
                        "(AF_PACKET), or add --force",
                        cidr_text(&a->cidr).text, err_text(a->prober));
    }
    a->put_on =
        mmap(NULL, sizeof *a->put_on, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    return a->put_on == MAP_FAILED ? not_put(a, -errno, e) : 0;
}

int address_lock_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct address a = {.prober = -1};
    struct invocation with_value = *inv;
    int code;

    if (inv->set[OPT_FLOATING]) {
        code = address_open(&a, inv, e);
    } else if (inv->set[OPT_INTERFACE] || inv->set[OPT_FORCE]) {
        code = ctl_fail(e, -RD_EUSAGE, "--%s has no effect without an address. Add --address IP",
                        inv->set[OPT_FORCE] ? "force" : "interface");
    } else {
        return lock_run(ctl, inv, e);
    }
    if (code) {
        e->status = EXEC_FAILED;
        return code;
    }
    const struct cidr_text value = cidr_text(&a.cidr);
    with_value.text[OPT_VALUE] = inv->set[OPT_VALUE] ? inv->text[OPT_VALUE] : value.text;
    with_value.set[OPT_VALUE] = true;
    return lock_run_with(ctl, &with_value, &a.addon, e);
}
