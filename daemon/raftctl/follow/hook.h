/* hook.h - one hook: a program that is started with a state, and ended if it takes too long.
 *
 * No function blocks. SIGCHLD must not be ignored. Call hook_step() on SIGCHLD, and at
 * hook_deadline(). Times are on mono_now_ms()'s clock. Threads: one. */
#ifndef RAFTD_RAFTCTL_FOLLOW_HOOK_H
#define RAFTD_RAFTCTL_FOLLOW_HOOK_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum { HOOK_KILL_AFTER_MS = 2000 }; /* between SIGTERM and SIGKILL */

struct hook { /* zeroed: none runs */
    pid_t pid;
    bool runs;
    bool told_to_end; /* its time was over, and it got SIGTERM */
    uint64_t began;
    uint64_t due; /* when to send the next signal; UINT64_MAX: never */
};

struct hook_end {
    int status; /* exit status; -1: `signal` ended it */
    int signal;
    bool told_to_end;
    uint64_t took_ms;
};

/* Start the program without arguments, in a process group of its own. Standard input has the state
 * and a newline, and the environment has its fields as RAFTD_... variables. timeout_ms 0: no limit.
 * 0, or -errno: it was not started. */
int hook_start(struct hook *h, const char *path, const char *event, const json_t *state,
               uint64_t timeout_ms);

/* Send a signal if it is due. true: the program has ended, and `end` says how. */
bool hook_step(struct hook *h, struct hook_end *end);

/* Shorten the remaining time to at most `ms`. */
void hook_limit(struct hook *h, uint64_t ms);

/* When to call hook_step(). UINT64_MAX: only when the program ends. */
uint64_t hook_deadline(const struct hook *h);

#endif
