#include "world.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

enum { STEPS_MAX = 1000 }; /* at one time */

/* ---- Units ---- */

static const struct {
    const char *name, *active, *sub, *result;
    bool has_processes, is_new;
} states[] = {{"runs", "active", "running", "success", true, true},
              {"starts", "activating", "start", "success", true, true},
              {"is-up", "active", "running", "success", true, false},
              {"stops", "deactivating", "stop", "success", true, false},
              {"crashes", "activating", "auto-restart", "exit-code", false, false},
              {"exits", "activating", "auto-restart", "success", false, false},
              {"fails", "failed", "failed", "exit-code", false, false},
              {"ends", "inactive", "dead", "success", false, false}};

static uint32_t place_of(const struct model *m, const char *word)
{
    const size_t size = strcspn(word, "=");
    uint32_t i = 0;

    while (i < m->count &&
           (strncmp(m->words[i], word, size) != 0 || strcspn(m->words[i], "=") != size)) {
        i++;
    }
    return i;
}

const char *world_get(const struct model *m, const char *name)
{
    const uint32_t i = place_of(m, name);

    return i < m->count ? m->words[i] + strlen(name) + 1 : "";
}

bool world_is_at_rest(const struct model *m)
{
    const char *state = world_get(m, "ActiveState");

    return strcmp(state, "inactive") == 0 || strcmp(state, "failed") == 0;
}

static void put(struct model *m, const char *name, const char *value)
{
    const uint32_t i = place_of(m, name);

    rd_assert(i < WORLD_WORDS_MAX);
    m->count += i == m->count;
    (void)snprintf(m->words[i], sizeof m->words[i], "%.*s=%s", (int)strcspn(name, "="), name,
                   value);
}

static bool is_set_up(const struct model *m)
{
    return world_get(m, "RemainAfterExit")[0];
}

static void say(struct world *w, const char *text)
{
    buf_put_str(&w->story, w->story.size ? ", " : " -> ");
    if (w->told_at != w->now) {
        buf_printf(&w->story, "%" PRIu64 ": ", w->now - WORLD_EPOCH);
        w->told_at = w->now;
    }
    buf_put_str(&w->story, text);
}

/* By anything. False: its gate skips the start. */
static bool start(struct world *w, struct model *m)
{
    bool passes = w->is_open && !world_get(m, "skips")[0];

    for (uint32_t i = 0; i < w->agenda.group.named_count; i++) {
        const struct model *needed = world_unit(w, w->agenda.group.slots[i].name);

        passes &= !(m->needs >> i & 1) || strcmp(world_get(needed, "ActiveState"), "active") == 0;
    }
    if (passes) {
        world_set(w, m, world_get(m, "slow")[0] ? "starts" : "runs");
    }
    return passes;
}

void world_set(struct world *w, struct model *m, const char *word)
{
    const char *value = strchr(word, '=');
    char number[24];

    for (size_t i = 0; i < COUNT(states); i++) {
        if (strcmp(word, states[i].name) == 0) {
            put(m, "ActiveState", states[i].active);
            put(m, "SubState", states[i].sub);
            put(m, "Result", states[i].result);
            m->has_processes = states[i].has_processes &&
                               unit_name_has_suffix(m->name, ".service") && !is_set_up(m);
            (void)snprintf(number, sizeof number, "%u", ++w->invocations);
            if (states[i].is_new) {
                put(m, "InvocationID", number);
            }
            return;
        }
    }
    if (strcmp(word, "tries") == 0) {
        world_set(w, m, "ends");
        say(w, m->name);
        buf_put_str(&w->story, start(w, m) ? " starts" : " is skipped");
    } else if (strcmp(word + (*word == '-'), "processes") == 0) {
        m->has_processes = *word != '-';
    } else {
        put(m, word + (*word == '-'), value ? value + 1 : *word == '-' ? "" : "yes");
    }
}

struct model *world_unit(struct world *w, const char *name)
{
    struct model *m = w->units;

