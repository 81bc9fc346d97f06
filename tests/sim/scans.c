#include "base/crc.h"
#include "sim.h"

/* Prints the list and the applications' records, if they have changed since the last time. */
static void trace_list(struct sim *s, struct sim_host *h, const struct problem_list *list)
{
    struct buf text = BUF_INIT;

    PROBLEM_EACH (p, list) {
        buf_printf(&text, " %s %s %s;", problem_severity_word(p->severity),
                   problem_table[p->code].code_name, p->subject);
    }
    SERVICE_RECORD_EACH (r, node_services(h->node)) {
        if (r->status.application[0]) {
            buf_printf(&text, " (%s: %s, %u failures)", r->status.application,
                       service_state_word(r->status.state), r->status.failures);
        }
    }
    if (h->scan.traced != hash64(0, text.data, text.size)) {
        h->scan.traced = hash64(0, text.data, text.size);
        sim_trace(s, h, "lists%s", text.size ? buf_str(&text) : " nothing");
    }
    buf_done(&text);
}

bool scan_host(struct sim *s, struct sim_host *h, const struct application_list *listed_locks,
               struct scan_result *out)
{
    static const struct lock_scan no_locks;
    static struct lock_scan locks;
    const struct scan_input in = {.now = host_clock(s, h),
                                  .wall_ms = SIM_EPOCH_MS + s->now / 1000,
                                  .configured_locks = listed_locks,
                                  .locks = listed_locks ? &locks : &no_locks,
                                  .disk = PEER_DISK_OK,
                                  .free_bytes = HEALTH_UNKNOWN,
                                  .reserve_bytes = HEALTH_UNKNOWN};
    struct buf line = BUF_INIT;

    host_begin(s, h);
    host_end(s, h);
    if (!host_is_up(h)) {
        return false;
    }
    if (listed_locks) {
        lock_scan_all(h->node, in.now, in.wall_ms, &locks);
    }
    problem_scan_run(&h->scan.state, h->node, &in, out, &line);
    buf_done(&line);
    if (s->verbose) {
        trace_list(s, h, &out->problems);
    }
    return true;
}
