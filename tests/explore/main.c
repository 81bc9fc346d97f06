/* explore - run the searches of a file, such as short.txt, or only the one with that name.
 *
 * Prints a line for each search. After a violation it prints the shortest schedule, as a golden trace.
 * Exit status 1: a violation. 2: a wrong file or name, or the bounds of a search do not fit. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "explore.h"
#include "script.h"

enum { STEPS_MAX = 200, MILLION = 1000000 };

uint32_t options[OPTION_COUNT];

struct set { /* of fingerprints */
    uint64_t *slots, size, used;
};

struct state { /* it is made again from its parent when it is needed */
    uint32_t parent;
    struct action action;
};

static struct search {
    const char *name, *commands;
    raft_term term_max;
    raft_index index_max;
    struct set seen, continued;
    struct state *states; /* by their number of steps */
    uint32_t count, steps;
    uint32_t at; /* the state that is being made or continued */
    raft_id down;
    bool has_spent; /* a schedule has used all budgets, other than those for time */
    uint32_t on_path[STEPS_MAX + 1]; /* the states of `path` */
} s;
static struct world path[STEPS_MAX + 1];

static void *zeros(uint64_t count, size_t size)
{
    void *p = calloc(count, size);

    if (!p) {
        bad("there is not enough memory for", s.name);
    }
    return p;
}

static bool is_new(struct set *set, uint64_t key)
{
    if (set->used * 4 >= set->size * 3) {
        const struct set old = *set;
        const uint64_t size = max_u64(2 * old.size, 1024);

        *set = (struct set){zeros(size, sizeof key), size, 0};
        for (uint64_t i = 0; i < old.size; i++) {
            (void)(old.slots[i] && is_new(set, old.slots[i]));
        }
        free(old.slots);
    }
    uint64_t at = key >> 8 & (set->size - 1);
    for (; set->slots[at]; at = (at + 1) & (set->size - 1)) {
        if (set->slots[at] == key) {
            return false;
        }
    }
    set->slots[at] = key;
    return ++set->used;
}

/* Makes a state. Its neighbours in the list share most of their steps, so `path` keeps those. */
static void go_to(uint32_t state, uint32_t steps)
{
    if (s.on_path[steps] == state) {
        world_copy(&w, &path[steps]);
        return;
    }
    go_to(s.states[state].parent, steps - 1);
    action_do(s.states[state].action);
    (void)fingerprint(); /* its children use the hashes of the hosts */
    world_copy(&path[steps], &w);
    s.on_path[steps] = state;
}

static void show(uint32_t state)
{
    if (state == 0) {
        world_form(true, s.commands);
    } else {
        show(s.states[state].parent);
        action_do(s.states[state].action);
    }
}

/* The first call runs the schedule again with its trace, and that ends in the second call. */
void violation(const char *what)
{
    static bool is_shown;
    const bool was_fair = w.is_fair, has_end = w.broken; /* the trace of a dead end is too long */

    if (!is_shown) {
        is_shown = true;
        (void)printf("# The search %s has found a violation after %u states, in %u steps.\n",
                     s.name, s.count, s.steps + !was_fair);
        show(s.at);
        if (was_fair) {
            fair_continue(s.down, has_end);
        }
        bad("the violation did not happen again", what);
    }
    world_show("");
    w.g.quiet = false;
    EACH (h) {
        golden_status(&w.g, h->id);
        world_show("#");
    }
    (void)printf("# FAILED %s\n", what);
    exit(1);
}

static void continue_fairly(uint32_t state)
{
    s.at = state;
    for (s.down = 0; s.down <= (options[O_down] ? w.g.count : 0); s.down++) {
        if (is_new(&s.continued, fingerprint_without(s.down)) && fair_is_owed(s.down)) {
            fair_continue(s.down, false);
            go_to(state, s.steps);
        }
    }
}

/* If the step saves something, it is also tried with a slow disk. */
static void try_step(uint32_t state, struct action a)
{
    const host *h = action_host(a);
    const uint64_t taken = h->taken;
    const bool may_be_slow = !a.is_slow && !w.of[h->id].is_slow && w.left[O_slow];

    if (s.count == options[O_millions] * MILLION) {
        bad("too many states. Raise `millions`, or list a new field in fingerprint.c", s.name);
    }
    s.states[s.at = s.count] = (struct state){state, a};
    action_do(a);
    s.count += !w.is_refused && h->raft->term <= s.term_max && h->raft->log.last <= s.index_max &&
               is_new(&s.seen, fingerprint());
    a.is_slow = may_be_slow && h->taken && h->taken != taken;
    go_to(state, s.steps);
    if (a.is_slow) {
        try_step(state, a);
    }
}

