#include "supervisor/address/address.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

#include "base/mono.h"
#include "base/ttl.h"
#include "client/output.h"
#include "supervisor/address/address_option.h"
#include "supervisor/address/announce.h"
#include "supervisor/address/host.h"
#include "supervisor/address/other_hosts.h"
#include "supervisor/lockfile/lock_file.h"

enum {
    POLL_MS = 250,     /* between two checks of the interface, unless a put does one */
    LEFT_MS = 25,      /* between two checks for an address that a killed holder has left */
    NO_LINK_MS = 1000, /* a holder tolerates a missing link for this long */
    ALL_PUT_MS = 600,  /* more than the time between two puts */
};

/* ---- The interface ---- */

/* Refreshes the state of the address's interface, and returns why it does not work, or NULL if it
 * does. Until the address is added, the interface may be replaced by one of the same name. */
static const char *check_link_state(struct address *a)
{
    struct net_interface link = {0};
    int code = netlink_get_link(*a->added_interface_index, a->link.name, &link);
    const char *state = link.is_up ? "has no carrier" : "is down";

    a->needs_new_announcement |=
        code == 0 && (memcmp(link.mac, a->link.mac, sizeof link.mac) != 0 ||
                      link.carrier_changes != a->link.carrier_changes);
    a->link = code ? a->link : link;
    if (link.has_carrier) {
        return NULL;
    }
    (void)snprintf(a->why_down, sizeof a->why_down, "the interface %s %s%s", a->link.name,
                   code ? "is missing: " : state, code ? err_text(code) : "");
    return a->why_down;
}

/* Finds the interface and the prefix length for the address. Returns 0, or an error. After the
 * first success, the interface's name and the prefix length no longer change. */
static int find_interface(struct address *a, struct ctl_error *e)
{
    struct cidr whole = a->cidr;
    struct net_interface link;
    const int code = host_find_interface(a->interface, &whole, &link, e);

    if (code == 0) {
        a->cidr = whole;
        a->link = link;
        a->interface = a->link.name;
    }
    return code;
}

/* Returns true if the address has a packet filter whose attachment points need a check of their
 * own. They need none if the previous address has the same interface and subnet. */
static bool needs_own_filter_check(const struct address *a)
{
    const struct address *p = a->previous_in_lock;

    return a->filter.tc_handle &&
           (!p || p->link.index != a->link.index || !cidr_contains(&p->cidr, &a->cidr));
}

static struct host_fitness evaluate_fitness(struct resource *r, struct resource_context *c)
{
    struct address *a = r->self;
    const bool fails = find_interface(a, &r->error) ||
                       (needs_own_filter_check(a) &&
                        filter_check_attachable(&a->filter, a->link.index, &r->error));
    const char *why = fails ? r->error.message : check_link_state(a);

    (void)c;
    return (struct host_fitness){.status = why ? FITNESS_UNFIT : FITNESS_FIT, .why = why};
}

/* ---- Putting and removing ---- */

static int remove_address(struct address *a)
{
    int code =
        *a->added_interface_index ? netlink_remove_address(&a->cidr, *a->added_interface_index) : 0;

    if (*a->added_interface_index &&
        a->cidr.family == AF_INET) { /* it may have the host's own source */
        netlink_remove_route(&a->cidr, *a->added_interface_index);
    }
    if (code == 0 && *a->added_interface_index && a->filter.tc_handle) {
        filter_remove(&a->filter, *a->added_interface_index);
    }
    a->lifetime.last_refresh_at = 0;
    *a->added_interface_index = code ? *a->added_interface_index : 0;
    return code;
}

static void announce_address(struct address *a, uint64_t by)
{
    bool is_router = a->cidr.family == AF_INET6 && host_ipv6_setting_is_on(&a->link, "forwarding");
    int code = announce(a->announce_fd, &a->cidr, &a->link, is_router, by);

    if (code && code != -ETIME && !a->has_warned_announce_failed) {
        ctl_warn("lock", "cannot announce %s on %s: %s. Clients may find it late",
                 cidr_text(&a->cidr).text, a->link.name, err_text(code));
        a->has_warned_announce_failed = true;
    }
}

