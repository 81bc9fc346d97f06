#include "core/health/health.h"

#include <inttypes.h>
#include <string.h>

#include "base/human.h"

const char *health_status_name(enum health_status status)
{
    static const char *const names[HEALTH_STATUS_COUNT] = {
        [HEALTH_HEALTHY] = "healthy",     [HEALTH_FRAGILE] = "fragile",
        [HEALTH_DEGRADED] = "degraded",   [HEALTH_NO_LEADER] = "no_leader",
        [HEALTH_NO_QUORUM] = "no_quorum", [HEALTH_NOT_MEMBER] = "not_member",
    };

    return names[status];
}

static const char *text_of(const char *text)
{
    return text ? text : "";
}

/* ---- Outside of a cluster ---- */

static const struct {
    const char *state, *why;
} outside[] = {
    {"unconfigured", "this node is in no cluster yet"},
    {"forming", "a new cluster waits for its members"},
    {"joining", "this node waits for the membership"},
    {"removed", "this node is no longer a member"},
};

/* NULL: the node is a member. */
static const char *outside_text(const char *state)
{
    for (size_t i = 0; i < sizeof outside / sizeof outside[0]; i++) {
        if (strcmp(state, outside[i].state) == 0) {
            return outside[i].why;
        }
    }
    return NULL;
}

/* The reason may already begin with the state: "forming: ...", "removed from ...". */
static void put_state(const char *state, const char *why, struct buf *out)
{
    size_t size = strlen(state);

    if (strncmp(why, state, size) != 0 || (why[size] != ':' && why[size] != ' ')) {
        buf_printf(out, "%s: ", state);
    }
    buf_put_str(out, why);
}

/* ---- What is wrong ---- */

static void put_name(const char *before, const struct health_member *m, struct buf *out)
{
    buf_put_str(out, before);
    human_node(out, m->id, m->name);
}

static void put_node(const struct health_member *m, struct buf *out)
{
    put_name("; ", m, out);
}

static void put_links(const struct health_facts *f, struct buf *out)
{
    enum { PAIRS_MAX = 4 };
    uint32_t pairs = 0;

    for (uint32_t i = 0; i < f->members_count * f->members_count; i++) {
        const uint32_t from = i / f->members_count, to = i % f->members_count;
        const bool is_mutual = f->members[to].lacks >> from & 1;

        if (f->members[from].lacks >> to & 1 && !(is_mutual && to < from) && pairs++ < PAIRS_MAX) {
            put_node(&f->members[from], out);
            put_name(is_mutual ? " and " : " cannot reach ", &f->members[to], out);
            buf_put_str(out, is_mutual ? " cannot reach each other" : "");
        }
    }
    if (pairs > PAIRS_MAX) {
        buf_printf(out, "; %" PRIu32 " more %s no link", pairs - PAIRS_MAX,
                   pairs == PAIRS_MAX + 1 ? "pair has" : "pairs have");
    }
}

static void put_silent(const struct health_facts *f, struct buf *out)
{
    for (uint32_t i = 0; i < f->members_count; i++) {
        const struct health_member *m = &f->members[i];
        if (m->answers) {
            continue;
        }
        put_node(m, out);
        if (m->silent_ms == HEALTH_UNKNOWN) {
            buf_put_str(out, " does not answer");
        } else {
            buf_printf(out, " has not answered for %s", human_duration_text(m->silent_ms).text);
        }
        if (strcmp(text_of(m->disk), "stalled") == 0) { /* it cannot store a new leader's term */
            buf_put_str(out, ", and last reported a stalled disk");
        }
    }
}

static bool disk_works(const char *disk)
{
    return text_of(disk)[0] == 0 || strcmp(disk, "ok") == 0;
}

/* Appends "disk low (1.5 MiB free, 900.0 KiB in reserve)", and the reason if it is about the
 * disk. Returns the reason if it is about something else. */
static const char *put_own_disk(const struct health_facts *f, struct buf *out)
{
    static const char about_disk[] = "disk: ";
    const char *reason = text_of(f->reason);

    buf_printf(out, "; disk %s", f->disk);
    if (strcmp(f->disk, "low") == 0 && f->free_bytes != HEALTH_UNKNOWN &&
        f->reserve_bytes != HEALTH_UNKNOWN) {
        buf_put_str(out, " (");
        human_size(out, f->free_bytes);
        buf_put_str(out, " free, ");
        human_size(out, f->reserve_bytes);
        buf_put_str(out, " in reserve)");
    }
    if (strncmp(reason, about_disk, sizeof about_disk - 1) != 0) {
        return reason;
    }
    buf_printf(out, ": %s", reason + sizeof about_disk - 1);
    return "";
}

static void put_members(const struct health_facts *f, struct buf *out)
{
    for (uint32_t i = 0; i < f->members_count; i++) {
        const struct health_member *m = &f->members[i];
        if (m->id != f->self && m->answers && !disk_works(m->disk)) {
            put_node(m, out);
            buf_printf(out, ": disk %s", m->disk);
        }
        if (m->lag) {
            put_node(m, out);
            buf_printf(out, " %s", m->lag);
        }
    }
}

static bool all_share(const struct health_facts *f, const char *no_return)
{
    for (uint32_t i = 0; i < f->members_count; i++) {
        if (strcmp(text_of(f->members[i].no_return), no_return) != 0) {
            return false;
        }
    }
    return f->members_count > 1;
}

