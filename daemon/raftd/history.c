/* Keeps the history of leadership (node/leader_history.h) up to date, in memory and in its file. */
#include "base/log.h"
#include "raftd/internal.h"

#define FILE_NAME "leaders"

void raftd_history_open(struct server *s)
{
    struct server_history *h = &s->history;
    struct buf found = BUF_INIT;

    h->file = store_memo_open(s->config->data_dir, FILE_NAME, LEADER_HISTORY_FILE_MAX, &found);
    if (found.size &&
        !leader_history_decode(&h->leaders, &s->info.cluster, found.data, found.size)) {
        log_notice(
            "raftd", "the history of leadership begins again",
            LOG_STR("why", "log/" FILE_NAME " is incomplete, or of another cluster or version"));
    }
    h->saved = h->leaders.edits;
    buf_done(&found);
}

static void save(struct server *s)
{
    struct server_history *h = &s->history;
    struct buf content = BUF_INIT;

    if (h->saved != h->leaders.edits && uuid_is_set(&s->seen_view.cluster)) {
        h->saved = h->leaders.edits;
        leader_history_encode(&h->leaders, &s->seen_view.cluster, &content);
        store_memo_write(h->file, &content);
        buf_done(&content);
    }
}

void raftd_history_turn(struct server *s)
{
    node_witness(s->node, &s->history.leaders);
    if (s->history.file && store_memo_is_ready(s->history.file)) {
        save(s);
    }
}

void raftd_history_close(struct server *s)
{
    struct server_history *h = &s->history;

    if (!h->file) {
        return;
    }
    leader_history_stop(&h->leaders, mono_wall_ms());
    if (store_memo_wait(h->file)) {
        save(s);
    }
    store_memo_close(h->file);
}