/* Prepares the interface after the address was newly added. Returns 0, or -errno. The first address
 * of a subnet needs a route (IPv6) or promote_secondaries (IPv4). If the host's addresses cannot be
 * listed, the address counts as the first. */
static int prepare_interface(struct address *a)
{
    struct address_scan s = {0};
    bool has_own_address = netlink_scan_addresses(&a->cidr, a->link.index, &s) == 0 &&
                           s.subnet_prefix == a->cidr.prefix;
    bool is_first = !has_own_address && !cidr_has_full_prefix(&a->source.vip_with_chosen_prefix);

    a->needs_route = is_first && a->cidr.family == AF_INET6;
    return is_first && a->cidr.family == AF_INET
               ? netlink_keep_secondaries(a->link.index)
               : source_remove_other_prefix(&a->source, &a->cidr, a->link.index);
}

/* Adds the address or restarts its lifetime, and announces it if that is due. Returns 0, or -errno.
 * The first request fails if the address is already there, which shows whether it is new. */
static int add_or_refresh_address(struct address *a, uint64_t ends_at)
{
    const struct cidr *c = source_choose_vip_prefix(&a->source, &a->cidr, a->link.index);
    uint64_t now = mono_now_ms(), by = lifetime_refresh_deadline(&a->lifetime, ends_at);
    uint32_t index = a->link.index, seconds = a->lifetime.kernel_lifetime_s;

    *a->added_interface_index = index;
    int code = netlink_put_address(c, a->label, index, seconds, false, by);
    bool is_new = code == 0;
    if (code == -EEXIST) {
        code = netlink_put_address(c, a->label, index, seconds, true, by);
    }
    if (code == 0 && mono_now_ms() >= by + LIFETIME_PUT_MS) { /* the lifetime may end too late */
        (void)remove_address(a);
        return -ETIME;
    }
    if (code == 0 && is_new) {
        a->was_readded |= a->was_added && a->source.is_vip_missing;
        a->was_added = true;
        code = prepare_interface(a);
    }
    if (code == 0) {
        code = a->needs_route ? netlink_put_route(c, c, index, seconds)
                              : source_update_route(&a->source, &a->cidr, index);
    }
    if (code == 0 &&
        lifetime_record_refresh(&a->lifetime,
                                is_new || a->link_down_since || a->needs_new_announcement, now)) {
        a->needs_new_announcement = false;
        announce_address(a, by);
    }
    return code;
}

/* Attaches the packet filter if there is one, and then adds or refreshes the address. Returns 0, or
 * an error. The filter is attached each time, because an interface may be new, or another program
 * may have removed the filter. */
static int attach_filter_and_refresh(struct address *a, uint64_t ends_at, struct ctl_error *e)
{
    *a->added_interface_index = a->link.index;
    if (a->filter.drop_period &&
        filter_attach(&a->filter, a->link.index, !a->lifetime.last_refresh_at, e)) {
        return e->code;
    }
    const int code = add_or_refresh_address(a, ends_at);
    if (code) {
        (void)ctl_fail(e, -RD_EINVALID, "cannot add %s to %s: %s", cidr_text(&a->cidr).text,
                       a->link.name, code == -ETIME ? "the lease ends too soon" : err_text(code));
    }
    return code;
}

/* ---- The address ---- */

static void renew_filter_deadline(struct resource *r, struct resource_context *c)
{
    const struct deadline *d = &c->supervisor->tenure.deadline;
    struct address *a = r->self;

    if (a->filter.drop_period) {
        a->lifetime.filter_margin_ms = deadline_margin_ms(d);
        filter_set_drop_period(&a->filter, deadline_kill_at(d),
                               lifetime_gone_by(&a->lifetime, d->ends_at));
    }
}

