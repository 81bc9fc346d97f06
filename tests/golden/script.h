/* script.h - the words of a line of a script. A mistake in them ends the program. Threads: one. */
#ifndef RAFTD_TESTS_GOLDEN_SCRIPT_H
#define RAFTD_TESTS_GOLDEN_SCRIPT_H

#include <stdint.h>

enum { WORDS_MAX = 24 };

struct words {
    char *word[WORDS_MAX];
    uint32_t count;
};

extern const char *script_name;
extern uint32_t script_line;

[[noreturn]] void bad(const char *what, const char *word);
void split(char *line, struct words *w);
uint64_t number(const char *text);
char *value_of(const struct words *w, const char *key); /* of key=value, or NULL */
uint64_t number_of(const struct words *w, const char *key, uint64_t otherwise);

#endif
