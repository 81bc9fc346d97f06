#include "supervisor/units/gate_text.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "supervisor/rules/units/needs.h"
#include "supervisor/units/gate.h"

#define NAMED_EACH(t, bits, other)                                                                 \
    UNIT_GROUP_EACH (t, other)                                                                     \
        if (unit_group_is_configured(t, other) && (bits) >> ((other) - (t)->slots) & 1U)

/* ---- Paths ---- */

/* Returns the path of the file that exists while the unit is up. Backslashes become underscores,
 * because systemd interprets them in a command, but not in a condition. */
static struct gate_path up_marker_path(const struct unit_group *t, const struct unit *u)
{
    struct gate_path path;

    (void)snprintf(path.text, sizeof path.text, GATE_RUNTIME "%s/%.250s" GATE_UP, t->host.lock_name,
                   u->id);
    for (char *at = path.text; (at = strchr(at, '\\'));) {
        *at = '_';
    }
    return path;
}

static void put_escaped_path(const char *path, bool is_in_command, struct buf *out)
{
    for (const char *at = path; *at; at++) {
        if (*at == '%' || (*at == '$' && is_in_command)) {
            buf_printf(out, "%c%c", *at, *at);
        } else if (is_in_command && (isspace((unsigned char)*at) || strchr("\"'\\", *at))) {
            buf_printf(out, "\\x%02x", (unsigned)*at);
        } else {
            buf_put_u8(out, (uint8_t)*at);
        }
    }
    buf_put_u8(out, '\n');
}

/* ---- Sections ---- */

static void put_comment(const char *lock, bool is_named, struct buf *out)
{
    buf_printf(out, "# From raftctl: this unit starts only while this host holds the lock %s.\n",
               lock);
    if (!is_named) {
        buf_printf(out, "# It belongs to a unit of that lock.\n");
    }
    buf_printf(out,
               "# Do not delete this file, or two hosts may run the unit. When no host has the\n"
               "# unit under that lock, raftctl lock %s --free-units deletes it.\n",
               lock);
}

/* Returns true for a network or FUSE mount. systemd itself tests a condition, and would hang if the
 * server of such a mount does. */
static bool is_network_or_fuse_mount(const struct unit *mount)
{
    static const char *const types[] = {"nfs", "cifs", "smb", "ceph", "gluster", "fuse", "9p"};

    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        if (strncmp(mount->type, types[i], strlen(types[i])) == 0) {
            return true;
        }
    }
    return false;
}

static void put_conditions(const struct unit_group *t, const struct unit_slot *s, struct buf *out)
{
    NAMED_EACH (t, s->prerequisite_mask, other) {
        const struct unit *u = &other->unit;

        if (!unit_is_mount(u)) {
            buf_printf(out, "ConditionPathExists=%s\n", up_marker_path(t, u).text);
        } else if (u->mount_point[0] &&
                   !(is_network_or_fuse_mount(u) && unit_has_suffix(&s->unit, ".service"))) {
            buf_put_str(out, "ConditionPathIsMountPoint=");
            put_escaped_path(u->mount_point, false, out);
        }
    }
}

/* Appends the directives that stop the unit together with the storage below it (U17). PartOf= also
 * follows a restart, and StopPropagatedFrom= also follows umount(8). */
static void put_stop_propagation(const struct unit_group *t, const struct unit_slot *s,
                                 struct buf *out)
{
    NAMED_EACH (t, s->prerequisite_mask, other) {
        if (needs_must_stop_before(t, s, other)) {
            buf_printf(out, "PartOf=%s\nStopPropagatedFrom=%s\n", other->unit.id, other->unit.id);
        }
    }
}

/* Appends ExecCondition= lines that repeat the gate's conditions, because systemd 257 does not test
 * a condition before an automatic restart, but runs ExecCondition=. */
static void put_exec_conditions(const struct unit_group *t, const struct unit_slot *s,
                                const char *file, struct buf *out)
{
    buf_printf(out, "ExecCondition=+test -e " GATE_RUNTIME "%s/%s", t->host.lock_name, file);
    NAMED_EACH (t, s->prerequisite_mask, other) {
        if (!unit_is_mount(&other->unit)) {
            buf_printf(out, " -a -e %s", up_marker_path(t, &other->unit).text);
        }
    }
    buf_put_u8(out, '\n');
    NAMED_EACH (t, s->prerequisite_mask, other) {
        if (unit_is_mount(&other->unit) && other->unit.mount_point[0]) {
            buf_put_str(out, "ExecCondition=+mountpoint -q ");
            put_escaped_path(other->unit.mount_point, true, out);
        }
    }
}

/* Appends the commands with which a unit creates and removes its UNIT.up file. The unit does this
 * itself, so that the next unit can be started by hand at once. */
static void put_up_marker_commands(const struct unit_group *t, const struct unit_slot *s,
                                   struct buf *out)
{
    const struct gate_path path = up_marker_path(t, &s->unit);

    buf_printf(out, "ExecStartPost=+touch %s\n", path.text);
    if (!needs_is_started_on_demand(t, s)) {
        buf_printf(out, "ExecStopPost=-+" GATE_CLEAN_UP "%s\n", path.text + strlen(GATE_RUNTIME));
    }
}

void gate_text_render(const struct unit_group *t, const struct unit_slot *s, struct buf *out)
{
    const char *lock = t->host.lock_name, *file = s->is_failure_handler ? "claimed" : "held";
    const bool has_up_file = !unit_is_mount(&s->unit) && needs_is_prerequisite(t, s);

    put_comment(lock, unit_group_is_configured(t, s), out);
    buf_printf(out, "[Unit]\nConditionPathExists=" GATE_RUNTIME "%s/%s\n", lock, file);
    put_conditions(t, s, out);
    put_stop_propagation(t, s, out);
    NAMED_EACH (t, s->gate_after_mask, other) {
        buf_printf(out, "After=%s\n", other->unit.id);
    }
    if (t->is_before_lock_service && unit_group_is_configured(t, s)) {
        buf_printf(out, "Before=raftd-lock@%s.service\n", lock);
    }
    if (unit_has_suffix(&s->unit, ".service")) {
        buf_printf(out, "[Service]\nEnvironmentFile=-" GATE_RUNTIME "%s/%s\n", lock, file);
        put_exec_conditions(t, s, file, out);
    } else if (has_up_file) {
        buf_put_str(out, "[Socket]\n");
    }
    if (has_up_file) {
        put_up_marker_commands(t, s, out);
    }
}
