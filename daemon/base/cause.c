#include "base/cause.h"

#include <inttypes.h>
#include <string.h>

#include "base/application_name.h"
#include "base/err.h"
#include "base/human.h"
#include "base/minmax.h"
#include "base/utf8.h"

enum cause_value_kind { VALUE_NONE, VALUE_STATUS, VALUE_SIGNAL, VALUE_ERRNO, VALUE_TIMEOUT };
enum { ERRNO_MAX = 255 };

static const struct {
    const char *code_name, *text; /* the text of a unit's cause follows the unit's name */
    enum cause_value_kind value;
} codes[CAUSE_CODES] = {
    [CAUSE_NONE] = {"none", "no cause is known", VALUE_NONE},
    [CAUSE_OTHER] = {"other", "it failed", VALUE_NONE},
    [CAUSE_STOPPED] = {"stopped", "it was stopped", VALUE_NONE},
    [CAUSE_EXIT] = {"exit", "its program ended", VALUE_STATUS},
    [CAUSE_SIGNAL] = {"signal", "its program was killed", VALUE_SIGNAL},
    [CAUSE_NOT_STARTED] = {"not_started", "its program cannot be started", VALUE_ERRNO},
    [CAUSE_DAEMONIZED] = {"daemonized", "its program exited and left background processes",
                          VALUE_NONE},
    [CAUSE_CHECK_EXIT] = {"check_exit", "its check fails", VALUE_STATUS},
    [CAUSE_CHECK_SIGNAL] = {"check_signal", "its check fails", VALUE_SIGNAL},
    [CAUSE_CHECK_TIMEOUT] = {"check_timeout", "its check fails", VALUE_TIMEOUT},
    [CAUSE_CHECK_NOT_RUN] = {"check_not_run", "its check cannot be run", VALUE_NONE},
    [CAUSE_UNIT_FAILED] = {"unit_failed", "failed", VALUE_NONE},
    [CAUSE_UNIT_TIMEOUT] = {"unit_timeout", "did not start", VALUE_TIMEOUT},
    [CAUSE_UNIT_STOPPED] = {"unit_stopped", "was stopped", VALUE_NONE},
    [CAUSE_ADDRESS_TAKEN] = {"address_taken", "its address was in use by another host when it ran",
                             VALUE_NONE},
    [CAUSE_ATTACH_TIMEOUT] = {"attach_timeout", "its address was not attached in time", VALUE_NONE},
    [CAUSE_CLAIM_LOST] = {"claim_lost", "it lost the leadership or its lock", VALUE_NONE},
    [CAUSE_RAFTCTL_DIED] = {"raftctl_died", "its raftctl was killed", VALUE_NONE},
    [CAUSE_RAFTCTL_HANGS] = {"raftctl_hangs", "its raftctl stopped responding", VALUE_NONE},
    [CAUSE_SIDECAR_CLOSED] = {"sidecar_closed", "its sidecar disconnected", VALUE_NONE},
    [CAUSE_UNREADY] = {"unready", "it is not ready to start", VALUE_NONE},
};

void cause_copy_printable_text(char *field, size_t size, struct cursor text)
{
    size_t used = 0;

    memset(field, 0, size);
    while (used < text.left) {
        const size_t valid = utf8_sequence_length(text.data + used, text.left - used);
        const size_t step = valid ? valid : 1;

        if (used + step >= size) {
            return;
        }
        if (valid && !utf8_is_control(utf8_decode(text.data + used, valid))) {
            memcpy(field + used, text.data + used, step);
        } else {
            memset(field + used, '?', step);
        }
        used += step;
    }
}

/* ---- Text and JSON ---- */

static bool is_systemd_unit_cause(const struct cause *c)
{
    return c->code >= CAUSE_UNIT_FAILED && c->code <= CAUSE_UNIT_STOPPED;
}

