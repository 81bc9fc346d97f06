#include "native/lock_name.h"

#include <string.h>

#include "base/check.h"
#include "base/err.h"

static char other_form(char c)
{
    return (char)(c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c == '.' ? '/' : c);
}

static bool begins_a_name(const struct state *state, const char *name, size_t size,
                          struct state_line *line)
{
    return state_line_from(state, name, size, line) && line->name_size >= size &&
           memcmp(line->first.key, name, size) == 0;
}

/* A search in depth, which follows only the beginnings of names that exist. */
int lock_name_find(const struct state *state, const char *folded, struct state_line *out)
{
    char name[STATE_NAME_MAX];
    size_t size = strlen(folded), at = 0;

    rd_assert(size > 0 && size <= sizeof name);
    name[0] = folded[0];
    for (int step = 0; step < LOCK_NAME_STEPS_MAX; step++) {
        bool exists = begins_a_name(state, name, at + 1, out);

        if (exists && at + 1 < size) {
            at++;
            name[at] = folded[at];
            continue;
        }
        if (exists && out->name_size == size) {
            return 0;
        }
        for (; name[at] == other_form(folded[at]); at--) {
            if (at == 0) {
                return -RD_ENOT_FOUND;
            }
        }
        name[at] = other_form(folded[at]);
    }
    return -RD_ETOO_LARGE;
}
