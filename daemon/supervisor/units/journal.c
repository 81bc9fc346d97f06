#include "supervisor/units/journal.h"

#include <inttypes.h>
#include <string.h>

#include "base/minmax.h"
#include "client/answer.h"
#include "supervisor/process/runner.h"
#include "supervisor/rules/step.h"
#include "supervisor/rules/units/unit.h"

enum { LIMIT_MS = 500, RECENT_MS = 30000 };
enum { RANK_JOB_END = 8, RANK_NONE }; /* after the syslog priorities, 0 to 7 */

#define UNIT_HAS_SUCCEEDED "MESSAGE_ID=7ad2d189f7e94e70a38c781354912448"

/* Returns how well a journal entry explains a failure. The lowest rank is the best. A message has
 * the rank of its syslog priority. The end of a job only sums up other messages, and a warning about
 * the text of the unit's file is not about this start. */
static unsigned rank_of(const json_t *entry)
{
    const char *priority = answer_text(entry, "PRIORITY");

    if (!priority || !answer_text(entry, "MESSAGE") || json_object_get(entry, "CONFIG_FILE")) {
        return RANK_NONE;
    }
    return json_object_get(entry, "JOB_RESULT") ? RANK_JOB_END : (unsigned)(priority[0] - '0');
}

void journal_choose_cause(const char *entries, char *text, size_t size)
{
    unsigned best = RANK_NONE;

    while (*entries) {
        const size_t length = strcspn(entries, "\n");
        json_t *entry = json_loadb(entries, length, 0, NULL);
        const unsigned rank = rank_of(entry);

        /* Of equal messages, the later ones are consequences. Of several jobs, the last counts. */
        if (rank < best || (rank == best && rank == RANK_JOB_END)) {
            const char *message = answer_text(entry, "MESSAGE");

            cause_copy_printable_text(text, size, cursor_over(message, strlen(message)));
            best = rank;
        }
        json_decref(entry);
        entries += length + strspn(entries + length, "\n");
    }
}

void journal_read_unit_log(const char *unit, uint64_t since_ms, char *text, size_t size)
{
    const uint64_t from_ms = max_u64(since_ms, mono_wall_ms() - RECENT_MS);
    char match[UNIT_NAME_SIZE + sizeof "UNIT="], since[48];
    struct buf lines = BUF_INIT;
    struct runner runner;

    STEP_PRINT(match, "UNIT=%s", unit);
    STEP_PRINT(since, "--since=@%" PRIu64 ".%03" PRIu64, from_ms / 1000, from_ms % 1000);
    /* Errors, warnings and notices; the end of a job, which names a false condition; a clean
     * exit. */
    const char *const words[] = {"journalctl",
                                 "--quiet",
                                 "--output=json",
                                 "--output-fields=MESSAGE,PRIORITY,JOB_RESULT,CONFIG_FILE",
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
        journal_choose_cause(buf_str(&lines), text, size);
    }
    buf_done(&lines);
}
