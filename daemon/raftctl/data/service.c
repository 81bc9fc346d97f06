#include "raftctl/data/service.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "raftctl/data/safe_file.h"
#include "supervisor/process/runner.h"

enum { SYSTEMCTL_MS = 30000 };

/* Runs systemctl for a unit, and returns true if it succeeds. `output` may be NULL. */
static bool systemctl(const char *verb, const char *option, const char *unit, struct buf *output)
{
    const char *const argv[] = {"systemctl", "--no-ask-password", verb, option, unit, NULL};
    struct runner r;

    runner_run(&r, &(struct runner_task){
                       .argv = argv, .captured_output = output, .limit_ms = SYSTEMCTL_MS});
    return r.result.status == 0;
}

bool service_uses_config(const char *path)
{
    return place_is_same_file(path, SERVICE_CONFIG) && access("/run/systemd/system", F_OK) == 0;
}

static enum raftd_unit_state parse_unit_state(const char *shown)
{
    static const struct {
        const char *line;
        enum raftd_unit_state state;
    } rows[] = {{"SubState=auto-restart", RAFTD_UNIT_UP},
                {"ActiveState=activating", RAFTD_UNIT_CHANGING},
                {"ActiveState=deactivating", RAFTD_UNIT_CHANGING},
                {"ActiveState=active", RAFTD_UNIT_UP},
                {"ActiveState=reloading", RAFTD_UNIT_UP}};
    const char *control = strstr(shown, "ControlPID=");
    const pid_t pid = control ? (pid_t)strtol(strchr(control, '=') + 1, NULL, 10) : 0;

    if (pid && (pid == getpid() || family_has_ancestor(pid))) {
        return RAFTD_UNIT_WAITING;
    }
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (strstr(shown, rows[i].line)) {
            return rows[i].state;
        }
    }
    return RAFTD_UNIT_DOWN;
}

enum raftd_unit_state service_state(void)
{
    struct buf shown = BUF_INIT;

    (void)systemctl("show", "--property=ActiveState,SubState,ControlPID", "raftd.service", &shown);
    const enum raftd_unit_state state = parse_unit_state(buf_str(&shown));
    buf_done(&shown);
    return state;
}

bool service_socket_is_active(void)
{
    return systemctl("is-active", "--quiet", SERVICE_SOCKET, NULL);
}

bool service_set_socket_active(bool is_active)
{
    return systemctl(is_active ? "start" : "stop", "--quiet", SERVICE_SOCKET, NULL);
}
