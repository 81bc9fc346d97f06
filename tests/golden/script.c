#include "script.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/units.h"

const char *script_name;
uint32_t script_line;

[[noreturn]] void bad(const char *what, const char *word)
{
    (void)fprintf(stderr, "%s:%" PRIu32 ": %s: %s\n", script_name, script_line, what, word);
    exit(2);
}

uint64_t number(const char *text)
{
    uint64_t n;

    if (units_parse_number(text, 0, UINT64_MAX, &n)) {
        bad("not a number", text);
    }
    return n;
}

char *value_of(const struct words *w, const char *key)
{
    size_t size = strlen(key);

    for (uint32_t i = 1; i < w->count; i++) {
        if (strncmp(w->word[i], key, size) == 0 && w->word[i][size] == '=') {
            return w->word[i] + size + 1;
        }
    }
    return NULL;
}

uint64_t number_of(const struct words *w, const char *key, uint64_t otherwise)
{
    const char *text = value_of(w, key);

    return text ? number(text) : otherwise;
}

void split(char *line, struct words *w)
{
    char *save = NULL;

    w->count = 0;
    for (char *p = strtok_r(line, " ", &save); p; p = strtok_r(NULL, " ", &save)) {
        if (w->count == WORDS_MAX) {
            bad("too many words", p);
        }
        w->word[w->count++] = p;
    }
}
