#include "supervisor/rules/units/unit_group.h"

#include <string.h>

#include "base/check.h"
#include "base/minmax.h"
#include "base/shell.h"
#include "supervisor/rules/step.h"

typedef bool slot_set[UNIT_GROUP_MAX];
static const slot_set none;

#define IN(set, s) ((set)[(s) - t->slots])

/* ---- Slots ---- */

const struct unit_slot *unit_group_find(const struct unit_group *t, const char *name)
{
    UNIT_GROUP_EACH (t, s) {
        if (strcmp(s->has_properties ? s->unit.id : s->name, name) == 0) {
            return s;
        }
    }
    UNIT_GROUP_EACH (t, s) {
        if (strcmp(s->name, name) == 0) {
            return s;
        }
    }
    return NULL;
}

static void init_slot(struct unit_group *t, struct unit_slot *s, const char *name)
{
    memset(s, 0, sizeof *s);
    STEP_PRINT(s->name, "%s", name);
    s->needs_poll = true;
    t->count += s == t->slots + t->count;
}

void unit_group_add_named(struct unit_group *t, const char *name)
{
    rd_assert(t->named_count == t->count && t->named_count < UNIT_GROUP_NAMED_MAX);
    init_slot(t, &t->slots[t->named_count++], name);
}

/* Adds a unit that may be a companion, unless it is known already. Slices are ignored, because a
 * slice does nothing by itself, and is not responsible for the units in it. */
void unit_group_add(struct unit_group *t, const char *name)
{
    struct unit_slot *s = t->slots;

    if (unit_name_has_suffix(name, ".slice") || unit_group_find(t, name)) {
        return;
    }
    while (s < t->slots + t->count && s->name[0]) {
        s++;
    }
    if (s == t->slots + UNIT_GROUP_MAX) {
        t->is_full = true;
    } else {
        init_slot(t, s, name);
    }
}

bool unit_group_is_all_inactive(const struct unit_group *t)
{
    UNIT_GROUP_EACH (t, s) {
        if (s->is_guarded && (!unit_is_inactive_or_failed(&s->unit) || s->unit.has_processes)) {
            return false;
        }
    }
    return true;
}

bool unit_group_is_fully_polled(const struct unit_group *t)
{
    UNIT_GROUP_EACH (t, s) {
        if (s->needs_poll) {
            return false;
        }
    }
    return true;
}

/* ---- Relations ---- */

static bool is_per_connection_service(const struct unit_group *t, const struct unit *u)
{
    char name[UNIT_NAME_SIZE + sizeof ".socket"];

    STEP_PRINT(name, "%.*s.socket", (int)strcspn(u->id, "@"), u->id);
    const struct unit_slot *socket = strchr(u->id, '@') ? unit_group_find(t, name) : NULL;
    return socket && unit_is_accept_socket(&socket->unit);
}

/* Records the dependencies of `s` on `other`. Those that an old gate adds (U17) are ignored: a unit
 * that has left the file still has its gate, which must not make it a companion. */
static void record_relation(struct unit_group *t, const struct unit_slot *s,
                            const struct unit_slot *other, unsigned relations)
{
    const bool is_of_old_gate = relations == RELATION_ENDS_WITH && s->unit.has_gate &&
                                !unit_group_is_configured(t, s) &&
                                (unit_is_mount(&s->unit) || unit_is_mount(&other->unit));

    IN(IN(t->relations, s), other) |= (uint8_t)(is_of_old_gate ? 0 : relations);
}

/* Rebuilds the matrix of dependencies between all units. Transient units and connection services
 * that have ended are skipped, because the poll itself loads such a service again from its
 * template. */
static void find_relations(struct unit_group *t)
{
    for (uint32_t i = 0; i < t->count; i++) {
        memset(t->relations[i], 0, sizeof t->relations[i]);
    }
    UNIT_GROUP_EACH (t, s) {
        const struct unit *u = &s->unit;

        s->is_transient |=
            s->has_properties && (u->transient[0] == 'y' || is_per_connection_service(t, u));
        if (!s->has_properties || (s->is_transient && unit_is_down(u) && !u->has_processes)) {
            continue;
        }
        for (struct unit_relation relation = {0}; unit_next_relation(u, &relation);) {
            const struct unit_slot *other = unit_group_find(t, relation.other);

            if (other) {
                record_relation(t, s, other, relation.relations_to_other);
                record_relation(t, other, s, relation.relations_from_other);
            }
        }
    }
}

