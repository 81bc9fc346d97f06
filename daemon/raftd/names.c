/* Keeps the names of the members (node/names.h) in their file. */
#include "base/log.h"
#include "raftd/internal.h"

#define FILE_NAME "names"

enum { RETRY_MS = 50 }; /* the end of a write causes no turn */

void raftd_names_open(struct server *s)
{
    struct buf found = BUF_INIT;

    s->names.file = store_memo_open(s->config->data_dir, FILE_NAME, NODE_NAMES_BYTES_MAX, &found);
    if (found.size && !node_restore_names(s->node, found.data, found.size)) {
        log_notice(
            "raftd", "the names of the members are learned again from the other members",
            LOG_STR("why", "log/" FILE_NAME " is incomplete, or of another cluster or version"));
    }
    buf_done(&found);
}

static bool is_unsaved(const struct server *s)
{
    return s->names.file && s->names.saved != node_names_edits(s->node);
}

static void save(struct server *s)
{
    struct buf content = BUF_INIT;

    node_save_names(s->node, &content);
    store_memo_write(s->names.file, &content);
    s->names.saved = node_names_edits(s->node);
    buf_done(&content);
}

void raftd_names_turn(struct server *s)
{
    if (s->names.file && store_memo_is_ready(s->names.file) && is_unsaved(s)) {
        save(s);
    }
}

mono_ms raftd_names_due(const struct server *s)
{
    return is_unsaved(s) ? s->now + RETRY_MS : UINT64_MAX;
}

void raftd_names_close(struct server *s)
{
    if (!s->names.file) {
        return;
    }
    if (is_unsaved(s) && store_memo_wait(s->names.file)) {
        save(s);
    }
    store_memo_close(s->names.file);
}
