#include "raftctl/data/standstill.h"

#include <signal.h>

#include "client/answer.h"
#include "client/call.h"
#include "client/client.h"
#include "client/output.h"
#include "client/wait.h"
#include "raftctl/data/service.h"
#include "store/offline.h"

enum { POLL_MS = 10 };

/* ---- Inspecting ---- */

static enum running_raftd_state classify_raftd_status(const json_t *status)
{
    if (!answer_text(status, "state")) {
        return RAFTD_SILENT;
    }
    if (answer_text_equals(status, "state", "removed")) {
        return RAFTD_REMOVED;
    }
    if (answer_number(status, "term", 0)) {
        return RAFTD_MEMBER;
    }
    return answer_text_equals(status, "state", "unconfigured") ? RAFTD_IDLE : RAFTD_EMPTY;
}

struct running_raftd_info standstill_query_raftd(const struct ctl *ctl, const char *socket)
{
    struct ctl own = {.socket_path = socket,
                      .timeout_ms = ctl->timeout_ms,
                      .allows_old_raftd = true,
                      .command_table = ctl->command_table};
    struct ctl_error ignored = {0};

    if (client_open(socket, ctl_deadline_in(ctl->timeout_ms), &own.client, &ignored)) {
        return (struct running_raftd_info){RAFTD_NONE, 0, 0, 0};
    }
    const pid_t pid = client_peer(own.client).pid;
    json_t *status = command_request_by_name(&own, "status", (struct admin_request){0}, &ignored);
    const uint32_t voters = (uint32_t)answer_number(json_object_get(status, "quorum"), "voters", 0);
    const struct running_raftd_info seen = {
        .kind = classify_raftd_status(status),
        .id = (uint32_t)answer_number(json_object_get(status, "node"), "id", 0),
        .other_voters = voters - (voters && answer_text_equals(status, "role", "voter")),
        .pid = pid};

    json_decref(status);
    client_close(&own.client);
    return seen;
}

/* Returns the state of the node's own raftd. A raftd with another id counts as none, because a
 * configuration without a socket of its own shares the default socket with another node. */
static struct running_raftd_info query_own_raftd(const struct ctl *ctl,
                                                 const struct raftd_stop_guard *s)
{
    const struct running_raftd_info seen = standstill_query_raftd(ctl, s->socket);
    const bool is_own = s->is_systemd_service || seen.kind == RAFTD_SILENT || seen.id == s->node_id;

    return is_own ? seen : (struct running_raftd_info){RAFTD_NONE, 0, 0, 0};
}

/* ---- Refusing ---- */

static int refuse_running(const struct raftd_stop_guard *s, struct ctl_error *e)
{
    return ctl_fail(e, -RD_EINVALID,
                    "another process uses the data directory %s: the node's raftd, which keeps its "
                    "data even if that directory is moved. Stop it%s, and repeat the command",
                    s->data_dir, s->is_systemd_service ? " (" SERVICE_STOP ")" : "");
}

static int check_service_cannot_start(const struct raftd_stop_guard *s, struct ctl_error *e)
{
    const enum raftd_unit_state state = service_state();

    if (state == RAFTD_UNIT_WAITING || (state == RAFTD_UNIT_DOWN && !service_socket_is_active())) {
        return 0;
    }
    return ctl_fail(
        e, -RD_EINVALID,
        "%s, so raftd can start on %s at any moment. Run " SERVICE_STOP ", and repeat the command",
        state == RAFTD_UNIT_DOWN ? SERVICE_SOCKET " is active" : "raftd.service is not stopped",
        s->data_dir);
}

int standstill_check_raftd_down(const struct ctl *ctl, const struct raftd_stop_guard *s,
                                struct ctl_error *e)
{
    if (query_own_raftd(ctl, s).kind != RAFTD_NONE) {
        return refuse_running(s, e);
    }
    return s->is_systemd_service ? check_service_cannot_start(s, e) : 0;
}

/* ---- Stopping ---- */

/* Returns true if the command may stop this raftd, because it is idle or removed. Process 1 is
 * never stopped, because that would end its container, and this command with it. */
static bool may_stop_raftd(const struct raftd_stop_guard *s, struct running_raftd_info seen)
{
    return seen.pid > 1 && ((seen.kind == RAFTD_IDLE && s->may_stop_idle) ||
                            (seen.kind == RAFTD_REMOVED && s->may_stop_removed));
}

/* Waits until raftd's service has finished starting or stopping. */
static void await_service_settled(const struct raftd_stop_guard *s, mono_ms deadline)
{
    while (s->is_systemd_service && service_state() == RAFTD_UNIT_CHANGING &&
           wait_before_retry(deadline, POLL_MS)) {
    }
}

static bool has_raftd_exited(const struct ctl *ctl, const struct raftd_stop_guard *s)
{
    enum store_dir_content holds = STORE_HOLDS_NOTHING;

    (void)store_offline_classify_dir(s->data_dir, &holds);
    return holds != STORE_HOLDS_USED_STORE && query_own_raftd(ctl, s).kind == RAFTD_NONE &&
           (!s->is_systemd_service || service_state() == RAFTD_UNIT_DOWN);
}

/* Stops raftd with SIGTERM, and waits for its end. It does not use systemctl, so that the signal
 * reaches exactly the process that has said that it does no work. */
static void stop_raftd(const struct ctl *ctl, const struct raftd_stop_guard *s,
                       struct running_raftd_info seen, mono_ms deadline)
{
    if (kill(seen.pid, SIGTERM)) {
        return;
    }
    ctl_note(ctl, "raftd runs, but %s: stopping it",
             seen.kind == RAFTD_IDLE ? "is in no cluster" : "was removed from its cluster");
    while (!has_raftd_exited(ctl, s) && wait_before_retry(deadline, POLL_MS)) {
    }
}

int standstill_stop_raftd(const struct ctl *ctl, struct raftd_stop_guard *s, struct ctl_error *e)
{
    const mono_ms deadline = ctl_deadline_in(ctl->timeout_ms);
    struct running_raftd_info seen = query_own_raftd(ctl, s);

    /* systemd would not start the socket again beside a raftd that stays. */
    if (seen.kind != RAFTD_NONE && !may_stop_raftd(s, seen)) {
        return refuse_running(s, e);
    }
    if (s->is_systemd_service && service_state() != RAFTD_UNIT_WAITING) {
        s->stopped_socket_unit = service_socket_is_active() && service_set_socket_active(false);
        await_service_settled(s, deadline);
        seen = query_own_raftd(ctl, s);
    }
    if (may_stop_raftd(s, seen)) {
        stop_raftd(ctl, s, seen, deadline);
    }
    return standstill_check_raftd_down(ctl, s, e);
}

void standstill_restart_socket(struct raftd_stop_guard *s)
{
    if (s->stopped_socket_unit && !service_set_socket_active(true)) {
        ctl_warn(SERVICE_SOCKET, "it was stopped for this command, and has not started again. "
                                 "Stop raftd, and run: systemctl start " SERVICE_SOCKET " raftd");
    }
    s->stopped_socket_unit = false;
}
