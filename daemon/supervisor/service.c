#include "supervisor/service.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/utf8.h"
#include "client/output.h"
#include "supervisor/notifier.h"
#include "supervisor/units/gate.h"

enum {
    STOP_MS = 30000,
    WORDS_MAX = 2 * OPTION_VALUES_MAX + 16
}; /* STOP_MS is added to the grace period */

void service_open(struct service *s, const struct invocation *inv,
                  const struct addresses *addresses)
{
    const char *dir = getenv("RUNTIME_DIRECTORY"); /* NOLINT(concurrency-mt-unsafe): one thread */

    *s = (struct service){.systemd.fd = -1, .addresses = addresses};
    if (inv->program_argv[0] || inv->given[OPT_DRY_RUN]) {
        return;
    }
    systemd_init(&s->systemd);
    (void)unsetenv("NOTIFY_SOCKET"); /* NOLINT(concurrency-mt-unsafe): one thread */
    if (dir && strncmp(dir, GATE_RUNTIME, strlen(GATE_RUNTIME)) == 0 &&
        strcmp(dir + strlen(GATE_RUNTIME), inv->args[0]) == 0) {
        s->runtime_dir = dir;
        (void)gate_close_and_kill_units(dir);
    }
}

/* ---- The record. A zero byte ends each word ---- */

static void append_resource_options(const struct service *s, const struct invocation *inv,
                                    struct buf *out)
{
    for (uint32_t i = 0; i < s->addresses->count; i++) {
        const struct address *a = &s->addresses->items[i];

        buf_printf(out, "--address=%s/%u%%%s%c", cidr_text(&a->cidr).text, a->cidr.prefix,
                   a->link.name, 0);
    }
    for (uint32_t i = 0; i < inv->units.count; i++) {
        buf_printf(out, "--unit=%s%c", inv->units.text[i], 0);
    }
    if (inv->given[OPT_FORCE_UNMOUNT]) {
        buf_printf(out, "--force-unmount%c", 0);
    }
    if (inv->given[OPT_NOTIFY]) {
        buf_printf(out, "--notify=%s%c", inv->text[OPT_NOTIFY], 0);
    }
    if (inv->given[OPT_NOTIFY_TIMEOUT]) {
        buf_printf(out, "--notify-timeout=%" PRIu64 "ms%c", inv->number[OPT_NOTIFY_TIMEOUT], 0);
    }
}

/* Writes the clean-up record, or removes it if this host is not in the queue. A failed write
 * removes it, too, because an outdated record would release the lock too early. Without a record,
 * the services are still killed, and the lease expires. */
static void write_clean_up_record(const struct service *s, const struct resource_context *c)
{
    const struct supervisor *v = c->supervisor;
    struct buf words = BUF_INIT;

    buf_printf(&words, "lock%c--socket=%s%c--lease=%" PRIx64 "%c--fence=%" PRIu64 "%c", 0,
               c->ctl->socket_path, 0, v->tenure.lease, 0, s->recorded_entry_revision, 0);
    buf_printf(&words, "--ttl=%" PRIu64 "ms%c", v->settings.ttl_ms, 0);
    if (s->record_lists_resources) {
        append_resource_options(s, c->invocation, &words);
    }
    const int code =
        s->recorded_entry_revision ? gate_write_file(s->runtime_dir, "record", &words) : 0;
    if (code || !s->recorded_entry_revision) {
        gate_remove_file(s->runtime_dir, "record");
    }
    if (code) {
        ctl_warn("lock",
                 "cannot write %s/record: %s. If raftctl is killed, the lock waits for its TTL",
                 s->runtime_dir, err_text(code));
    }
    buf_done(&words);
}

bool service_read_clean_up_record(const struct service *s, struct invocation *inv)
{
    static const struct command table[] = {
        {.name = "lock",
         .options = {OPT_LEASE, OPT_FENCE, OPT_TTL, OPT_VIP, OPT_UNIT, OPT_FORCE_UNMOUNT,
                     OPT_NOTIFY, OPT_NOTIFY_TIMEOUT}},
        {0}};
    static struct buf text; /* `inv` points into these two after the call */
    static char *words[WORDS_MAX + 1];
    static struct ctl_error ignored;
    struct invocation record;
    uint32_t count = 0;

    if (gate_read_file(s->runtime_dir, "record", &text) || !text.size || text.data[text.size - 1]) {
        return false;
    }
    for (size_t at = 0; at < text.size && count < WORDS_MAX; at += strlen(words[count++]) + 1) {
        words[count] = (char *)text.data + at;
    }
    if (options_parse(table, count, words, &record, &ignored)) {
        return false;
    }
    record.command = inv->command;
    record.args[0] = inv->args[0];
    record.program_argv = inv->program_argv;
    record.given[OPT_CLEAN_UP] = true;
    *inv = record;
    return true;
}

/* ---- After each step ---- */

static void add_to_status(char *status, size_t size, const char *words, const char *text)
{
    const size_t used = strlen(status);

    if (text && text[0]) {
        (void)snprintf(status + used, size - used, "; %s%s", words, text);
    }
}

/* Asks systemd to wait for the end of the stop. This is repeated at each step, because systemd
 * ignores it until it stops the unit, which may be in the middle of a move. */
static void extend_stop_timeout(struct service *s, const struct resource_context *c)
{
    const mono_ms now = mono_now_ms();

    if (s->phase != PHASE_STOPPING) {
        s->stop_ends_at = now + resource_planned_grace_ms(c) +
                          options_number(c->invocation, OPT_RESET_AFTER, 0) /* H5 */ +
                          notifier_max_delay_ms(c->invocation) + STOP_MS;
    }
    if (now < s->stop_ends_at) {
        systemd_extend_timeout(&s->systemd, (uint32_t)(s->stop_ends_at - now));
    }
}

void service_update(struct service *s, const struct resource_context *c)
{
    const struct supervisor *v = c->supervisor;
    const uint64_t entered = v->phase == PHASE_DONE ? 0 : v->tenure.entry_revision;
    const bool has_resources = entered && v->tenure.started_count;
    char status[sizeof s->systemd.status_last];

    /* Outside the queue, the record is that of an earlier raftctl, whose units may be left. */
    if (s->runtime_dir &&
        (entered != s->recorded_entry_revision || has_resources != s->record_lists_resources ||
         (s->is_record_outdated && entered))) {
        s->is_record_outdated = false;
        s->recorded_entry_revision = entered;
        s->record_lists_resources = has_resources;
        write_clean_up_record(s, c);
    }
    if (v->phase == PHASE_STOPPING) {
        extend_stop_timeout(s, c);
    }
    s->phase = v->phase;
    supervisor_describe(v, status, sizeof status);
    add_to_status(status, sizeof status, "", s->status_remark);
    add_to_status(status, sizeof status, "also guards ", c->companion_unit_names);
    utf8_make_printable(status, strlen(status));
    systemd_send_status(&s->systemd, status);
}
