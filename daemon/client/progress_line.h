/* progress_line.h - shows the progress of a command while it waits.
 *
 * Nothing is shown in the first PROGRESS_DELAY_MS, so a quick command prints no progress. After
 * that, the reports of raftd are shown. If there is none within PROGRESS_NO_REPORT_MS, a terminal
 * shows the text of progress_set_waiting_text().
 *
 * A terminal shows one line, which is overwritten, and removed at the end. Other outputs get a new
 * line for each step. If the text changes within a step, they get at most one new line every
 * PROGRESS_EVERY_MS.
 *
 * Pure: the caller gives the time (mono_now_ms()), and text is appended to a buf. Threads: any.
 * Ownership: a progress owns its texts until progress_end(). */
#ifndef RAFTD_CLIENT_PROGRESS_LINE_H
#define RAFTD_CLIENT_PROGRESS_LINE_H

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

enum {
    PROGRESS_DELAY_MS = 200,
    PROGRESS_NO_REPORT_MS = 2000,
    PROGRESS_EVERY_MS = 2000,
    PROGRESS_STEP_SIZE = 41,
};

enum progress_style {
    PROGRESS_SILENT,
    PROGRESS_LINES,
    PROGRESS_TERMINAL, /* one line, overwritten */
};

struct progress_line {
    enum progress_style style;
    uint64_t wait_began_at;
    bool has_raftd_report; /* raftd has reported progress */
    bool has_unshown_text; /* the newest text is not shown yet */
    char step_name[PROGRESS_STEP_SIZE];
    struct buf text;
    uint64_t last_shown_at; /* when a text was last shown */
    char shown_step[PROGRESS_STEP_SIZE];
    struct buf shown_text; /* the text shown last; empty: none yet */
};

void progress_begin(struct progress_line *p, enum progress_style style, uint64_t now);

/* Sets the text that a terminal shows until raftd reports progress. Each byte of it has to take one
 * column. */
void progress_set_waiting_text(struct progress_line *p, const char *words);

/* Handles a progress report of raftd, {"progress":{...}}, and appends any output that is due to
 * `out`. Anything else is shown as an unknown step. A step that only a newer raftd knows is shown
 * by its name. */
void progress_handle_report(struct progress_line *p, const void *json, size_t json_size,
                            uint64_t now, struct buf *out);

/* Returns the time at which progress_tick() has to be called next, or UINT64_MAX if there is
 * nothing to show. */
uint64_t progress_next_tick_at(const struct progress_line *p);
void progress_tick(struct progress_line *p, uint64_t now, struct buf *out);

void progress_end(struct progress_line *p, struct buf *out);

#endif
