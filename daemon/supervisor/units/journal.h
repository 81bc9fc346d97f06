/* journal.h - what systemd has logged about a unit that has failed. Threads: one.
 *
 * `systemctl show` cannot explain such a failure. If systemd cannot set up a process, as with a
 * wrong User=, the gate's ExecCondition= fails first, which counts as a skip. And systemd forgets a
 * skipped unit at once unless another unit refers to it. */
#ifndef RAFTD_SUPERVISOR_UNITS_JOURNAL_H
#define RAFTD_SUPERVISOR_UNITS_JOURNAL_H

#include <stddef.h>
#include <stdint.h>

/* Replaces `text` with the message that best explains a failure: the first of the most severe ones.
 * `entries` is the output of `journalctl --output=json`. If no message qualifies, `text` stays as it
 * is. Does no I/O. */
void journal_choose_cause(const char *entries, char *text, size_t size);

/* Replaces `text` with the recent message of systemd that explains the unit's failure. It is only
 * for display. Messages from before `since_ms` on the wall clock are left out. If there are none, or
 * if journalctl fails or needs more than 0.5 s, `text` stays as it is. */
void journal_read_unit_log(const char *unit, uint64_t since_ms, char *text, size_t size);

#endif
