/* human.h - times and sizes in a readable form. Threads: any. */
#ifndef RAFTD_BASE_HUMAN_H
#define RAFTD_BASE_HUMAN_H

#include <stdint.h>

#include "base/buf.h"

/* A formatted value for printf(), such as the durations "12ms", "3.4s", "2m05s", "3h12m" and
 * "4d03h". If it is a function's result, .text is valid until the end of the expression. */
struct human_text {
    char text[24];
};
struct human_text human_duration_text(uint64_t ms);
/* Formats a wall-clock time as local time, such as "2026-01-31 09:05:00". The date is left out if
 * it is that of `now_ms`. */
struct human_text human_time_text(uint64_t at_ms, uint64_t now_ms);
/* Appends a size in readable form, such as "512 B" or "1.5 MiB". */
void human_size(struct buf *out, uint64_t bytes);
struct human_label {
    char text[96];
};
/* Names a member in a sentence: "web3". The id is shown only where the name is not enough:
 * "web3 (node 3)" if another member has the same name, and "node 3" if `name` is NULL or empty. */
struct human_label human_member_name(uint64_t id, const char *name, bool has_namesake);
/* Returns a member's name with its id, "web3 (node 3)", for messages about its identity, such as
 * its addition or removal. */
struct human_label human_name_with_id(uint64_t id, const char *name);

#endif