static void put_no_returns(const struct health_facts *f, struct buf *out)
{
    for (uint32_t i = 0; i < f->members_count; i++) {
        const struct health_member *m = &f->members[i];

        if (m->no_return && all_share(f, m->no_return)) {
            buf_printf(out, "; no member can make a new connection: on each, %s", m->no_return);
            return;
        }
        if (m->no_return) {
            put_node(m, out);
            buf_printf(out, " cannot make a new connection: %s", m->no_return);
        }
    }
}

static void put_reason(const char *reason, struct buf *out)
{
    if (reason[0]) {
        buf_printf(out, "; %s", reason);
    }
}

/* ---- The verdict ---- */

static bool is_counted(const struct health_facts *f)
{
    return f->voters != HEALTH_UNKNOWN && f->need != HEALTH_UNKNOWN &&
           f->reachable != HEALTH_UNKNOWN;
}

static void put_tolerated(uint64_t count, struct buf *out)
{
    if (count == 0) {
        buf_put_str(out, "tolerates no failure");
    } else {
        buf_printf(out, "tolerates %" PRIu64 " failure%s", count, count == 1 ? "" : "s");
    }
}

static void put_counts(const struct health_facts *f, uint64_t tolerates, struct buf *out)
{
    if (!is_counted(f)) {
        buf_put_str(out, "a leader is known, but has not reported on the members yet");
        return;
    }
    if (f->reachable < f->voters) {
        buf_printf(out, "%" PRIu64 " of %" PRIu64 " voters reachable, ", f->reachable, f->voters);
    } else {
        buf_printf(out, "%" PRIu64 " voter%s, ", f->voters, f->voters == 1 ? "" : "s");
    }
    put_tolerated(tolerates, out);
}

/* Returns the reason, unless it was appended. */
static const char *put_troubles(const struct health_facts *f, struct buf *out)
{
    put_silent(f, out);
    const char *reason = disk_works(f->disk) ? text_of(f->reason) : put_own_disk(f, out);
    put_members(f, out);
    put_links(f, out);
    put_no_returns(f, out);
    return reason;
}

static struct health judge_led(const struct health_facts *f, struct buf *line)
{
    struct buf troubles = BUF_INIT;
    const char *reason = put_troubles(f, &troubles);
    struct health h = {.status = HEALTH_HEALTHY};

    if (is_counted(f) && f->reachable > f->need + f->unable + f->low + f->unlinked) {
        h.tolerates = f->reachable - f->need - f->unable - f->low - f->unlinked;
    }
    if (!f->moves) {
        put_reason(reason, &troubles);
    }
    if (!troubles.size && h.tolerates && f->reachable == f->voters) {
        h.proving_ms = f->proving_ms;
    }
    if (text_of(f->application)[0]) {
        buf_printf(&troubles, "; the application %s", f->application);
    }
    if (troubles.size || !is_counted(f) || f->reachable < f->voters) {
        h.status = HEALTH_DEGRADED;
    } else if (h.tolerates == 0) {
        h.status = HEALTH_FRAGILE;
    }
    if (h.status != HEALTH_FRAGILE) { /* fragile is no fault, so the line has only the numbers */
        buf_printf(line, "%s: ", health_status_name(h.status));
    }
    put_counts(f, h.tolerates, line);
    buf_put(line, troubles.data, troubles.size);
    if (f->moves) {
        put_reason(reason, line);
    }
    buf_done(&troubles);
    return h;
}

static struct health judge_leaderless(const struct health_facts *f, bool quorum, struct buf *line)
{
    /* The voters may have a quorum that a learner does not see. */
    const char *too_few = strcmp(text_of(f->state), "learner") == 0 ? "CUT OFF" : "NO QUORUM";

    buf_put_str(line, !quorum ? too_few : f->is_behind ? "BEHIND" : "NO LEADER");
    if (is_counted(f)) {
        buf_printf(line, ": %" PRIu64 " of %" PRIu64 " voters reachable", f->reachable, f->voters);
        if (!quorum && f->unable) {
            buf_printf(line, ", %" PRIu64 " can write", f->reachable - f->unable);
        }
        if (!quorum) {
            buf_printf(line, ", %" PRIu64 " needed", f->need);
        }
    }
    if (!quorum && f->unable) {
        put_reason(put_troubles(f, line), line);
    } else {
        put_silent(f, line);
        put_no_returns(f, line);
        put_reason(text_of(f->reason), line);
    }
    return (struct health){.status = quorum ? HEALTH_NO_LEADER : HEALTH_NO_QUORUM};
}

struct health health_judge(const struct health_facts *f, struct buf *line)
{
    const char *why = outside_text(text_of(f->state));
    bool quorum = !is_counted(f) || f->reachable >= f->need + f->unable;

    if (why) {
        put_state(f->state, text_of(f->reason)[0] ? f->reason : why, line);
        return (struct health){.status = HEALTH_NOT_MEMBER};
    }
    if (f->is_cut_off) {
        buf_printf(line, "CUT OFF: %s", text_of(f->reason));
        return (struct health){.status = HEALTH_NO_LEADER};
    }
    if (quorum && !f->is_behind && (f->leader_known || f->moves)) {
        return judge_led(f, line);
    }
    return judge_leaderless(f, quorum, line);
}
