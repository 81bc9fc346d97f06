#include "core/health/problem.h"
#include "manual/manual.h"

/* Appends the severity of a problem, such as "critical after 10 s". */
static void put_severity(const struct problem_definition *row, struct buf *out)
{
    const bool waits = row->severity == SEVERITY_CRITICAL || !(row->flags & PROBLEM_DEGRADES);

    buf_put_str(out, problem_severity_word(row->severity));
    if (row->delay_ms && waits) {
        buf_printf(out, " after %u s", row->delay_ms / 1000);
    }
    buf_put_str(out, row->flags & PROBLEM_DEGRADES ? ", not healthy" : "");
}

int problems_put_roff(const char *word, struct buf *out)
{
    struct buf advice = BUF_INIT;

    buf_put_str(out, ".Bl -tag -width Ds\n");
    for (const struct problem_definition *r = problem_table; r < problem_table + PROBLEM_CODE_COUNT;
         r++) {
        buf_printf(out, ".It Cm %s Pq ", r->code_name);
        put_severity(r, out);
        buf_put_u8(out, '\n');
        roff_put_text(out, r->meaning);
        advice.size = 0;
        problem_put_advice(r->advice, NULL, &advice);
        roff_put_text(out, buf_str(&advice));
    }
    buf_done(&advice);
    buf_put_str(out, ".El\n");
    return *word ? -1 : 0;
}

int problems_put_markdown(const char *word, struct buf *out)
{
    buf_put_str(out, "| problem | severity | meaning | what to do |\n|---|---|---|---|\n");
    for (const struct problem_definition *r = problem_table; r < problem_table + PROBLEM_CODE_COUNT;
         r++) {
        buf_printf(out, "| `%s` | ", r->code_name);
        put_severity(r, out);
        buf_printf(out, " | %s | ", r->meaning);
        problem_put_advice(r->advice, NULL, out);
        buf_put_str(out, " |\n");
    }
    return *word ? -1 : 0;
}
