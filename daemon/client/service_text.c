#include "client/service_text.h"

#include "client/answer.h"

void service_put_output(const json_t *cause, const char *before, struct buf *out)
{
    const char *output = answer_text(cause, "output");

    if (output) {
        buf_put_str(out, before);
        terminal_printf(out, "\"%s\"", output);
    }
}

void service_put_cause(const json_t *cause, const char *before, struct buf *out)
{
    const char *text = answer_text(cause, "text");

    if (text) {
        buf_put_str(out, before);
        terminal_safe(out, text);
        service_put_output(cause, ", ", out);
    }
}

bool service_has_failed(const json_t *record)
{
    return answer_is(record, "state", "down") || answer_says(record, "critical");
}

void service_put_outage(const json_t *record, struct buf *out)
{
    buf_printf(out, "is down for %s",
               human_duration_text(answer_number(record, "down_ms", 0)).text);
    service_put_cause(json_object_get(record, "cause"), ": ", out);
}
