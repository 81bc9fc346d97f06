#include "supervisor/units/systemctl.h"

enum { WORDS_MAX = 5 };

/* At a shutdown, a plain stop would wait for the end of raftctl's own unit. */
static const char *const commands[UNIT_ACTION_TYPES][WORDS_MAX + 1] = {
    [UNIT_ACTION_POLL] = {"show"},
    [UNIT_ACTION_LIST_EARLIER] = {"list-dependencies", "--after", "--all", "--plain", "--full"},
    [UNIT_ACTION_RELOAD] = {"daemon-reload"},
    [UNIT_ACTION_RESET_FAILED] = {"reset-failed"},
    [UNIT_ACTION_START] = {"start"},
    [UNIT_ACTION_LAUNCH] = {"start", "--no-block"},
    [UNIT_ACTION_STOP] = {"stop", "--job-mode=ignore-dependencies"}};

/* Fills `words` with the command line of systemctl for an action. One of the words points into
 * `properties`. */
static void build_systemctl_argv(enum unit_action action, const struct unit_group *t,
                                 struct buf *properties, const char **words)
{
    *words++ = "systemctl";
    for (const char *const *word = commands[action]; *word; word++) {
        *words++ = *word;
    }
    for (uint32_t i = 0; action == UNIT_ACTION_POLL && unit_property_name_at(i); i++) {
        buf_printf(properties, "%s%s", i ? "," : "--property=", unit_property_name_at(i));
    }
    if (properties->size) {
        *words++ = buf_str(properties);
    }
    *words++ = "--";
    UNIT_GROUP_EACH (t, s) {
        if (action == UNIT_ACTION_POLL ? s->is_in_poll
                                       : s->is_action_target && action != UNIT_ACTION_RELOAD) {
            *words++ = action == UNIT_ACTION_POLL ? s->name : s->unit.id;
        }
    }
    *words = NULL;
}

void systemctl_start(struct systemctl *c, enum unit_action action, const struct unit_group *t)
{
    const char *words[WORDS_MAX + UNIT_GROUP_MAX + 4];
    struct buf properties = BUF_INIT;

    systemctl_cancel(c);
    build_systemctl_argv(action, t, &properties, words);
    runner_start(&c->runner, &(struct runner_task){.argv = words,
                                                   .captured_output = &c->output,
                                                   .process_group_mode = RUNNER_SAME_GROUP});
    buf_done(&properties);
}

bool systemctl_has_ended(struct systemctl *c)
{
    const bool has_result = c->has_result;

    c->has_result = false;
    if (!runner_step(&c->runner)) {
        return has_result;
    }
    runner_finish(&c->runner);
    c->has_failed = c->runner.result.status != 0;
    if (c->has_failed && !c->output.size) {
        runner_describe(&c->runner, &c->output);
    }
    return true;
}

void systemctl_cancel(struct systemctl *c)
{
    runner_finish(&c->runner);
    c->has_result = c->has_failed = false;
    buf_done(&c->output);
}