    while (m < w->units + w->count && strcmp(m->name, name) != 0) {
        m++;
    }
    if (m == w->units + w->count) {
        rd_assert(w->count < WORLD_UNITS_MAX);
        w->count++;
        (void)snprintf(m->name, sizeof m->name, "%s", name);
        put(m, "LoadState", "loaded");
        put(m, "Slice", "system.slice");
        world_set(w, m, "ends");
    }
    return m;
}

/* A unit with the habit `hidden` is only loaded while it runs. Otherwise the other end does not
 * list its dependencies. */
static void put_reverse_relations(const struct world *w, const struct model *m, struct buf *out)
{
    static const char *const pairs[][2] = {
        {"Requires", "RequiredBy"},   {"BindsTo", "BoundBy"},
        {"Wants", "WantedBy"},        {"Upholds", "UpheldBy"},
        {"Requisite", "RequisiteOf"}, {"PartOf", "ConsistsOf"},
        {"Triggers", "TriggeredBy"},  {"OnFailure", "OnFailureOf"},
        {"OnSuccess", "OnSuccessOf"}, {"PropagatesStopTo", "StopPropagatedFrom"}};
    char list[200], item[80];

    (void)snprintf(item, sizeof item, ",%s,", m->name);
    for (const struct model *other = w->units; other < w->units + w->count; other++) {
        const bool is_loaded = !world_get(other, "hidden")[0] || !world_is_at_rest(other);

        for (size_t i = 0; is_loaded && i < COUNT(pairs); i++) {
            (void)snprintf(list, sizeof list, ",%s,", world_get(other, pairs[i][0]));
            if (strstr(list, item)) {
                buf_printf(out, "%s=%s\n", pairs[i][1], other->name);
            }
        }
    }
}

static void show(const struct world *w, const struct model *m, struct buf *out)
{
    const size_t begin = out->size;

    if (world_get(m, "mails")[0]) {
        buf_put_str(out, "ExecStopPost={ path=mail ; argv[]=mail a\n\nb ; ignore_errors=no }\n");
    }
    buf_printf(out, "Id=%s\n", m->name);
    for (uint32_t i = 0; i < m->count; i++) {
        buf_printf(out, "%s\n", m->words[i]);
    }
    for (size_t i = begin; i < out->size; i++) {
        out->data[i] = out->data[i] == ',' ? ' ' : out->data[i];
    }
    put_reverse_relations(w, m, out);
    if (m->loaded_gate && !world_get(m, "masks-its-gate")[0]) {
        buf_printf(out, "DropInPaths=" GATE_PLACE "/%s.d/%sm.conf\n", m->name, m->loaded_gate);
    }
    buf_put_str(out, "\n");
}

/* ---- The story ---- */

static void say_picked(struct world *w, const char *verb)
{
    say(w, verb);
    UNIT_GROUP_EACH (&w->agenda.group, s) {
        buf_printf(&w->story, "%s%s", s->is_action_target ? " " : "",
                   s->is_action_target ? s->unit.id : "");
    }
}

static void take_report(struct world *w, const struct unit_report *r)
{
    static const char *const words[] = {"FIT", "UNFIT", "UP", "FAILED", "STOPS", "STUCK", "DOWN"};
    const bool is_new = r->type != w->report.type || strcmp(r->why, w->report.why) != 0 ||
                        r->is_paused != w->report.is_paused ||
                        (r->is_restarting && !w->report.is_restarting && !r->why[0]);

    w->report = *r;
    if (is_new && r->type != UNIT_REPORT_STOPPING && (r->type != UNIT_REPORT_UNFIT || r->why[0])) {
        say(w, r->is_paused ? "PAUSED" : words[r->type]);
        buf_printf(&w->story, "%s%s%s%s%s%s", r->is_stuck ? " stuck" : "",
                   r->is_restarting ? " restarts" : "", r->was_stopped ? " stopped" : "",
                   r->why[0] ? " '" : "", r->why, r->why[0] ? "'" : "");
    }
    if (w->on_report) {
        w->on_report();
    }
}

