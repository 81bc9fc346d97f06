#include "raftctl/setup/replaced_role.h"

#include <string.h>

#include "client/call.h"

/* Sends `command` for the replacement key of the host `name`. Returns -RD_ENOT_FOUND if there is no
 * such key. */
static int send_role_key_request(struct ctl *ctl, const char *command, const char *name,
                                 const char *value, struct ctl_error *e)
{
    struct buf key = BUF_INIT;

    buf_printf(&key, "raftd-replacement/%s", name);
    struct admin_request req = {.timeout_ms = (uint32_t)ctl->timeout_ms,
                                .key = blob_copy(key.data, key.size),
                                .value = value ? blob_copy(value, strlen(value)) : NULL};
    const int code = command_request(ctl, command_find(ctl->command_table, command), &req, NULL, e);

    admin_request_done(&req);
    buf_done(&key);
    return code;
}

int replaced_role_read(struct ctl *ctl, const char *name, bool *is_learner, struct ctl_error *e)
{
    struct ctl_error error = {0};
    const int code = send_role_key_request(ctl, "get", name, NULL, &error);

    *is_learner = code == 0;
    if (code == 0 || code == -RD_ENOT_FOUND) {
        return 0;
    }
    *e = error;
    return code;
}

int replaced_role_write(struct ctl *ctl, const char *name, bool is_learner, struct ctl_error *e)
{
    if (!is_learner) {
        return send_role_key_request(ctl, "del", name, NULL, e);
    }
    if (send_role_key_request(ctl, "put", name, "learner", e)) {
        return ctl_fail(e, e->code,
                        "cannot store that the new host replaces a learner, so no member was "
                        "changed: %s. With --learner, the command stores nothing",
                        e->message);
    }
    return 0;
}
