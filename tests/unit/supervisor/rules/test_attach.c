/* The traces of traces/attach. A line is `attach [interval=MS] [timeout=MS] [stored]`, or a time
 * and:
 *
 *      hold, release, retune [interval=MS] [timeout=MS]
 *      here, elsewhere, fails, moved       the call ends
 *      timer                               at the time that was due
 *      facts [claim=UNTIL] [paused] [served] [consultation=NUMBER] [timeouts=NUMBER]
 *
 * A holder's claim does not end unless `facts` says so. */
#include <inttypes.h>

#include "supervisor/rules/attach.h"
#include "trace_files.h"

static struct attach attach;
static struct attach_facts facts;

static struct attach_rules rules_of(const char *line)
{
    return (struct attach_rules){number(line, "interval=", attach_rules_default.interval_ms),
                                 number(line, "timeout=", attach_rules_default.timeout_ms)};
}

static void take_event(const char *line, mono_ms now)
{
    const struct attach_rules rules = rules_of(line);

    if (has(line, "hold")) {
        facts = (struct attach_facts){.claim_until = UINT64_MAX};
        attach_on_lock_acquired(&attach, now);
    } else if (has(line, "release")) {
        facts = (struct attach_facts){0};
        attach_on_lock_released(&attach, now);
    } else if (has(line, "retune")) {
        attach_set_rules(&attach, &rules, now);
    } else if (has(line, "facts")) {
        facts = (struct attach_facts){number(line, "claim=", facts.claim_until),
                                      has(line, "paused"), has(line, "served"),
                                      number(line, "consultation=", facts.consultation_number),
                                      number(line, "timeouts=", facts.earlier_timeout_count)};
    } else if (has(line, "here") || has(line, "elsewhere")) {
        attach_record_answer(&attach, has(line, "here") ? ATTACH_HERE : ATTACH_ELSEWHERE, now);
    } else if (!has(line, "timer")) {
        attach_record_answer(&attach, ATTACH_NO_ANSWER, now);
    }
}

static void run_line(const char *line, const char *text, struct buf *right)
{
    static const char *const calls[] = {"", ", call where", ", call move"};
    static const char *const verdicts[] = {"unknown", "fit", "unfit", "arrived", "away", "failed"};
    const struct attach_rules rules = rules_of(line);
    const mono_ms now = strtoull(line, NULL, 10);

    (void)text;
    if (has(line, "attach")) {
        facts = (struct attach_facts){0};
        attach_init(&attach, &rules, has(line, "stored"));
        return;
    }
    take_event(line, now);
    const enum attach_script_call call = attach_pick_next_call(&attach, &facts, now);
    buf_printf(right, " -> %s%s", verdicts[attach_evaluate(&attach, now)], calls[call]);
    if (attach.answered_consultation != facts.consultation_number) {
        buf_put_str(right, ", consults");
    }
    if (attach_next_step_at(&attach) != UINT64_MAX) {
        buf_printf(right, ", due %" PRIu64, attach_next_step_at(&attach));
    }
}

int main(int argc, char **argv)
{
    return trace_files_run(TRACES "/attach/*.txt", argc, argv, run_line);
}