/* ---- Actions. Each returns false if it does not end ---- */

static void seek(struct world *w)
{
    for (const struct model *m = w->units; m < w->units + w->count; m++) {
        if (world_get(m, "hidden")[0] || m->gate) {
            unit_group_add(&w->agenda.group, m->name);
        }
    }
}

/* True: it has changed. */
static bool write_order(struct world *w, const struct unit_slot *s)
{
    const struct unit_group *t = &w->agenda.group;
    const uint32_t order = 2 * s->gate_after_mask + t->is_before_lock_service;
    struct model *m = world_unit(w, s->unit.id);

    if (order == m->order || !s->is_action_target) {
        return false;
    }
    m->order = order;
    say(w, m->name);
    for (uint32_t i = 0; i < t->named_count; i++) {
        const bool is_after = s->gate_after_mask >> i & 1;

        buf_printf(&w->story, "%s%s", is_after ? " after " : "",
                   is_after ? t->slots[i].unit.id : "");
    }
    buf_put_str(&w->story, t->is_before_lock_service ? " before the lock" : "");
    return true;
}

static void write_gates(struct world *w, struct unit_event *out)
{
    const struct unit_group *t = &w->agenda.group;

    out->has_failed = w->is_read_only;
    out->output = "cannot write the gate";
    for (struct model *m = w->units; !w->is_read_only && m < w->units + w->count; m++) {
        const struct unit_slot *s = unit_group_find(t, m->name);
        const char *gate = !s || !unit_slot_needs_gate(s)   ? NULL
                           : unit_group_is_configured(t, s) ? GATE_OF_NAMED
                                                            : GATE_OF_COMPANION;

        m->needs = gate && s->is_action_target ? s->prerequisite_mask : m->needs;
        if (!gate == !m->gate ||
            (gate ? !s->is_action_target : !unit_machine_found_all_units(&w->agenda))) {
            continue;
        }
        m->gate = gate;
        out->have_gates_changed = true;
        say(w, !gate ? "free " : s->is_failure_handler ? "gate the handler " : "gate ");
        buf_put_str(&w->story, m->name);
    }
    for (uint32_t i = 0;
         !w->is_read_only && i < t->named_count && unit_machine_found_all_units(&w->agenda); i++) {
        out->have_gates_changed |= write_order(w, &t->slots[i]);
    }
}

static void list_groups(struct world *w)
{
    UNIT_GROUP_EACH (&w->agenda.group, s) {
        struct model *m = s->is_guarded ? world_unit(w, s->unit.id) : NULL;

        for (uint32_t i = 0; m && world_get(m, "tells-its-group")[0] && i < UNIT_CGROUPS; i++) {
            if (unit_cgroup(&s->unit, i)[0]) {
                say(w, "list ");
                buf_put_str(&w->story, unit_cgroup(&s->unit, i));
            }
        }
        if (m) {
            m->is_listed |= unit_is_killable(&s->unit);
        }
    }
}

static bool start_or_stop(struct world *w, enum unit_action chore, struct unit_event *out)
{
    bool ends = true;

    UNIT_GROUP_EACH (&w->agenda.group, s) {
        struct model *m = s->is_action_target ? world_unit(w, s->unit.id) : NULL;
        const bool is_slow = m && world_get(m, "slow")[0];

        if (m && chore != UNIT_ACTION_STOP && start(w, m)) {
            ends &= !is_slow || chore == UNIT_ACTION_LAUNCH;
        } else if (m && chore == UNIT_ACTION_STOP && world_get(m, "busy")[0]) {
            out->has_failed = true;
        } else if (m && chore == UNIT_ACTION_STOP && !unit_has_failed(&s->unit)) {
            const bool had_processes = m->has_processes;

            world_set(w, m, is_slow ? "stops" : "ends");
            put(m, "Job", "");
            m->has_processes = had_processes && (is_slow || world_get(m, "leaves")[0]);
            ends &= !is_slow;
        }
    }
    return ends;
}

