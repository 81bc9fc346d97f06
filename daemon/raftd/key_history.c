/* Carries the history of keys from a clean stop to the next start, so that watches can resume. */
#include "base/log.h"
#include "raftd/internal.h"

enum { SAVED_BYTES_MAX = 256 << 20 }; /* it bounds the time and the memory of a stop and a start */
enum { FILE_BYTES_MAX = SAVED_BYTES_MAX + (1 << 20) }; /* with room for the summary */

static size_t size_max(const struct server *s)
{
    return s->config->history_bytes < SAVED_BYTES_MAX ? (size_t)s->config->history_bytes
                                                      : SAVED_BYTES_MAX;
}

void raftd_key_history_load(struct server *s)
{
    struct buf saved = BUF_INIT;

    if (!store_read_history(s->store, FILE_BYTES_MAX, &saved)) {
        return;
    }
    const char *why = node_restore_history(s->node, saved.data, saved.size);
    const struct state *state = node_state(s->node);

    if (why) {
        log_notice("raftd", "the saved history of keys is not used", LOG_STR("why", why));
    } else {
        log_info("raftd", "loaded the history of keys",
                 LOG_U64("oldest_revision", state_history(state).oldest),
                 LOG_U64("revision", state_revision(state)));
    }
    buf_done(&saved);
}

void raftd_key_history_save(struct server *s)
{
    struct buf saved = BUF_INIT;

    node_save_history(s->node, size_max(s), &saved);
    store_leave_history(s->store, &saved);
}
