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

static bool is_form_of(char c, char folded)
{
    return c == folded || c == other_form(folded);
}

static bool ends_with(const char *name, size_t size, const char *folded)
{
    size_t left = strlen(folded);

    for (; left && size && is_form_of(name[size - 1], folded[left - 1]); left--) {
        size--;
    }
    return !left && size && is_form_of(name[size - 1], '.');
}

bool lock_name_may_end_with(const struct state *state, const char *folded)
{
    char name[STATE_KEY_MAX] = "";
    struct state_line line;

    if (state_lines(state) > LOCK_NAME_SCAN_MAX) {
        return true;
    }
    for (size_t size = 0; state_line_from(state, name, size, &line); size = line.name_size + 1U) {
        memcpy(name, line.first.key, line.name_size);
        name[line.name_size] = 0; /* the lowest name after this one */
        if (ends_with(name, line.name_size, folded)) {
            return true;
        }
    }
    return false;
}