static const struct model *first_picked(struct world *w)
{
    const struct unit_slot *s = w->agenda.group.slots;

    while (!s->is_action_target) {
        s++;
    }
    return world_unit(w, s->unit.id);
}

static bool act(struct world *w, enum unit_action chore, struct unit_event *out, struct buf *text)
{
    if (chore == UNIT_ACTION_FIND_COMPANIONS) {
        seek(w);
    } else if (chore == UNIT_ACTION_WRITE_GATES) {
        write_gates(w, out);

    } else if (chore == UNIT_ACTION_OPEN_GATES) {
        w->is_open = w->is_claimed = true;
    } else if (chore >= UNIT_ACTION_NAME_USERS) {
        out->output = "process 7";
    } else if (chore == UNIT_ACTION_LIST_EARLIER) {
        buf_printf(text, "%s\n%s\n", first_picked(w)->name, world_get(first_picked(w), "earlier"));
        for (char *comma; (comma = memchr(text->data, ',', text->size));) {
            *comma = '\n';
        }
        out->output = buf_str(text);
    } else if (chore == UNIT_ACTION_RELOAD) {
        for (struct model *m = w->units; m < w->units + w->count; m++) {
            m->loaded_gate = m->gate;
        }
    } else if (chore != UNIT_ACTION_RESET_FAILED) {
        return start_or_stop(w, chore, out);
    }
    return true;
}

/* ---- Steps ---- */

static void kill_processes(struct world *w, enum unit_action chore)
{
    for (struct model *m = w->units; m < w->units + w->count; m++) {
        const struct unit_slot *s = unit_group_find(&w->agenda.group, m->name);

        if (m->has_processes &&
            (chore == UNIT_ACTION_KILL ? m->is_listed : s && s->is_action_target)) {
            say(w, "kill ");
            buf_put_str(&w->story, m->name);
            m->has_processes = false;
        }
    }
}

static void do_chore(struct world *w, enum unit_action chore, const struct unit_actions *all)
{
    static const char *const verbs[UNIT_ACTION_TYPES] = {
        [UNIT_ACTION_RESET_FAILED] = "reset",
        [UNIT_ACTION_START] = "start",
        [UNIT_ACTION_LAUNCH] = "launch",
        [UNIT_ACTION_STOP] = "stop",
        [UNIT_ACTION_END_USERS] = "end the users of",
        [UNIT_ACTION_KILL_USERS] = "kill the users of"};

    w->looks |= chore == UNIT_ACTION_POLL;
    w->acts |= chore == w->agenda.running_action;
    if (verbs[chore]) {
        say_picked(w, verbs[chore]);
    } else if (chore == UNIT_ACTION_OPEN_GATES || chore == UNIT_ACTION_RELOAD) {
        say(w, chore == UNIT_ACTION_OPEN_GATES ? "open" : "reload");
    } else if (chore == UNIT_ACTION_LIST_CGROUPS) {
        list_groups(w);
    } else if (chore == UNIT_ACTION_REPORT) {
        take_report(w, &all->report);
    } else if (chore == UNIT_ACTION_WARN) {
        say(w, "warning: ");
        buf_put_str(&w->story, all->warning);
    } else if (chore == UNIT_ACTION_KILL || chore == UNIT_ACTION_KILL_PICKED) {
        kill_processes(w, chore);
    }
    if (chore >= UNIT_ACTION_CLOSE_GATES && chore <= UNIT_ACTION_KILL && w->is_open) {
        say(w, "close");
        w->is_open = false;
    }
    w->is_claimed &= chore != UNIT_ACTION_SEAL && chore != UNIT_ACTION_KILL;
    for (struct model *m = w->units; chore == UNIT_ACTION_FORGET_CGROUPS && m < w->units + w->count;
         m++) {
        m->is_listed = false;
    }
}