static int add_address_first_time(struct address *a, uint64_t ends_at, struct ctl_error *e)
{
    struct address_scan s = {0};

    if (check_link_state(a)) {
        return ctl_fail(e, -RD_EINVALID, "the lock is given up: %s", a->why_down);
    }
    const int code = netlink_scan_addresses(&a->cidr, a->link.index, &s);
    if (code) {
        return ctl_fail(e, -RD_EINVALID, "cannot list the addresses of this host: %s",
                        err_text(code));
    }
    if (s.found_on_interface) {
        (void)ctl_fail(e, -RD_EINVALID,
                       "the lock is given up: this host has %s already. Use one lock for each "
                       "address, and do not configure it in another way",
                       cidr_text(&a->cidr).text);
        return -EEXIST;
    }
    return attach_filter_and_refresh(a, ends_at, e);
}

/* Tries to add the address for the first time, and reports the result. A failure gets the status
 * SUPERVISOR_LOST, because another host may succeed, and so may this one at its next start. */
static void try_to_start(struct address *a, const struct resource_context *c)
{
    struct resource *r = &a->resource;
    const int code = add_address_first_time(a, c->supervisor->tenure.deadline.ends_at, &r->error);

    if (code == -EEXIST && mono_now_ms() < a->old_address_wait_until) {
        r->next_poll_at = ctl_deadline_in(LEFT_MS);
        return;
    }
    a->old_address_wait_until = 0;
    if (code) {
        resource_report_error(r, EVENT_FAILED)->exit_status = SUPERVISOR_LOST;
        r->pending_event.error.release_cause = ENDING_DIED;
        return;
    }
    if (!c->invocation->program_argv[0]) {
        ctl_note(c->ctl, "raftctl: lock: holding %s/%u on %s%s", cidr_text(&a->cidr).text,
                 a->cidr.prefix, a->link.name,
                 a->source.vip_with_chosen_prefix.prefix == a->cidr.prefix
                     ? ""
                     : ", as /32, so that it is not the source of this host's connections");
    }
    (void)resource_report(r, EVENT_UP);
}

/* Starts the address resource. With a packet filter, an address of the previous holder on this host
 * may have survived its lease, so the start may wait for it to expire. */
static void start_address_resource(struct resource *r, struct resource_context *c)
{
    struct address *a = r->self;

    a->kernel_expiry_at = a->link_down_since = a->retry_at = 0;
    a->was_added = a->was_readded = false;
    a->old_address_wait_until =
        a->filter.drop_period ? ctl_deadline_in(lifetime_linger_ms(&a->lifetime)) : 0;
    renew_filter_deadline(r, c);
    try_to_start(a, c);
}

static int refresh_address(struct address *a, uint64_t ends_at, uint64_t now, struct ctl_error *e)
{
    const char *why = check_link_state(a);
    const int code =
        why ? ctl_fail(e, -RD_EINVALID, "%s", why) : attach_filter_and_refresh(a, ends_at, e);

    if (code == 0 || code == -ETIME) {
        a->link_down_since = code ? a->link_down_since : 0;
        return 0;
    }
    a->link_down_since = a->link_down_since ? a->link_down_since : now;
    a->retry_at = now + POLL_MS;
    return now < a->link_down_since + NO_LINK_MS ? 0 : code;
}

/* Refreshes or removes a holder's address, as its lifetime and the lease require. The address stays
 * while the program stops, unless the next holder may be starting. */
static void maintain_address(struct address *a, const struct tenure *t, uint64_t now)
{
    struct resource *r = &a->resource;
    uint64_t ends_at = t->is_replaced ? 0 : t->deadline.ends_at;
    enum lifetime_action step = lifetime_next_action(&a->lifetime, ends_at, now);

    if (step == LIFETIME_REMOVE || t->is_replaced) {
        (void)remove_address(a);
    } else if (step == LIFETIME_PUT && now >= a->retry_at &&
               refresh_address(a, ends_at, now, &r->error)) {
        (void)resource_report_error(r, EVENT_FAILED);
    }
    r->next_poll_at = mono_earlier(
        mono_later(lifetime_next_action_at(&a->lifetime, ends_at, now), a->retry_at),
        a->filter.drop_period ? lifetime_remove_at(&a->lifetime, ends_at) : UINT64_MAX);
}

