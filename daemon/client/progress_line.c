#include "client/progress_line.h"
#include "client/answer.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#define NONE UINT64_MAX

/* ---- The text of a step ---- */

static void put_catching_up(const json_t *progress, struct buf *out)
{
    uint64_t percent = answer_number(progress, "percent", NONE);
    uint64_t match = answer_number(progress, "match_index", NONE);
    uint64_t last = answer_number(progress, "last_index", NONE);

    buf_put_str(out, "catching up");
    if (percent != NONE) {
        buf_printf(out, " %" PRIu64 "%%", percent);
    }
    if (match != NONE && last != NONE) {
        buf_printf(out, " (%" PRIu64 " of %" PRIu64 ")", match, last);
    }
}

/* Appends the snake_case name of a step that has no text of its own, with blanks for underscores.
 * Other special characters become '?', because the line can only be overwritten if each byte takes
 * one column. */
static void put_name(const char *step, struct buf *out)
{
    if (!step[0]) {
        buf_put_str(out, "the change is under way");
    }
    for (const char *c = step; *c; c++) {
        buf_put_u8(out, *c == '_' ? ' ' : isalnum((unsigned char)*c) ? (uint8_t)*c : '?');
    }
}

static void put_step(const char *step, const json_t *progress, struct buf *out)
{
    uint64_t id = answer_number(progress, "id", NONE);

    if (strcmp(step, "dialling") == 0 && id != NONE) {
        buf_printf(out, "dialling node %" PRIu64, id);
    } else if (strcmp(step, "committing") == 0) {
        buf_put_str(out, "waiting for a majority to store the change");
    } else if (strcmp(step, "catching_up") == 0) {
        put_catching_up(progress, out);
    } else if (answer_is_true(progress, "stopping")) {
        buf_put_str(out, "waiting until the program of raftctl exec has stopped");
    } else { /* also handing_over: if the leader is removed, `id` is not the receiver */
        put_name(step, out);
    }
}

static void parse_report(struct progress_line *p, const void *json, size_t json_size)
{
    json_t *answer = json_loadb(json, json_size, JSON_ALLOW_NUL, NULL);
    const json_t *progress = json_object_get(answer, "progress");
    const char *step = answer_text(progress, "step");

    (void)snprintf(p->step, sizeof p->step, "%s", step ? step : "");
    p->text.size = 0;
    put_step(p->step, progress, &p->text);
    buf_put_str(&p->text, " ...");
    json_decref(answer);
}

/* ---- Timing ---- */

void progress_begin(struct progress_line *p, enum progress_style style, uint64_t now)
{
    *p = (struct progress_line){.style = style, .began = now};
}

static bool is_shown(const struct progress_line *p)
{
    return p->shown.size == p->text.size && memcmp(p->shown.data, p->text.data, p->text.size) == 0;
}

void progress_set_waiting_text(struct progress_line *p, const char *words)
{
    if (p->style == PROGRESS_TERMINAL) {
        p->text.size = 0;
        buf_put_str(&p->text, words);
        p->is_pending = !is_shown(p);
    }
}

void progress_handle_report(struct progress_line *p, const void *json, size_t json_size,
                            uint64_t now, struct buf *out)
{
    if (p->style == PROGRESS_SILENT) {
        return;
    }
    parse_report(p, json, json_size);
    p->has_report = true;
    p->is_pending = !is_shown(p);
    progress_tick(p, now, out);
}

uint64_t progress_due(const struct progress_line *p)
{
    uint64_t due = p->began + (p->has_report ? PROGRESS_DELAY_MS : PROGRESS_NO_REPORT_MS);

    if (!p->is_pending) {
        return UINT64_MAX;
    }
    if (p->style == PROGRESS_LINES && p->shown.size && strcmp(p->step, p->shown_step) == 0 &&
        p->shown_at + PROGRESS_EVERY_MS > due) {
        due = p->shown_at + PROGRESS_EVERY_MS;
    }
    return due;
}

static void put_line(struct progress_line *p, struct buf *out)
{
    size_t before = p->shown.size, size = p->text.size;

    if (p->style == PROGRESS_TERMINAL) {
        buf_put_u8(out, '\r');
    }
    buf_put(out, p->text.data, size);
    if (p->style == PROGRESS_LINES) {
        buf_put_u8(out, '\n');
    } else if (before > size) {
        terminal_fill(out, ' ', before - size);
    }
}

void progress_tick(struct progress_line *p, uint64_t now, struct buf *out)
{
    if (!p->is_pending || now < progress_due(p)) {
        return;
    }
    put_line(p, out);
    p->is_pending = false;
    p->shown_at = now;
    memcpy(p->shown_step, p->step, sizeof p->shown_step);
    p->shown.size = 0;
    buf_put(&p->shown, p->text.data, p->text.size);
}

void progress_end(struct progress_line *p, struct buf *out)
{
    if (p->style == PROGRESS_TERMINAL && p->shown.size) {
        buf_put_u8(out, '\r');
        terminal_fill(out, ' ', p->shown.size);
        buf_put_u8(out, '\r');
    }
    buf_done(&p->text);
    buf_done(&p->shown);
}
