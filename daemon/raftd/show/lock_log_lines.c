/* Logs changes of the holders of locks. core/node/locks/lock_news.h limits the rate of these
 * lines. */

#include "base/log.h"
#include "base/units.h"
#include "core/node/locks/lock_analysis.h"
#include "core/state/pauses.h"
#include "raftd/show/show.h"

enum { LATE_MS = 2000, TEXT_SIZE = 32 };

static struct log_field log_field_unless_zero(const char *key, uint64_t value)
{
    return value ? LOG_U64(key, value) : LOG_STR(key, NULL);
}

/* Appends the bytes to `out` and returns them as a C string. A zero byte is written as \0, because
 * it would end the string. */
static const char *escape_zero_bytes(const uint8_t *bytes, size_t size, struct buf *out)
{
    for (size_t i = 0; i < size; i++) {
        buf_put(out, bytes[i] ? bytes + i : (const uint8_t *)"\\0", bytes[i] ? 1 : 2);
    }
    return buf_str(out);
}

static void log_holder_change(void *server, const struct lock_record *r,
                              const struct lock_change *c, uint32_t left_out)
{
    const struct server *s = server;
    uint64_t now_ms = mono_wall_ms();
    bool is_newest = c == &r->log->changes[r->log->count - 1];
    bool is_paused = pauses_find(node_state(s->node), cursor_over(r->name, r->name_size)).revision;
    bool is_bad = lock_analysis_is_failure(c) ||
                  (is_newest && !is_paused && lock_analysis_is_abandoned(r, now_ms));
    uint64_t gap_max_ms = lock_analysis_max_downtime(r->log, c, &s->leader_history);
    char gap[TEXT_SIZE] = "", gap_max[TEXT_SIZE] = "", ago[TEXT_SIZE] = "";
    struct buf name = BUF_INIT, why = BUF_INIT;

    if (gap_max_ms != LOCK_HISTORY_NO_GAP) {
        units_duration_text(c->free_before_ms, gap, sizeof gap);
    }
    if (gap_max_ms != LOCK_HISTORY_NO_GAP && gap_max_ms > c->free_before_ms) {
        units_duration_text(gap_max_ms, gap_max, sizeof gap_max);
    }
    if (now_ms > c->at_ms + LATE_MS) {
        units_duration_text((now_ms - c->at_ms) / 1000 * 1000, ago, sizeof ago);
    }
    lock_analysis_put_reason(c, node_label(s->node, c->previous_member).text, &why);
    log_write(is_bad ? LOG_WARNING : LOG_NOTICE, "raftd",
              c->fence ? "a lock has a new holder" : "a lock has no holder",
              LOG_STR("lock", escape_zero_bytes(r->name, r->name_size, &name)),
              log_field_unless_zero("member", c->member),
              LOG_STR("name", node_member_name(s->node, c->member)),
              log_field_unless_zero("fence", c->fence),
              LOG_STR("cause", lock_analysis_cause_word(c)), LOG_STR("why", buf_str(&why)),
              LOG_STR("gap", gap), LOG_STR("gap_max", gap_max), LOG_STR("ago", ago),
              log_field_unless_zero("suppressed", left_out), LOG_END);
    buf_done(&name);
    buf_done(&why);
}

void show_log_holder_changes(struct server *s)
{
    struct lock_history *h = node_lock_history(s->node);

    lock_news_log_changes(&s->lock_history.change_log_limiter, h, s->now, log_holder_change, s);
    uint64_t left_out = lock_news_take_skip_count(&s->lock_history.change_log_limiter, h, s->now);
    if (left_out) {
        log_notice("raftd", "too many locks change to log each one",
                   LOG_U64("suppressed", left_out));
    }
}