/* Removes the address, and reports when it is gone. If the removal fails, it is repeated until the
 * kernel has certainly expired the address. */
static void make_sure_it_is_gone(struct address *a, uint64_t now)
{
    const int code = remove_address(a);

    a->remove_error = a->remove_error ? a->remove_error : code;
    a->resource.next_poll_at = now + POLL_MS;
    if (code && now < a->kernel_expiry_at) {
        return;
    }
    *a->added_interface_index = 0;
    if (a->remove_error) {
        ctl_warn("lock", "could not remove %s from %s at once, so the release has waited: %s",
                 cidr_text(&a->cidr).text, a->link.name, err_text(a->remove_error));
    }
    (void)resource_report(&a->resource, EVENT_DOWN);
}

/* Warns that the address had vanished and was added again, and schedules --notify. Other addresses
 * may be missing, too, so --notify waits until each has been refreshed. */
static void report_address_readded(struct address *a, struct resource_context *c)
{
    ctl_warn("lock",
             "%s was gone from %s, and is added again. Routes that depended on it are lost%s",
             cidr_text(&a->cidr).text, a->link.name,
             c->invocation->given[OPT_NOTIFY] ? ", so --notify runs again" : "");
    a->was_readded = false;
    c->renotify_at = ctl_deadline_in(c->invocation->addresses.count > 1 ? ALL_PUT_MS : 0);
}

static void poll_address_resource(struct resource *r, struct resource_context *c)
{
    struct address *a = r->self;

    if (a->kernel_expiry_at) {
        make_sure_it_is_gone(a, mono_now_ms());
    } else if (a->old_address_wait_until) {
        try_to_start(a, c);
    } else {
        maintain_address(a, &c->supervisor->tenure, mono_now_ms());
    }
    if (a->was_readded) {
        report_address_readded(a, c);
    }
}

static void stop_address_resource(struct resource *r, struct resource_context *c)
{
    struct address *a = r->self;

    (void)c;
    a->remove_error = 0;
    a->kernel_expiry_at = mono_deadline_after(mono_now_ms(), lifetime_linger_ms(&a->lifetime));
    make_sure_it_is_gone(a, mono_now_ms());
}

/* ---- The options ---- */

static int parse_address_option(struct address *a, const char *text, struct ctl_error *e)
{
    struct address_option s;

    if (address_option_parse(text, &s, e)) {
        return e->code;
    }
    a->cidr = s.cidr;
    memcpy(a->label, s.label, sizeof a->label);
    if (s.interface[0]) {
        memcpy(a->link.name, s.interface, sizeof a->link.name);
        a->interface = a->link.name;
    }
    return 0;
}

static bool is_duplicate_address(const struct address *a, const struct address *b)
{
    return cidr_is_same(&a->cidr, &b->cidr) &&
           !(cidr_is_link_local(&a->cidr) && a->interface && b->interface &&
             strcmp(a->interface, b->interface) != 0);
}

static int open_sockets(struct addresses *all, struct address *a, struct ctl_error *e)
{
    int *shared = &all->announce_fds[a->cidr.family == AF_INET6];

    a->announce_fd = *shared =
        *shared < 0 ? host_open_announcer(&a->cidr, a->filter.tc_handle, e) : *shared;
    if (a->announce_fd < 0) {
        return a->announce_fd;
    }
    const int code = a->filter.tc_handle ? filter_load(&a->filter, e) : 0;
    return code || !needs_own_filter_check(a) ? code
                                              : filter_trial_attach(&a->filter, a->link.index, e);
}

/* Checks for --dry-run that the packet filter can be loaded and attached. Returns 0, or an error. A
 * missing privilege is only a warning, because the unit may have privileges that this process
 * lacks. */
static int check_filter(struct address *a, struct ctl_error *e)
{
    const int code = a->previous_in_lock ? 0 : filter_load(&a->filter, e);

    if (code == -RD_EPERMISSION) {
        ctl_warn("lock", "%s", e->message);
    } else if (code) {
        return code;
    }
    return filter_check_attachable(&a->filter, a->link.index, e);
}

