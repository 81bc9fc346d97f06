/* world.h - an agenda with a model of its unit manager and of systemd, in which a command takes no
 * time. */
#ifndef RAFTD_TESTS_WORLD_H
#define RAFTD_TESTS_WORLD_H

#include "base/buf.h"
#include "supervisor/rules/units/unit_machine.h"

enum { WORLD_EPOCH = 1000000, WORLD_UNITS_MAX = 24, WORLD_WORDS_MAX = 32 };

struct model { /* of a unit */
    char name[64];
    char words[WORLD_WORDS_MAX][160]; /* properties, and habits such as `slow` */
    uint32_t count, order, needs;
    bool has_processes, is_listed;
    const char *gate, *loaded_gate; /* a prefix; NULL: none */
};

struct world {
    struct unit_machine agenda;
    mono_ms now;
    struct model units[WORLD_UNITS_MAX];
    uint32_t count, invocations;
    bool is_open, is_claimed; /* the files `held` and `claimed` */
    bool hangs, refuses;      /* systemd */
    bool is_read_only;        /* the place of the gates */
    bool looks, acts;         /* a command is under way */
    struct package_state sight;
    struct unit_report report;
    struct buf story;        /* what is not routine */
    mono_ms told_at;         /* the last time in it */
    void (*on_report)(void); /* may be NULL */
};

void world_begin(struct world *w, const struct unit_machine_settings *settings, bool has_leftovers);
struct model *world_unit(struct world *w, const char *name); /* an inactive one, if it is new */
/* A property, a state such as `runs`, or a habit, which `-slow` ends. Commas separate a list. With
 * `tries`, something else than raftctl starts the unit. */
void world_set(struct world *w, struct model *m, const char *word);
const char *world_get(const struct model *m, const char *name); /* "": it has no such property */
bool world_is_at_rest(const struct model *m);

void world_tell(struct world *w, const struct unit_event *event);
void world_run_until(struct world *w, mono_ms until);

#endif