/* Returns true if a named unit with this suffix, such as ".timer", triggers `s`. An empty suffix
 * matches any named unit. */
bool unit_group_is_triggered(const struct unit_group *t, const struct unit_slot *s,
                             const char *by_named_suffix)
{
    UNIT_GROUP_EACH (t, trigger) {
        if (unit_group_is_configured(t, trigger) &&
            unit_group_relation(t, trigger, s) & RELATION_TRIGGERS &&
            (!by_named_suffix[0] || unit_has_suffix(&trigger->unit, by_named_suffix))) {
            return true;
        }
    }
    return false;
}

/* ---- What can be guarded ---- */

/* Returns true for a target or a device, which only stands for other units or for hardware. */
static bool is_target_or_device(const struct unit *u)
{
    return unit_has_suffix(u, ".target") || unit_has_suffix(u, ".device");
}

static bool is_unsupported_unit_type(const struct unit_group *t, const struct unit_slot *s)
{
    return unit_has_suffix(&s->unit, ".target") ||
           (unit_is_oneshot_job(&s->unit) && !unit_group_is_triggered(t, s, ""));
}

static bool exists(const struct unit_slot *s)
{
    return s->has_properties &&
           (strcmp(s->unit.load_state, "loaded") == 0 || !unit_is_down(&s->unit));
}

/* Returns why something other than this lock decides where the unit runs, or NULL. */
static const char *describe_other_owner(const struct unit *u)
{
    if (strstr(u->id, "raftd.") == u->id || strstr(u->id, "raftd-") == u->id) {
        return "it is a part of raftd";
    }
    return u->belongs_to_other_lock ? "a lock names it, or has done so" : NULL;
}

static bool refuses_stop(const struct unit *u)
{
    return u->can_stop[0] == 'n';
}

static bool can_be_companion(const struct unit_slot *s)
{
    return exists(s) && !is_target_or_device(&s->unit) && !describe_other_owner(&s->unit) &&
           !refuses_stop(&s->unit);
}

/* ---- The companions ---- */

/* Returns true if `s` is bound to the guarded units: the stop of a guarded unit would end it, or it
 * triggers one, or a named unit triggers it. */
static bool is_bound_to_guarded_unit(const struct unit_group *t, const struct unit_slot *s)
{
    UNIT_GROUP_EACH (t, other) {
        const unsigned relations =
            other->is_transient ? RELATION_ENDS_WITH : RELATION_ENDS_WITH | RELATION_TRIGGERS;

        if (other->is_guarded && unit_group_relation(t, s, other) & relations) {
            return true;
        }
    }
    return unit_group_is_triggered(t, s, "");
}

/* Returns true if something other than the guarded units and those in `also` could start `s`. That
 * includes D-Bus activation. */
static bool has_other_starter(const struct unit_group *t, const struct unit_slot *s,
                              const slot_set also)
{
    for (struct unit_relation relation = {0}; unit_next_relation(&s->unit, &relation);) {
        const struct unit_slot *other =
            relation.relations_from_other & RELATION_PULLS ? unit_group_find(t, relation.other) : s;

        if (other != s && (!other || !(other->is_guarded || IN(also, other)))) {
            return true;
        }
    }
    UNIT_GROUP_EACH (t, other) { /* a unit that is not loaded is missing from that list */
        if (unit_group_relation(t, other, s) & RELATION_PULLS && !other->is_guarded &&
            !IN(also, other)) {
            return true;
        }
    }
    return s->unit.are_relations_truncated || s->unit.bus_name[0];
}

/* Returns true if a target or a device starts the unit, which makes it a part of the host. */
static bool is_started_by_host_target(const struct unit_slot *s)
{
    for (struct unit_relation relation = {0}; unit_next_relation(&s->unit, &relation);) {
        if (relation.relations_from_other & RELATION_STARTS &&
            (unit_name_has_suffix(relation.other, ".target") ||
             unit_name_has_suffix(relation.other, ".device"))) {
            return true;
        }
    }
    return false;
}

/* Returns true if a guarded unit, or one in `also`, starts `s` through one of `relations`.
 * OnFailure= and OnSuccess= of a handler are not followed, because such a chain might not end. */
