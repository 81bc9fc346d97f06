/* Runs the traces in tests/unit/supervisor/rules/traces/units, and random stories, in the model of
 * world.h.
 *
 *      lock a.mount b.service grace=2000        a new agenda at time 0
 *      b.service Wants=c.service slow           properties, states and habits of a unit
 *      1500 start                               an order
 *      2000 b.service crashes                   a change of a unit at that time
 *
 * The time runs up to that of each line. On the right is all that happens meanwhile and then,
 * except for looks. Other events are `pause`, `resume`, `start-paused`, `wait`, `done`, `error
 * "TEXT"`, `reloaded`, `sealed` and `fitness`. systemd `hangs`, `refuses` or `answers`, and the
 * place of the gates is `read-only` or `writable`. take_sight() has the words for a package
 * manager. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <inttypes.h>
#include <stdio.h>

#include "../../../lib/scale.h"
#include "base/prng.h"
#include "trace_files.h"
#include "world.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static struct world w;

/* ---- Traces ---- */

/* The first word with a dot names a unit. */
static void take_words(const char *line, bool names_all)
{
    struct model *m = NULL;
    char word[160];

    for (int size; sscanf(line, "%159s%n", word, &size) == 1; line += size) {
        if (m && !names_all) {
            world_set(&w, m, word);
        } else if (strchr(word, '.')) {
            m = world_unit(&w, word);
        }
        if (names_all && strchr(word, '.')) {
            unit_group_add_named(&w.agenda.group, word);
        }
    }
}

static struct unit_event event_of(const char *line, const char *text)
{
    static const struct {
        const char *word;
        struct unit_event event;
    } events[] = {{"start", {.type = UNIT_EVENT_COMMAND, .command = UNIT_COMMAND_START}},
                  {"stop", {.type = UNIT_EVENT_COMMAND, .command = UNIT_COMMAND_STOP}},
                  {"kill", {.type = UNIT_EVENT_COMMAND, .command = UNIT_COMMAND_KILL}},
                  {"pause", {.type = UNIT_EVENT_PAUSED, .is_paused = true}},
                  {"resume", {.type = UNIT_EVENT_PAUSED}},
                  {"start-paused",
                   {.type = UNIT_EVENT_COMMAND, .command = UNIT_COMMAND_START, .is_paused = true}},
                  {"done", {.type = UNIT_EVENT_ACTED}},
                  {"error", {.type = UNIT_EVENT_ACTED, .has_failed = true}},
                  {"reloaded", {.type = UNIT_EVENT_RELOADED}}};
    struct unit_event event = {.type = UNIT_EVENT_TIMER};

    for (size_t i = 0; i < COUNT(events); i++) {
        event = has(line, events[i].word) ? events[i].event : event;
    }
    event.output = text ? text : "";
    return event;
}

static void take_sight(const char *line)
{
    static const struct {
        const char *word;
        struct package_state sight;
    } sights[] = {{"installed", {INSTALLATION_NONE, "dpkg", ""}},
                  {"unpacked", {INSTALLATION_UNPACKED, "dpkg", "a"}},
                  {"installs-others", {INSTALLATION_OF_OTHERS, "dpkg", "x"}},
                  {"installs-unknown", {INSTALLATION_OF_UNKNOWN, "rpm", ""}},
                  {"installs-units", {INSTALLATION_OF_UNITS, "dpkg", "a"}},
                  {"half-installed", {INSTALLATION_BROKEN, "dpkg", "a"}}};

    for (size_t i = 0; i < COUNT(sights); i++) {
        w.sight = has(line, sights[i].word) ? sights[i].sight : w.sight;
    }
}

static void run_event(const char *line, const char *text, struct buf *right)
{
    static const char *const verdicts[] = {"fit", "unknown", "unfit: "};
    const struct unit_event event = event_of(line, text);
    const mono_ms at = WORLD_EPOCH + strtoull(line, NULL, 10);

    w.told_at = at;
    world_run_until(&w, at);
    take_words(line, false);
    take_sight(line);
    w.hangs = has(line, "hangs") || (w.hangs && !has(line, "answers"));
    w.refuses = has(line, "refuses") || (w.refuses && !has(line, "answers"));
    w.is_read_only = has(line, "read-only") || (w.is_read_only && !has(line, "writable"));
    if (has(line, "sealed")) {
        w.is_open = w.is_claimed = false;
    }
    world_tell(&w, &event);
    buf_put_str(right, buf_str(&w.story));
    buf_done(&w.story);
    if (has(line, "fitness")) {
        const struct host_fitness f = unit_report_fitness(&w.report, w.now);

        buf_printf(right, "%s[%s%s]", right->size ? ", " : " -> ", verdicts[f.status],
                   f.why ? f.why : "");
    }
}

static void run_line(const char *line, const char *text, struct buf *right)
{
    if (has(line, "lock")) {
        struct unit_machine_settings settings = {
            .grace_ms = number(line, "grace=", 90000),
            .start_timeout_ms = number(line, "check-start=", 0),
            .kills_mount_users = has(line, "force-unmount"),
            .is_dry_run = has(line, "dry-run"),
            .overrides.needs_no_barrier = has(line, "barrier=none")};

        (void)snprintf(settings.overrides.barriers, sizeof settings.overrides.barriers, "%s",
                       has(line, "barriers") ? "a b lv own@" : "");
        world_begin(&w, &settings, has(line, "leftovers"));
        take_words(line, true);
    } else if (strchr("0123456789", line[strspn(line, " ")])) {
        run_event(line, text, right);
    } else {
        take_words(line, false);
    }
}

/* ---- Random stories ---- */

static const char *const names[] = {"a.service", "b.service", "c.mount",  "d.service",
                                    "e.socket",  "f.service", "g.target", "h.service"};