/* Parses one --address, finds its interface, and opens its sockets. Returns 0, or an error. A
 * network problem may be transient, so only --dry-run fails for it. */
static int open_one_address(struct addresses *all, struct address *a, const struct invocation *inv,
                            bool is_short, struct ctl_error *e)
{
    int code = parse_address_option(a, inv->addresses.text[a - all->items], e);

    for (const struct address *other = all->items; code == 0 && other < a; other++) {
        if (is_duplicate_address(a, other)) {
            return ctl_fail(e, -RD_EINVALID, "--address: %s is given twice",
                            cidr_text(&a->cidr).text);
        }
    }
    code = code ? code : find_interface(a, e);
    /* the clean-up record has the TTL as raftd has raised it */
    if (is_short || inv->given[OPT_CLEAN_UP]) {
        filter_init(&a->filter, &a->cidr);
    }
    if (inv->given[OPT_CLEAN_UP]) {
        *a->added_interface_index = code ? 0 : a->link.index;
        return 0;
    }
    a->is_from_keepalived = inv->given[OPT_DRY_RUN] && code == -RD_ENOT_READY &&
                            host_has_keepalived_address(a->interface, &a->cidr, &a->link);
    code = a->is_from_keepalived ? 0 : code;
    if (inv->given[OPT_DRY_RUN] && is_short && code == 0) {
        return check_filter(a, e);
    }
    if (inv->given[OPT_DRY_RUN] || (code && code != -RD_ENOT_READY)) {
        return code;
    }
    return open_sockets(all, a, e);
}

bool addresses_are_probed(const struct invocation *inv)
{
    return !inv->given[OPT_FORCE] && !inv->given[OPT_ATTACH]; /* A8 */
}

int addresses_open(struct addresses *all, const struct invocation *inv, uint64_t ttl_ms,
                   struct ctl_error *e)
{
    static const struct resource_kind kind = {.evaluate_fitness = evaluate_fitness,
                                              .start = start_address_resource,
                                              .poll = poll_address_resource,
                                              .renew_deadline = renew_filter_deadline,
                                              .stop = stop_address_resource};

    if (!inv->addresses.count) {
        return 0;
    }
    if (ttl_is_short(ttl_ms) && inv->given[OPT_FORCE]) {
        (void)ctl_fail(e, -RD_EINVALID,
                       "--force does not work with a TTL below 3s, because a new holder then has "
                       "to look for the previous one. Leave it out, or use --ttl 3s or more");
        return lock_file_add_error_location(inv, inv->file_line[OPT_FORCE], e);
    }
    uint32_t *shared = mmap(NULL, OPTION_VALUES_MAX * sizeof *shared, PROT_READ | PROT_WRITE,
                            MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED) {
        (void)ctl_fail(e, -RD_EINVALID, "--address: %s", err_text(-ENOMEM));
        return host_set_exit_status(-ENOMEM, e);
    }
    all->probe = (struct resource){.kind = &others_probe, .self = all};
    all->announce_fds[0] = all->announce_fds[1] = -1;
    for (all->count = 0; all->count < inv->addresses.count; all->count++) {
        struct address *a = &all->items[all->count];

        *a = (struct address){.resource = {.kind = &kind, .self = a},
                              .lifetime = lifetime_for_ttl(ttl_ms),
                              .interface = inv->text[OPT_INTERFACE],
                              .previous_in_lock = all->count ? a - 1 : NULL,
                              .added_interface_index = &shared[all->count]};
        a->resource.traits.linger_ms = lifetime_linger_ms(&a->lifetime);
        if (open_one_address(all, a, inv, ttl_is_short(ttl_ms), e)) {
            return lock_file_add_error_location(inv, inv->addresses.file_line[all->count], e);
        }
    }
    const bool probes =
        addresses_are_probed(inv) && !inv->given[OPT_DRY_RUN] && !inv->given[OPT_CLEAN_UP];
    return probes && others_open_probe_socket(all, e)
               ? lock_file_add_error_location(inv, inv->addresses.file_line[0], e)
               : 0;
}