static bool is_started_by_guarded_unit(const struct unit_group *t, const struct unit_slot *s,
                                       const slot_set also, unsigned relations)
{
    UNIT_GROUP_EACH (t, other) {
        const bool may_call = other->is_guarded && !other->is_failure_handler;

        if ((other->is_guarded || IN(also, other)) &&
            unit_group_relation(t, other, s) & relations &
                (may_call ? ~0U : ~(unsigned)RELATION_CALLS)) {
            return true;
        }
    }
    return false;
}

/* Stores in `out` the units that the guarded units start, directly or through each other. */
static void find_pulled_in_units(const struct unit_group *t, unsigned relations, slot_set out)
{
    memset(out, 0, sizeof(slot_set));
    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        UNIT_GROUP_EACH (t, s) {
            if (!s->is_guarded && !unit_group_is_configured(t, s) && !IN(out, s) &&
                can_be_companion(s) && !is_started_by_host_target(s) &&
                is_started_by_guarded_unit(t, s, out, relations)) {
                IN(out, s) = has_grown = true;
            }
        }
    }
}

/* Stores in `out` the units that only the guarded units start, directly or indirectly. Units may
 * start each other, as a socket and its service do. So this begins with all that are started, and
 * removes those that are also needed elsewhere. */
static void find_exclusive_dependencies(const struct unit_group *t, unsigned relations,
                                        slot_set out)
{
    find_pulled_in_units(t, relations, out);
    for (bool has_shrunk = true; has_shrunk;) {
        has_shrunk = false;
        UNIT_GROUP_EACH (t, s) {
            if (IN(out, s) && (has_other_starter(t, s, out) ||
                               !is_started_by_guarded_unit(t, s, out, relations))) {
                IN(out, s) = false;
                has_shrunk = true;
            }
        }
    }
}

static void guard_companions(struct unit_group *t, unsigned relations)
{
    slot_set helpers;

    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        find_exclusive_dependencies(t, relations, helpers);
        UNIT_GROUP_EACH (t, s) {
            if (!s->is_guarded && !unit_group_is_configured(t, s) && can_be_companion(s) &&
                (IN(helpers, s) || is_bound_to_guarded_unit(t, s))) {
                s->is_guarded = has_grown = true;
                s->is_failure_handler = relations & RELATION_CALLS;
            }
        }
    }
}

/* Returns true if an unnamed unit belongs to the service, whether or not it can be guarded. A
 * target that merely requires a guarded unit, as local-fs.target does, does not belong to it. */
static bool unit_belongs_to_service(const struct unit_group *t, const struct unit_slot *s)
{
    if (!exists(s) || unit_group_is_configured(t, s)) {
        return false;
    }
    UNIT_GROUP_EACH (t, other) {
        const unsigned relations = other->is_guarded ? unit_group_relation(t, s, other) : 0;

        if (relations & RELATION_ENDS_WITH &&
            !(relations & RELATION_STARTS && is_target_or_device(&s->unit))) {
            return true;
        }
    }
    return (is_started_by_guarded_unit(t, s, none, RELATION_PULLS) &&
            !has_other_starter(t, s, none)) ||
           unit_group_is_triggered(t, s, "");
}

/* Keeps guarding the units that have started under the claim, because they have to end with it even
 * if their files have changed since. A unit that the host or another lock now needs is released. */
static void keep_running_units_guarded(struct unit_group *t, const slot_set was_guarded)
{
    UNIT_GROUP_EACH (t, s) {
        const struct unit *u = &s->unit;

        if (t->may_have_running_units && IN(was_guarded, s) && !s->is_guarded &&
            !u->belongs_to_other_lock && (!unit_is_down(u) || u->has_processes)) {
            s->is_guarded = unit_group_is_configured(t, s) || !has_other_starter(t, s, none);
        }
    }
}

/* Recomputes which units are guarded. A named unit that is not installed gets its gate, too, so
 * that its package does not start it. */
static void recompute_guarded_units(struct unit_group *t)
{
    slot_set had_gate = {false}, was_guarded = {false};

    UNIT_GROUP_EACH (t, s) {
        IN(had_gate, s) = unit_slot_needs_gate(s);
        IN(was_guarded, s) = s->is_guarded;
        s->is_guarded = unit_group_is_configured(t, s) && s->has_properties &&
                        !s->unit.belongs_to_other_lock && !is_unsupported_unit_type(t, s);
        s->is_failure_handler = false;
    }
    guard_companions(t, RELATION_STARTS | RELATION_TRIGGERS);
    guard_companions(t, RELATION_PULLS);
    keep_running_units_guarded(t, was_guarded);
    UNIT_GROUP_EACH (t, s) {
        s->belongs_to_service = unit_belongs_to_service(t, s);
        t->version += IN(had_gate, s) != unit_slot_needs_gate(s);
    }
}