static struct prng prng;
static uint64_t seed;
static bool has_opened; /* since the last proof */

#define PICK(array) ((array)[prng_range(&prng, 0, COUNT(array))])

/* The plain rule, without the helpers: a stop of a named unit ends it, directly or through
 * others. */
static bool ends_with_a_named_unit(const struct model *m)
{
    static const char *const relations[] = {"Requires", "BindsTo", "Requisite", "PartOf"};
    bool ends[COUNT(names)] = {false};

    for (size_t round = 0; round <= COUNT(names); round++) {
        for (size_t i = 0; i < COUNT(names) * COUNT(relations); i++) {
            const size_t unit = i / COUNT(relations);
            const char *other = world_get(&w.units[unit], relations[i % COUNT(relations)]);

            ends[unit] |= unit < w.agenda.group.named_count ||
                          (*other && !unit_name_has_suffix(names[unit], ".target") &&
                           ends[world_unit(&w, other) - w.units]);
        }
    }
    return ends[m - w.units];
}

/* U6 and U10. */
static void check_report(void)
{
    if (w.report.type != UNIT_REPORT_DOWN) {
        return;
    }
    assert_false(w.is_open || w.is_claimed);
    for (const struct model *m = w.units; has_opened && m < w.units + w.count; m++) {
        assert_true(!ends_with_a_named_unit(m) || (!m->has_processes && world_is_at_rest(m)));
    }
    has_opened = false;
}

static void make_units(void)
{
    static const char *const relations[] = {"Requires", "BindsTo",   "Wants",
                                            "Upholds",  "Requisite", "PartOf",
                                            "Triggers", "OnFailure", "After"};
    char word[64];

    world_begin(&w, &(struct unit_machine_settings){.grace_ms = 3000},
                prng_range(&prng, 0, 4) == 0);
    for (size_t i = 0, named = 1 + prng_range(&prng, 0, 3); i < COUNT(names); i++) {
        (void)world_unit(&w, names[i]);
        world_set(&w, &w.units[i], prng_range(&prng, 0, 4) ? "-hidden" : "hidden");
        if (i < named) {
            unit_group_add_named(&w.agenda.group, names[i]);
        }
    }
    for (uint64_t left = prng_range(&prng, 0, 12); left > 0; left--) {
        const char *relation = PICK(relations), *other = PICK(names);

        (void)snprintf(word, sizeof word, "%s=%s", relation, other);
        world_set(&w, world_unit(&w, PICK(names)), word);
    }
    w.on_report = check_report;
    has_opened = false;
}

static void disturb(bool *holds)
{
    static const char *const changes[] = {"runs",  "crashes", "fails", "ends",  "slow",
                                          "-slow", "busy",    "-busy", "leaves"};
    const uint64_t kind = prng_range(&prng, 0, 12);
    struct unit_event event = {.type = kind == 0 ? UNIT_EVENT_RELOADED : UNIT_EVENT_TIMER,
                               .output = ""};

    if (kind <= 3 && kind > 0 && (*holds || w.report.type == UNIT_REPORT_FIT)) {
        event.type = UNIT_EVENT_COMMAND;
        event.command = !*holds     ? UNIT_COMMAND_START
                        : kind == 1 ? UNIT_COMMAND_KILL
                                    : UNIT_COMMAND_STOP;
        *holds = !*holds;
    } else if (kind == 4) {
        w.hangs = !w.hangs && prng_range(&prng, 0, 2);
        w.refuses = !w.refuses && prng_range(&prng, 0, 2);
    } else if (kind == 5 && w.agenda.running_action) {
        event.type = UNIT_EVENT_ACTED;
        event.has_failed = w.agenda.running_action >= UNIT_ACTION_START;
    } else {
        struct model *m = world_unit(&w, PICK(names));
        const size_t change = prng_range(&prng, 0, COUNT(changes));

        if (change >= 2 || w.is_open || !has_opened) { /* the first two start a unit */
            world_set(&w, m, changes[change]);
        }
    }
    world_tell(&w, &event);
    has_opened |= w.is_open;
    world_run_until(&w, w.now + prng_range(&prng, 0, 2) * prng_range(&prng, 0, 1500));
}

/* When the faults end, nothing runs any more, and the gates come to rest. */
static void check_the_end(void)
{
    w.hangs = w.refuses = false;
    for (struct model *m = w.units; m < w.units + w.count; m++) {
        world_set(&w, m, "-slow");
        world_set(&w, m, "-busy");
    }
    world_tell(&w, &(struct unit_event){.type = UNIT_EVENT_COMMAND, .command = UNIT_COMMAND_STOP});
    world_run_until(&w, w.now + 40000);
    buf_done(&w.story);
    world_run_until(&w, w.now + 35000);
    assert_string_equal(buf_str(&w.story), "");
    assert_int_equal(w.agenda.phase, UNIT_PHASE_STANDBY);
    for (const struct model *m = w.units; m < w.units + w.count; m++) {
        assert_true(!ends_with_a_named_unit(m) || (m->loaded_gate && !m->has_processes));
    }
}

static void random_stories_keep_the_rules(void **state)
{
    (void)state;
    for (seed = 1; seed <= scaled(400); seed++) {
        bool holds = false;

        prng_seed(&prng, seed);
        make_units();
        for (uint32_t i = 0; i < 40; i++) {
            disturb(&holds);
        }
        check_the_end();
    }
}

static int tell_seed(void **state)
{
    (void)state;
    print_message("stopped at seed %" PRIu64 "\n", seed);
    return 0;
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(random_stories_keep_the_rules, tell_seed)};
    const int failed = trace_files_run(TRACES "/units/*.txt", argc, argv, run_line);

    return failed + cmocka_run_group_tests(tests, NULL, NULL);
}
