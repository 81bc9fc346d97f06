#include "supervisor/units/systemctl.h"

enum { WORDS_MAX = 5 };

/* At a shutdown, a plain stop would wait for the end of raftctl's own unit. */
static const char *const commands[CHORE_TYPES][WORDS_MAX + 1] = {
    [CHORE_LOOK] = {"show"},
    [CHORE_LIST_EARLIER] = {"list-dependencies", "--after", "--all", "--plain", "--full"},
    [CHORE_RELOAD] = {"daemon-reload"},
    [CHORE_RESET] = {"reset-failed"},
    [CHORE_START] = {"start"},
    [CHORE_LAUNCH] = {"start", "--no-block"},
    [CHORE_STOP] = {"stop", "--job-mode=ignore-dependencies"}};

/* Fills `words` with the command line of systemctl for an action. One of the words points into
 * `properties`. */
static void list_words(enum chore_type chore, const struct team *t, struct buf *properties,
                       const char **words)
{
    *words++ = "systemctl";
    for (const char *const *word = commands[chore]; *word; word++) {
        *words++ = *word;
    }
    for (uint32_t i = 0; chore == CHORE_LOOK && unit_property(i); i++) {
        buf_printf(properties, "%s%s", i ? "," : "--property=", unit_property(i));
    }
    if (properties->size) {
        *words++ = buf_str(properties);
    }
    *words++ = "--";
    TEAM_EACH (t, s) {
        if (chore == CHORE_LOOK ? s->is_asked : s->is_picked && chore != CHORE_RELOAD) {
            *words++ = chore == CHORE_LOOK ? s->name : s->unit.id;
        }
    }
    *words = NULL;
}

void systemctl_start(struct systemctl *c, enum chore_type chore, const struct team *t)
{
    const char *words[WORDS_MAX + TEAM_MAX + 4];
    struct buf properties = BUF_INIT;

    systemctl_give_up(c);
    list_words(chore, t, &properties, words);
    runner_start(&c->runner, &(struct runner_task){
                                 .argv = words, .text = &c->output, .group = RUNNER_SAME_GROUP});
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
    c->has_failed = c->runner.end.status != 0;
    if (c->has_failed && !c->output.size) {
        runner_describe(&c->runner, &c->output);
    }
    return true;
}

void systemctl_give_up(struct systemctl *c)
{
    runner_finish(&c->runner);
    c->has_result = c->has_failed = false;
    buf_done(&c->output);
}