/* ---- The neighbors ---- */

/* Adds the units to which `s` has one of the relations `to`, or which have one of the relations
 * `from` to `s`, and flags them in `kept`. */
static void add_and_keep_related_units(struct unit_group *t, const struct unit_slot *s, unsigned to,
                                       unsigned from, slot_set kept)
{
    for (struct unit_relation relation = {0}; unit_next_relation(&s->unit, &relation);) {
        if (relation.relations_to_other & to || relation.relations_from_other & from) {
            unit_group_add(t, relation.other);
            const struct unit_slot *other = unit_group_find(t, relation.other);
            IN(kept, other ? other : s) = true;
        }
    }
}

static void refresh_related_units(struct unit_group *t)
{
    slot_set pulled, kept = {false};

    find_pulled_in_units(t, RELATION_PULLS, pulled);
    UNIT_GROUP_EACH (t, s) {
        IN(kept, s) |= s->is_guarded || s->belongs_to_service || s->needs_poll ||
                       unit_group_is_configured(t, s);
        if (s->is_guarded) {
            add_and_keep_related_units(
                t, s, s->is_failure_handler ? RELATION_STARTS | RELATION_TRIGGERS : RELATION_PULLS,
                RELATION_STARTS | RELATION_TRIGGERS | RELATION_ENDS_WITH, kept);
        } else if (IN(pulled, s)) {
            add_and_keep_related_units(t, s, RELATION_STARTS | RELATION_TRIGGERS, 0, kept);
            UNIT_GROUP_EACH (t, starter) {
                IN(kept, starter) |= (unit_group_relation(t, starter, s) & RELATION_PULLS) != 0;
            }
        }
    }
    UNIT_GROUP_EACH (t, s) {
        if (!IN(kept, s) && s->name[0]) {
            memset(s, 0, sizeof *s);
        }
    }
}

/* Frees the slots of duplicate units, which arise when a unit was added under an alias. */
static void drop_duplicates(struct unit_group *t)
{
    UNIT_GROUP_EACH (t, s) {
        for (const struct unit_slot *other = t->slots;
             s->has_properties && other < t->slots + t->count; other++) {
            if (other != s && !unit_group_is_configured(t, s) &&
                strcmp(other->unit.id, s->unit.id) == 0 && (other < s || other->is_guarded)) {
                memset(s, 0, sizeof *s);
            }
        }
    }
}

const struct unit_slot *unit_group_parse_poll(struct unit_group *t, const char *text)
{
    UNIT_GROUP_EACH (t, s) {
        if (!s->is_in_poll) {
            continue;
        }
        text = unit_read(&s->unit, text, &t->host);
        if (!text) {
            return s;
        }
        s->has_properties = true;
        s->is_in_poll = s->needs_poll = s->may_have_started = s->has_process_change = false;
    }
    drop_duplicates(t);
    find_relations(t);
    recompute_guarded_units(t);
    refresh_related_units(t);
    find_relations(t); /* slots have come and gone */
    return NULL;
}

uint64_t unit_group_stop_timeout_ms(const struct unit_group *t, uint64_t usual_ms)
{
    uint64_t sum_ms = 0;

    UNIT_GROUP_EACH (t, s) {
        const uint64_t ms = s->is_guarded ? unit_stop_timeout_ms(&s->unit) : 0;

        sum_ms += ms > usual_ms ? ms : 0;
    }
    return max_u64(usual_ms, min_u64(sum_ms, UNIT_STOP_MS_MAX));
}

/* ---- Gates, refusals and warnings ---- */

bool unit_slot_needs_gate(const struct unit_slot *s)
{
    return s->is_guarded && !s->is_transient;
}

bool unit_group_has_gate(const struct unit_group *t, const struct unit_slot *s)
{
    return unit_group_is_configured(t, s) ? s->unit.has_gate : s->unit.has_companion_gate;
}

#define SAY(...) (step_format_text(why, UNIT_WHY_SIZE, __VA_ARGS__), true)