static bool is_spent(void)
{
    uint32_t i = O_writes;

    while (i < BUDGETS && (w.left[i] == 0 || w.left[i] == ANY)) {
        i++;
    }
    return i == BUDGETS;
}

/* False: `steps` has ended it. */
static bool search(void)
{
    struct action actions[ACTIONS_MAX];

    world_form(false, s.commands);
    EACH (h) {
        s.term_max = max_u64(s.term_max, h->raft->term + options[O_terms]);
        s.index_max = max_u64(s.index_max, h->raft->log.last + options[O_entries]);
    }
    s.count = is_new(&s.seen, fingerprint());
    world_copy(path, &w);
    for (uint32_t state = 0, longer = 1; state < s.count; state++) {
        s.steps += state == longer;
        longer = state == longer ? s.count : longer;
        rd_assert(s.steps < STEPS_MAX);
        go_to(state, s.steps);
        s.has_spent |= is_spent();
        if (is_quiet()) {
            continue_fairly(state);
        }
        const bool is_last = s.steps && s.steps == options[O_steps];
        for (uint32_t i = 0, count = is_last ? 0 : actions_list(actions); i < count; i++) {
            try_step(state, actions[i]);
        }
        if (state % MILLION == MILLION - 1) {
            (void)fprintf(stderr, "%s: %u states so far, %u steps\n", s.name, s.count, s.steps);
        }
    }
    return !s.steps || s.steps != options[O_steps];
}

static uint32_t checked(enum option option, const char *name, uint64_t value)
{
    const uint64_t min = option == O_voters || option == O_batch || option == O_millions;
    const uint64_t max = option < BUDGETS ? ANY : option == O_millions ? 1000 : MILLION;

    if (value < min || value > max) {
        bad(value < min ? "this option must not be 0" : "this option is too large", name);
    }
    return (uint32_t)value;
}

static void run_line(const char *line)
{
    const clock_t began = clock();
    char *head = strndup(line, strcspn(line, ";"));
    struct words words;
    uint32_t known = 1;

    split(head, &words);
    if (words.count == 0 || strchr(words.word[0], '=')) {
        bad("the search has no name", line);
    }
#define OPTION_READ(name, value)                                                                   \
    options[O_##name] = checked(O_##name, #name, number_of(&words, #name, value));                 \
    known += value_of(&words, #name) != NULL;
    OPTIONS(OPTION_READ)
    if (known != words.count ||
        options[O_voters] + options[O_learners] + options[O_spare] > HOSTS_MAX) {
        bad("an unknown option, or more than 5 hosts", line);
    }
    s = (struct search){.name = words.word[0], .commands = strchr(line, ';')};
    s.states = zeros((uint64_t)options[O_millions] * MILLION + 1, sizeof *s.states);
    const char *end = search() ? "to its end" : "to its limit";
    if (!s.has_spent) {
        bad("no schedule within the bounds uses all budgets", s.name);
    }
    (void)printf("passed %-24s %9u states, %3u steps, %5.1f s, %s\n", s.name, s.count, s.steps,
                 (double)(clock() - began) / CLOCKS_PER_SEC, end);
    (void)fflush(stdout);
    free(s.states), free(s.seen.slots), free(s.continued.slots), free(head);
}

int main(int argc, char **argv)
{
    FILE *file = argc == 2 || argc == 3 ? fopen(script_name = argv[1], "r") : NULL;
    char line[512], name[64];

    if (!file) {
        (void)fprintf(stderr,
                      "usage: explore FILE [NAME], with a file like tests/explore/short.txt\n");
        return 2;
    }
    fingerprint_init();
    for (script_line = 1; fgets(line, sizeof line, file); script_line++) {
        line[strcspn(line, "#\r\n")] = '\0';
        if (sscanf(line, "%63s", name) == 1 && (!argv[2] || strcmp(name, argv[2]) == 0)) {
            run_line(line);
        }
    }
    if (!s.count) {
        bad("no such search", argv[argc - 1]);
    }
    return 0;
}