/* Returns what the cause's `value` means. For a failed unit, that depends on systemd's result. */
static enum cause_value_kind value_kind_of(const struct cause *c)
{
    if (c->code != CAUSE_UNIT_FAILED || !c->status_or_timeout) {
        return codes[c->code].value;
    }
    if (strcmp(c->systemd_result, "signal") == 0 || strcmp(c->systemd_result, "core-dump") == 0) {
        return VALUE_SIGNAL;
    }
    return strcmp(c->systemd_result, "exit-code") == 0 ? VALUE_STATUS : VALUE_NONE;
}

/* Appends an explanation if `status` is one with which systemd exits when it cannot set up a
 * process; see systemd.exec(5). */
static void explain_systemd_exit_status(uint32_t status, struct buf *out)
{
    enum { FIRST = 200, EXEC = 203, LAST = 245 };
    static const char *const steps[LAST - FIRST + 1] = {[200 - FIRST] = "WorkingDirectory=",
                                                        [201 - FIRST] = "Nice=",
                                                        [202 - FIRST] = "the file descriptors",
                                                        [204 - FIRST] = "memory",
                                                        [205 - FIRST] = "a Limit setting",
                                                        [206 - FIRST] = "OOMScoreAdjust=",
                                                        [207 - FIRST] = "the signal mask",
                                                        [208 - FIRST] = "StandardInput=",
                                                        [209 - FIRST] = "StandardOutput=",
                                                        [210 - FIRST] = "RootDirectory=",
                                                        [211 - FIRST] = "the I/O priority",
                                                        [212 - FIRST] = "TimerSlackNSec=",
                                                        [213 - FIRST] = "SecureBits=",
                                                        [214 - FIRST] = "CPU scheduling",
                                                        [215 - FIRST] = "CPUAffinity=",
                                                        [216 - FIRST] = "Group=",
                                                        [217 - FIRST] = "User=",
                                                        [218 - FIRST] = "the capabilities",
                                                        [219 - FIRST] = "the control group",
                                                        [220 - FIRST] = "the session",
                                                        [221 - FIRST] = "the confirmation",
                                                        [222 - FIRST] = "StandardError=",
                                                        [224 - FIRST] = "PAMName=",
                                                        [225 - FIRST] = "the network namespace",
                                                        [226 - FIRST] = "the sandbox or its paths",
                                                        [227 - FIRST] = "NoNewPrivileges=",
                                                        [228 - FIRST] = "the system call filter",
                                                        [229 - FIRST] = "SELinuxContext=",
                                                        [230 - FIRST] = "Personality=",
                                                        [231 - FIRST] = "AppArmorProfile=",
                                                        [232 - FIRST] = "RestrictAddressFamilies=",
                                                        [233 - FIRST] = "RuntimeDirectory=",
                                                        [235 - FIRST] = "the owner of a socket",
                                                        [236 - FIRST] = "SmackProcessLabel=",
                                                        [237 - FIRST] = "the keyring",
                                                        [238 - FIRST] = "StateDirectory=",
                                                        [239 - FIRST] = "CacheDirectory=",
                                                        [240 - FIRST] = "LogsDirectory=",
                                                        [241 - FIRST] = "ConfigurationDirectory=",
                                                        [242 - FIRST] = "NUMAPolicy=",
                                                        [243 - FIRST] = "the credentials",
                                                        [244 - FIRST] = "the BPF restrictions",
                                                        [245 - FIRST] = "MemoryKSM="};

    if (status == EXEC) {
        buf_put_str(out, " (systemd cannot execute the command)");
    } else if (status >= FIRST && status <= LAST && steps[status - FIRST]) {
        buf_printf(out, " (systemd cannot set up %s)", steps[status - FIRST]);
    }
}