bool unit_group_find_refusal(const struct unit_group *t, const struct unit_slot *s,
                             char why[UNIT_WHY_SIZE])
{
    const struct unit *u = &s->unit;

    if (strcmp(u->load_state, "bad-setting") == 0 || strcmp(u->load_state, "error") == 0) {
        return SAY("the unit %s cannot be loaded (%s): see systemctl status %s", u->id,
                   u->load_state, shell_quote_operand(u->id).text);
    }
    if (strcmp(u->load_state, "loaded") != 0) {
        return SAY("the unit %s is %s", u->id,
                   strcmp(u->load_state, "not-found") == 0 ? "not installed" : u->load_state);
    }
    if (u->belongs_to_other_lock) {
        return SAY("another lock has %s. If not, delete that lock's gate, which systemctl cat %s "
                   "shows, and run systemctl daemon-reload",
                   u->id, shell_quote_operand(u->id).text);
    }
    if (unit_has_suffix(u, ".target")) {
        return SAY("%s has no process of its own. Name the units that do the work", u->id);
    }
    if (is_unsupported_unit_type(t, s)) {
        return SAY("%s ends with its command (Type=oneshot without RemainAfterExit=yes). Name its "
                   "timer, or run the command by raftctl once",
                   u->id);
    }
    UNIT_GROUP_EACH (t, other) {
        if (unit_group_relation(t, s, other) & RELATION_TRIGGERS && !other->is_guarded &&
            !other->is_transient) {
            return SAY("%s starts %s, which %s", u->id, other->unit.id,
                       exists(other) ? "cannot be guarded, and would outlive the lock"
                                     : "is not installed");
        }
    }
    return false;
}

static bool begins_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

static bool is_device(const char *path)
{
    return begins_with(path, "/dev/") && !begins_with(path, "/dev/shm/");
}

/* Returns true for a bind mount. Its source does not show that, because systemd reports the
 * underlying device while it is active. But a bind mount needs two directories, its source and the
 * parent of its mount point, and other mounts need one. */
static bool is_bind_mount(const struct unit *u)
{
    const char *paths = u->requires_mounts_for;
    uint32_t directories = 0;

    for (const char *at = paths; (at = strchr(at, '/')); at++) {
        directories += (at == paths || at[-1] == ' ' || at[-1] == '"') && !is_device(at);
    }
    return directories > 1;
}

/* Returns true if the unit mounts a block device that needs a barrier against an earlier holder. A
 * cluster file system needs none, because it is made for several hosts at once, and does its own
 * fencing. */
static bool needs_disk_fencing(const struct unit *u)
{
    const bool has_device = is_device(u->mount_source) || begins_with(u->mount_source, "UUID=") ||
                            begins_with(u->mount_source, "LABEL=") ||
                            begins_with(u->mount_source, "PARTUUID=") ||
                            begins_with(u->mount_source, "PARTLABEL=");

    return unit_has_suffix(u, ".mount") && has_device && !is_bind_mount(u) &&
           strcmp(u->type, "gfs2") != 0 && strcmp(u->type, "ocfs2") != 0;
}

/* Returns true if one of the blank-separated `names` is that of the service. A name may lack
 * ".service", and one that ends with @ stands for all instances of that template. */
static bool is_service_among(const char *service, const char *names)
{
    for (size_t size; (size = strcspn(names += strspn(names, " "), " ")); names += size) {
        if (strncmp(service, names, size) == 0 &&
            (names[size - 1] == '@' || !service[size] || strcmp(service + size, ".service") == 0)) {
            return true;
        }
    }
    return false;
}

/* Returns true if a shipped barrier, or one of the user's `barriers`, is up before the mount. */
static bool has_barrier(const struct unit_group *t, const struct unit_slot *mount,
                        const char *barriers)
{
    const unsigned required = RELATION_STARTS | RELATION_ENDS_WITH | RELATION_AFTER;

    UNIT_GROUP_EACH (t, s) {
        const bool is_earlier =
            (unit_group_is_configured(t, s) && s < t->slots + mount->start_position) ||
            (unit_group_relation(t, mount, s) & required) == required;

        if (s->is_guarded && is_earlier && unit_is_remaining_oneshot(&s->unit) &&
            (is_service_among(s->unit.id, "raftd-reserve@ raftd-drbd@ raftd-power@") ||
             is_service_among(s->unit.id, barriers))) {
            return true;
        }
    }
    return false;
}

#define RUN_ANYWAY ". To run it anyway, write unsupervised = yes or set RAFTCTL_UNSUPERVISED=yes"

