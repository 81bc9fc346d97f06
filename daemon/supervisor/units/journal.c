#include "supervisor/units/journal.h"

#include <inttypes.h>
#include <string.h>

#include "base/minmax.h"
#include "supervisor/process/runner.h"
#include "supervisor/rules/step.h"
#include "supervisor/rules/units/unit.h"

enum { LIMIT_MS = 500, RECENT_MS = 30000 };

#define UNIT_HAS_SUCCEEDED "MESSAGE_ID=7ad2d189f7e94e70a38c781354912448"

/* Joins the lines, and drops the "UNIT: " with which systemd begins most of them but the first. */
static void join_lines(const char *unit, const char *lines, struct buf *out)
{
    const size_t unit_size = strlen(unit);

    while (*lines) {
        if (out->size && strncmp(lines, unit, unit_size) == 0 && lines[unit_size] == ':') {
            lines += unit_size + 1;
            lines += strspn(lines, " ");
        }
        const size_t size = strcspn(lines, "\n");

        buf_printf(out, "%s%.*s", out->size ? "; " : "", (int)size, lines);
        lines += size + strspn(lines + size, "\n");
    }
}

void journal_read_unit_log(const char *unit, uint64_t since_ms, char *text, size_t size)
{
    const uint64_t from_ms = max_u64(since_ms, mono_wall_ms() - RECENT_MS);
    char match[UNIT_NAME_SIZE + sizeof "UNIT="], since[48];
    struct buf lines = BUF_INIT, joined = BUF_INIT;
    struct runner runner;

    STEP_PRINT(match, "UNIT=%s", unit);
    STEP_PRINT(since, "--since=@%" PRIu64 ".%03" PRIu64, from_ms / 1000, from_ms % 1000);
    /* Errors, warnings and notices; the end of a job, which names a false condition; a clean
     * exit. */
    const char *const words[] = {"journalctl",
                                 "--quiet",
                                 "--output=cat",
                                 since,
                                 match,
                                 "PRIORITY=3",
                                 "PRIORITY=4",
                                 "PRIORITY=5",
                                 "+",
                                 match,
                                 "JOB_RESULT=done",
                                 "+",
                                 match,
                                 UNIT_HAS_SUCCEEDED,
                                 NULL};

    runner_run(&runner, &(struct runner_task){.argv = words,
                                              .captured_output = &lines,
                                              .process_group_mode = RUNNER_SAME_GROUP,
                                              .limit_ms = LIMIT_MS});
    if (runner.result.status == 0 && lines.size) {
        join_lines(unit, buf_str(&lines), &joined);
        cause_copy_printable_text(text, size, cursor_over(joined.data, joined.size));
    }
    buf_done(&joined);
    buf_done(&lines);
}
