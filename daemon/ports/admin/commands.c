/* Finds the command of a request, and runs or refuses it. */
#include <stdio.h>
#include <string.h>

#include "base/err.h"
#include "base/log.h"
#include "base/minmax.h"
#include "ports/admin/internal.h"

static const struct admin_command *find_command(const struct admin_ops *ops, const char *name)
{
    for (const struct admin_command *const *table = ops->command_tables; *table; table++) {
        for (const struct admin_command *row = *table; row->name; row++) {
            if (row->name[0] == name[0] && strcmp(row->name, name) == 0) {
                return row;
            }
        }
    }
    return NULL;
}

/* ---- Refusals ---- */

static void refuse_unknown_command(struct admin_conn *c, const struct admin_request *r)
{
    struct buf text = BUF_INIT;

    buf_put_str(&text, "unknown command '");
    for (const char *p = r->command; *p; p++) { /* these bytes may be printed on a terminal */
        buf_put_u8(&text, *p >= 0x20 && *p < 0x7f ? (uint8_t)*p : '?');
    }
    buf_put_str(&text, "': this raftd knows");
    for (const struct admin_command *const *table = c->admin->ops.command_tables; *table; table++) {
        for (const struct admin_command *row = *table; row->name; row++) {
            buf_printf(&text, " %s,", row->name);
        }
    }
    text.size--; /* the last comma */
    admin_conn_reply(c, r->id, -RD_EINVALID, buf_str(&text), "{\"unknown\":true}");
    buf_done(&text);
}

static void refuse_permission(struct admin_conn *c, const struct admin_request *r)
{
    char text[192];
    uint64_t dropped;

    if (admin_may_log(c->admin, &dropped)) {
        log_warning("admin", "refused a command", LOG_STR("command", r->command),
                    LOG_U64("uid", c->credentials.uid), LOG_I64("pid", c->credentials.pid),
                    LOG_U64("suppressed", dropped));
    }
    (void)snprintf(
        text, sizeof text,
        "this command needs root, raftd's own user or a member of [admin] group; uid %u is "
        "none of them",
        (unsigned)c->credentials.uid);
    admin_conn_reply(c, r->id, -RD_EPERMISSION, text, "");
}

static uint32_t request_timeout_ms(const struct admin_request *r)
{
    if (r->timeout_ms == 0) {
        return ADMIN_TIMEOUT_DEFAULT_MS;
    }
    return min_u32(r->timeout_ms, ADMIN_TIMEOUT_MAX_MS);
}

/* Returns true if the request identifies its client as a sidecar. `raftctl wait` sends the same
 * watch as a sidecar, but with `force`, and does not count. */
static bool is_sidecar_request(enum admin_command_kind kind, const struct admin_request *r)
{
    return kind >= ADMIN_LOCK_CANDIDATE && !(kind == ADMIN_WATCH && r->force);
}

void admin_command_run(struct admin_conn *c, struct admin_request *request)
{
    const struct admin_command *command = find_command(&c->admin->ops, request->command);

    if (!command) {
        refuse_unknown_command(c, request);
        return;
    }
    if (!credentials_allow(&c->credentials, &c->admin->privilege_policy, command->permission)) {
        refuse_permission(c, request);
        return;
    }
    if (c->admin->draining && c->awaits_claim_release && command->kind != ADMIN_HOLDER) {
        admin_conn_reply(c, request->id, -RD_ENOT_READY,
                         "this raftd is stopping, nothing was done: ask another member", "");
        return;
    }
    const char *wrong = command->validate ? command->validate(request) : NULL;
    if (wrong) {
        admin_conn_reply(c, request->id, -RD_EINVALID, wrong, "");
        return;
    }
    if (command->kind == ADMIN_WATCH && c->watches_open == ADMIN_WATCHES_MAX) {
        admin_conn_reply(c, request->id, -RD_ETOO_LARGE,
                         "4 watches are open on this connection, the limit", "");
        return;
    }
    admission_record_request(c, command->kind == ADMIN_RENEWAL);
    if (c->is_overflow && is_sidecar_request(command->kind, request)) {
        admission_refuse_sidecar(c, request->id);
        return;
    }
    request->timeout_ms = request_timeout_ms(request);
    struct admin_call *call = admin_call_open(c, request->id, command->kind);
    call->handler_data = command->handler_data;
    if (command->run) {
        command->run(c->admin->ops.server, call, request);
    } else {
        admin_start_engine_call(call, command->handler_data, request);
    }
}
