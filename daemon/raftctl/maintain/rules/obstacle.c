#include "raftctl/maintain/rules/obstacle.h"

#define NONE REACTION_NONE
#define WARN REACTION_WARN
#define WAIT REACTION_WAIT
#define REFUSE REACTION_REFUSE

/* clang-format off */
static const struct {
    const char *name;
    enum reaction reactions[PLANNED_STEPS];
    bool outlasts_force; /* a step that waits for it does so also with --force */
} rows[OBSTACLES] = {
    /*                                          maintain drain   remove  demote */
    [OBSTACLE_FEW_VOTERS]   = {"few_voters",   {REFUSE,  NONE,   NONE,   NONE},   false},
    [OBSTACLE_FILES]        = {"files",        {REFUSE,  WARN,   NONE,   NONE},   false},
    [OBSTACLE_OUT_OF_TOUCH] = {"out_of_touch", {WAIT,    REFUSE, WARN,   NONE},   true},
    [OBSTACLE_PERMIT]       = {"permit",       {WAIT,    WARN,   NONE,   NONE},   true},
    [OBSTACLE_NEEDS_ABSENT] = {"maintenance",  {NONE,    NONE,   REFUSE, REFUSE}, false},
    [OBSTACLE_UNSTEADY]     = {"unsteady",     {WAIT,    WARN,   WARN,   WARN},   false},
    [OBSTACLE_STILL_UNSTEADY] = {"still_unsteady", {WARN, NONE,  NONE,   NONE},   false},
    [OBSTACLE_SELF_UNSTEADY]  = {"self_unsteady",  {WARN, NONE,  NONE,   NONE},   false},
    [OBSTACLE_QUORUM]       = {"quorum",       {WAIT,    WARN,   REFUSE, REFUSE}, false},
    [OBSTACLE_DRAINED]      = {"drained",      {WAIT,    NONE,   NONE,   NONE},   false},
    [OBSTACLE_STUCK]        = {"stuck",        {WAIT,    REFUSE, REFUSE, NONE},   false},
    [OBSTACLE_LOCK]         = {"lock",         {WAIT,    REFUSE, WARN,   NONE},   false},
    [OBSTACLE_BROKEN]       = {"broken",       {REFUSE,  NONE,   NONE,   NONE},   false},
    [OBSTACLE_FAILED]       = {"failed_copy",  {WAIT,    WARN,   WARN,   WARN},   false},
    [OBSTACLE_APPLICATION]  = {"application",  {WAIT,    WARN,   WARN,   WARN},   false},
    [OBSTACLE_UNNAMED]      = {"unnamed",      {WARN,    WARN,   WARN,   WARN},   false},
    [OBSTACLE_NO_RIGHTS]    = {"no_rights",    {WARN,    WARN,   WARN,   WARN},   false},
    [OBSTACLE_LAST_COPY]    = {"last_copy",    {WARN,    WARN,   WARN,   WARN},   false},
    [OBSTACLE_TURN]         = {"turn",         {WAIT,    NONE,   NONE,   NONE},   false},
    [OBSTACLE_JOB]          = {"job",          {WAIT,    WAIT,   WAIT,   NONE},   true},
    [OBSTACLE_UNPROVEN]     = {"unproven",     {WAIT,    NONE,   NONE,   NONE},   false},
    [OBSTACLE_BUSY]         = {"busy",         {WAIT,    NONE,   NONE,   NONE},   false},
    [OBSTACLE_NO_RETURN]    = {"no_return",    {WAIT,    NONE,   NONE,   NONE},   false},
    [OBSTACLE_CHECK]        = {"check",        {WAIT,    NONE,   NONE,   NONE},   false},
};
/* clang-format on */

enum reaction obstacle_reaction(enum obstacle obstacle, enum planned_step step, bool force)
{
    const enum reaction reaction = rows[obstacle].reactions[step];
    const bool is_firm = reaction == WAIT && rows[obstacle].outlasts_force;

    return force && reaction > WARN && !is_firm ? WARN : reaction;
}

enum obstacle obstacle_first(uint32_t set, enum planned_step step, bool force)
{
    for (enum obstacle o = OBSTACLE_NONE; o < OBSTACLES; o++) {
        if (obstacle_is_in(set, o) && obstacle_reaction(o, step, force) > WARN) {
            return o;
        }
    }
    return OBSTACLE_NONE;
}

const char *obstacle_name(enum obstacle obstacle)
{
    return rows[obstacle].name;
}
