#include "raftctl/top/rates.h"

#include <string.h>

#include "client/answer.h"

void rates_add_sample(struct rates *r, const json_t *overview)
{
    const json_t *process = json_object_get(json_object_get(overview, "status"), "process");
    const json_t *counts = json_object_get(overview, "counts");
    const struct rates_sample last = r->samples[0];
    const struct rates_sample now = {answer_number(process, "uptime_ms", 0),
                                     answer_number(counts, "writes", 0),
                                     answer_number(counts, "reads", 0)};

    if (now.uptime_ms < last.uptime_ms || now.total_writes < last.total_writes ||
        now.total_reads < last.total_reads) {
        r->sample_count = 0;
    } else if (now.uptime_ms == last.uptime_ms) {
        return;
    }
    memmove(r->samples + 1, r->samples, sizeof r->samples - sizeof now);
    r->samples[0] = now;
    r->sample_count += r->sample_count < RATES_SAMPLES;
    if (r->sample_count > 1) {
        const struct rates_sample *first = &r->samples[r->sample_count - 1];
        double seconds = (double)(now.uptime_ms - first->uptime_ms) / 1000;
        r->writes_per_s = (double)(now.total_writes - first->total_writes) / seconds;
        r->reads_per_s = (double)(now.total_reads - first->total_reads) / seconds;
    }
}
