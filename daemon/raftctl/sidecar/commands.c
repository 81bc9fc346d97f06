#include "raftctl/sidecar/commands.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "raftctl/address/address.h"
#include "raftctl/client/holders.h"
#include "raftctl/sidecar/check.h"
#include "raftctl/sidecar/loop.h"

enum { GRACE_MS_DEFAULT = 2000, TTL_MS_DEFAULT = 10000 };

static uint64_t number_or(const struct invocation *inv, enum option_id id, uint64_t usual)
{
    return inv->set[id] ? inv->number[id] : usual;
}

/* A wait of 0 is one try, for which raftd has its usual time. */
static struct loop_plan plan_of(const struct ctl *ctl, const struct invocation *inv,
                                const struct claim_kind *kind, uint64_t wait_ms)
{
    return (struct loop_plan){.ctl = ctl,
                              .inv = inv,
                              .settings = {.kind = kind,
                                           .ttl_ms = number_or(inv, OPT_TTL, TTL_MS_DEFAULT),
                                           .grace_ms = number_or(inv, OPT_GRACE, GRACE_MS_DEFAULT),
                                           .wait_ms = wait_ms ? wait_ms : ctl->timeout_ms,
                                           .tries_once = wait_ms == 0}};
}

static int result_of(int code, struct ctl_error *e)
{
    if (code < 0 && e->status == 0) {
        e->status = SUPERVISOR_FAILED;
    }
    return code < 0 ? e->code : code;
}

/* `last` may be NULL. */
static int supervise(struct loop_plan *plan, struct resource *last, struct ctl_error *e)
{
    struct check check;
    int code = check_open(&check, plan->inv, e);

    if (code == 0) {
        loop_plan_add(plan, plan->inv->set[OPT_CHECK] ? &check.resource : NULL);
        loop_plan_add(plan, last);
        code = loop_run(plan, e);
    }
    if (code == -RD_EUSAGE) {
        e->code =
            -RD_EINVALID; /* such as a socket path that is too long: the usage would not help */
    }
    return code;
}

/* `value` NULL: the name of this host. */
static int supervise_lock(struct loop_plan *plan, const char *value, struct resource *last,
                          struct ctl_error *e)
{
    char host[HOST_NAME_MAX + 1] = "";

    (void)gethostname(host, sizeof host);
    value = plan->inv->set[OPT_VALUE] ? plan->inv->text[OPT_VALUE] : value ? value : host;
    plan->value = blob_copy(value, strlen(value));
    int code = lock_name_read(plan->inv->args[0], &plan->name, e);
    code = code ? code : supervise(plan, last, e);
    blob_unref(plan->name);
    blob_unref(plan->value);
    return code;
}

int exec_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct loop_plan plan =
        plan_of(ctl, inv, &claim_of_leadership, number_or(inv, OPT_WAIT_TIMEOUT, UINT64_MAX));

    return result_of(supervise(&plan, NULL, e), e);
}

static int supervise_address(struct loop_plan *plan, struct ctl_error *e)
{
    struct address address;
    const int code = address_open(&address, plan->inv, plan->settings.ttl_ms, e);

    if (code) {
        return code;
    }
    loop_plan_add(plan, plan->inv->set[OPT_FORCE] ? NULL : &address.probe);
    return supervise_lock(plan, cidr_text(&address.cidr).text, &address.resource, e);
}

int lock_run(struct ctl *ctl, const struct invocation *inv, struct ctl_error *e)
{
    struct loop_plan plan =
        plan_of(ctl, inv, &claim_of_lock, number_or(inv, OPT_WAIT_TIMEOUT, UINT64_MAX));

    if (inv->set[OPT_FLOATING]) {
        return result_of(supervise_address(&plan, e), e);
    }
    if (inv->set[OPT_INTERFACE] || inv->set[OPT_FORCE]) {
        return result_of(ctl_fail(e, -RD_EUSAGE,
                                  "--%s has no effect without an address. Add --address IP",
                                  inv->set[OPT_FORCE] ? "force" : "interface"),
                         e);
    }
    return result_of(supervise_lock(&plan, NULL, NULL, e), e);
}

int lock_try(const struct ctl *ctl, const struct invocation *inv, struct resource *record,
             struct ctl_error *e)
{
    struct ctl quiet = *ctl;
    struct loop_plan plan = plan_of(&quiet, inv, &claim_of_lock, 0);

    quiet.quiet = true;
    return result_of(supervise_lock(&plan, NULL, record, e), e);
}