/* Returns true, with the reason, if a part of the service is beyond the control of raftctl. */
static bool is_unsupervised(const struct unit_group *t, const struct unit_slot *s,
                            char why[UNIT_WHY_SIZE])
{
    const struct unit *u = &s->unit;

    if (s == t->slots && t->is_full) {
        return SAY("more than %d units are related to %s, so raftctl cannot guard them all. Split "
                   "the service among several locks" RUN_ANYWAY,
                   UNIT_GROUP_MAX, u->id);
    }
    if (s->is_guarded && u->are_relations_truncated) {
        return SAY("%s has too many dependencies, so raftctl cannot guard them all. Remove some of "
                   "them" RUN_ANYWAY,
                   u->id);
    }
    if (s->belongs_to_service && !s->is_guarded && !is_target_or_device(u) &&
        !describe_other_owner(u) && refuses_stop(u)) {
        return SAY("systemd refuses to stop %s, which belongs to this lock, so two hosts could run "
                   "it at once. Remove RefuseManualStop= from it" RUN_ANYWAY,
                   u->id);
    }
    return s->is_guarded && u->runs_docker &&
           SAY("%s runs a Docker container, which a kill of the unit does not stop, so two hosts "
               "could run it at once. Use Podman with --cgroups=split" RUN_ANYWAY,
               u->id);
}

bool unit_group_is_unsafe(const struct unit_group *t, const struct unit_slot *s,
                          const struct unit_group_overrides *overrides, char why[UNIT_WHY_SIZE])
{
    const struct unit *u = &s->unit;

    if (s->is_guarded && !overrides->needs_no_barrier && needs_disk_fencing(u) &&
        !has_barrier(t, s, overrides->barriers)) {
        return SAY("%s mounts a block device without a barrier, so an earlier holder could corrupt "
                   "the file system. Start a barrier such as raftd-reserve@ before it: see "
                   "\"Shared disks\" in raftctl(1). For your own barrier, write barrier = UNIT or "
                   "set RAFTCTL_BARRIER=UNIT. To mount it anyway, write barrier = none or set "
                   "RAFTCTL_BARRIER=none",
                   u->id);
    }
    return !overrides->is_unsupervised && is_unsupervised(t, s, why);
}

/* Appends to `names` the unguarded units that `u` starts. Returns false if there are none. */
static bool list_unguarded(const struct unit_group *t, const struct unit *u,
                           char names[UNIT_WHY_SIZE])
{
    for (struct unit_relation relation = {0}; unit_next_relation(u, &relation);) {
        const struct unit_slot *other = unit_group_find(t, relation.other);
        const size_t used = strlen(names);

        if (relation.relations_to_other & RELATION_STARTS && !(other && other->is_guarded) &&
            !unit_name_has_suffix(relation.other, ".target")) {
            step_format_text(names + used, UNIT_WHY_SIZE - used, " %s", relation.other);
        }
    }
    return names[0];
}

/* Returns an unguarded unit that could start `s` but is not running, or NULL. */
static const struct unit_slot *find_idle_starter(const struct unit_group *t,
                                                 const struct unit_slot *s)
{
    UNIT_GROUP_EACH (t, other) {
        if (!other->is_guarded && unit_group_relation(t, other, s) & RELATION_STARTS &&
            unit_is_down(&other->unit)) {
            return other;
        }
    }
    return NULL;
}

bool unit_group_find_warning(const struct unit_group *t, const struct unit_slot *s,
                             char why[UNIT_WHY_SIZE])
{
    const struct unit *u = &s->unit;
    const struct unit_slot *starter = find_idle_starter(t, s);
    char names[UNIT_WHY_SIZE] = "";

    if (s->is_guarded) {
        return false;
    }
    if (starter && can_be_companion(s) && !is_started_by_host_target(s) &&
        is_started_by_guarded_unit(t, s, none, RELATION_STARTS)) {
        return SAY("%s is not guarded, because %s may also start it. If it must run only on the "
                   "holder, name it in the file",
                   u->id, starter->unit.id);
    }
    if (s->belongs_to_service && is_target_or_device(u)) {
        return list_unguarded(t, u, names) &&
               SAY("%s starts units that are not guarded, and may run on two hosts. If they belong "
                   "to the service, name them in the file:%s",
                   u->id, names);
    }
    return s->belongs_to_service && describe_other_owner(u) &&
           SAY("%s belongs to the units of this lock, but is not guarded, because %s", u->id,
               describe_other_owner(u));
}
