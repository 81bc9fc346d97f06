/* Keeps the result of the last `raftctl backup --keep` on this member. raftctl reports it, because
 * only raftctl knows whether the file was written. It also reports the beginning, so a backup that
 * hangs or is killed counts as failed when its time is over. */
#include <stdio.h>
#include <string.h>

#include "base/crc.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "raftd/internal.h"

enum { ENCODING = 1 }; /* the start value of the CRC, so that another encoding does not pass */

enum backup_step { BEGUN, SUCCEEDED, FAILED, GIVEN_UP, STEPS };

static enum backup_step parse_backup_step(const struct admin_request *r)
{
    static const char *const words[STEPS] = {"begun", "succeeded", "failed", "given-up"};
    enum backup_step step = 0;

    while (step < STEPS && strcmp(words[step], r->text_argument) != 0) {
        step++;
    }
    return step;
}

static void update_backup_problem(struct server *s)
{
    node_set_finding(s->node, PROBLEM_BACKUP_FAILED,
                     s->backup_result.failure_text[0] ? s->backup_result.failure_text : NULL);
}

static void record_failure(struct server_backup_result *b, const void *why, size_t size)
{
    (void)snprintf(b->failure_text, sizeof b->failure_text, "its last backup has failed: %.*s",
                   (int)min_u64(size, sizeof b->failure_text), (const char *)why);
    utf8_make_printable(b->failure_text, strlen(b->failure_text));
    b->finish_deadline_s = 0;
}

static void publish_backup_change(struct server *s)
{
    s->backup_result.edit_count++;
    update_backup_problem(s);
}

/* ---- The request ---- */

static const char *check_backup_report(const struct admin_request *r)
{
    if (parse_backup_step(r) == STEPS) {
        return "the text is one of begun, succeeded, failed, given-up";
    }
    return parse_backup_step(r) == FAILED && !r->value ? "a failure needs its reason as the value"
                                                       : NULL;
}

/* Handles `note-backup`, which reports the beginning or the result of a backup. A new backup does
 * not extend the deadline of an earlier one that has not ended. */
static void run_backup_report(void *server, struct admin_call *call, struct admin_request *r)
{
    struct server *s = server;
    struct server_backup_result *b = &s->backup_result;
    const uint64_t now_s = mono_wall_ms() / 1000;
    const enum backup_step step = parse_backup_step(r);

    if (step == BEGUN) {
        b->finish_deadline_s = min_u64(b->finish_deadline_s ? b->finish_deadline_s : UINT64_MAX,
                                       now_s + r->timeout_ms / 1000);
    } else if (step == FAILED) {
        record_failure(b, r->value->data, r->value->size);
    } else {
        *b = (struct server_backup_result){.edit_count = b->edit_count,
                                           .last_success_s = step == SUCCEEDED ? now_s : 0};
    }
    publish_backup_change(s);
    admin_answer(call, 0, 0, NULL, "{}", 2);
}

const struct admin_command raftd_backup_result_commands[] = {
    {"note-backup", ADMIN_CHANGE, ADMIN_ONCE, check_backup_report, run_backup_report, NULL},
    {0},
};

void raftd_backup_result_turn(struct server *s)
{
    static const char why[] = "raftctl has not reported its end, so it hangs or was killed";

    if (s->backup_result.finish_deadline_s &&
        mono_wall_ms() / 1000 > s->backup_result.finish_deadline_s) {
        record_failure(&s->backup_result, why, strlen(why));
        publish_backup_change(s);
    }
}

/* ---- The cache file ---- */

void raftd_backup_result_encode(const struct server *s, struct buf *out)
{
    buf_put_u64(out, s->backup_result.last_success_s);
    buf_put_u64(out, s->backup_result.finish_deadline_s);
    buf_put(out, s->backup_result.failure_text, sizeof s->backup_result.failure_text);
    buf_put_u32(out, crc32c(ENCODING, out->data, out->size));
}

bool raftd_backup_result_restore(struct server *s, const struct buf *in)
{
    struct cursor c = cursor_over(in->data, in->size);
    struct server_backup_result b = {.last_success_s = cursor_u64(&c)};

    b.finish_deadline_s = cursor_u64(&c);
    cursor_copy(&c, b.failure_text, sizeof b.failure_text);
    b.failure_text[sizeof b.failure_text - 1] = 0;
    if (in->size != SERVER_BACKUP_FILE_BYTES ||
        cursor_u32(&c) != crc32c(ENCODING, in->data, in->size - sizeof(uint32_t))) {
        return false;
    }
    s->backup_result = b;
    update_backup_problem(s);
    return true;
}
