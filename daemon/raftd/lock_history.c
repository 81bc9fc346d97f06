/* Keeps the history of locks (node/locks/lock_history.h) in its file, and reports its changes. */
#include "base/log.h"
#include "node/locks/lock_history_file.h"
#include "raftd/internal.h"

#define FILE_NAME "locks"

/* The file shares the disk with the journal, so a large one is written less often. */
enum { SAVE_MS = 1000, SAVE_BYTES_PER_MS = 16 };

void raftd_lock_history_open(struct server *s)
{
    struct lock_history *locks = node_lock_history(s->node);
    struct buf found = BUF_INIT;

    s->lock_history.file =
        store_memo_open(s->config->data_dir, FILE_NAME, LOCK_HISTORY_FILE_MAX, &found);
    if (found.size && !lock_history_decode(locks, &s->info.cluster, found.data, found.size)) {
        log_notice(
            "raftd", "the history of locks begins again",
            LOG_STR("why", "log/" FILE_NAME " is incomplete, or of another cluster or version"));
    }
    buf_done(&found);
}

static bool can_save(const struct server *s)
{
    return s->lock_history.file && uuid_is_set(&s->seen_view.cluster);
}

static bool is_unsaved(const struct server *s)
{
    return s->lock_history.saved != node_lock_history(s->node)->edits && can_save(s);
}

static void save(struct server *s)
{
    struct server_lock_history *h = &s->lock_history;
    const struct lock_history *locks = node_lock_history(s->node);
    struct buf content = BUF_INIT;

    lock_history_encode(locks, &s->seen_view.cluster, &content);
    store_memo_write(h->file, &content);
    h->saved = locks->edits;
    h->save_at += content.size / SAVE_BYTES_PER_MS;
    buf_done(&content);
}

void raftd_lock_history_turn(struct server *s)
{
    struct server_lock_history *h = &s->lock_history;

    show_lock_notes(s);
    if (is_unsaved(s) && s->now >= h->save_at) {
        h->save_at = s->now + SAVE_MS;
        if (store_memo_is_ready(h->file)) {
            save(s);
        }
    }
}

mono_ms raftd_lock_history_due(const struct server *s)
{
    if (node_lock_history(s->node)->search.is_on) {
        return s->now;
    }
    return mono_earlier(lock_news_due(&s->lock_history.news, node_lock_history(s->node)),
                        is_unsaved(s) ? s->lock_history.save_at : UINT64_MAX);
}

/* Also without an edit: the revision in the file tells the next process that it has missed nothing. */
void raftd_lock_history_close(struct server *s)
{
    struct server_lock_history *h = &s->lock_history;

    if (!h->file) {
        return;
    }
    if (can_save(s) && node_lock_history(s->node)->count > 0 && store_memo_wait(h->file)) {
        save(s);
    }
    store_memo_close(h->file);
}
