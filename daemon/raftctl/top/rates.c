#include "raftctl/top/rates.h"

#include <string.h>

#include "client/answer.h"

void rates_take(struct rates *r, const json_t *overview)
{
    const json_t *process = json_object_get(json_object_get(overview, "status"), "process");
    const json_t *counts = json_object_get(overview, "counts");
    const struct rates_sample last = r->samples[0];
    const struct rates_sample now = {answer_number(process, "uptime_ms", 0),
                                     answer_number(counts, "writes", 0),
                                     answer_number(counts, "reads", 0)};

    if (now.uptime_ms < last.uptime_ms || now.writes < last.writes || now.reads < last.reads) {
        r->count = 0;
    } else if (now.uptime_ms == last.uptime_ms) {
        return;
    }
    memmove(r->samples + 1, r->samples, sizeof r->samples - sizeof now);
    r->samples[0] = now;
    r->count += r->count < RATES_SAMPLES;
    if (r->count > 1) {
        const struct rates_sample *first = &r->samples[r->count - 1];
        double seconds = (double)(now.uptime_ms - first->uptime_ms) / 1000;
        r->writes = (double)(now.writes - first->writes) / seconds;
        r->reads = (double)(now.reads - first->reads) / seconds;
    }
}
