#include "supervisor/rules/units/unit_group.h"

#include <string.h>

#include "base/check.h"
#include "base/shell.h"
#include "supervisor/rules/step.h"

typedef bool slot_set[UNIT_GROUP_MAX];
static const slot_set none;

#define IN(set, s) ((set)[(s) - t->slots])

/* ---- Slots ---- */

const struct unit_slot *unit_group_find(const struct unit_group *t, const char *name)
{
    UNIT_GROUP_EACH (t, s) {
        if (strcmp(s->is_read ? s->unit.id : s->name, name) == 0) {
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

static void take_slot(struct unit_group *t, struct unit_slot *s, const char *name)
{
    memset(s, 0, sizeof *s);
    STEP_PRINT(s->name, "%s", name);
    s->needs_poll = true;
    t->count += s == t->slots + t->count;
}

void unit_group_add_named(struct unit_group *t, const char *name)
{
    rd_assert(t->named == t->count && t->named < UNIT_GROUP_NAMED_MAX);
    take_slot(t, &t->slots[t->named++], name);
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
        take_slot(t, s, name);
    }
}

bool unit_group_is_at_rest(const struct unit_group *t)
{
    UNIT_GROUP_EACH (t, s) {
        if (s->is_guarded && (!unit_is_at_rest(&s->unit) || s->unit.has_processes)) {
            return false;
        }
    }
    return true;
}

bool unit_group_is_complete(const struct unit_group *t)
{
    UNIT_GROUP_EACH (t, s) {
        if (s->needs_poll) {
            return false;
        }
    }
    return true;
}

/* ---- Relations ---- */

static bool is_connection(const struct unit_group *t, const struct unit *u)
{
    char name[UNIT_NAME_SIZE + sizeof ".socket"];

    STEP_PRINT(name, "%.*s.socket", (int)strcspn(u->id, "@"), u->id);
    const struct unit_slot *socket = strchr(u->id, '@') ? unit_group_find(t, name) : NULL;
    return socket && unit_is_accept_socket(&socket->unit);
}

/* Records the dependencies of `s` on `other`. Those that an old gate adds (U17) are ignored: a unit
 * that has left the file still has its gate, which must not make it a companion. */
static void relate(struct unit_group *t, const struct unit_slot *s, const struct unit_slot *other,
                   unsigned relations)
{
    const bool is_of_old_gate = relations == RELATION_ENDS_WITH && s->unit.has_gate &&
                                !unit_group_is_named(t, s) &&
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

        s->is_transient |= s->is_read && (u->transient[0] == 'y' || is_connection(t, u));
        if (!s->is_read || (s->is_transient && unit_is_down(u) && !u->has_processes)) {
            continue;
        }
        for (struct unit_relation relation = {0}; unit_next_relation(u, &relation);) {
            const struct unit_slot *other = unit_group_find(t, relation.other);

            if (other) {
                relate(t, s, other, relation.to);
                relate(t, other, s, relation.from);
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
        if (unit_group_is_named(t, trigger) &&
            unit_group_relation(t, trigger, s) & RELATION_TRIGGERS &&
            (!by_named_suffix[0] || unit_has_suffix(&trigger->unit, by_named_suffix))) {
            return true;
        }
    }
    return false;
}

/* ---- What can be guarded ---- */

/* Returns true for a target or a device, which only stands for other units or for hardware. */
static bool is_passive(const struct unit *u)
{
    return unit_has_suffix(u, ".target") || unit_has_suffix(u, ".device");
}

static bool is_refused(const struct unit_group *t, const struct unit_slot *s)
{
    return unit_has_suffix(&s->unit, ".target") ||
           (unit_is_job(&s->unit) && !unit_group_is_triggered(t, s, ""));
}

static bool exists(const struct unit_slot *s)
{
    return s->is_read && (strcmp(s->unit.load, "loaded") == 0 || !unit_is_down(&s->unit));
}

/* Returns why something other than this lock decides where the unit runs, or NULL. */
static const char *owner_of(const struct unit *u)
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

static bool can_follow(const struct unit_slot *s)
{
    return exists(s) && !is_passive(&s->unit) && !owner_of(&s->unit) && !refuses_stop(&s->unit);
}

/* ---- The companions ---- */

/* Returns true if `s` is bound to the guarded units: the stop of a guarded unit would end it, or it
 * triggers one, or a named unit triggers it. */
static bool is_bound(const struct unit_group *t, const struct unit_slot *s)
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
            relation.from & RELATION_PULLS ? unit_group_find(t, relation.other) : s;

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
    return s->unit.has_more_relations || s->unit.bus_name[0];
}

/* Returns true if a target or a device starts the unit, which makes it a part of the host. */
static bool is_of_host(const struct unit_slot *s)
{
    for (struct unit_relation relation = {0}; unit_next_relation(&s->unit, &relation);) {
        if (relation.from & RELATION_STARTS && (unit_name_has_suffix(relation.other, ".target") ||
                                                unit_name_has_suffix(relation.other, ".device"))) {
            return true;
        }
    }
    return false;
}

/* Returns true if a guarded unit, or one in `also`, starts `s` through one of `relations`.
 * OnFailure= and OnSuccess= of a handler are not followed, because such a chain might not end. */
static bool is_pulled(const struct unit_group *t, const struct unit_slot *s, const slot_set also,
                      unsigned relations)
{
    UNIT_GROUP_EACH (t, other) {
        const bool may_call = other->is_guarded && !other->is_handler;

        if ((other->is_guarded || IN(also, other)) &&
            unit_group_relation(t, other, s) & relations &
                (may_call ? ~0U : ~(unsigned)RELATION_CALLS)) {
            return true;
        }
    }
    return false;
}

/* Stores in `out` the units that the guarded units start, directly or through each other. */
static void find_pulled(const struct unit_group *t, unsigned relations, slot_set out)
{
    memset(out, 0, sizeof(slot_set));
    for (bool has_grown = true; has_grown;) {
        has_grown = false;
        UNIT_GROUP_EACH (t, s) {
            if (!s->is_guarded && !unit_group_is_named(t, s) && !IN(out, s) && can_follow(s) &&
                !is_of_host(s) && is_pulled(t, s, out, relations)) {
                IN(out, s) = has_grown = true;
            }
        }
    }
}

/* Stores in `out` the units that only the guarded units start, directly or indirectly. Units may
 * start each other, as a socket and its service do. So this begins with all that are started, and
 * removes those that are also needed elsewhere. */
static void find_helpers(const struct unit_group *t, unsigned relations, slot_set out)
{
    find_pulled(t, relations, out);
    for (bool has_shrunk = true; has_shrunk;) {
        has_shrunk = false;
        UNIT_GROUP_EACH (t, s) {
            if (IN(out, s) && (has_other_starter(t, s, out) || !is_pulled(t, s, out, relations))) {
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
        find_helpers(t, relations, helpers);
        UNIT_GROUP_EACH (t, s) {
            if (!s->is_guarded && !unit_group_is_named(t, s) && can_follow(s) &&
                (IN(helpers, s) || is_bound(t, s))) {
                s->is_guarded = has_grown = true;
                s->is_handler = relations & RELATION_CALLS;
            }
        }
    }
}

/* Returns true if an unnamed unit belongs to the service, whether or not it can be guarded. A
 * target that merely requires a guarded unit, as local-fs.target does, does not belong to it. */
static bool is_concerned(const struct unit_group *t, const struct unit_slot *s)
{
    if (!exists(s) || unit_group_is_named(t, s)) {
        return false;
    }
    UNIT_GROUP_EACH (t, other) {
        const unsigned relations = other->is_guarded ? unit_group_relation(t, s, other) : 0;

        if (relations & RELATION_ENDS_WITH &&
            !(relations & RELATION_STARTS && is_passive(&s->unit))) {
            return true;
        }
    }
    return (is_pulled(t, s, none, RELATION_PULLS) && !has_other_starter(t, s, none)) ||
           unit_group_is_triggered(t, s, "");
}

/* Keeps guarding the units that have started under the claim, because they have to end with it even
 * if their files have changed since. A unit that the host or another lock now needs is released. */
static void keep_started(struct unit_group *t, const slot_set was_guarded)
{
    UNIT_GROUP_EACH (t, s) {
        const struct unit *u = &s->unit;

        if (t->is_open && IN(was_guarded, s) && !s->is_guarded && !u->belongs_to_other_lock &&
            (!unit_is_down(u) || u->has_processes)) {
            s->is_guarded = unit_group_is_named(t, s) || !has_other_starter(t, s, none);
        }
    }
}

/* Recomputes which units are guarded. A named unit that is not installed gets its gate, too, so
 * that its package does not start it. */
static void find_guarded(struct unit_group *t)
{
    slot_set had_gate = {false}, was_guarded = {false};

    UNIT_GROUP_EACH (t, s) {
        IN(had_gate, s) = unit_slot_needs_gate(s);
        IN(was_guarded, s) = s->is_guarded;
        s->is_guarded = unit_group_is_named(t, s) && s->is_read && !s->unit.belongs_to_other_lock &&
                        !is_refused(t, s);
        s->is_handler = false;
    }
    guard_companions(t, RELATION_STARTS | RELATION_TRIGGERS);
    guard_companions(t, RELATION_PULLS);
    keep_started(t, was_guarded);
    UNIT_GROUP_EACH (t, s) {
        s->belongs_to_service = is_concerned(t, s);
        t->version += IN(had_gate, s) != unit_slot_needs_gate(s);
    }
}

/* ---- The neighbors ---- */

/* Adds the units to which `s` has one of the relations `to`, or which have one of the relations
 * `from` to `s`, and flags them in `kept`. */
static void keep_neighbours(struct unit_group *t, const struct unit_slot *s, unsigned to,
                            unsigned from, slot_set kept)
{
    for (struct unit_relation relation = {0}; unit_next_relation(&s->unit, &relation);) {
        if (relation.to & to || relation.from & from) {
            unit_group_add(t, relation.other);
            const struct unit_slot *other = unit_group_find(t, relation.other);
            IN(kept, other ? other : s) = true;
        }
    }
}

static void find_neighbours(struct unit_group *t)
{
    slot_set pulled, kept = {false};

    find_pulled(t, RELATION_PULLS, pulled);
    UNIT_GROUP_EACH (t, s) {
        IN(kept, s) |=
            s->is_guarded || s->belongs_to_service || s->needs_poll || unit_group_is_named(t, s);
        if (s->is_guarded) {
            keep_neighbours(t, s,
                            s->is_handler ? RELATION_STARTS | RELATION_TRIGGERS : RELATION_PULLS,
                            RELATION_STARTS | RELATION_TRIGGERS | RELATION_ENDS_WITH, kept);
        } else if (IN(pulled, s)) {
            keep_neighbours(t, s, RELATION_STARTS | RELATION_TRIGGERS, 0, kept);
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
        for (const struct unit_slot *other = t->slots; s->is_read && other < t->slots + t->count;
             other++) {
            if (other != s && !unit_group_is_named(t, s) &&
                strcmp(other->unit.id, s->unit.id) == 0 && (other < s || other->is_guarded)) {
                memset(s, 0, sizeof *s);
            }
        }
    }
}

const struct unit_slot *unit_group_read(struct unit_group *t, const char *text)
{
    UNIT_GROUP_EACH (t, s) {
        if (!s->is_in_poll) {
            continue;
        }
        text = unit_read(&s->unit, text, &t->host);
        if (!text) {
            return s;
        }
        s->is_read = true;
        s->is_in_poll = s->needs_poll = s->may_run = s->has_process_change = false;
    }
    drop_duplicates(t);
    find_relations(t);
    find_guarded(t);
    find_neighbours(t);
    find_relations(t); /* slots have come and gone */
    return NULL;
}

/* ---- Gates, refusals and warnings ---- */

bool unit_slot_needs_gate(const struct unit_slot *s)
{
    return s->is_guarded && !s->is_transient;
}

bool unit_group_has_gate(const struct unit_group *t, const struct unit_slot *s)
{
    return unit_group_is_named(t, s) ? s->unit.has_gate : s->unit.has_companion_gate;
}

#define SAY(...) (step_print(why, UNIT_WHY_SIZE, __VA_ARGS__), true)

bool unit_group_find_refusal(const struct unit_group *t, const struct unit_slot *s,
                             char why[UNIT_WHY_SIZE])
{
    const struct unit *u = &s->unit;

    if (strcmp(u->load, "bad-setting") == 0 || strcmp(u->load, "error") == 0) {
        return SAY("the unit %s cannot be loaded (%s): see systemctl status %s", u->id, u->load,
                   shell_operand(u->id).text);
    }
    if (strcmp(u->load, "loaded") != 0) {
        return SAY("the unit %s is %s", u->id,
                   strcmp(u->load, "not-found") == 0 ? "not installed" : u->load);
    }
    if (u->belongs_to_other_lock) {
        return SAY("another lock has %s. If not, delete that lock's gate, which systemctl cat %s "
                   "shows, and run systemctl daemon-reload",
                   u->id, shell_operand(u->id).text);
    }
    if (unit_has_suffix(u, ".target")) {
        return SAY("%s has no process of its own. Name the units that do the work", u->id);
    }
    if (is_refused(t, s)) {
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
    const char *paths = u->needed_paths;
    uint32_t directories = 0;

    for (const char *at = paths; (at = strchr(at, '/')); at++) {
        directories += (at == paths || at[-1] == ' ' || at[-1] == '"') && !is_device(at);
    }
    return directories > 1;
}

/* Returns true if the unit mounts a block device that needs a barrier against an earlier holder. A
 * cluster file system needs none, because it is made for several hosts at once, and does its own
 * fencing. */
static bool needs_barrier(const struct unit *u)
{
    const bool has_device = is_device(u->what) || begins_with(u->what, "UUID=") ||
                            begins_with(u->what, "LABEL=") || begins_with(u->what, "PARTUUID=") ||
                            begins_with(u->what, "PARTLABEL=");

    return unit_has_suffix(u, ".mount") && has_device && !is_bind_mount(u) &&
           strcmp(u->type, "gfs2") != 0 && strcmp(u->type, "ocfs2") != 0;
}

/* Returns true if a barrier unit starts before the mount. Users may write their own barriers, so
 * any oneshot service that the mount waits for counts, except those of systemd, such as
 * systemd-cryptsetup@ and systemd-fsck@. */
static bool has_barrier(const struct unit_group *t, const struct unit_slot *mount)
{
    const unsigned required = RELATION_STARTS | RELATION_ENDS_WITH | RELATION_AFTER;

    UNIT_GROUP_EACH (t, s) {
        const bool is_earlier = (unit_group_is_named(t, s) && s < t->slots + mount->place) ||
                                (unit_group_relation(t, mount, s) & required) == required;

        if (s->is_guarded && is_earlier && unit_is_setup_service(&s->unit) &&
            !begins_with(s->unit.id, "systemd-")) {
            return true;
        }
    }
    return false;
}

/* Returns true if the service starts a Docker container. systemd shows a command as "{
 * path=/usr/bin/docker ; argv[]=docker run db ; ... }". */
static bool runs_docker(const struct unit *u)
{
    const char *command = u->start_command;

    return unit_is_daemon(u) &&
           (strstr(command, "/docker ; argv") || strstr(command, "/docker-compose ; argv")) &&
           (strstr(command, " run ") || strstr(command, " start ") || strstr(command, " up "));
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
    if (s->is_guarded && u->has_more_relations) {
        return SAY("%s has too many dependencies, so raftctl cannot guard them all. Remove some of "
                   "them" RUN_ANYWAY,
                   u->id);
    }
    if (s->belongs_to_service && !s->is_guarded && !is_passive(u) && !owner_of(u) &&
        refuses_stop(u)) {
        return SAY("systemd refuses to stop %s, which belongs to this lock, so two hosts could run "
                   "it at once. Remove RefuseManualStop= from it" RUN_ANYWAY,
                   u->id);
    }
    return s->is_guarded && runs_docker(u) &&
           SAY("%s runs a Docker container, which a kill of the unit does not stop, so two hosts "
               "could run it at once. Use Podman with --cgroups=split" RUN_ANYWAY,
               u->id);
}

bool unit_group_is_unsafe(const struct unit_group *t, const struct unit_slot *s,
                          const struct unit_group_overrides *overrides, char why[UNIT_WHY_SIZE])
{
    const struct unit *u = &s->unit;

    if (s->is_guarded && !overrides->needs_no_barrier && needs_barrier(u) && !has_barrier(t, s)) {
        return SAY("%s mounts a block device without a barrier, so an earlier holder could corrupt "
                   "the file system. Name a barrier such as raftd-reserve@ before it: see \"Shared "
                   "disks\" in raftctl(1). To mount it anyway, write barrier = none or set "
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

        if (relation.to & RELATION_STARTS && !(other && other->is_guarded) &&
            !unit_name_has_suffix(relation.other, ".target")) {
            step_print(names + used, UNIT_WHY_SIZE - used, " %s", relation.other);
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
    if (starter && can_follow(s) && !is_of_host(s) && is_pulled(t, s, none, RELATION_STARTS)) {
        return SAY("%s is not guarded, because %s may also start it. If it must run only on the "
                   "holder, name it in the file",
                   u->id, starter->unit.id);
    }
    if (s->belongs_to_service && is_passive(u)) {
        return list_unguarded(t, u, names) &&
               SAY("%s starts units that are not guarded, and may run on two hosts. If they belong "
                   "to the service, name them in the file:%s",
                   u->id, names);
    }
    return s->belongs_to_service && owner_of(u) &&
           SAY("%s belongs to the units of this lock, but is not guarded, because %s", u->id,
               owner_of(u));
}