static uint32_t step(struct world *w, const struct unit_event *event)
{
    static struct unit_actions chores;
    struct unit_event seen = *event;

    seen.package_state =
        unit_machine_needs_package_state(&w->agenda, event->type) ? &w->sight : NULL;
    UNIT_GROUP_EACH (&w->agenda.group, s) {
        s->unit.has_processes = s->is_guarded && world_unit(w, s->unit.id)->has_processes;
    }
    unit_machine_step(&w->agenda, w->now, &seen, &chores);
    w->looks &= w->agenda.is_polling;
    w->acts &= w->agenda.running_action != UNIT_ACTION_NONE;
    for (uint32_t i = 0; i < chores.count; i++) {
        do_chore(w, chores.items[i], &chores);
    }
    return chores.count;
}

/* False: the agenda waits. */
static bool take_turn(struct world *w)
{
    static const bool needs_systemd[UNIT_ACTION_TYPES] = {
        [UNIT_ACTION_LIST_EARLIER] = true, [UNIT_ACTION_RELOAD] = true,
        [UNIT_ACTION_RESET_FAILED] = true, [UNIT_ACTION_START] = true,
        [UNIT_ACTION_LAUNCH] = true,       [UNIT_ACTION_STOP] = true};
    const enum unit_action action = w->agenda.running_action;
    struct unit_event event = {.type = UNIT_EVENT_TIMER, .output = ""};
    struct buf text = BUF_INIT;

    if (unit_machine_is_gate_open(&w->agenda) && !w->is_claimed &&
        action != UNIT_ACTION_OPEN_GATES) {
        event.type = UNIT_EVENT_SEALED;
    } else if (w->acts && !(w->hangs && needs_systemd[action])) {
        w->acts = false;
        event.type = act(w, action, &event, &text) ? UNIT_EVENT_ACTED : UNIT_EVENT_TIMER;
    } else if (w->looks && !w->hangs) {
        UNIT_GROUP_EACH (&w->agenda.group, s) {
            if (s->is_in_poll) {
                show(w, world_unit(w, s->name), &text);
            }
        }
        w->looks = false;
        event = (struct unit_event){.type = UNIT_EVENT_POLLED, .has_failed = w->refuses};
        event.output = w->refuses ? "Failed to connect to bus" : buf_str(&text);
    }
    const bool goes_on = step(w, &event) || event.type != UNIT_EVENT_TIMER;
    buf_done(&text);
    if (event.type == UNIT_EVENT_ACTED && action == UNIT_ACTION_RELOAD) {
        (void)step(w, &(struct unit_event){.type = UNIT_EVENT_RELOADED});
    }
    return goes_on;
}

static void settle(struct world *w)
{
    for (uint32_t steps = 0; take_turn(w) || (w->looks && !w->hangs); steps++) {
        rd_assert(steps < STEPS_MAX);
    }
    rd_assert(unit_machine_next_timer_at(&w->agenda, w->now) > w->now);
}

void world_tell(struct world *w, const struct unit_event *event)
{
    (void)step(w, event);
    settle(w);
}

void world_run_until(struct world *w, mono_ms until)
{
    for (mono_ms due;
         (due = mono_later(unit_machine_next_timer_at(&w->agenda, w->now), w->now)) < until;) {
        w->now = due;
        settle(w);
    }
    w->now = until;
}

void world_begin(struct world *w, const struct unit_machine_settings *settings, bool has_leftovers)
{
    buf_done(&w->story);
    memset(w, 0, offsetof(struct world, agenda.group.slots));
    memset(&w->now, 0, sizeof *w - offsetof(struct world, now));
    w->now = w->told_at = WORLD_EPOCH;
    w->report = (struct unit_report){.type = UNIT_REPORT_UNFIT,
                                     .valid_until = w->now + UNIT_FIRST_REPORT_MS};
    w->agenda.group.host = (struct unit_host){.lock_name = "m", .root_cgroup = ""};
    unit_machine_init(&w->agenda, settings, has_leftovers);
}
