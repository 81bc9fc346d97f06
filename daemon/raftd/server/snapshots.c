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
    struct state_image
        *memory_image; /* not NULL: the rows come from memory, and nothing else is used */
    struct background_job *job;
    struct snapshot *next_closed;
    /* The job's data. The job reads one row ahead, because it has to know which piece is the
     * last. */
    struct store *store;
    struct store_snapshot *row_reader; /* NULL: not open */
    struct store_applied checkpoint_position;
    struct store_row next_row;
    int next_row_result; /* result of store_snapshot_next() for `next_row` */
    struct buf read_ahead_piece;
    void *running_digest;     /* the digest of the rows so far */
    bool has_digest_mismatch; /* the rows do not match the digest in `mark` */
};

/* ---- The background job ---- */

/* Opens the rows in the job's first run, and reads one piece in each later run. */
static void read_rows(void *job)
{
    struct snapshot *s = job;

    if (!s->row_reader) {
        s->row_reader = store_snapshot_open(s->store, &s->checkpoint_position);
        s->next_row_result = s->row_reader ? store_snapshot_next(s->row_reader, &s->next_row) : 0;
        return;
    }
    while (s->next_row_result > 0 && s->read_ahead_piece.size < SERVER_PIECE_BYTES) {
        const struct store_row *row = &s->next_row;
        stream_put_row(&s->read_ahead_piece, row->key, row->key_size, row->value, row->value_size);
        server_auditor.count_row(s->running_digest, row);
        s->next_row_result = store_snapshot_next(s->row_reader, &s->next_row);
    }
    if (s->next_row_result == 0 &&
        !server_auditor.matches_digest(s->running_digest, &s->checkpoint_position)) {
        s->has_digest_mismatch = true;
        s->next_row_result = -RD_ECORRUPT;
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
    s->open_snapshot_count++;
    snapshot->store = s->store;
    snapshot->running_digest = server_auditor.open();
    snapshot->job = background_job_open(s->base, "raftd-rows", read_rows, snapshot);
    background_job_begin(snapshot->job);
    if (!background_job_collect(snapshot->job, server_file_timeout_ms(s->config))) {
        server_snapshot_close(s, snapshot);
        return NULL;
    }
    if (!snapshot->row_reader) { /* the checkpoint's position cannot be read */
        server_files_suspect_damage(s, false);
        server_snapshot_close(s, snapshot);
        return NULL;
    }
    const struct store_applied *found = &snapshot->checkpoint_position;
    *mark = (struct state_position){found->last_entry, found->revision, found->digest, false};
    snapshot->checkpoint_position.last_entry =
        (struct raft_log_point){0}; /* the caller has its reference */
    background_job_begin(snapshot->job);
    return snapshot;
}

void *server_snapshot_of_memory(struct server *s, struct state_position *mark)
{
    struct snapshot *snapshot = mem_zalloc(sizeof *snapshot);

    *mark = node_applied_position(s->node);
    snapshot->memory_image = image_new(node_state(s->node), &mark->digest);
    return snapshot;
}

bool server_snapshots_are_blocked(const struct server *s)
{
    return s->closed_snapshots != NULL;
}

bool server_snapshot_is_ready(void *snapshot)
{
    const struct snapshot *s = snapshot;

    return s->memory_image || !background_job_is_busy(s->job) || background_job_collect(s->job, 0);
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
                   LOG_U64("to", to), LOG_U64("index", mark->log_point.index),
                   LOG_U64("revision", mark->revision));
    }
    return snapshot;
}

int server_snapshot_read(void *arg, void *snapshot, size_t bytes_max, struct buf *out)
{
    struct snapshot *s = snapshot;

    if (s->memory_image) {
        return image_read_rows(s->memory_image, bytes_max, out);
    }
    if (!server_snapshot_is_ready(s)) {
        return 1;
    }
    const int more = s->next_row_result;
    buf_put(out, s->read_ahead_piece.data, s->read_ahead_piece.size);
    s->read_ahead_piece.size = 0;
    if (more > 0) {
        background_job_begin(s->job);
    } else if (more < 0 && more != -RD_ENOT_READY) {
        server_files_suspect_damage(arg, s->has_digest_mismatch);
    }
    return more;
}

/* Frees a snapshot whose background job has ended. */
static void snapshot_free(struct server *s, struct snapshot *snapshot)
{
    (void)background_job_close(snapshot->job, 0);
    if (snapshot->row_reader) {
        store_snapshot_close(snapshot->row_reader);
    }
    server_auditor.close(snapshot->running_digest);
    raft_point_done(&snapshot->checkpoint_position.last_entry);
    buf_done(&snapshot->read_ahead_piece);
    mem_free(snapshot);
    s->open_snapshot_count--;
}

void server_snapshot_close(void *arg, void *snapshot)
{
    struct snapshot *closed = snapshot;
    struct server *s = arg;

    if (closed->memory_image) {
        image_free(closed->memory_image);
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

static void free_closed_snapshots(struct server *s, uint32_t wait_ms)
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
    free_closed_snapshots(s, 0);
}

void server_snapshots_await_closed(struct server *s)
{
    free_closed_snapshots(s, SERVER_READ_WAIT_MS);
    if (s->closed_snapshots) {
        server_exit_on_hung_read(s);
    }
}

void server_set_snapshot_source(struct server *s)
{
    const struct snapshot_source source = {s, open_snapshot, server_snapshot_read,
                                           server_snapshot_close};

    node_set_snapshot_source(s->node, &source);
}
