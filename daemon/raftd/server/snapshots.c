/* Reads the rows on disk, as a snapshot for a member or as a backup.
 *
 * A page that is not in memory comes from the disk, which may hang. So each snapshot has a
 * background job, which opens it and stays one piece ahead. If the files are lost or damaged, a
 * backup gets the rows from memory. */
#include "base/err.h"
#include "base/log.h"
#include "core/state/image.h"
#include "core/state/stream.h"
#include "raftd/server/background_job.h"
#include "raftd/server/server.h"

struct snapshot {
    struct image *image; /* not NULL: the rows come from memory, and nothing else is used */
    struct background_job *job;
    struct snapshot *next_closed;
    /* The job's data. The job reads one row ahead, because it has to know which piece is the
     * last. */
    struct store *store;
    struct store_snapshot *rows; /* NULL: not open */
    struct store_applied mark;
    struct store_row next;
    int more; /* result of store_snapshot_next() for `next` */
    struct buf piece;
    void *audit;   /* the digest of the rows so far */
    bool is_wrong; /* the rows do not match the digest in `mark` */
};

/* ---- The background job ---- */

/* Opens the rows in the job's first run, and reads one piece in each later run. */
static void read_rows(void *job)
{
    struct snapshot *s = job;

    if (!s->rows) {
        s->rows = store_snapshot_open(s->store, &s->mark);
        s->more = s->rows ? store_snapshot_next(s->rows, &s->next) : 0;
        return;
    }
    while (s->more > 0 && s->piece.size < SERVER_PIECE_BYTES) {
        const struct store_row *row = &s->next;
        stream_put_row(&s->piece, row->key, row->key_size, row->value, row->value_size);
        server_auditor.count(s->audit, row);
        s->more = store_snapshot_next(s->rows, &s->next);
    }
    if (s->more == 0 && !server_auditor.matches(s->audit, &s->mark)) {
        s->is_wrong = true;
        s->more = -RD_ECORRUPT;
    }
}

/* ---- Loop thread ---- */

/* Opens a snapshot of the rows on disk, and stores its position in `mark`. Returns NULL if it fails
 * or the disk is slow. The background job then continues, and brings the first pages into memory
 * for the next attempt. */
void *server_snapshot_open(struct server *s, struct state_position *mark)
{
    if (server_snapshots_are_blocked(s)) {
        return NULL;
    }
    struct snapshot *snapshot = mem_zalloc(sizeof *snapshot);
    s->rows_readers++;
    snapshot->store = s->store;
    snapshot->audit = server_auditor.open();
    snapshot->job = background_job_open(s->base, "raftd-rows", read_rows, snapshot);
    background_job_begin(snapshot->job);
    if (!background_job_collect(snapshot->job, server_file_timeout_ms(s->config))) {
        server_snapshot_close(s, snapshot);
        return NULL;
    }
    if (!snapshot->rows) { /* the checkpoint's position cannot be read */
        server_files_suspect(s, false);
        server_snapshot_close(s, snapshot);
        return NULL;
    }
    const struct store_applied *found = &snapshot->mark;
    *mark = (struct state_position){found->at, found->revision, found->digest, false};
    snapshot->mark.at = (struct raft_point){0}; /* the caller has its reference */
    background_job_begin(snapshot->job);
    return snapshot;
}

void *server_snapshot_of_memory(struct server *s, struct state_position *mark)
{
    struct snapshot *snapshot = mem_zalloc(sizeof *snapshot);

    *mark = node_applied_position(s->node);
    snapshot->image = image_new(node_state(s->node), &mark->digest);
    return snapshot;
}

bool server_snapshots_are_blocked(const struct server *s)
{
    return s->closed_snapshots != NULL;
}

bool server_snapshot_is_ready(void *snapshot)
{
    const struct snapshot *s = snapshot;

    return s->image || !background_job_is_busy(s->job) || background_job_collect(s->job, 0);
}

static void *open_snapshot(void *arg, raft_id to, struct state_position *mark)
{
    struct server *s = arg;

    if (to == s->config->node_id) { /* the node loads the rows that it has just written */
        return server_snapshot_open(s, mark);
    }
    void *snapshot = server_files_status(s) ? NULL : server_snapshot_open(s, mark);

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

    if (s->image) {
        return image_read(s->image, bytes_max, out);
    }
    if (!server_snapshot_is_ready(s)) {
        return 1;
    }
    const int more = s->more;
    buf_put(out, s->piece.data, s->piece.size);
    s->piece.size = 0;
    if (more > 0) {
        background_job_begin(s->job);
    } else if (more < 0 && more != -RD_ENOT_READY) {
        server_files_suspect(arg, s->is_wrong);
    }
    return more;
}

/* Frees a snapshot whose background job has ended. */
static void snapshot_free(struct server *s, struct snapshot *snapshot)
{
    (void)background_job_close(snapshot->job, 0);
    if (snapshot->rows) {
        store_snapshot_close(snapshot->rows);
    }
    server_auditor.close(snapshot->audit);
    raft_point_done(&snapshot->mark.at);
    buf_done(&snapshot->piece);
    mem_free(snapshot);
    s->rows_readers--;
}

void server_snapshot_close(void *arg, void *snapshot)
{
    struct snapshot *closed = snapshot;
    struct server *s = arg;

    if (closed->image) {
        image_free(closed->image);
        mem_free(closed);
        return;
    }
    if (!background_job_is_busy(closed->job)) {
        snapshot_free(s, closed);
        return;
    }
    closed->next_closed = s->closed_snapshots;
    s->closed_snapshots = closed;
}

static void free_closed(struct server *s, uint32_t wait_ms)
{
    for (struct snapshot **at = &s->closed_snapshots; *at;) {
        struct snapshot *closed = *at;

        if (background_job_collect(closed->job, wait_ms)) {
            *at = closed->next_closed;
            snapshot_free(s, closed);
        } else {
            at = &closed->next_closed;
        }
    }
}

void server_snapshots_turn(struct server *s)
{
    free_closed(s, 0);
}

void server_snapshots_end(struct server *s)
{
    free_closed(s, SERVER_READ_WAIT_MS);
    if (s->closed_snapshots) {
        server_exit_on_hung_read(s);
    }
}

void server_set_snapshot_source(struct server *s)
{
    const struct node_source source = {s, open_snapshot, server_snapshot_read,
                                       server_snapshot_close};

    node_set_source(s->node, &source);
}