void cause_put_text(const struct cause *c, const char *member, struct buf *out)
{
    if (is_systemd_unit_cause(c)) {
        buf_printf(out, "its unit %s%s", c->unit_name, c->unit_name[0] ? " " : "");
    }
    buf_put_str(out, codes[c->code].text);
    if (member && member[0]) {
        buf_printf(out, " on %s", member);
    }
    switch (value_kind_of(c)) {
    case VALUE_NONE:
        buf_printf(out, "%s%s", c->systemd_result[0] ? ": " : "", c->systemd_result);
        break;
    case VALUE_STATUS:
        buf_printf(out, ": exit %" PRIu32, c->status_or_timeout);
        if (is_systemd_unit_cause(c)) {
            explain_systemd_exit_status(c->status_or_timeout, out);
        }
        break;
    case VALUE_SIGNAL:
        buf_printf(out, ": signal %" PRIu32, c->status_or_timeout);
        break;
    case VALUE_ERRNO:
        buf_printf(out, ": %s", err_text(-(int)min_u32(c->status_or_timeout, ERRNO_MAX)));
        break;
    case VALUE_TIMEOUT:
        buf_printf(out, ": timeout after %s", human_duration_text(c->status_or_timeout).text);
        break;
    }
}

void cause_put_json_fields(struct jw *j, const struct cause *c, const char *member,
                           bool is_privileged)
{
    static const char *const keys[] = {[VALUE_STATUS] = "status",
                                       [VALUE_SIGNAL] = "signal",
                                       [VALUE_ERRNO] = "errno",
                                       [VALUE_TIMEOUT] = "timeout_ms"};
    const char *key = keys[value_kind_of(c)];
    struct buf text = BUF_INIT;

    cause_put_text(c, member, &text);
    jw_str(j, "code", codes[c->code].code_name);
    jw_str(j, "text", buf_str(&text));
    buf_done(&text);
    if (key) {
        jw_u64(j, key, c->status_or_timeout);
    }
    if (c->unit_name[0]) {
        jw_str(j, "unit", c->unit_name);
    }
    if (c->systemd_result[0]) {
        jw_str(j, "result", c->systemd_result);
    }
    if (is_privileged && c->last_output_line[0]) {
        jw_str(j, "output", c->last_output_line);
    }
}

void cause_put_json(struct jw *j, const char *key, const struct cause *c, const char *member,
                    bool is_privileged)
{
    if (!c || !c->code) {
        jw_null(j, key);
        return;
    }
    jw_object(j, key);
    cause_put_json_fields(j, c, member, is_privileged);
    jw_object_end(j);
}

/* ---- The encoding: u8 code, u32 value, and three texts, each after its size as a u8 ---- */

static void encode_text_field(const char *text, struct buf *out)
{
    buf_put_u8(out, (uint8_t)strlen(text));
    buf_put_str(out, text);
}

void cause_encode(const struct cause *c, struct buf *out)
{
    buf_put_u8(out, (uint8_t)c->code);
    buf_put_u32(out, c->status_or_timeout);
    encode_text_field(c->unit_name, out);
    encode_text_field(c->systemd_result, out);
    encode_text_field(c->last_output_line, out);
}

static void decode_text_field(struct cursor *in, char *field, size_t size)
{
    const size_t length = cursor_u8(in);
    const uint8_t *text = cursor_bytes(in, length);

    cause_copy_printable_text(field, size, cursor_over(text, in->has_overrun ? 0 : length));
}

/* Decodes a text field, and clears it unless it is a single word like the name of a unit. Any local
 * user can report a cause, and these fields appear in public messages. */
static void decode_name_field(struct cursor *in, char *field, size_t size)
{
    decode_text_field(in, field, size);
    if (!application_name_is_valid(field, strlen(field))) {
        memset(field, 0, size);
    }
}

struct cause cause_decode(struct cursor *in)
{
    const uint8_t code = cursor_u8(in);
    struct cause c = {.code = code < CAUSE_CODES ? (enum cause_code)code : CAUSE_OTHER};

    c.status_or_timeout = cursor_u32(in);
    decode_name_field(in, c.unit_name, sizeof c.unit_name);
    decode_name_field(in, c.systemd_result, sizeof c.systemd_result);
    decode_text_field(in, c.last_output_line, sizeof c.last_output_line);
    if (in->has_overrun || !c.code) {
        return (struct cause){0};
    }
    return c;
}
