#include "client/progress_line.h"
#include "client/answer.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#define NONE UINT64_MAX

/* ---- The text of a step ---- */

static void put_catch_up_progress(const json_t *progress, struct buf *out)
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
static void put_step_name(const char *step, struct buf *out)
{
    if (!step[0]) {
        buf_put_str(out, "the change is under way");
    }
    for (const char *c = step; *c; c++) {
        buf_put_u8(out, *c == '_' ? ' ' : isalnum((unsigned char)*c) ? (uint8_t)*c : '?');
    }
}

static void put_step_text(const char *step, const json_t *progress, struct buf *out)
{
    uint64_t id = answer_number(progress, "id", NONE);

    if (strcmp(step, "dialling") == 0 && id != NONE) {
        buf_printf(out, "dialling node %" PRIu64, id);
    } else if (strcmp(step, "committing") == 0) {
        buf_put_str(out, "waiting for a majority to store the change");
    } else if (strcmp(step, "catching_up") == 0) {
        put_catch_up_progress(progress, out);
    } else if (answer_is_true(progress, "stopping")) {
        buf_put_str(out, "waiting until the program of raftctl exec has stopped");
    } else { /* also handing_over: if the leader is removed, `id` is not the receiver */
        put_step_name(step, out);
    }
}

static void parse_progress_report(struct progress_line *p, const void *json, size_t json_size)
{
    json_t *answer = json_loadb(json, json_size, JSON_ALLOW_NUL, NULL);
    const json_t *progress = json_object_get(answer, "progress");
    const char *step = answer_text(progress, "step");

    (void)snprintf(p->step_name, sizeof p->step_name, "%s", step ? step : "");
    p->text.size = 0;
    put_step_text(p->step_name, progress, &p->text);
    buf_put_str(&p->text, " ...");
    json_decref(answer);
}

/* ---- Timing ---- */

void progress_begin(struct progress_line *p, enum progress_style style, uint64_t now)
{
    *p = (struct progress_line){.style = style, .wait_began_at = now};
}

static bool is_current_text_shown(const struct progress_line *p)
{
    return p->shown_text.size == p->text.size &&
           memcmp(p->shown_text.data, p->text.data, p->text.size) == 0;
}

void progress_set_waiting_text(struct progress_line *p, const char *words)
{
    if (p->style == PROGRESS_TERMINAL) {
        p->text.size = 0;
        buf_put_str(&p->text, words);
        p->has_unshown_text = !is_current_text_shown(p);
    }
}

void progress_handle_report(struct progress_line *p, const void *json, size_t json_size,
                            uint64_t now, struct buf *out)
{
    if (p->style == PROGRESS_SILENT) {
        return;
    }
    parse_progress_report(p, json, json_size);
    p->has_raftd_report = true;
    p->has_unshown_text = !is_current_text_shown(p);
    progress_tick(p, now, out);
}

uint64_t progress_next_tick_at(const struct progress_line *p)
{
    uint64_t due =
        p->wait_began_at + (p->has_raftd_report ? PROGRESS_DELAY_MS : PROGRESS_NO_REPORT_MS);

    if (!p->has_unshown_text) {
        return UINT64_MAX;
    }
    if (p->style == PROGRESS_LINES && p->shown_text.size &&
        strcmp(p->step_name, p->shown_step) == 0 && p->last_shown_at + PROGRESS_EVERY_MS > due) {
        due = p->last_shown_at + PROGRESS_EVERY_MS;
    }
    return due;
}

static void put_line(struct progress_line *p, struct buf *out)
{
    size_t before = p->shown_text.size, size = p->text.size;

    if (p->style == PROGRESS_TERMINAL) {
        buf_put_u8(out, '\r');
    }
    buf_put(out, p->text.data, size);
    if (p->style == PROGRESS_LINES) {
        buf_put_u8(out, '\n');
    } else if (before > size) {
        terminal_put_repeated(out, ' ', before - size);
    }
}

void progress_tick(struct progress_line *p, uint64_t now, struct buf *out)
{
    if (!p->has_unshown_text || now < progress_next_tick_at(p)) {
        return;
    }
    put_line(p, out);
    p->has_unshown_text = false;
    p->last_shown_at = now;
    memcpy(p->shown_step, p->step_name, sizeof p->shown_step);
    p->shown_text.size = 0;
    buf_put(&p->shown_text, p->text.data, p->text.size);
}

void progress_end(struct progress_line *p, struct buf *out)
{
    if (p->style == PROGRESS_TERMINAL && p->shown_text.size) {
        buf_put_u8(out, '\r');
        terminal_put_repeated(out, ' ', p->shown_text.size);
        buf_put_u8(out, '\r');
    }
    buf_done(&p->text);
    buf_done(&p->shown_text);
}
