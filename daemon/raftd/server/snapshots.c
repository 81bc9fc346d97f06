/* Reads the rows on disk, as a snapshot for a member or as a backup. */
#include "base/log.h"
#include "core/state/stream.h"
#include "raftd/server/server.h"

struct snapshot { /* reads one row ahead, because it has to know which piece is the last */
    struct store_snapshot *rows;
    struct store_row next;
    int more; /* result of store_snapshot_next() for `next` */
};

void *server_snapshot_open(struct server *s, struct node_mark *mark)
{
    struct store_mark found;
    struct store_snapshot *rows = store_snapshot_open(s->store, &found);

    if (!rows) {
        return NULL;
    }
    s->rows_readers++;
    struct snapshot *snapshot = mem_zalloc(sizeof *snapshot);
    snapshot->rows = rows;
    snapshot->more = store_snapshot_next(rows, &snapshot->next);
    *mark = (struct node_mark){found.at, found.revision, found.digest, false};
    return snapshot;
}

static void *open_snapshot(void *arg, raft_id to, struct node_mark *mark)
{
    void *snapshot = server_snapshot_open(arg, mark);

    if (snapshot) {
        log_notice("raftd",
                   "sending a snapshot: the log no longer has the entries that the node needs",
                   LOG_U64("to", to), LOG_U64("index", mark->at.index),
                   LOG_U64("revision", mark->revision));
    }
    return snapshot;
}

int server_snapshot_read(void *arg, void *snapshot, size_t bytes_max, struct buf *out)
{
    struct snapshot *s = snapshot;
    size_t until = out->size + bytes_max;

    (void)arg;
    while (s->more > 0 && out->size < until) {
        const struct store_row *row = &s->next;
        stream_put_row(out, row->key, row->key_size, row->value, row->value_size);
        s->more = store_snapshot_next(s->rows, &s->next);
    }
    return s->more;
}

void server_snapshot_close(void *arg, void *snapshot)
{
    struct snapshot *closed = snapshot;
    struct server *s = arg;

    s->rows_readers--;
    store_snapshot_close(closed->rows);
    mem_free(closed);
}

void server_set_source(struct server *s)
{
    const struct node_source source = {s, open_snapshot, server_snapshot_read,
                                       server_snapshot_close};

    node_set_source(s->node, &source);
}
